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

/// How often a read beside a writing server is begun again before it is given up.
pub const ATTEMPTS: u32 = 1000;

/// The pause before that; a commit takes a server some milliseconds.
pub const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
pub struct Bolt {
    file: File,
    metas: Metas,
    /// Right while the meta pages do not change.
    known: Arc<Mutex<KnownPages>>,
}

/// A top-level bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    pub name: Vec<u8>,
    pub root: Root,
}

/// The buckets of a file, and why some may be missing.
#[derive(Clone, Debug, Default)]
pub struct Buckets {
    pub found: Vec<Bucket>,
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

/// Makes an attempt until it gives a result, for up to a second or two: a server may be writing.
pub fn patiently<T>(mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    for _ in 0..ATTEMPTS {
        let done = attempt();
        if done.is_some() {
            return done;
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

    /// True while both meta pages are as they were when the file was opened. What was read before
    /// that is whole: a server overwrites nothing of its newest state (storage.md 2.8).
    pub fn is_unchanged(&self) -> bool {
        Metas::read(&self.file).is_ok_and(|now| now == self.metas)
    }

    /// Makes something of the newest state of the file, again where a server writes meanwhile; `None` where it never
    /// pauses for as long.
    pub fn newest<T>(&self, make: impl Fn(&Bolt) -> T) -> Option<T> {
        patiently(|| {
            // A meta page that is being written has no valid sum for a moment.
            let bolt = Bolt::open(self.file.again()).ok()?;
            let made = make(&bolt);
            bolt.is_unchanged().then_some(made)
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
        self.walk(meta, Root::Page(meta.root), None, &mut |met| {
            match met {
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

    /// Why entries may be missing though every page that is met is whole: each page is either in use or free, and
    /// these are neither, or both. `None` where the file keeps no list of free pages, and where a walk tells what is
    /// damaged.
    pub fn unaccounted(&self, meta: &Meta, roots: &[Root]) -> Option<String> {
        let why = self.miscounted_page(meta, roots)?;
        self.is_unchanged().then(|| format!("{why}: entries may be missing"))
    }

    fn miscounted_page(&self, meta: &Meta, roots: &[Root]) -> Option<String> {
        let pager = self.pager(meta);
        let end = self.file.len().div_ceil(pager.page_size);
        let list = meta.freelist?;
        let (free, own) = pager.free_pages(list)?;
        let mut used: PageSet = (list..list + own).collect();
        let roots = roots.iter().filter_map(|root| match root {
            Root::Page(id) => Some(*id),
            Root::Inline { .. } => None,
        });
        let mut due: Vec<u64> = roots.chain([meta.root]).collect();
        while let Some(id) = due.pop() {
            if !used.insert(id) {
                return None;
            }
            let (pages, children) = pager.outline(id).ok()?;
            // A damaged page can claim billions of others.
            if let Some(page) = (id + 1..id + pages).find(|page| *page >= end || !used.insert(*page)) {
                return Some(format!("page {page} of the file is in use twice or cut off"));
            }
            due.extend(children);
        }
        if let Some(id) = free.iter().find(|id| used.contains(**id)) {
            return Some(format!("page {id} of the file is in use and listed as free"));
        }
        used.extend(free);
        let first = (2..meta.high_water).find(|id| !used.contains(*id))?;
        let others = (meta.high_water - 3).saturating_sub(used.len());
        Some(format!("page {first} of the file and {others} others are neither in use nor free"))
    }

    /// True for a meta page that is not valid and names the transaction before that of the other one.
    pub fn is_older(&self, n: usize) -> bool {
        let Some(Ok(other)) = self.metas.pages.get(1 - n) else { return false };
        let claimed = meta::claimed_txid(&self.file, n as u64 * u64::from(other.page_size), self.metas.order);
        claimed.is_some_and(|txid| txid.checked_add(1) == Some(other.txid))
    }

    /// Calls `sink` for each key and value of a small bucket; the result says what of it cannot be read.
    pub fn pairs(&self, meta: &Meta, root: Root, sink: &mut dyn FnMut(&[u8], &[u8])) -> Result<Vec<String>, WalkError> {
        let mut lost = Vec::new();
        self.walk(meta, root, None, &mut |met| {
            match met {
                TreeEvent::Item(item) => sink(item.key, item.value),
                TreeEvent::Lost(keys) => lost.push(keys.reason),
            }
            ControlFlow::Continue(())
        })?;
        Ok(lost)
    }
}

/// A bucket's value: root page id and sequence, each of 8 bytes; with root 0 a leaf page follows.
fn bucket_root(item: &tree::Item<'_>, order: page::ByteOrder) -> Option<Root> {
    match order.u64(item.value, 0)? {
        0 => {
            let len = (item.value.len() as u64).checked_sub(HEADER_SIZE)?;
            Some(Root::Inline { offset: item.offset + HEADER_SIZE, len })
        }
        id => Some(Root::Page(id)),
    }
}
