//! Carves entries from the pages of a bolt file that the log's tree does not reach, or from a file whose meta pages are
//! lost (storage.md 2.10).

use std::sync::Arc;

use super::super::bolt::Bolt;
use super::super::bolt::page::{BoltPage, ByteOrder, LeafElement, PageSet, Pager};
use super::super::file::File;
use super::super::{EvidenceError, Record};
use super::{CarveSource, CarvedFrom, Location, probe};
use crate::evidence::raft_log;

#[derive(Debug)]
pub struct Pages {
    pager: Pager,
    /// The file as it was opened, or `None` if it has no valid meta page.
    bolt: Option<Bolt>,
    /// The pages that hold only entries of the log, and so need no carving.
    whole: PageSet,
}

impl Pages {
    /// Returns the pages of an open file. Those in `whole` are skipped.
    pub fn of(bolt: &Bolt, whole: PageSet) -> Self {
        let metas = bolt.metas();
        let page_size = metas.pages.iter().find_map(|meta| meta.as_ref().ok()).map_or(4096, |meta| meta.page_size);
        Pages { pager: pager(bolt.file().clone(), page_size, metas.order), bolt: Some(bolt.clone()), whole }
    }

    /// Returns the pages of a file without a valid meta page, or `None` if no page can be recognised in it.
    pub fn probed(file: File) -> Result<Option<Self>, EvidenceError> {
        let probed = probe::probe(&file).map_err(|source| EvidenceError::Io { path: file.path().into(), source })?;
        let Some((page_size, order)) = probed else { return Ok(None) };
        Ok(Some(Pages { pager: pager(file, page_size, order), bolt: None, whole: PageSet::default() }))
    }

    fn count(&self) -> u64 {
        self.pager.file.len().div_ceil(self.pager.page_size)
    }

    /// Calls `sink` for each entry on a leaf page whose bytes have not been overwritten.
    fn on_page(&self, page: &BoltPage, sink: &mut dyn FnMut(Location, &Record<'_>)) {
        if !page.is_leaf() {
            return;
        }
        let page_size = self.pager.page_size;
        // If overflow pages of this page were reused, the first of those now has a header of its own.
        let pages = page.span().div_ceil(page_size).min(self.count());
        let end = page.id.saturating_add(pages);
        let first_reused = (page.id + 1..end).find(|&id| self.pager.begins_at(id)).unwrap_or(end);
        let intact_end = first_reused.saturating_mul(page_size);
        let mut value_bytes = 0_u64;
        for i in 0..page.count() {
            let Some(element) = page.leaf(i).filter(|element| page.value_end(element) <= intact_end) else { continue };
            // The values of a real page do not overlap. This limit keeps a damaged page from being read over and over.
            value_bytes = value_bytes.saturating_add(page.value_end(&element) - page.value_offset(&element));
            if value_bytes > page.span() {
                break;
            }
            let location = Location { container: page.id, item: i as u64 };
            with_entry(page, &element, &self.pager, |record| sink(location, record));
        }
    }
}

impl CarveSource for Pages {
    fn page_size(&self) -> Option<u32> {
        u32::try_from(self.pager.page_size).ok()
    }

    fn is_unchanged(&self) -> bool {
        self.bolt.as_ref().is_none_or(Bolt::is_unchanged)
    }

    fn each_entry(&self, sink: &mut dyn FnMut(Location, &Record<'_>)) {
        for id in (2..self.count()).filter(|id| !self.whole.contains(*id)) {
            if let Ok(page) = self.pager.page(id) {
                self.on_page(&page, sink);
            }
        }
    }

    fn at(&self, location: Location, sink: &mut dyn FnMut(&Record<'_>, CarvedFrom, u64)) {
        let Ok(page) = self.pager.page(location.container) else { return };
        if let Some(element) = usize::try_from(location.item).ok().and_then(|i| page.leaf(i)) {
            with_entry(&page, &element, &self.pager, |record| {
                sink(record, CarvedFrom::Page(location.container), page.value_offset(&element));
            });
        }
    }
}

fn pager(file: File, page_size: u32, order: ByteOrder) -> Pager {
    // The high-water mark is ignored, because it need not hold for pages that the meta pages do not lead to.
    Pager { file, order, page_size: page_size.into(), high_water: u64::MAX, known: Arc::default() }
}

/// Calls `sink` with the entry in an element, if the element holds an entry whose index is its key.
fn with_entry(page: &BoltPage, element: &LeafElement, pager: &Pager, sink: impl FnOnce(&Record<'_>)) {
    if !element.is_bucket
        && let Some((key, value)) = pager.content(page, element)
        && let Ok(record) = raft_log::decode(&value)
        && *key == record.index.0.to_be_bytes()
    {
        sink(&record);
    }
}
