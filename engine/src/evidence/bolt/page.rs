//! Reads and checks single pages of a bolt file (storage.md 2.2, 2.4).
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
//! The elements follow the header, and the keys and values follow the elements. A page with `overflow` n continues
//! over the next n pages, which have no header. The size of a page with its overflow is called its span.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::fast::FixedState;

use super::super::file::File;

/// The size of a page header, in bytes.
pub const HEADER_SIZE: u64 = 16;
const ELEMENT_SIZE: u64 = 16;

const ID_AT: usize = 0;
const FLAGS_AT: usize = ID_AT + 8;
const COUNT_AT: usize = FLAGS_AT + 2;
const OVERFLOW_AT: usize = COUNT_AT + 2;

pub const BRANCH: u16 = 0x01;
pub const LEAF: u16 = 0x02;
const META: u16 = 0x04;
const FREELIST: u16 = 0x10;
const BUCKET: u32 = 0x01;

/// The maximum number of bytes of a page that are kept in memory. This is enough for as many elements as a page can
/// have.
const MAX_BUFFERED: u64 = 1 << 20;

/// The maximum length of a value, in bytes. Nomad's garbage collection has written entries of several megabytes. A
/// length far beyond that comes from a damaged element, and must not be allocated.
const MAX_VALUE_LEN: u64 = 64 << 20;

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

/// A sentence that names a page and says why it cannot be used.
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
    /// The only leaf page is stored inside the bucket's value, at this offset of the file.
    Inline {
        offset: u64,
        len: u64,
    },
}

/// A branch or leaf page. Its header has been checked, but its elements have not.
#[derive(Clone, Debug)]
pub struct BoltPage {
    /// The ID is 0 for an inline page.
    pub id: u64,
    pub offset: u64,
    leaf: bool,
    count: usize,
    /// The size of the page with its overflow in bytes, according to its header.
    span: u64,
    /// The beginning of the page, which includes at least all elements.
    body: Arc<Vec<u8>>,
    order: ByteOrder,
    /// True if this is a branch page, and its keys are in order.
    is_sorted: bool,
}

/// The position of a key and its value in a leaf page.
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

    /// Returns the offset of element `i` in the page, if the page has that many elements.
    fn element_offset(&self, i: usize) -> Option<usize> {
        let at = HEADER_SIZE + ELEMENT_SIZE * i as u64;
        (i < self.count).then_some(at as usize)
    }

    /// Returns the key and the child's page ID of a branch element. Each is `None` if it cannot be read.
    pub fn branch(&self, i: usize) -> (Option<&[u8]>, Option<u64>) {
        (self.branch_key(i), self.branch_child(i))
    }

    /// Returns `None` if the key is empty or lies outside of the page.
    pub(super) fn branch_key(&self, i: usize) -> Option<&[u8]> {
        let at = self.element_offset(i)?;
        let pos = u64::from(self.order.u32(&self.body, at)?);
        let len = u64::from(self.order.u32(&self.body, at + 4)?);
        let key_at = usize::try_from(at as u64 + pos).ok()?;
        let key = self.body.get(key_at..key_at.checked_add(len as usize)?)?;
        (!key.is_empty()).then_some(key)
    }

    pub(super) fn branch_child(&self, i: usize) -> Option<u64> {
        self.order.u64(&self.body, self.element_offset(i)? + 8)
    }

    /// Returns the number of leading elements of a branch page that can have a key at or below `key`. If the keys are
    /// out of order, that is all elements.
    pub(super) fn candidates_for(&self, key: &[u8]) -> usize {
        let mut low = 0;
        let mut high = self.count;
        while self.is_sorted && low < high {
            let middle = low.midpoint(high);
            let is_at_or_below = self.branch_key(middle).is_none_or(|middle_key| middle_key <= key);
            if is_at_or_below { low = middle + 1 } else { high = middle }
        }
        high
    }

    /// Returns element `i` of a leaf page, or `None` if it points outside of the page.
    pub fn leaf(&self, i: usize) -> Option<LeafElement> {
        let at = self.element_offset(i)?;
        let start = at as u64;
        let flags = self.order.u32(&self.body, at)?;
        let pos = u64::from(self.order.u32(&self.body, at + 4)?);
        let key_len = u64::from(self.order.u32(&self.body, at + 8)?);
        let value_len = u64::from(self.order.u32(&self.body, at + 12)?);
        let table_end = HEADER_SIZE + ELEMENT_SIZE * self.count as u64;
        // These sums cannot overflow, because each of their four terms is below 2^33.
        let fits = start + pos >= table_end && start + pos + key_len + value_len <= self.span;
        let element = LeafElement { is_bucket: flags & BUCKET != 0, key_at: start + pos, key_len, value_len };
        (fits && value_len <= MAX_VALUE_LEN).then_some(element)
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

/// The key and the value of a leaf element. They are owned if the page is too large to be kept in memory.
pub type KeyValue<'p> = (Cow<'p, [u8]>, Cow<'p, [u8]>);

/// A compact set of page IDs. A log of a gigabyte has hundreds of thousands of pages.
pub type PageSet = roaring::RoaringTreemap;

/// A cache of what has been learned about the pages of one state of the file.
#[derive(Debug, Default)]
pub struct KnownPages {
    /// The branch pages are kept, because every lookup of an entry passes through the upper ones.
    branches: HashMap<u64, BoltPage, FixedState>,
    leaves: PageSet,
    /// The overflow pages of the leaves in `leaves`.
    overflow: PageSet,
}

impl KnownPages {
    /// Returns the number of pages that a leaf takes with its overflow, if that leaf has been read before.
    fn leaf_pages(&self, id: u64) -> Option<u64> {
        if !self.leaves.contains(id) {
            return None;
        }
        let overflow = (id + 1..).take_while(|page| self.overflow.contains(*page)).count() as u64;
        Some(1 + overflow)
    }
}

/// This many branch pages take a few megabytes, and are enough for a log of a gigabyte.
const MAX_CACHED_BRANCHES: usize = 1024;

#[derive(Clone, Copy)]
struct PageHeader {
    id: u64,
    flags: u16,
    count: u16,
    overflow: u32,
}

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

    /// Returns true if a page of any kind begins at position `id`, which is so if the header there has that ID.
    pub fn begins_at(&self, id: u64) -> bool {
        self.header_of(id).is_some_and(|header| is_page_kind(header.flags))
    }

    /// Reads a branch or leaf page, and updates the cache.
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
        if page.leaf && page.span <= MAX_BUFFERED {
            known.leaves.insert(id);
            known.overflow.insert_range(id + 1..id + page.span / self.page_size);
        } else if page.span == self.page_size && known.branches.len() < MAX_CACHED_BRANCHES {
            known.branches.insert(id, page.clone());
        }
        Ok(page)
    }

    fn known(&self) -> MutexGuard<'_, KnownPages> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the page at `offset`. `inline_len` is its length if it is an inline page. This takes one read if the page
    /// with its overflow has at most `expected_pages`, and otherwise two.
    fn load(&self, id: u64, offset: u64, inline_len: Option<u64>, expected_pages: u64) -> Result<BoltPage, PageError> {
        let unreadable = |error| PageError(format!("page {id} cannot be read: {error}"));
        let expected_span = inline_len.unwrap_or(expected_pages.saturating_mul(self.page_size));
        let mut body = self.file.read_up_to(offset, expected_span.min(MAX_BUFFERED) as usize).map_err(unreadable)?;
        let PageHeader { id: stored_id, flags, count, overflow } = self.header(&body);
        if stored_id != id {
            return Err(PageError(format!("page {id} has the header of page {stored_id}")));
        }
        let leaf = match (flags, inline_len) {
            (LEAF, _) => true,
            (BRANCH, None) => false,
            _ => return Err(PageError(format!("page {id} is neither branch nor leaf (flags {flags:#x})"))),
        };
        let span = match inline_len {
            Some(len) => len,
            None => self.span(id, overflow)?,
        };
        let already_read = body.len();
        body.resize(span.min(MAX_BUFFERED).min(self.file.len().saturating_sub(offset)) as usize, 0);
        if let Some(rest) = body.get_mut(already_read..) {
            self.file.read_at(offset + already_read as u64, rest).map_err(unreadable)?;
        }
        // A file that was cut inside the page still has the page's first elements.
        let count = self.true_count(&body, leaf, usize::from(count), span);
        if HEADER_SIZE + ELEMENT_SIZE * count as u64 > body.len() as u64 || (count == 0 && !leaf) {
            return Err(PageError(format!("page {id} claims {count} elements")));
        }
        let page =
            BoltPage { id, offset, leaf, count, span, body: Arc::new(body), order: self.order, is_sorted: false };
        let is_sorted = !leaf && (0..count).map(|i| page.branch_key(i)).is_sorted();
        Ok(BoltPage { is_sorted, ..page })
    }

    /// Decodes the header at the start of `bytes`. A field that is cut off reads as 0.
    fn header(&self, bytes: &[u8]) -> PageHeader {
        let order = self.order;
        PageHeader {
            id: order.u64(bytes, ID_AT).unwrap_or_default(),
            flags: order.u16(bytes, FLAGS_AT).unwrap_or_default(),
            count: order.u16(bytes, COUNT_AT).unwrap_or_default(),
            overflow: order.u32(bytes, OVERFLOW_AT).unwrap_or_default(),
        }
    }

    /// Reads the header of a page. Returns `None` if it cannot be read, or has another ID.
    fn header_of(&self, id: u64) -> Option<PageHeader> {
        let mut bytes = [0; HEADER_SIZE as usize];
        self.file.read_at(id.checked_mul(self.page_size)?, &mut bytes).ok()?;
        let header = self.header(&bytes);
        (header.id == id).then_some(header)
    }

    /// Returns the number of elements, and corrects a damaged `count` from the header.
    ///
    /// The first key begins right after the elements, so its position also implies their number. That number replaces
    /// `count` if the keys and values of that many elements follow each other without a gap.
    fn true_count(&self, body: &[u8], leaf: bool, count: usize, span: u64) -> usize {
        let Some(first) = self.content_range(body, leaf, 0) else { return count };
        let implied_count = first.start / ELEMENT_SIZE;
        if implied_count == count as u64 || implied_count == 0 || HEADER_SIZE + first.start > span {
            return count;
        }
        let mut previous_end = first.start;
        for i in 0..implied_count {
            match self.content_range(body, leaf, i) {
                Some(content) if content.start == previous_end => previous_end = content.end,
                _ => return count,
            }
        }
        implied_count as usize
    }

    /// Returns the bytes that the key and the value of element `i` take, counted from the first element of the page.
    fn content_range(&self, body: &[u8], leaf: bool, i: u64) -> Option<Range<u64>> {
        let at = usize::try_from(HEADER_SIZE + ELEMENT_SIZE * i).ok()?;
        let field = |offset| self.order.u32(body, at + offset).map(u64::from);
        let (pos, len) = if leaf { (field(4)?, field(8)? + field(12)?) } else { (field(0)?, field(4)?) };
        let start = ELEMENT_SIZE * i + pos;
        Some(start..start + len)
    }

    /// Returns the number of pages that page `id` takes with its overflow, and the IDs of its children.
    pub fn outline(&self, id: u64) -> Result<(u64, Vec<u64>), PageError> {
        if let Some(pages) = self.known().leaf_pages(id) {
            return Ok((pages, Vec::new()));
        }
        if let Some(PageHeader { flags: LEAF, overflow, .. }) = self.header_of(id) {
            return Ok((self.span(id, overflow)? / self.page_size, Vec::new()));
        }
        let page = self.page(id)?;
        let children = (0..page.count()).filter_map(|i| page.branch_child(i)).collect();
        Ok((page.span / self.page_size, children))
    }

    /// Reads the list of free pages at page `id`. Returns the IDs in the list, and the number of pages that the list
    /// itself takes.
    pub fn free_pages(&self, id: u64) -> Option<(Vec<u64>, u64)> {
        let PageHeader { count, overflow, .. } = self.header_of(id).filter(|header| header.flags == FREELIST)?;
        let span = self.span(id, overflow).ok()?;
        let list = self.file.read_up_to(id * self.page_size + HEADER_SIZE, (span - HEADER_SIZE) as usize).ok()?;
        let number = |i: usize| self.order.u64(&list, 8 * i);
        // A count that does not fit into the header is stored as the first number of the list.
        let (from, count): (usize, usize) =
            if count == u16::MAX { (1, usize::try_from(number(0)?).ok()?) } else { (0, usize::from(count)) };
        let free = (from..from.checked_add(count)?).map(number).collect::<Option<Vec<u64>>>()?;
        Some((free, span / self.page_size))
    }

    /// Returns the size in bytes of a page with its overflow, which must end below the high-water mark.
    fn span(&self, id: u64, overflow: u32) -> Result<u64, PageError> {
        let pages = u64::from(overflow) + 1;
        match pages.checked_mul(self.page_size) {
            Some(span) if id.checked_add(pages).is_some_and(|end| end <= self.high_water) => Ok(span),
            _ => Err(PageError(format!("page {id} claims {overflow} overflow pages"))),
        }
    }

    /// Returns the key and the value of a leaf element, or `None` if they are cut off or cannot be read.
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
        if let Some(buffered) = page.body.get(start..start.checked_add(len)?) {
            return Some(Cow::Borrowed(buffered));
        }
        let from_file = self.file.read_up_to(page.offset + at, len).ok()?;
        (from_file.len() == len).then_some(Cow::Owned(from_file))
    }
}
