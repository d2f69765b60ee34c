//! Fills the gaps of a log from the store that its server used before (storage.md 1), or from another server's log.
//!
//! Each store keeps its own term, so both can have different entries under one index and term. Only entries that
//! provably lead to the live log's next one are taken.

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
const SEARCHED: u64 = 256;

/// An unbroken run of the retired store that ends where a gap of the live one ends.
pub(super) struct GapFill {
    first: Index,
    last: Index,
    terms: Vec<TermSpan>,
}

impl GapFill {
    /// In order. Entries before the live log's first one count as a gap.
    pub fn all(live: &dyn Log, retired: &dyn Log, snapshots: &[Snapshot]) -> Vec<GapFill> {
        let Some(((live_first, _), (first, last))) = live.bounds().zip(retired.bounds()) else { return Vec::new() };
        let mut gaps: Vec<_> = (first < live_first).then(|| Index(0)..=live_first.prev()).into_iter().collect();
        // A log that cannot be read gets no fill, and the next scan reports the error.
        let scanned = live.scan(Index(0)..=last.next(), &mut |scanned| {
            match scanned {
                Scanned::Damaged(damage) if damage.first < Some(live_first) => gaps.retain(|gap| gap.start().0 > 0),
                Scanned::Damaged(damage) => gaps.extend(plain_gap(&damage)),
                Scanned::Entry(_) => {}
            }
            ControlFlow::Continue(())
        });
        let fill = |gap| GapFill::of(retired, &gap).filter(|fill| fill.belongs(&gap, live, retired, snapshots));
        gaps.into_iter().filter(|_| scanned.is_ok()).filter_map(fill).collect()
    }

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

    fn belongs(&self, gap: &RangeInclusive<Index>, live: &dyn Log, retired: &dyn Log, snapshots: &[Snapshot]) -> bool {
        let (Some(first), Some(last), Some(next)) = (
            EntryMark::at(retired, self.first),
            EntryMark::at(retired, self.last),
            EntryMark::at(live, self.last.next()),
        ) else {
            return false;
        };
        // Logs that share an entry share all earlier ones (storage.md 7, 4).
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
        // A later leader may have overwritten these, and only its snapshot would show that.
        let is_committed = snapshot.is_some() || next.term <= last.term;
        is_committed
            && match EntryMark::at(retired, before.index) {
                Some(same) => same == before,
                // They were written while the live store was out of use.
                None => before.precedes(&first) == Some(true) && (snapshot.is_some() || retired_next.is_none()),
            }
    }

    /// Clusters that run the same jobs have snapshots at the same indexes, but no random ID in common.
    fn shares_an_id(&self, retired: &dyn Log, snapshot: &Snapshot) -> bool {
        let mut ids = HashSet::new();
        let mut is_shared = false;
        let from = self.first.max(Index(self.last.0.saturating_sub(SEARCHED)));
        let _ = retired.entries(from..=self.last, &mut |record| ids.extend(uuids(record.data)));
        let _ = snapshot.records(&mut |record| {
            is_shared = uuids(record.value).any(|id| ids.contains(&id));
            if is_shared { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        is_shared
    }

    /// Adds these entries to what is known of the live log.
    pub fn add_to(&self, window: &mut Window, source: &str) {
        let first = self.first;
        let last = self.last;
        window.notes.push(format!("entries {first} to {last} come from {source}"));
        window.first_index = window.first_index.min(Some(first));
        window.terms.extend(&self.terms);
        window.terms.sort_by_key(|span| span.first_index);
        window.terms.dedup_by(|later, span| {
            let is_same = later.term == span.term;
            if is_same {
                span.last_index = span.last_index.max(later.last_index);
            }
            is_same
        });
    }
}

/// The random UUIDs among the strings of a msgpack value.
fn uuids(value: &[u8]) -> impl Iterator<Item = [u8; 36]> {
    const STRING_OF_36: &[u8] = b"\xda\x00\x24";
    let texts = memmem::find_iter(value, STRING_OF_36).filter_map(|at| value.get(at + STRING_OF_36.len()..));
    let is_uuid = |text: &[u8; 36]| text.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-');
    texts.filter_map(|rest| rest.first_chunk().copied()).filter(move |id| is_uuid(id) && !id.starts_with(b"00000000"))
}

/// The indexes of a gap that no unreadable place explains.
fn plain_gap(damage: &Damage) -> Option<RangeInclusive<Index>> {
    (damage.kind == DamageKind::Gap && damage.offset.is_none()).then_some(damage.first?..=damage.last?)
}

impl Evidence {
    /// Takes the entries of another log that lead to those of this one. Returns a note for each run of them.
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

/// The entries that another log supplies to the live one.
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

    /// The part of `range` that the retired store supplies.
    fn filled(&self, range: &RangeInclusive<Index>) -> Option<RangeInclusive<Index>> {
        let mut parts = self.fills.iter().map(|fill| fill.first.max(*range.start())..=fill.last.min(*range.end()));
        parts.find(|part| !part.is_empty())
    }

    fn scan_retired(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<ControlFlow<()>, EvidenceError> {
        let mut flow = ControlFlow::Continue(());
        self.retired.scan(range, &mut |scanned| {
            // Doubts about the end of that store do not concern this log.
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
            let gap = if let Scanned::Damaged(damage) = &scanned { plain_gap(damage) } else { None };
            let Some((gap, filled)) = gap.and_then(|gap| self.filled(&gap).map(|filled| (gap, filled))) else {
                return sink(scanned);
            };
            if gap.start() < filled.start() {
                sink(Scanned::Damaged(Damage::missing(Some(*gap.start()), Some(filled.start().prev()))))?;
            }
            self.scan_retired(filled, sink).unwrap_or_else(|error| {
                failure = Some(error);
                ControlFlow::Break(())
            })
        })?;
        failure.map_or(Ok(()), Err)
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.filled(&(index..=index)).is_some() { self.retired.data(index) } else { log.data(index) }
    }
}
