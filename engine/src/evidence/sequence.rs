//! Puts entries and damage into one order of index, and finds what is missing between them.
//!
//! Each missing index is told exactly once: as the damage that names it, or else as part of a gap.

use std::ops::ControlFlow;

use super::{Damage, DamageKind, LogSink, Record, Scanned};
use crate::types::Index;

/// More held-back damage than this is told without looking for the indexes that belong to it.
const MOST_PENDING: usize = 4096;

/// An entry that was found and must not be believed.
#[derive(Clone, Debug)]
pub struct BadEntry {
    pub kind: DamageKind,
    /// The index that its key or place gives it.
    pub key: Option<Index>,
    /// The index that stands in it.
    pub inner: Option<Index>,
    pub offset: u64,
    pub detail: String,
}

/// Takes what a store's reader meets, in the order of the file, and calls a sink in order of index.
pub struct Sequence<'s> {
    /// The index that should come next; `None` before the first entry of the log.
    next: Option<Index>,
    /// The last index that is wanted.
    end: Index,
    bad: Vec<BadEntry>,
    holes: Vec<Damage>,
    sink: LogSink<'s>,
}

impl<'s> Sequence<'s> {
    /// A sequence up to `end`; `next` is the first index that must be there, `None` where the log's
    /// own first entry decides.
    pub fn new(next: Option<Index>, end: Index, sink: LogSink<'s>) -> Self {
        Sequence { next, end, bad: Vec::new(), holes: Vec::new(), sink }
    }

    /// Lowers the last index that is wanted, and forgets what was held back.
    pub fn stop_at(&mut self, end: Index) {
        self.end = self.end.min(end);
        self.bad.clear();
        self.holes.clear();
    }

    /// True where an entry with this index would stand behind one that has been told already.
    pub fn is_past(&self, index: Index) -> bool {
        self.next.is_some_and(|next| index < next)
    }

    /// An entry that is good, and not [past](Sequence::is_past). Breaks off behind the end.
    pub fn entry(&mut self, record: Record<'_>) -> ControlFlow<()> {
        self.reach(record.index)?;
        self.next = Some(record.index.next());
        (self.sink)(Scanned::Entry(record))
    }

    /// Tells all that is missing before `index`; breaks off where that is behind the end.
    fn reach(&mut self, index: Index) -> ControlFlow<()> {
        if index > self.end {
            self.flush(self.end)?;
            return ControlFlow::Break(());
        }
        self.flush(index.prev())
    }

    pub fn bad(&mut self, bad: BadEntry) -> ControlFlow<()> {
        let key = bad.key;
        // The expected one: no later entry is needed to know which index is lost.
        if key.is_some() && key == self.next && self.bad.is_empty() && self.holes.is_empty() {
            if key > Some(self.end) {
                return ControlFlow::Break(());
            }
            self.next = key.map(Index::next);
            return self.tell(bad, key);
        }
        self.bad.push(bad);
        if self.bad.len() > MOST_PENDING {
            for bad in std::mem::take(&mut self.bad) {
                self.tell(bad, None)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Entries from `first` to `last` that must not be believed. They follow all that was told.
    pub fn lost(&mut self, first: Index, last: Index, damage: Damage) -> ControlFlow<()> {
        self.reach(first)?;
        self.next = Some(last.next());
        (self.sink)(Scanned::Damaged(Damage { first: Some(first), last: Some(last.min(self.end)), ..damage }))
    }

    /// A place in the file that cannot be read; what is wrong is the end of a sentence.
    pub fn hole(&mut self, hole: Damage) {
        if self.holes.len() < MOST_PENDING {
            self.holes.push(hole);
        }
    }

    /// No entry follows. `last` is the last index of the log where something else than the entries tells it.
    pub fn finish(mut self, last: Option<Index>) -> ControlFlow<()> {
        match last {
            Some(last) => self.flush(last.min(self.end)),
            None => self.flush_tail(),
        }
    }

    fn tell(&mut self, bad: BadEntry, index: Option<Index>) -> ControlFlow<()> {
        let damage = Damage { kind: bad.kind, first: index, last: index, offset: Some(bad.offset), detail: bad.detail };
        (self.sink)(Scanned::Damaged(damage))
    }

    fn gap(&mut self, first: Option<Index>, last: Option<Index>, holes: &[Damage]) -> ControlFlow<()> {
        let touches = |hole: &&Damage| {
            hole.first.is_none_or(|a| last.is_none_or(|last| a <= last))
                && hole.last.is_none_or(|b| first.is_none_or(|first| b >= first))
        };
        let mut here: Vec<&Damage> = holes.iter().filter(touches).collect();
        if here.is_empty() {
            // Where keys are damaged, they say nothing of the entries that are lost.
            here = holes.iter().collect();
        }
        let mut detail = Damage::missing(first, last).detail;
        for (n, hole) in here.iter().take(3).enumerate() {
            detail.push_str(if n == 0 { ": " } else { "; " });
            detail.push_str(&hole.detail);
        }
        if here.len() > 3 {
            detail.push_str(&format!("; and {} more places", here.len() - 3));
        }
        let offset = here.first().and_then(|hole| hole.offset);
        (self.sink)(Scanned::Damaged(Damage { kind: DamageKind::Gap, first, last, offset, detail }))
    }

    /// Tells all that is missing up to and including `upto`.
    fn flush(&mut self, upto: Index) -> ControlFlow<()> {
        let bad = std::mem::take(&mut self.bad);
        let holes = std::mem::take(&mut self.holes);
        if bad.is_empty() && holes.is_empty() && self.next.is_none_or(|next| next > upto) {
            return ControlFlow::Continue(());
        }
        let first = self.next.or_else(|| {
            let known = bad.iter().filter_map(|bad| bad.key).chain(holes.iter().filter_map(|hole| hole.first));
            known.filter(|&index| index <= upto).min()
        });
        let mut placed: Vec<(Option<Index>, BadEntry)> = Vec::new();
        let mut taken = std::collections::BTreeSet::new();
        for bad in bad {
            let fits = |index: &Index| first.is_some_and(|first| *index >= first) && *index <= upto;
            let index = bad.key.filter(fits).or(bad.inner.filter(fits)).filter(|index| taken.insert(*index));
            placed.push((index, bad));
        }
        placed.sort_by_key(|(index, _)| *index);
        let mut next = first;
        for (index, bad) in placed {
            if let (Some(index), Some(from)) = (index, next) {
                if index > from {
                    self.gap(Some(from), Some(index.prev()), &holes)?;
                }
                next = Some(index.next());
            }
            self.tell(bad, index)?;
        }
        if next.is_some_and(|next| next <= upto) || (next.is_none() && !holes.is_empty()) {
            self.gap(next, Some(upto), &holes)?;
        }
        self.next = Some(upto.next());
        ControlFlow::Continue(())
    }

    /// Tells what is left where no later entry says how far it reaches.
    fn flush_tail(&mut self) -> ControlFlow<()> {
        let mut bad = std::mem::take(&mut self.bad);
        let holes = std::mem::take(&mut self.holes);
        bad.sort_by_key(|bad| bad.key);
        for bad in bad {
            let expected = |index: &Index| self.next.is_none_or(|next| *index == next);
            let index = bad.key.filter(expected).or(bad.inner.filter(expected));
            if index.is_some_and(|index| index > self.end) {
                continue;
            }
            self.next = index.map(Index::next).or(self.next);
            self.tell(bad, index)?;
        }
        let first = self.next.or_else(|| holes.iter().filter_map(|hole| hole.first).min());
        if holes.is_empty() || first.is_some_and(|first| first > self.end) {
            return ControlFlow::Continue(());
        }
        let open = holes.iter().any(|hole| hole.last.is_none());
        let last = holes.iter().filter_map(|hole| hole.last).max().filter(|_| !open);
        let last = last.map_or((self.end < Index(u64::MAX)).then_some(self.end), |last| Some(last.min(self.end)));
        if last.is_some_and(|last| first.is_some_and(|first| last < first)) {
            return ControlFlow::Continue(());
        }
        self.gap(first, last, &holes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::LogType;
    use crate::types::Term;

    /// What a reader meets.
    #[derive(Clone, Copy)]
    enum Met {
        Entry(u64),
        Bad(u64, Option<u64>),
        Hole(Option<u64>, Option<u64>),
    }
    use Met::{Bad, Entry, Hole};

    /// Returns what the sink receives, as text: `5` for an entry, and `gap 6-8` or `bad 9-9` for damage.
    fn told(next: Option<u64>, end: u64, met: &[Met]) -> String {
        let mut out = Vec::new();
        let sink = &mut |met: Scanned<'_>| {
            out.push(match met {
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
        let flow = met.iter().try_for_each(|met| match *met {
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
    fn each_missing_index_is_told_once() {
        const ALL: u64 = u64::MAX;
        for (next, end, met, want) in [
            (None, 99, &[Entry(5), Entry(6), Entry(9)][..], "5, 6, gap 7-8, 9"),
            // A range begins with the gap at its start, and nothing behind its end is told.
            (Some(4), 7, &[Entry(9)], "gap 4-7"),
            (Some(4), 7, &[Entry(6)], "gap 4-5, 6"),
            // An entry under a wrong key takes the index that is missing.
            (None, ALL, &[Entry(5), Bad(900_000, Some(6)), Entry(8)], "5, bad 6-6, gap 7-7, 8"),
            (None, ALL, &[Entry(5), Bad(6, None), Bad(7, None)], "5, bad 6-6, bad 7-7"),
            // A lost page at either end is told as far as it is known.
            (None, ALL, &[Hole(Some(1), Some(3)), Entry(4)], "gap 1-3, 4"),
            (None, ALL, &[Entry(4), Hole(Some(5), None)], "4, gap 5-?"),
            (None, 8, &[Entry(4), Hole(Some(5), None)], "4, gap 5-8"),
            (None, 4, &[Entry(4), Hole(Some(5), None)], "4"),
            // Nothing is missing of this one.
            (None, ALL, &[Entry(4), Hole(None, None), Entry(5)], "4, 5"),
        ] {
            assert_eq!(told(next, end, met), want);
        }
    }
}
