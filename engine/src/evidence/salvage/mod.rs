//! This module recovers, or carves, entries that are still in the files but not in the log (docs/nomad/storage.md 2.10,
//! 5.4).
//!
//! A freed page of a bolt file keeps its content until it is reused. So does a closed segment of a write-ahead log
//! whose end was cut off. An entry found there may be an older copy, may have been removed by compaction, or may have
//! been replaced by another leader's entry. In a damaged file, it may be an entry that is otherwise lost. Nothing shows
//! which case applies, so carved entries never become part of the log.
//!
//! `find` opens the files. `pages` searches a bolt file and `segments` searches a write-ahead log. `probe` finds the
//! page size when the meta pages are lost. `Carver` sorts the entries, and drops duplicates and entries that the log
//! has.

mod find;
mod pages;
mod probe;
mod segments;

use std::collections::HashSet;
use std::fmt;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;

use super::log::{EvidenceError, Log, Record, Scanned};
use crate::types::{Index, Term};

pub use find::{open, open_dir, open_file};

#[derive(Clone, Debug)]
pub struct Carved<'a> {
    pub record: Record<'a>,
    pub origin: CarvedFrom,
    /// Offset of its envelope in the file, in bytes; of its payload in a segment.
    pub offset: u64,
    /// The term of the entry that the live log holds at this index; `None` where it holds none. Where
    /// it is the entry's own term, the content is another.
    pub live_term: Option<Term>,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub enum CarvedFrom {
    /// A page of a bolt file, the one that it begins on.
    Page(u64),
    /// A segment of a write-ahead log, by its path.
    Segment(Arc<str>),
}

/// A page and the number of an element on it, or the number of a segment and an offset in it.
type Spot = (u64, u64);

/// Takes carved entries, until it breaks off.
pub type CarveSink<'s> = &'s mut dyn FnMut(Carved<'_>) -> ControlFlow<()>;

/// Files that may hold entries which their log does not count.
trait CarveSource: fmt::Debug + Send + Sync {
    /// Bytes of a page, where there are pages.
    fn page_size(&self) -> Option<u32>;

    /// True while no server has written to the log since it was opened.
    fn is_unchanged(&self) -> bool;

    /// Calls `sink` for each entry, but for those that surely are in the log.
    fn each_entry(&self, sink: &mut dyn FnMut(Spot, &Record<'_>));

    /// Calls `sink` with the entry at a spot, if it is still there, where it comes from, and its offset.
    fn at(&self, spot: Spot, sink: &mut dyn FnMut(&Record<'_>, CarvedFrom, u64));
}

/// Carves the files of one log.
#[derive(Debug)]
pub struct Carver(Box<dyn CarveSource>);

/// What tells carved entries apart and brings them into order: index, term, digest of the content.
type Key = (u64, u64, u64);

#[derive(Clone, Copy, Debug)]
struct CarvedSpot {
    key: Key,
    spot: Spot,
    /// The term of the entry that the log holds at this index.
    live: Option<Term>,
}

impl Carver {
    pub fn page_size(&self) -> Option<u32> {
        self.0.page_size()
    }

    /// True while no server has written to the log since it was opened.
    pub fn is_unchanged(&self) -> bool {
        self.0.is_unchanged()
    }

    /// Calls `sink` for each carved entry of `range` that is not in `log` with the same term and
    /// content, in order of index and term, each once, until the sink breaks off.
    pub fn carve(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: CarveSink<'_>) -> Result<(), EvidenceError> {
        let mut spots = Vec::new();
        self.0.each_entry(&mut |spot, record| {
            if range.contains(&record.index) {
                spots.push(CarvedSpot { key: key(record), spot, live: None });
            }
        });
        spots.sort_by_key(|found| (found.key, found.spot));
        spots.dedup_by_key(|found| found.key);
        for CarvedSpot { key: wanted, spot, live } in strangers(spots, log)? {
            let mut flow = ControlFlow::Continue(());
            self.0.at(spot, &mut |record, origin, offset| {
                if key(record) == wanted {
                    flow = sink(Carved { record: *record, origin, offset, live_term: live });
                }
            });
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }
}

fn key(record: &Record<'_>) -> Key {
    let mut hasher = foldhash::quality::FixedState::default().build_hasher();
    record.kind.name().hash(&mut hasher);
    record.appended_at.hash(&mut hasher);
    record.data.hash(&mut hasher);
    (record.index.0, record.term.0, hasher.finish())
}

/// Returns the spots whose entry is not in the log. `spots` must be sorted by index.
fn strangers(mut spots: Vec<CarvedSpot>, log: &dyn Log) -> Result<Vec<CarvedSpot>, EvidenceError> {
    let ends = spots.first().zip(spots.last()).map(|(first, last)| (Index(first.key.0), Index(last.key.0)));
    let Some((from, to)) = ends.filter(|_| log.bounds().is_some()) else { return Ok(spots) };
    let mut at = 0;
    let mut known = HashSet::new();
    log.scan(from..=to, &mut |scanned| {
        let Scanned::Entry(record) = scanned else { return ControlFlow::Continue(()) };
        let mut live = None;
        while let Some(spot) = spots.get_mut(at).filter(|spot| spot.key.0 <= record.index.0) {
            if spot.key.0 == record.index.0 {
                spot.live = Some(record.term);
                let live = *live.get_or_insert_with(|| key(&record));
                if live == spot.key {
                    known.insert(live);
                }
            }
            at += 1;
        }
        if at < spots.len() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    spots.retain(|spot| !known.contains(&spot.key));
    Ok(spots)
}
