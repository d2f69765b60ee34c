//! This module reads bolt and bbolt files. It never writes to them, and trusts none of their bytes
//! (docs/nomad/storage.md 2). Both libraries use the same format, on Nomad's servers and on its clients.
//!
//! `meta` reads the two meta pages, which point to the root of the tree. `page` decodes single pages, `tree` walks a
//! bucket past any damage, and `facts` reports what the file says about itself. Reading does not need the list of free
//! pages. If the file has that list, it shows whether pages are missing.
//!
//! Each loss is reported as a range of indexes. The reader uses `pread`, because a memory map would kill the process if
//! the server truncated the file.

pub mod facts;
pub mod meta;
pub mod page;
pub mod tree;

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::file::File;
use meta::{Meta, Metas};
use page::{HEADER_SIZE, KnownPages, PageSet, Pager, Root};
use tree::{TreeEvent, WalkError};

/// The maximum number of attempts to read a file that a server is writing to.
pub const ATTEMPTS: u32 = 1000;

/// The pause between two attempts. A commit takes a server a few milliseconds.
pub const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(1);

/// An open bolt file, with its meta pages as they were when it was opened.
#[derive(Clone, Debug)]
pub struct Bolt {
    file: File,
    metas: Metas,
    /// This cache is valid for as long as the meta pages do not change.
    known: Arc<Mutex<KnownPages>>,
}

/// A top-level bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    pub name: Vec<u8>,
    pub root: Root,
}

/// The top-level buckets of a file.
#[derive(Clone, Debug, Default)]
pub struct Buckets {
    pub found: Vec<Bucket>,
    /// The reasons why further buckets may be missing.
    pub lost: Vec<String>,
}

impl Buckets {
    pub fn root(&self, name: &str) -> Option<Root> {
        self.found.iter().find(|bucket| bucket.name == name.as_bytes()).map(|bucket| bucket.root)
    }

    pub fn names(&self) -> String {
        let names: Vec<_> = self.found.iter().map(|bucket| String::from_utf8_lossy(&bucket.name)).collect();
        names.join(", ")
    }
}

/// Repeats `attempt` until it returns a value, for up to a second or two, because a server may be writing to the file.
pub fn patiently<T>(mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    for _ in 0..ATTEMPTS {
        let result = attempt();
        if result.is_some() {
            return result;
        }
        std::thread::sleep(BETWEEN_ATTEMPTS);
    }
    None
}

impl Bolt {
    pub fn open(file: File) -> Result<Self, String> {
        let metas = Metas::read(&file)?;
        Ok(Bolt { file, metas, known: Arc::default() })
    }

    pub fn file(&self) -> &File {
        &self.file
    }

    pub fn metas(&self) -> &Metas {
        &self.metas
    }

    /// Returns true if both meta pages are as they were when the file was opened. Everything that was read so far is
    /// then consistent, because a server never overwrites the pages of its newest state (storage.md 2.8).
    pub fn is_unchanged(&self) -> bool {
        Metas::read(&self.file).is_ok_and(|now| now == self.metas)
    }

    /// Calls `read` with the newest state of the file, and tries again if a server wrote to the file during the call.
    /// Returns `None` if the server never pauses for long enough.
    pub fn newest<T>(&self, read: impl Fn(&Bolt) -> T) -> Option<T> {
        patiently(|| {
            // While a meta page is being written, its checksum is briefly invalid.
            let bolt = Bolt::open(self.file.again()).ok()?;
            let result = read(&bolt);
            bolt.is_unchanged().then_some(result)
        })
    }

    pub fn pager(&self, meta: &Meta) -> Pager {
        let file = self.file.clone();
        let page_size = u64::from(meta.page_size);
        let known = self.known.clone();
        Pager { file, order: self.metas.order, page_size, high_water: meta.high_water, known }
    }

    /// Walks the tree of a bucket in one state of the file, as [`tree::walk`] does.
    pub fn walk(
        &self,
        meta: &Meta,
        root: Root,
        from: Option<&[u8]>,
        sink: &mut tree::Sink<'_>,
    ) -> Result<(), WalkError> {
        tree::walk(&self.pager(meta), root, from, &|| self.is_unchanged(), sink)
    }

    pub fn buckets(&self, meta: &Meta) -> Result<Buckets, WalkError> {
        let mut buckets = Buckets::default();
        self.walk(meta, Root::Page(meta.root), None, &mut |event| {
            match event {
                TreeEvent::Item(item) if item.is_bucket => match bucket_root(&item, self.metas.order) {
                    Some(root) => buckets.found.push(Bucket { name: item.key.to_vec(), root }),
                    None => buckets.lost.push(format!("page {}: the value of a bucket is too short", item.page)),
                },
                TreeEvent::Item(item) => {
                    let name = String::from_utf8_lossy(item.key);
                    buckets.lost.push(format!("page {}: {name:?} is no bucket", item.page));
                }
                TreeEvent::Lost(lost) => buckets.lost.push(lost.reason),
            }
            ControlFlow::Continue(())
        })?;
        Ok(buckets)
    }

    /// Checks that each page is either in use or free. If a page is neither or both, entries may be missing although
    /// every reachable page is intact, and the result says so. Returns `None` if the file keeps no list of free pages,
    /// and for damage that a walk reports anyway.
    pub fn unaccounted(&self, meta: &Meta, roots: &[Root]) -> Option<String> {
        let why = self.miscounted_page(meta, roots)?;
        self.is_unchanged().then(|| format!("{why}: entries may be missing"))
    }

    fn miscounted_page(&self, meta: &Meta, roots: &[Root]) -> Option<String> {
        let pager = self.pager(meta);
        let pages_in_file = self.file.len().div_ceil(pager.page_size);
        let freelist = meta.freelist?;
        let (free, freelist_pages) = pager.free_pages(freelist)?;
        let mut used: PageSet = (freelist..freelist + freelist_pages).collect();
        let roots = roots.iter().filter_map(|root| match root {
            Root::Page(id) => Some(*id),
            Root::Inline { .. } => None,
        });
        let mut to_visit: Vec<u64> = roots.chain([meta.root]).collect();
        while let Some(id) = to_visit.pop() {
            if !used.insert(id) {
                return None;
            }
            let (pages, children) = pager.outline(id).ok()?;
            // The header of a damaged page can claim billions of overflow pages, so stop at the first bad one.
            if let Some(page) = (id + 1..id + pages).find(|page| *page >= pages_in_file || !used.insert(*page)) {
                return Some(format!("page {page} of the file is in use twice or cut off"));
            }
            to_visit.extend(children);
        }
        if let Some(id) = free.iter().find(|id| used.contains(**id)) {
            return Some(format!("page {id} of the file is in use and listed as free"));
        }
        used.extend(free);
        let first = (2..meta.high_water).find(|id| !used.contains(*id))?;
        // The count leaves out the two meta pages and `first`.
        let others = (meta.high_water - 3).saturating_sub(used.len());
        Some(format!("page {first} of the file and {others} others are neither in use nor free"))
    }

    /// Returns true if meta page `n`, which may be invalid, has the transaction just before that of the other meta
    /// page.
    pub fn is_older(&self, n: usize) -> bool {
        let Some(Ok(other)) = self.metas.pages.get(1 - n) else { return false };
        let claimed = meta::claimed_txid(&self.file, n as u64 * u64::from(other.page_size), self.metas.order);
        claimed.is_some_and(|txid| txid.checked_add(1) == Some(other.txid))
    }

    /// Calls `sink` for each key and value of a small bucket. Returns a reason for each part that cannot be read.
    pub fn pairs(&self, meta: &Meta, root: Root, sink: &mut dyn FnMut(&[u8], &[u8])) -> Result<Vec<String>, WalkError> {
        let mut lost = Vec::new();
        self.walk(meta, root, None, &mut |event| {
            match event {
                TreeEvent::Item(item) => sink(item.key, item.value),
                TreeEvent::Lost(keys) => lost.push(keys.reason),
            }
            ControlFlow::Continue(())
        })?;
        Ok(lost)
    }
}

/// Decodes the value of a bucket, which begins with the ID of its root page and a sequence number, each of 8 bytes. If
/// the ID is 0, the bucket is inline, and its leaf page follows.
fn bucket_root(item: &tree::Item<'_>, order: page::ByteOrder) -> Option<Root> {
    match order.u64(item.value, 0)? {
        0 => {
            let len = (item.value.len() as u64).checked_sub(HEADER_SIZE)?;
            Some(Root::Inline { offset: item.offset + HEADER_SIZE, len })
        }
        id => Some(Root::Page(id)),
    }
}
