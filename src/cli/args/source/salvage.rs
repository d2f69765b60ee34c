//! `--salvage` of the commands that replay: carved entries take the place of those that the log has lost.

use std::collections::BTreeMap;
use std::mem;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::Path;

use jiff::Timestamp;
use raftscope::entry::message_type::number_of;
use raftscope::evidence::salvage::{self, Carver};
use raftscope::evidence::window::{StoreKind, TermSpan};
use raftscope::evidence::{Damage, EvidenceError, Log, LogLayer, LogSink, LogType, Record, Scanned};
use raftscope::replay::{Replay, ReplaySource, committed};
use raftscope::types::{Index, IndexSpan, Term};

use crate::cli::commands::logs::salvage::{NOTHING_TO_CARVE, OVERTAKEN};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

const EVERYTHING: RangeInclusive<Index> = Index(0)..=Index(u64::MAX);

/// Like [`ReplaySource::open`], with carved entries in the log.
pub fn open(path: &Path, reporter: &Reporter) -> Result<ReplaySource, CommandError> {
    let (mut evidence, carver) = salvage::open(path, number_of)?;
    for note in &evidence.window.notes {
        reporter.note(note.as_str());
    }
    let mut altered = Vec::new();
    let live = live_terms(&*evidence.log)?;
    let carved = carver.as_ref().map(|carver| lost_entries(carver, &*evidence.log, &live)).transpose()?;
    match carved {
        None => reporter.note(NOTHING_TO_CARVE),
        Some(carved) if carved.is_empty() => reporter.note("--salvage found no entry that the log lacks"),
        Some(carved) => {
            let entries = if carved.len() == 1 { "1 entry".into() } else { format!("{} entries", carved.len()) };
            let mut terms: Vec<_> = carved.iter().map(|(index, entry)| (*index, entry.term)).chain(live).collect();
            terms.sort();
            let bounds = terms.first().zip(terms.last()).map(|(first, last)| (first.0, last.0));
            reporter.warn(format!("the replay includes {entries} carved from the files"));
            altered.push(format!("salvage {entries}"));
            (evidence.window.first_index, evidence.window.last_index) = bounds.unzip();
            evidence.window.terms = terms.chunk_by(|a, b| a.1 == b.1).filter_map(term_span).collect();
            evidence.wrap_log(SalvagedEntries { carved, bounds });
        }
    }
    if carver.is_some_and(|carver| !carver.is_unchanged()) {
        reporter.warn(OVERTAKEN);
    }
    Ok(ReplaySource { proven: committed::by_snapshots(&evidence), evidence, altered })
}

/// Whether the replay ended at damage in a file that can be carved.
pub fn can_help(replay: &Replay) -> bool {
    let is_unreadable = |damage: &Damage| damage.offset.is_some() || replay.evidence.log.bounds().is_none();
    matches!(replay.evidence.window.store, StoreKind::Boltdb | StoreKind::Wal)
        && replay.altered.is_empty()
        && replay.reached.stopped_by.as_ref().is_some_and(is_unreadable)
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
