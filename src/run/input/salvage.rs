//! Prepares a damaged log for a replay. Entries that are carved from its files take the place of those that it has
//! lost.

use std::collections::BTreeMap;
use std::mem;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::Path;

use jiff::Timestamp;

use crate::entry::message_type::number_of;
use crate::error::Error;
use crate::evidence::salvage::{self, Carver};
use crate::evidence::window::TermSpan;
use crate::evidence::{Damage, EvidenceError, Log, LogLayer, LogSink, LogType, Record, Scanned};
use crate::replay::notes::Notes;
use crate::replay::{ReplaySource, committed};
use crate::types::{Index, IndexSpan, Term};

/// The note for a log whose files cannot be carved.
pub const NOTHING_TO_CARVE: &str = "--salvage carves a raft.db or the segments of a write-ahead log, and this log is in \
                                    neither; name the raft.db itself to carve it";

/// The warning for a file that has changed while it was carved.
pub const OVERTAKEN: &str =
    "a server wrote to the file meanwhile: carved entries may be new ones of its log; carve a copy";

const EVERYTHING: RangeInclusive<Index> = Index(0)..=Index(u64::MAX);

/// Does what [`ReplaySource::open`] does, and adds the carved entries to the log.
pub(super) fn open(path: &Path, mut notes: impl Notes) -> Result<ReplaySource, Error> {
    let (mut evidence, carver) = salvage::open(path, number_of)?;
    for note in &evidence.window.notes {
        notes.note(note.as_str());
    }
    let mut altered = Vec::new();
    let live = live_terms(&*evidence.log)?;
    let carved = carver.as_ref().map(|carver| lost_entries(carver, &*evidence.log, &live)).transpose()?;
    match carved {
        None => notes.note(NOTHING_TO_CARVE),
        Some(carved) if carved.is_empty() => notes.note("--salvage found no entry that the log lacks"),
        Some(carved) => {
            let entries = if carved.len() == 1 { "1 entry".into() } else { format!("{} entries", carved.len()) };
            let mut terms: Vec<_> = carved.iter().map(|(index, entry)| (*index, entry.term)).chain(live).collect();
            terms.sort();
            let bounds = terms.first().zip(terms.last()).map(|(first, last)| (first.0, last.0));
            notes.warn(format!("the replay includes {entries} carved from the files"));
            altered.push(format!("salvage {entries}"));
            (evidence.window.first_index, evidence.window.last_index) = bounds.unzip();
            evidence.window.terms = terms.chunk_by(|a, b| a.1 == b.1).filter_map(term_span).collect();
            evidence.wrap_log(SalvagedEntries { carved, bounds });
        }
    }
    if carver.is_some_and(|carver| !carver.is_unchanged()) {
        notes.warn(OVERTAKEN);
    }
    Ok(ReplaySource { proven: committed::by_snapshots(&evidence), evidence, altered })
}

fn term_span(run: &[(Index, Term)]) -> Option<TermSpan> {
    let (&(first_index, term), &(last_index, _)) = run.first().zip(run.last())?;
    Some(TermSpan { term, first_index, last_index })
}

fn live_terms(log: &dyn Log) -> Result<BTreeMap<Index, Term>, EvidenceError> {
    let mut terms = BTreeMap::new();
    if let Some((first, last)) = log.bounds() {
        log.entries(first..=last, &mut |record| terms.extend([(record.index, record.term)]))?;
    }
    Ok(terms)
}

/// For each index that the log lacks, the carved entry that can have been there.
fn lost_entries(
    carver: &Carver,
    log: &dyn Log,
    live: &BTreeMap<Index, Term>,
) -> Result<BTreeMap<Index, CarvedEntry>, EvidenceError> {
    let mut carved = BTreeMap::<Index, CarvedEntry>::new();
    // They come in order of index and term, so a later leader's entry replaces an earlier one's, as it did in the log.
    carver.carve(log, EVERYTHING, &mut |found| {
        let Record { index, term, kind, data, appended_at } = found.record;
        let before = live.range(..index).next_back().map(|(_, term)| *term);
        let before = before.max(carved.range(..index).next_back().map(|(_, entry)| entry.term));
        // Terms never fall along a log.
        let fits = before <= Some(term) && live.range(index..).next().is_none_or(|(_, after)| term <= *after);
        if fits && found.live_term.is_none() {
            carved.insert(index, CarvedEntry { term, kind, data: data.to_vec(), appended_at });
        }
        ControlFlow::Continue(())
    })?;
    // Compaction leaves scattered older entries behind. Only those that lead up to the log are of use.
    if let Some(mut first) = live.keys().next().copied() {
        while first > Index(0) && carved.contains_key(&first.prev()) {
            first = first.prev();
        }
        carved = carved.split_off(&first);
    }
    Ok(carved)
}

struct CarvedEntry {
    term: Term,
    kind: LogType,
    data: Vec<u8>,
    appended_at: Option<Timestamp>,
}

struct SalvagedEntries {
    carved: BTreeMap<Index, CarvedEntry>,
    bounds: IndexSpan,
}

impl SalvagedEntries {
    /// Hands out the carved entries from `from` until before `end`, and a gap for each run that is still missing.
    fn fill(&self, from: Index, end: Index, sink: LogSink<'_>) -> ControlFlow<()> {
        let gap = |first: Index, last: Index| {
            let detail = format!("entries {first} to {last} are missing, and cannot be carved");
            Scanned::Damaged(Damage { first: Some(first), last: Some(last), ..Damage::somewhere(detail) })
        };
        let mut next = from;
        for (&index, &CarvedEntry { term, kind, ref data, appended_at }) in self.carved.range(from..end.max(from)) {
            if next < index {
                sink(gap(next, index.prev()))?;
            }
            sink(Scanned::Entry(Record { index, term, kind, data, appended_at }))?;
            next = index.next();
        }
        if next < end { sink(gap(next, end.prev())) } else { ControlFlow::Continue(()) }
    }
}

impl LogLayer for SalvagedEntries {
    fn bounds(&self, _: &dyn Log) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let Some((first, last)) = self.bounds else { return Ok(()) };
        let mut next = first.max(*range.start());
        let to = last.min(*range.end());
        let mut flow = ControlFlow::Continue(());
        if log.bounds().is_some() && next <= to {
            log.scan(next..=to, &mut |scanned| {
                // `fill` reports what is still missing.
                let Scanned::Entry(record) = scanned else { return flow };
                flow = self.fill(mem::replace(&mut next, record.index.next()), record.index, sink);
                if flow.is_continue() {
                    flow = sink(scanned);
                }
                flow
            })?;
        }
        if flow.is_continue() && self.fill(next, to.next(), sink).is_continue() && *range.end() > last {
            let doubt = "carved entries may never have been committed, and later ones may be lost";
            let _ = sink(Scanned::Damaged(Damage::somewhere(doubt.into())));
        }
        Ok(())
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        match self.carved.get(&index) {
            Some(entry) => Ok(Some(entry.data.clone())),
            None if log.bounds().is_none() => Ok(None),
            None => log.data(index),
        }
    }
}
