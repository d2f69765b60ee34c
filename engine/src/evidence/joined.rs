//! Fills the gaps of a log from the store that its server used before (storage.md 1), or from another server's log.
//!
//! The log with the gaps is called live, and the log that fills them is called retired, wherever it comes from. Each
//! store keeps its own term, so the two can have different entries under the same index and term. Entries are
//! therefore taken only if they provably lead up to the live log's first entry after the gap.

use std::collections::HashSet;
use std::ops::{ControlFlow, RangeInclusive};

use memchr::memmem;

use super::json::JsonFacts;
use super::log::LogDoubts;
use super::snapshot::Snapshot;
use super::spool::EntryMark;
use super::window::{TermSpan, Window, extend_terms};
use super::{Damage, DamageKind, Evidence, EvidenceError, Log, LogFacts, LogLayer, LogSink, LogType, Scanned};
use crate::types::{Index, IndexSpan};

/// The number of entries before a snapshot that are searched for an ID that the snapshot also contains.
const ENTRIES_SEARCHED_FOR_IDS: u64 = 256;

/// A run of consecutive entries of the retired log, which ends where a gap of the live log ends.
pub(super) struct GapFill {
    first: Index,
    last: Index,
    terms: Vec<TermSpan>,
}

impl GapFill {
    /// Returns the fills for all gaps that have one, in order. The indexes before the live log's first entry count as a
    /// gap.
    pub fn all(live: &dyn Log, retired: &dyn Log, snapshots: &[Snapshot]) -> Vec<GapFill> {
        let (Some((live_first, _)), Some((retired_first, retired_last))) = (live.bounds(), retired.bounds()) else {
            return Vec::new();
        };
        let mut gaps = Vec::new();
        if retired_first < live_first {
            gaps.push(Index(0)..=live_first.prev());
        }
        let scan_result = live.scan(Index(0)..=retired_last.next(), &mut |scanned| {
            let Scanned::Damaged(damage) = scanned else { return ControlFlow::Continue(()) };
            if damage.first.is_none_or(|first| first < live_first) {
                // The damage may lie before the live log's first entry, so that range is not filled.
                gaps.retain(|gap| *gap.start() > Index(0));
            } else if let Some(gap) = plain_gap(&damage) {
                gaps.push(gap);
            }
            ControlFlow::Continue(())
        });
        // A log that cannot be read gets no fill, and the next scan reports the error.
        if scan_result.is_err() {
            return Vec::new();
        }
        let fill = |gap| GapFill::of(retired, &gap).filter(|fill| fill.belongs(&gap, live, retired, snapshots));
        gaps.into_iter().filter_map(fill).collect()
    }

    /// Returns the retired log's last run of consecutive entries in `gap`, if that run reaches the end of the gap.
    fn of(retired: &dyn Log, gap: &RangeInclusive<Index>) -> Option<Self> {
        let mut terms: Vec<TermSpan> = Vec::new();
        let read = retired.entries(gap.clone(), &mut |record| {
            if terms.last().is_some_and(|span| span.last_index.next() != record.index) {
                terms.clear();
            }
            extend_terms(&mut terms, record.index, record.term);
        });
        let first = terms.first()?.first_index;
        let last = terms.last()?.last_index;
        (read.is_ok() && last == *gap.end()).then_some(GapFill { first, last, terms })
    }

    /// Returns true if these entries provably belong to the history of the live log.
    fn belongs(&self, gap: &RangeInclusive<Index>, live: &dyn Log, retired: &dyn Log, snapshots: &[Snapshot]) -> bool {
        let (Some(first), Some(last), Some(next)) = (
            EntryMark::at(retired, self.first),
            EntryMark::at(retired, self.last),
            EntryMark::at(live, self.last.next()),
        ) else {
            return false;
        };
        // Two logs that share an entry also share all earlier entries (storage.md 7, 4).
        let retired_next = EntryMark::at(retired, next.index);
        if retired_next == Some(next) {
            return true;
        }
        // Otherwise the server must have started from a snapshot of these entries.
        let snapshot = snapshots.iter().find(|snapshot| snapshot.info().index == last.index && snapshot.is_usable());
        if last.precedes(&next) == Some(false) || snapshot.is_some_and(|snapshot| snapshot.info().term != last.term) {
            return false;
        }
        let is_restart = next.kind == LogType::Noop || retired_next.is_none();
        let Some(before) = EntryMark::at(live, gap.start().prev()) else {
            return is_restart && snapshot.is_some_and(|snapshot| self.shares_an_id(retired, snapshot));
        };
        // A later leader may have overwritten these entries, unless a snapshot shows that they were committed.
        let is_committed = snapshot.is_some() || next.term <= last.term;
        if !is_committed {
            return false;
        }
        match EntryMark::at(retired, before.index) {
            Some(retired_before) => retired_before == before,
            // The entries were written while the live store was out of use.
            None => before.precedes(&first) == Some(true) && (snapshot.is_some() || retired_next.is_none()),
        }
    }

    /// Returns true if the last of these entries and the snapshot have a random ID in common. The index is not proof
    /// enough, because clusters that run the same jobs have snapshots at the same indexes.
    fn shares_an_id(&self, retired: &dyn Log, snapshot: &Snapshot) -> bool {
        let mut ids = HashSet::new();
        let mut is_shared = false;
        let from = self.first.max(Index(self.last.0.saturating_sub(ENTRIES_SEARCHED_FOR_IDS)));
        let _ = retired.entries(from..=self.last, &mut |record| ids.extend(uuids(record.data)));
        let _ = snapshot.records(&mut |record| {
            is_shared = uuids(record.value).any(|id| ids.contains(&id));
            if is_shared { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        is_shared
    }

    /// Adds these entries to the summary of the live log, with a note that names their `source`.
    pub fn add_to(&self, window: &mut Window, source: &str) {
        let first = self.first;
        let last = self.last;
        window.notes.push(format!("entries {first} to {last} come from {source}"));
        window.first_index = window.first_index.map(|live_first| live_first.min(first));
        window.terms.extend(&self.terms);
        window.terms.sort_by_key(|span| span.first_index);
        // Merge the spans of each term.
        window.terms.dedup_by(|later, span| {
            let is_same = later.term == span.term;
            if is_same {
                span.last_index = span.last_index.max(later.last_index);
            }
            is_same
        });
    }
}

/// Returns the random UUIDs among the strings of a msgpack value.
fn uuids(value: &[u8]) -> impl Iterator<Item = [u8; 36]> {
    const STRING_OF_36: &[u8] = b"\xda\x00\x24";
    let texts = memmem::find_iter(value, STRING_OF_36).filter_map(|at| value.get(at + STRING_OF_36.len()..));
    let is_uuid = |text: &[u8; 36]| text.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-');
    texts.filter_map(|rest| rest.first_chunk().copied()).filter(move |id| is_uuid(id) && !id.starts_with(b"00000000"))
}

/// Returns the range of a gap whose entries are simply absent, and `None` for a gap that unreadable bytes explain.
fn plain_gap(damage: &Damage) -> Option<RangeInclusive<Index>> {
    if damage.kind != DamageKind::Gap || damage.offset.is_some() {
        return None;
    }
    Some(damage.first?..=damage.last?)
}

impl Evidence {
    /// Fills the gaps of this log with the entries of another log that belong there. Returns a note for each fill.
    pub(crate) fn fill_gaps_from(&mut self, other: Box<dyn Log>, source: &str) -> Vec<String> {
        let fills = GapFill::all(&*self.log, &*other, &self.snapshots);
        if fills.is_empty() {
            return Vec::new();
        }
        let earlier_notes = self.window.notes.len();
        for fill in &fills {
            fill.add_to(&mut self.window, source);
        }
        let doubts = other.facts().json.map(|json| json.doubts_naming(source)).unwrap_or_default();
        self.wrap_log(GapFills::new(&*self.log, other, fills));
        if !doubts.is_empty() {
            self.wrap_log(LogDoubts(doubts));
        }
        self.window.notes.split_off(earlier_notes)
    }
}

/// A layer over the live log that reads the entries of each fill from the retired log.
pub(super) struct GapFills<L> {
    retired: L,
    fills: Vec<GapFill>,
    /// The joined log has the limits of JSON if either part has them.
    json: Option<JsonFacts>,
}

impl<L: Log> GapFills<L> {
    pub fn new(live: &dyn Log, retired: L, fills: Vec<GapFill>) -> Self {
        let filled: Vec<_> = fills.iter().map(|fill| fill.first..=fill.last).collect();
        let json = JsonFacts::of_join(live.facts().json, retired.facts().json, &filled);
        GapFills { retired, fills, json }
    }

    /// Returns the first part of `range` that the retired log supplies.
    fn filled(&self, range: &RangeInclusive<Index>) -> Option<RangeInclusive<Index>> {
        let mut parts = self.fills.iter().map(|fill| fill.first.max(*range.start())..=fill.last.min(*range.end()));
        parts.find(|part| !part.is_empty())
    }

    fn scan_retired(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<ControlFlow<()>, EvidenceError> {
        let mut flow = ControlFlow::Continue(());
        self.retired.scan(range, &mut |scanned| {
            // Doubts about the end of the retired log do not concern the live log.
            if !matches!(scanned, Scanned::Damaged(Damage { first: None, .. })) {
                flow = sink(scanned);
            }
            flow
        })?;
        Ok(flow)
    }
}

impl<L: Log> LogLayer for GapFills<L> {
    fn add_facts<'l>(&'l self, facts: &mut LogFacts<'l>) {
        facts.json = self.json.as_ref();
    }

    fn bounds(&self, log: &dyn Log) -> IndexSpan {
        let (first, last) = log.bounds()?;
        Some((self.fills.first().map_or(first, |fill| fill.first.min(first)), last))
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let (live_first, _) = log.bounds().unwrap_or_default();
        if let Some(front) = self.filled(&(*range.start()..=live_first.prev().min(*range.end())))
            && self.scan_retired(front, sink)?.is_break()
        {
            return Ok(());
        }
        let mut failure = None;
        log.scan(range, &mut |scanned| {
            let Scanned::Damaged(damage) = &scanned else { return sink(scanned) };
            let Some(gap) = plain_gap(damage) else { return sink(scanned) };
            let Some(filled) = self.filled(&gap) else { return sink(scanned) };
            if gap.start() < filled.start() {
                sink(Scanned::Damaged(Damage::missing(Some(*gap.start()), Some(filled.start().prev()))))?;
            }
            match self.scan_retired(filled, sink) {
                Ok(flow) => flow,
                Err(error) => {
                    failure = Some(error);
                    ControlFlow::Break(())
                }
            }
        })?;
        failure.map_or(Ok(()), Err)
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.filled(&(index..=index)).is_some() { self.retired.data(index) } else { log.data(index) }
    }
}
