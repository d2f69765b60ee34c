//! Pages of a bolt file (storage.md 2.2, 2.4).
//!
//! ```text
//! page header            16 bytes   branch element         16 bytes
//!   0  u64  id                        0  u32  pos, from the element's own start to its key
//!   8  u16  flags                     4  u32  key size
//!  10  u16  count                     8  u64  child page id
//!  12  u32  overflow                leaf element           16 bytes
//!                                     0  u32  flags, bit 0: the value is a bucket
//!                                     4  u32  pos
//!                                     8  u32  key size
//!                                    12  u32  value size, the value follows the key
//! ```
//!
//! The elements follow the header, the keys and values follow the elements. A page with
//! `overflow` n goes on over the next n pages, which have no header of their own.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::fast::FixedState;

use super::super::file::File;

/// Size of a page header and of both kinds of elements, in bytes.
pub const HEADER_SIZE: u64 = 16;
const ELEMENT_SIZE: u64 = 16;

const ID: usize = 0;
const FLAGS: usize = ID + 8;
const COUNT: usize = FLAGS + 2;
const OVERFLOW: usize = COUNT + 2;

pub const BRANCH: u16 = 0x01;
pub const LEAF: u16 = 0x02;
const META: u16 = 0x04;
const FREELIST: u16 = 0x10;
const BUCKET: u32 = 0x01;

/// The maximum number of bytes of a page that are kept in memory. This is enough for as many elements as a page can
/// have.
const MOST_HELD: u64 = 1 << 20;

/// The largest value that is believed, in bytes. Nomad's garbage collection has written entries of
/// some megabytes; a length far beyond that comes from a damaged element and must not be allocated.
const LARGEST_VALUE: u64 = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ByteOrder {
    Little,
    Big,
}

macro_rules! read_int {
    ($name:ident, $int:ty) => {
        #[doc = concat!("The ", stringify!($int), " at `at`; `None` past the end.")]
        pub fn $name(self, bytes: &[u8], at: usize) -> Option<$int> {
            let raw = *bytes.get(at..)?.first_chunk()?;
            Some(match self {
                ByteOrder::Little => <$int>::from_le_bytes(raw),
                ByteOrder::Big => <$int>::from_be_bytes(raw),
            })
        }
    };
}

impl ByteOrder {
    read_int!(u16, u16);
    read_int!(u32, u32);
    read_int!(u64, u64);
}

/// Why a page cannot be used, a sentence that names it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PageError(pub String);

pub fn is_page_kind(flags: u16) -> bool {
    matches!(flags, BRANCH | LEAF | META | FREELIST)
}

/// Where a bucket's tree begins (storage.md 2.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Root {
    Page(u64),
    /// Inside the bucket's value: the file offset and length of a leaf page's image.
    Inline {
        offset: u64,
        len: u64,
    },
}

/// A branch or leaf page whose header has been checked; its elements have not.
#[derive(Clone, Debug)]
pub struct BoltPage {
    /// Its id; 0 for an inline one.
    pub id: u64,
    pub offset: u64,
    leaf: bool,
    count: usize,
    /// Bytes of the page with its overflow, as its header claims.
    span: u64,
    /// The first part of the span, at least the elements.
    body: Arc<Vec<u8>>,
    order: ByteOrder,
    /// A branch whose keys are in order.
    is_sorted: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct LeafElement {
    pub is_bucket: bool,
    key_at: u64,
    key_len: u64,
    value_len: u64,
}

impl BoltPage {
    pub fn is_leaf(&self) -> bool {
        self.leaf
    }

    pub fn count(&self) -> usize {
        self.count
    }

    fn element(&self, i: usize) -> Option<(u64, usize)> {
        let at = HEADER_SIZE + ELEMENT_SIZE * i as u64;
        (i < self.count).then_some((at, at as usize))
    }

    pub fn branch(&self, i: usize) -> (Option<&[u8]>, Option<u64>) {
        let Some((start, at)) = self.element(i) else { return (None, None) };
        let child = self.order.u64(&self.body, at + 8);
        let key = (|| {
            let pos = u64::from(self.order.u32(&self.body, at)?);
            let len = u64::from(self.order.u32(&self.body, at + 4)?);
            let key_at = usize::try_from(start + pos).ok()?;
            self.body.get(key_at..key_at.checked_add(len as usize)?)
        })();
        (key.filter(|key| !key.is_empty()), child)
    }

    /// How many elements of a branch to search for a key at or below `key`. The later ones have none.
    pub(super) fn candidates_for(&self, key: &[u8]) -> usize {
        let mut low = 0;
        let mut high = self.count;
        while self.is_sorted && low < high {
            let middle = low.midpoint(high);
            if self.branch(middle).0 <= Some(key) { low = middle + 1 } else { high = middle }
        }
        high
    }

    /// The place of a leaf element; `None` where it points outside of the page.
    pub fn leaf(&self, i: usize) -> Option<LeafElement> {
        let (start, at) = self.element(i)?;
        let flags = self.order.u32(&self.body, at)?;
        let pos = u64::from(self.order.u32(&self.body, at + 4)?);
        let key_len = u64::from(self.order.u32(&self.body, at + 8)?);
        let value_len = u64::from(self.order.u32(&self.body, at + 12)?);
        let table_end = HEADER_SIZE + ELEMENT_SIZE * self.count as u64;
        // Four sums of numbers below 2^33: no overflow in 64 bits.
        let fits = start + pos >= table_end && start + pos + key_len + value_len <= self.span;
        let element = LeafElement { is_bucket: flags & BUCKET != 0, key_at: start + pos, key_len, value_len };
        (fits && value_len <= LARGEST_VALUE).then_some(element)
    }

    pub fn span(&self) -> u64 {
        self.span
    }

    pub fn value_end(&self, element: &LeafElement) -> u64 {
        self.value_offset(element) + element.value_len
    }

    pub fn value_offset(&self, element: &LeafElement) -> u64 {
        self.offset + element.key_at + element.key_len
    }
}

/// The key and the value of a leaf element; owned where the page is too large to be held whole.
pub type KeyValue<'p> = (Cow<'p, [u8]>, Cow<'p, [u8]>);

/// Of the pages of a log of a gigabyte there are hundreds of thousands.
pub type PageSet = roaring::RoaringTreemap;

/// What was read before of one state of the file, by page.
#[derive(Debug, Default)]
pub struct KnownPages {
    /// Each look-up of an entry passes the upper ones.
    branches: HashMap<u64, BoltPage, FixedState>,
    leaves: PageSet,
    /// The further pages of leaves that take several.
    overflow: PageSet,
}

impl KnownPages {
    /// The number of pages that a known leaf takes.
    fn leaf_pages(&self, id: u64) -> Option<u64> {
        let further = || (id + 1..).take_while(|page| self.overflow.contains(*page)).count() as u64;
        self.leaves.contains(id).then(|| 1 + further())
    }
}

/// Some megabytes, and all branches of a log of a gigabyte.
const MOST_BRANCHES: usize = 1024;

/// Reads the pages of one state of the file.
#[derive(Debug)]
pub struct Pager {
    pub file: File,
    pub order: ByteOrder,
    pub page_size: u64,
    pub high_water: u64,
    pub known: Arc<Mutex<KnownPages>>,
}

impl Pager {
    pub fn root(&self, root: Root) -> Result<BoltPage, PageError> {
        match root {
            Root::Page(id) => self.page(id),
            Root::Inline { offset, len } => self.load(0, offset, Some(len), 1),
        }
    }

    /// True where a page of any kind begins at this position: its header names the position itself.
    pub fn begins_at(&self, id: u64) -> bool {
        self.header_of(id).is_some_and(|(_, flags, ..)| is_page_kind(flags))
    }

    pub fn page(&self, id: u64) -> Result<BoltPage, PageError> {
        if id < 2 || id >= self.high_water {
            return Err(PageError(format!("page {id} is outside of the file's pages 2..{}", self.high_water)));
        }
        let known = self.known();
        if let Some(page) = known.branches.get(&id) {
            return Ok(page.clone());
        }
        let leaf_pages = known.leaf_pages(id);
        drop(known);
        let len = self.file.len();
        let page = match id.checked_mul(self.page_size) {
            Some(offset) if offset.saturating_add(HEADER_SIZE) <= len => {
                self.load(id, offset, None, leaf_pages.unwrap_or(1))?
            }
            _ => return Err(PageError(format!("page {id} lies beyond the end of the file ({len} bytes)"))),
        };
        if leaf_pages.is_some() {
            return Ok(page);
        }
        let mut known = self.known();
        if page.leaf && page.span <= MOST_HELD {
            known.leaves.insert(id);
            known.overflow.insert_range(id + 1..id + page.span / self.page_size);
        } else if page.span == self.page_size && known.branches.len() < MOST_BRANCHES {
            known.branches.insert(id, page.clone());
        }
        Ok(page)
    }

    fn known(&self) -> MutexGuard<'_, KnownPages> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes one read if the page with its overflow has at most `expected_pages`, else two.
    fn load(&self, id: u64, offset: u64, inline: Option<u64>, expected_pages: u64) -> Result<BoltPage, PageError> {
        let unreadable = |error| PageError(format!("page {id} cannot be read: {error}"));
        let expected_span = inline.unwrap_or(expected_pages.saturating_mul(self.page_size));
        let mut body = self.file.read_up_to(offset, expected_span.min(MOST_HELD) as usize).map_err(unreadable)?;
        let (found, flags, count, overflow) = self.header(&body);
        if found != id {
            return Err(PageError(format!("page {id} has the header of page {found}")));
        }
        let leaf = match (flags, inline) {
            (LEAF, _) => true,
            (BRANCH, None) => false,
            _ => return Err(PageError(format!("page {id} is neither branch nor leaf (flags {flags:#x})"))),
        };
        let span = match inline {
            Some(len) => len,
            None => self.span(id, overflow)?,
        };
        let held = body.len();
        body.resize(span.min(MOST_HELD).min(self.file.len().saturating_sub(offset)) as usize, 0);
        if let Some(rest) = body.get_mut(held..) {
            self.file.read_at(offset + held as u64, rest).map_err(unreadable)?;
        }
        // A file that was cut inside the page still has the page's first elements.
        let count = self.true_count(&body, leaf, usize::from(count), span);
        if HEADER_SIZE + ELEMENT_SIZE * count as u64 > body.len() as u64 || (count == 0 && !leaf) {
            return Err(PageError(format!("page {id} claims {count} elements")));
        }
        let page =
            BoltPage { id, offset, leaf, count, span, body: Arc::new(body), order: self.order, is_sorted: false };
        let is_sorted = !leaf && (0..count).map(|i| page.branch(i).0).is_sorted();
        Ok(BoltPage { is_sorted, ..page })
    }

    /// Id, flags, number of elements, and overflow, of the header that bytes begin with.
    fn header(&self, bytes: &[u8]) -> (u64, u16, u16, u32) {
        let order = self.order;
        (
            order.u64(bytes, ID).unwrap_or_default(),
            order.u16(bytes, FLAGS).unwrap_or_default(),
            order.u16(bytes, COUNT).unwrap_or_default(),
            order.u32(bytes, OVERFLOW).unwrap_or_default(),
        )
    }

    fn header_of(&self, id: u64) -> Option<(u64, u16, u16, u32)> {
        let mut head = [0; HEADER_SIZE as usize];
        self.file.read_at(id.checked_mul(self.page_size)?, &mut head).ok()?;
        Some(self.header(&head)).filter(|(found, ..)| *found == id)
    }

    /// The number of elements. The first key begins right behind the elements, so its place tells their number as well;
    /// where the two differ, the one counts with which keys and values follow each other without a gap.
    fn true_count(&self, body: &[u8], leaf: bool, count: usize, span: u64) -> usize {
        let sizes = if leaf { 8 } else { 4 };
        // Where the key of an element begins, counted from the first element, and the length of key and value.
        let element = |i: u64| {
            let at = usize::try_from(HEADER_SIZE + ELEMENT_SIZE * i).ok()?;
            let number = |field| self.order.u32(body, at + field).map(u64::from);
            let len = number(sizes)? + if leaf { number(12)? } else { 0 };
            Some((ELEMENT_SIZE * i + number(sizes - 4)?, len))
        };
        let Some((first, _)) = element(0) else { return count };
        let told = first / ELEMENT_SIZE;
        if told == count as u64 || told == 0 || HEADER_SIZE + first > span {
            return count;
        }
        let mut end = first;
        let follow = (0..told).all(|i| element(i).is_some_and(|(at, len)| std::mem::replace(&mut end, at + len) == at));
        if follow { told as usize } else { count }
    }

    /// What a page takes, and the pages that it leads to.
    pub fn outline(&self, id: u64) -> Result<(u64, Vec<u64>), PageError> {
        if let Some(pages) = self.known().leaf_pages(id) {
            return Ok((pages, Vec::new()));
        }
        if let Some((_, LEAF, _, overflow)) = self.header_of(id) {
            return Ok((self.span(id, overflow)? / self.page_size, Vec::new()));
        }
        let page = self.page(id)?;
        let children = (0..page.count()).filter_map(|i| page.branch(i).1).collect();
        Ok((page.span / self.page_size, children))
    }

    /// The pages that the list of free pages on page `id` names, and the pages that it takes itself.
    pub fn free_pages(&self, id: u64) -> Option<(Vec<u64>, u64)> {
        let (_, _, count, overflow) = self.header_of(id).filter(|(_, flags, ..)| *flags == FREELIST)?;
        let span = self.span(id, overflow).ok()?;
        let list = self.file.read_up_to(id * self.page_size + HEADER_SIZE, (span - HEADER_SIZE) as usize).ok()?;
        let number = |i: usize| self.order.u64(&list, 8 * i);
        // A number that does not fit into the header stands before the list.
        let (from, count): (usize, usize) =
            if count == u16::MAX { (1, usize::try_from(number(0)?).ok()?) } else { (0, usize::from(count)) };
        let free = (from..from.checked_add(count)?).map(number).collect::<Option<Vec<u64>>>()?;
        Some((free, span / self.page_size))
    }

    /// Bytes of a page with its overflow, which must stay below the high-water mark.
    fn span(&self, id: u64, overflow: u32) -> Result<u64, PageError> {
        let pages = u64::from(overflow) + 1;
        match pages.checked_mul(self.page_size) {
            Some(span) if id.checked_add(pages).is_some_and(|end| end <= self.high_water) => Ok(span),
            _ => Err(PageError(format!("page {id} claims {overflow} overflow pages"))),
        }
    }

    /// Key and value of a leaf element; `None` where the file ends before them or cannot be read.
    pub fn content<'p>(&self, page: &'p BoltPage, element: &LeafElement) -> Option<KeyValue<'p>> {
        Some((self.key(page, element)?, self.bytes(page, element.key_at + element.key_len, element.value_len)?))
    }

    /// Returns the key of a leaf element without reading its value, or `None` if the file ends before that value does.
    pub(super) fn key<'p>(&self, page: &'p BoltPage, element: &LeafElement) -> Option<Cow<'p, [u8]>> {
        if page.value_end(element) > self.file.len() {
            return None;
        }
        self.bytes(page, element.key_at, element.key_len)
    }

    fn bytes<'p>(&self, page: &'p BoltPage, at: u64, len: u64) -> Option<Cow<'p, [u8]>> {
        let start = usize::try_from(at).ok()?;
        let len = usize::try_from(len).ok()?;
        if let Some(held) = page.body.get(start..start.checked_add(len)?) {
            return Some(Cow::Borrowed(held));
        }
        let apart = self.file.read_up_to(page.offset + at, len).ok()?;
        (apart.len() == len).then_some(Cow::Owned(apart))
    }
}
