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

/// An entry that was recovered from the files.
#[derive(Clone, Debug)]
pub struct Carved<'a> {
    pub record: Record<'a>,
    pub origin: CarvedFrom,
    /// The offset in bytes of the entry's envelope in a bolt file, or of its payload in a segment.
    pub offset: u64,
    /// The term of the entry that the log has at this index, or `None` if it has none. If that is also the carved
    /// entry's term, the two differ in their content.
    pub live_term: Option<Term>,
}

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub enum CarvedFrom {
    /// The ID of the page of a bolt file on which the entry begins.
    Page(u64),
    /// The path of a segment of a write-ahead log.
    Segment(Arc<str>),
}

/// The position of an entry in a [`CarveSource`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    /// The ID of a page, or the number of a segment.
    container: u64,
    /// The number of an element on that page, or an offset in that segment.
    item: u64,
}

/// Receives carved entries, and can stop the carving by returning `Break`.
pub type CarveSink<'s> = &'s mut dyn FnMut(Carved<'_>) -> ControlFlow<()>;

/// Files that may hold entries which are not part of their log.
trait CarveSource: fmt::Debug + Send + Sync {
    /// Returns the size of a page in bytes, or `None` for a write-ahead log.
    fn page_size(&self) -> Option<u32>;

    /// Returns true if no server has written to the log since it was opened.
    fn is_unchanged(&self) -> bool;

    /// Calls `sink` for each entry, except for those that are certainly in the log.
    fn each_entry(&self, sink: &mut dyn FnMut(Location, &Record<'_>));

    /// Calls `sink` with the entry at `location`, its origin and its offset, if the entry is still there.
    fn at(&self, location: Location, sink: &mut dyn FnMut(&Record<'_>, CarvedFrom, u64));
}

/// Carves the files of one log.
#[derive(Debug)]
pub struct Carver(Box<dyn CarveSource>);

/// Identifies a carved entry. Entries are reported in the order of their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct EntryKey {
    index: Index,
    term: Term,
    content_hash: u64,
}

impl EntryKey {
    fn of(record: &Record<'_>) -> Self {
        let mut hasher = foldhash::quality::FixedState::default().build_hasher();
        record.kind.name().hash(&mut hasher);
        record.appended_at.hash(&mut hasher);
        record.data.hash(&mut hasher);
        EntryKey { index: record.index, term: record.term, content_hash: hasher.finish() }
    }
}

/// An entry that was found in the files. Its content is read again if it is reported.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    key: EntryKey,
    location: Location,
    /// The term of the entry that the log has at this index.
    live_term: Option<Term>,
}

impl Carver {
    pub fn page_size(&self) -> Option<u32> {
        self.0.page_size()
    }

    /// Returns true if no server has written to the log since it was opened.
    pub fn is_unchanged(&self) -> bool {
        self.0.is_unchanged()
    }

    /// Calls `sink` once for each carved entry of `range` that is not in `log` with the same term and content. The
    /// entries come in order of index and term, until the sink returns `Break`.
    pub fn carve(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: CarveSink<'_>) -> Result<(), EvidenceError> {
        let mut candidates = Vec::new();
        self.0.each_entry(&mut |location, record| {
            if range.contains(&record.index) {
                candidates.push(Candidate { key: EntryKey::of(record), location, live_term: None });
            }
        });
        candidates.sort_by_key(|candidate| (candidate.key, candidate.location));
        candidates.dedup_by_key(|candidate| candidate.key);
        for Candidate { key, location, live_term } in not_in_log(candidates, log)? {
            let mut flow = ControlFlow::Continue(());
            self.0.at(location, &mut |record, origin, offset| {
                // A server may have overwritten the entry since it was found.
                if EntryKey::of(record) == key {
                    flow = sink(Carved { record: *record, origin, offset, live_term });
                }
            });
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the candidates that the log does not have, and sets their `live_term`. They must be sorted by index.
fn not_in_log(mut candidates: Vec<Candidate>, log: &dyn Log) -> Result<Vec<Candidate>, EvidenceError> {
    let (Some(first), Some(last)) = (candidates.first(), candidates.last()) else { return Ok(candidates) };
    let range = first.key.index..=last.key.index;
    if log.bounds().is_none() {
        return Ok(candidates);
    }
    let mut next = 0;
    let mut in_log = HashSet::new();
    log.scan(range, &mut |scanned| {
        let Scanned::Entry(record) = scanned else { return ControlFlow::Continue(()) };
        // The entry is hashed at most once, and only if a candidate has its index.
        let mut live_key = None;
        while let Some(candidate) = candidates.get_mut(next)
            && candidate.key.index <= record.index
        {
            if candidate.key.index == record.index {
                candidate.live_term = Some(record.term);
                if candidate.key == *live_key.get_or_insert_with(|| EntryKey::of(&record)) {
                    in_log.insert(candidate.key);
                }
            }
            next += 1;
        }
        if next < candidates.len() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    candidates.retain(|candidate| !in_log.contains(&candidate.key));
    Ok(candidates)
}
