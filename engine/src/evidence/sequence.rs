//! Puts entries and damage into the order of their indexes, and finds the indexes that are missing between them.
//!
//! A store's reader meets three things in its file: good entries, bad entries that cannot be trusted, and holes, which
//! are parts of the file that cannot be read at all. Bad entries and holes are kept pending until the next good entry
//! shows which indexes they stand for. Each missing index is then reported exactly once, either as the bad entry that
//! has this index, or as part of a gap.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use super::{Damage, DamageKind, LogSink, Record, Scanned};
use crate::types::Index;

/// The maximum number of pending bad entries, and of pending holes. Beyond it, bad entries are reported without an
/// index, and further holes are dropped.
const MAX_PENDING: usize = 4096;

/// The detail of a gap describes at most this many holes.
const MAX_DESCRIBED_HOLES: usize = 3;

/// An entry that was found, but cannot be trusted.
#[derive(Clone, Debug)]
pub struct BadEntry {
    pub kind: DamageKind,
    /// The index according to the entry's key or position.
    pub key: Option<Index>,
    /// The index that is stored inside the entry.
    pub inner: Option<Index>,
    pub offset: u64,
    pub detail: String,
}

impl BadEntry {
    /// Returns the index of the key if it `fits`, or else the index inside the entry if that fits.
    fn index_where(&self, fits: impl Fn(Index) -> bool) -> Option<Index> {
        [self.key, self.inner].into_iter().flatten().find(|index| fits(*index))
    }
}

/// Receives what a store's reader meets in the order of the file, and calls a sink in the order of the indexes.
pub struct Sequence<'s> {
    /// The index that should come next, or `None` before the first entry of the log.
    next: Option<Index>,
    /// The last index that is wanted.
    end: Index,
    /// The pending bad entries.
    bad: Vec<BadEntry>,
    /// The pending holes.
    holes: Vec<Damage>,
    sink: LogSink<'s>,
}

impl<'s> Sequence<'s> {
    /// Starts a sequence up to `end`. `next` is the first index that must be there, or `None` if the sequence starts
    /// with whichever entry the log has first.
    pub fn new(next: Option<Index>, end: Index, sink: LogSink<'s>) -> Self {
        Sequence { next, end, bad: Vec::new(), holes: Vec::new(), sink }
    }

    /// Lowers the last index that is wanted, and forgets all pending damage.
    pub fn stop_at(&mut self, end: Index) {
        self.end = self.end.min(end);
        self.bad.clear();
        self.holes.clear();
    }

    /// Returns true if the sequence has already gone past this index.
    pub fn is_past(&self, index: Index) -> bool {
        self.next.is_some_and(|next| index < next)
    }

    /// Adds a good entry, which must not be [past](Sequence::is_past). Returns `Break` if it lies after the end.
    pub fn entry(&mut self, record: Record<'_>) -> ControlFlow<()> {
        self.reach(record.index)?;
        self.next = Some(record.index.next());
        (self.sink)(Scanned::Entry(record))
    }

    /// Reports everything that is missing before `index`. Returns `Break` if `index` lies after the end.
    fn reach(&mut self, index: Index) -> ControlFlow<()> {
        if index > self.end {
            self.flush(self.end)?;
            return ControlFlow::Break(());
        }
        self.flush(index.prev())
    }

    /// Adds an entry that cannot be trusted.
    pub fn bad(&mut self, bad: BadEntry) -> ControlFlow<()> {
        // If the entry has the expected key, no later entry is needed to know which index is lost.
        if let Some(key) = bad.key
            && self.next == Some(key)
            && self.bad.is_empty()
            && self.holes.is_empty()
        {
            if key > self.end {
                return ControlFlow::Break(());
            }
            self.next = Some(key.next());
            return self.report_bad(bad, Some(key));
        }
        self.bad.push(bad);
        if self.bad.len() > MAX_PENDING {
            for bad in std::mem::take(&mut self.bad) {
                self.report_bad(bad, None)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Reports that the entries from `first` to `last` are damaged. They must follow everything that was reported
    /// before.
    pub fn lost(&mut self, first: Index, last: Index, damage: Damage) -> ControlFlow<()> {
        self.reach(first)?;
        self.next = Some(last.next());
        (self.sink)(Scanned::Damaged(Damage { first: Some(first), last: Some(last.min(self.end)), ..damage }))
    }

    /// Adds a part of the file that cannot be read. Its `detail` is appended to the description of the gap that it
    /// causes.
    pub fn hole(&mut self, hole: Damage) {
        if self.holes.len() < MAX_PENDING {
            self.holes.push(hole);
        }
    }

    /// Ends the sequence. `last` is the last index of the log, if something other than its entries shows that.
    pub fn finish(mut self, last: Option<Index>) -> ControlFlow<()> {
        match last {
            Some(last) => self.flush(last.min(self.end)),
            None => self.flush_tail(),
        }
    }

    fn report_bad(&mut self, bad: BadEntry, index: Option<Index>) -> ControlFlow<()> {
        let damage = Damage { kind: bad.kind, first: index, last: index, offset: Some(bad.offset), detail: bad.detail };
        (self.sink)(Scanned::Damaged(damage))
    }

    /// Reports the indexes from `first` to `last` as missing, and names the holes that may explain that.
    fn report_gap(&mut self, first: Option<Index>, last: Option<Index>, holes: &[Damage]) -> ControlFlow<()> {
        let may_overlap = |hole: &&Damage| may_be_in_order(hole.first, last) && may_be_in_order(first, hole.last);
        let mut causes: Vec<&Damage> = holes.iter().filter(may_overlap).collect();
        if causes.is_empty() {
            // The range of a hole can come from damaged keys, so any hole may be the cause.
            causes = holes.iter().collect();
        }
        let mut detail = Damage::missing(first, last).detail;
        for (n, hole) in causes.iter().take(MAX_DESCRIBED_HOLES).enumerate() {
            detail.push_str(if n == 0 { ": " } else { "; " });
            detail.push_str(&hole.detail);
        }
        if causes.len() > MAX_DESCRIBED_HOLES {
            detail.push_str(&format!("; and {} more places", causes.len() - MAX_DESCRIBED_HOLES));
        }
        let offset = causes.first().and_then(|hole| hole.offset);
        (self.sink)(Scanned::Damaged(Damage { kind: DamageKind::Gap, first, last, offset, detail }))
    }

    /// Reports everything that is missing up to and including `last`.
    fn flush(&mut self, last: Index) -> ControlFlow<()> {
        let bad_entries = std::mem::take(&mut self.bad);
        let holes = std::mem::take(&mut self.holes);
        if bad_entries.is_empty() && holes.is_empty() && self.next.is_none_or(|next| next > last) {
            return ControlFlow::Continue(());
        }
        // Before the first entry of the log, only the damage shows where the missing indexes begin.
        let first = self.next.or_else(|| {
            let keys = bad_entries.iter().filter_map(|bad| bad.key);
            let hole_starts = holes.iter().filter_map(|hole| hole.first);
            keys.chain(hole_starts).filter(|&index| index <= last).min()
        });
        let mut next = first;
        for (index, bad) in assign_indexes(bad_entries, first, last) {
            if let (Some(index), Some(from)) = (index, next) {
                if index > from {
                    self.report_gap(Some(from), Some(index.prev()), &holes)?;
                }
                next = Some(index.next());
            }
            self.report_bad(bad, index)?;
        }
        let has_final_gap = match next {
            Some(next) => next <= last,
            None => !holes.is_empty(),
        };
        if has_final_gap {
            self.report_gap(next, Some(last), &holes)?;
        }
        self.next = Some(last.next());
        ControlFlow::Continue(())
    }

    /// Reports the pending damage at the end of the log, where no later entry shows how far it reaches.
    fn flush_tail(&mut self) -> ControlFlow<()> {
        let mut bad_entries = std::mem::take(&mut self.bad);
        let holes = std::mem::take(&mut self.holes);
        bad_entries.sort_by_key(|bad| bad.key);
        for bad in bad_entries {
            let index = bad.index_where(|index| self.next.is_none_or(|next| index == next));
            if let Some(index) = index {
                if index > self.end {
                    continue;
                }
                self.next = Some(index.next());
            }
            self.report_bad(bad, index)?;
        }
        let first = self.next.or_else(|| holes.iter().filter_map(|hole| hole.first).min());
        if holes.is_empty() || first.is_some_and(|first| first > self.end) {
            return ControlFlow::Continue(());
        }
        let last = if holes.iter().any(|hole| hole.last.is_none()) {
            // A hole has no known end, so the gap reaches to the end of the wanted range, if that has one.
            (self.end < Index(u64::MAX)).then_some(self.end)
        } else {
            holes.iter().filter_map(|hole| hole.last).max().map(|last| last.min(self.end))
        };
        if !may_be_in_order(first, last) {
            return ControlFlow::Continue(());
        }
        self.report_gap(first, last, &holes)
    }
}

/// Gives each bad entry an index from `first` to `last`, if its key or its content has one that no earlier entry has
/// taken. The result is sorted by that index, and the entries without one come first.
fn assign_indexes(bad_entries: Vec<BadEntry>, first: Option<Index>, last: Index) -> Vec<(Option<Index>, BadEntry)> {
    let mut assigned = Vec::new();
    let mut taken = BTreeSet::new();
    for bad in bad_entries {
        let index = bad.index_where(|index| first.is_some_and(|first| index >= first) && index <= last);
        let is_free = index.is_some_and(|index| taken.insert(index));
        assigned.push((if is_free { index } else { None }, bad));
    }
    assigned.sort_by_key(|(index, _)| *index);
    assigned
}

/// Returns false only if both indexes are known, and `earlier` comes after `later`.
fn may_be_in_order(earlier: Option<Index>, later: Option<Index>) -> bool {
    match (earlier, later) {
        (Some(earlier), Some(later)) => earlier <= later,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::LogType;
    use crate::types::Term;

    /// One thing that a store's reader meets.
    #[derive(Clone, Copy)]
    enum Input {
        Entry(u64),
        Bad(u64, Option<u64>),
        Hole(Option<u64>, Option<u64>),
    }
    use Input::{Bad, Entry, Hole};

    /// Returns what the sink receives, as text: `5` for an entry, and `gap 6-8` or `bad 9-9` for damage.
    fn reported(next: Option<u64>, end: u64, inputs: &[Input]) -> String {
        let mut out = Vec::new();
        let sink = &mut |scanned: Scanned<'_>| {
            out.push(match scanned {
                Scanned::Entry(record) => record.index.to_string(),
                Scanned::Damaged(damage) => {
                    let kind = if damage.kind == DamageKind::Gap { "gap" } else { "bad" };
                    let number = |n: Option<Index>| n.map_or("?".into(), |n| n.to_string());
                    format!("{kind} {}-{}", number(damage.first), number(damage.last))
                }
            });
            ControlFlow::Continue(())
        };
        let mut sequence = Sequence::new(next.map(Index), Index(end), sink);
        let flow = inputs.iter().try_for_each(|input| match *input {
            Entry(index) => {
                let index = Index(index);
                let kind = LogType::Noop;
                sequence.entry(Record { index, term: Term(1), kind, data: &[], appended_at: None })
            }
            Bad(key, inner) => {
                let kind = DamageKind::KeyMismatch;
                let key = Some(Index(key));
                let inner = inner.map(Index);
                sequence.bad(BadEntry { kind, key, inner, offset: 0, detail: String::new() })
            }
            Hole(first, last) => {
                let first = first.map(Index);
                let last = last.map(Index);
                sequence.hole(Damage { first, last, ..Damage::somewhere("page 7 is gone".into()) });
                ControlFlow::Continue(())
            }
        });
        if flow.is_continue() {
            let _ = sequence.finish(None);
        }
        out.join(", ")
    }

    #[test]
    fn each_missing_index_is_reported_once() {
        const ALL: u64 = u64::MAX;
        for (next, end, inputs, want) in [
            (None, 99, &[Entry(5), Entry(6), Entry(9)][..], "5, 6, gap 7-8, 9"),
            // A range begins with the gap at its start, and nothing after its end is reported.
            (Some(4), 7, &[Entry(9)], "gap 4-7"),
            (Some(4), 7, &[Entry(6)], "gap 4-5, 6"),
            // An entry under a wrong key takes the index that is missing.
            (None, ALL, &[Entry(5), Bad(900_000, Some(6)), Entry(8)], "5, bad 6-6, gap 7-7, 8"),
            (None, ALL, &[Entry(5), Bad(6, None), Bad(7, None)], "5, bad 6-6, bad 7-7"),
            // A lost page at either end is reported as far as its range is known.
            (None, ALL, &[Hole(Some(1), Some(3)), Entry(4)], "gap 1-3, 4"),
            (None, ALL, &[Entry(4), Hole(Some(5), None)], "4, gap 5-?"),
            (None, 8, &[Entry(4), Hole(Some(5), None)], "4, gap 5-8"),
            (None, 4, &[Entry(4), Hole(Some(5), None)], "4"),
            // A hole between consecutive entries has lost nothing.
            (None, ALL, &[Entry(4), Hole(None, None), Entry(5)], "4, 5"),
        ] {
            assert_eq!(reported(next, end, inputs), want);
        }
    }
}
