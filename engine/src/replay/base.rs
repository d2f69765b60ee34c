//! Where a replay can start: before the first entry, or at a snapshot.

use super::committed;
use crate::error::Error;
use crate::evidence::{Damage, DamageKind, Evidence};
use crate::types::{Index, IndexSpan, Term};

/// A run of missing or unreadable entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hole {
    pub first: Index,
    pub last: Index,
    /// A place in the file cannot be read. Servers leave gaps as well.
    pub is_damage: bool,
}

impl Hole {
    /// `None` for an entry that is there and cannot be decoded, and for damage without a place in the log.
    pub fn of(damage: &Damage) -> Option<Self> {
        let first = damage.first.filter(|_| damage.kind != DamageKind::UndecodableEntry)?;
        Some(Hole { first, last: damage.last.unwrap_or(first).max(first), is_damage: damage.offset.is_some() })
    }
}

/// What the evidence holds, as far as the choice of a base depends on it.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    /// The first and last entry of the log; `None` for an empty log.
    pub bounds: IndexSpan,
    /// The holes between them, in order.
    pub holes: Vec<Hole>,
    /// The indexes of usable snapshots, in order.
    pub snapshots: Vec<Index>,
}

/// A state that a replay can start from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Base {
    /// A server before its first entry.
    Empty,
    Snapshot(Index),
    /// The log begins after that index and nothing is known of the state there: what entries refer to can be missing.
    Nothing(Index),
}

impl Base {
    pub fn index(self) -> Index {
        match self {
            Base::Empty => Index(0),
            Base::Snapshot(index) | Base::Nothing(index) => index,
        }
    }

    /// The term of the snapshot; 0 without one.
    pub fn term(self, evidence: &Evidence) -> Term {
        let Base::Snapshot(index) = self else { return Term(0) };
        let infos = evidence.snapshots.iter().map(|snapshot| snapshot.info());
        infos.filter(|info| info.index == index).map(|info| info.term).next().unwrap_or_default()
    }

    /// As JSON shows it.
    pub fn name(self) -> &'static str {
        match self {
            Base::Snapshot(_) => "snapshot",
            Base::Empty | Base::Nothing(_) => "empty",
        }
    }
}

impl Holdings {
    /// Every base, oldest first.
    fn bases(&self) -> Vec<Base> {
        let empty = self.bounds.is_some_and(|(first, _)| first <= Index(1)).then_some(Base::Empty);
        empty.into_iter().chain(self.snapshots.iter().map(|index| Base::Snapshot(*index))).collect()
    }

    /// Whether the log holds every entry behind `base` up to and with `end`.
    pub(super) fn reaches(&self, base: Base, end: Index) -> bool {
        let from = base.index().next();
        if from > end {
            return true;
        }
        let Some((first, last)) = self.bounds else { return false };
        from >= first && end <= last && !self.holes.iter().any(|hole| hole.first <= end && hole.last >= from)
    }

    /// The last index that anything is known of.
    pub fn last(&self) -> Option<Index> {
        self.bounds.map(|(_, last)| last).max(self.snapshots.last().copied())
    }

    /// The base for the longest history: the oldest from which the log goes on. After a hole, a replay goes on from the
    /// next snapshot. `None` where no entry and no snapshot can be used.
    pub fn oldest(&self) -> Option<Base> {
        self.oldest_across(&[], Index(u64::MAX))
    }

    /// Returns the base for the longest history, like `oldest`, for a replay that continues through the snapshot
    /// restores in the log.
    pub fn oldest_in(&self, evidence: &Evidence) -> Option<Base> {
        self.oldest_up_to(evidence, Index(u64::MAX))
    }

    /// Returns the base for the longest history that ends at `end`. A snapshot before the required base extends it.
    pub(super) fn oldest_up_to(&self, evidence: &Evidence, end: Index) -> Option<Base> {
        let required = self.required_base(evidence, end)?;
        // A replay from an earlier snapshot would stop at the hole, and give its last state for `end`.
        if end < required.index() && self.newest_for(end).is_none() {
            return Some(required);
        }
        Some(self.snapshot_before(required.index(), evidence).unwrap_or(required))
    }

    /// Returns the oldest snapshot from which a replay comes to the snapshot `later`, and applies no entry that a new
    /// leader may have replaced.
    fn snapshot_before(&self, later: Index, evidence: &Evidence) -> Option<Base> {
        let (_, last) = self.bounds?;
        let continued = |snapshot: &Index| *snapshot < later && self.run_start(snapshot.next()).is_some();
        if last < later || !self.snapshots.iter().any(continued) {
            return None;
        }
        let unproven = committed::unproven_before_gaps(evidence);
        let last_unproven = unproven.iter().map(|entries| *entries.end()).rfind(|end| *end < later).unwrap_or_default();
        self.snapshots.iter().copied().filter(continued).find(|snapshot| *snapshot > last_unproven).map(Base::Snapshot)
    }

    /// Returns the oldest base on which the state at `end` depends. A snapshot from another server replaces all that
    /// came before it, and so does the first one after a restore whose own snapshot is gone.
    pub(super) fn required_base(&self, evidence: &Evidence, end: Index) -> Option<Base> {
        let is_restore = |hole: &&Hole| !hole.is_damage && evidence.restore_explains_gap(hole.last);
        self.oldest_across(&self.holes.iter().filter(is_restore).copied().collect::<Vec<_>>(), end)
    }

    fn oldest_across(&self, restores: &[Hole], end: Index) -> Option<Base> {
        // A server deletes the snapshot of a restore like any other. The state is then unknown until the next one.
        let deleted = restores
            .iter()
            .filter(|hole| hole.first <= end)
            .map(|hole| hole.last)
            .filter(|index| !self.snapshots.contains(index));
        let next = deleted.filter_map(|index| self.snapshots.iter().copied().find(|snapshot| *snapshot > index));
        let sent = self.sent(restores).max(next.max());
        let bases: Vec<Base> = self.bases().into_iter().filter(|base| Some(base.index()) >= sent).collect();
        let goes_on = bases.iter().find(|base| {
            let next = base.index().next();
            self.reaches(**base, next) || restores.iter().any(|hole| hole.first == next)
        });
        goes_on.or(bases.last()).copied()
    }

    /// The last snapshot that the server got from another one. Entries before it may never have been committed
    /// (`docs/nomad/storage.md` 7, 2).
    fn sent(&self, restores: &[Hole]) -> Option<Index> {
        let is_sent = |snapshot: &&Index| {
            let is_behind = self.bounds.is_none_or(|(_, last)| last < **snapshot);
            let mut holes = self.holes.iter();
            if is_behind {
                return !holes.any(|hole| hole.is_damage && hole.last.next() >= **snapshot);
            }
            holes.any(|hole| !hole.is_damage && hole.last == **snapshot && !restores.contains(hole))
        };
        self.snapshots.iter().rev().find(is_sent).copied()
    }

    /// The oldest base with a snapshot that the log leads to.
    pub fn first_check(&self) -> Option<(Base, Index)> {
        let pairs = self.bases().into_iter().flat_map(|base| self.snapshots.iter().map(move |index| (base, *index)));
        pairs.into_iter().find(|(base, index)| *index > base.index() && self.reaches(*base, *index))
    }

    /// The base for the state at one index: the newest at or below it from which the log reaches it.
    pub fn newest_for(&self, wanted: Index) -> Option<Base> {
        self.bases().into_iter().rev().find(|base| base.index() <= wanted && self.reaches(*base, wanted))
    }

    /// Returns the base for the state at `wanted`, or an error that explains why no base reaches it. If `wanted` lies
    /// after a hole and the evidence has no snapshots, this returns the oldest base, and the replay stops at the hole.
    pub fn base_for(&self, wanted: Index) -> Result<Base, Error> {
        if let Some(base) = self.newest_for(wanted) {
            return Ok(base);
        }
        let runs = self.reachable();
        if let Some(oldest) =
            self.oldest().filter(|_| self.snapshots.is_empty() && runs.iter().all(|run| run.1 < wanted))
        {
            return Ok(oldest);
        }
        Err(self.no_state(wanted))
    }

    /// The runs of indexes of which the state can be had: each from a base to the entry before the next hole.
    pub fn reachable(&self) -> Vec<(Index, Index)> {
        let mut runs: Vec<(Index, Index)> = Vec::new();
        for base in self.bases() {
            let from = base.index().next();
            let log_end = self.bounds.filter(|(first, last)| from >= *first && from <= *last).map(|(_, last)| last);
            let hole = self.holes.iter().find(|hole| hole.last >= from).map(|hole| hole.first.prev());
            let end = log_end.map(|last| hole.map_or(last, |hole| hole.min(last))).unwrap_or_default();
            let start = base.index().max(Index(1));
            let run = (start, end.max(start));
            match runs.last_mut() {
                Some(last) if run.0 <= last.1.next() => last.1 = last.1.max(run.1),
                _ => runs.push(run),
            }
        }
        runs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holdings(bounds: Option<(u64, u64)>, holes: &[(u64, u64)], snapshots: &[u64]) -> Holdings {
        Holdings {
            bounds: bounds.map(|(first, last)| (Index(first), Index(last))),
            holes: holes
                .iter()
                .map(|(first, last)| Hole { first: Index(*first), last: Index(*last), is_damage: false })
                .collect(),
            snapshots: snapshots.iter().map(|index| Index(*index)).collect(),
        }
    }

    fn snapshot(index: u64) -> Option<Base> {
        Some(Base::Snapshot(Index(index)))
    }

    #[test]
    fn the_longest_history_starts_from_the_oldest_base_with_a_bridge_to_the_log() {
        for (bounds, holes, snapshots, oldest) in [
            (Some((1, 100)), &[][..], &[50, 90][..], Some(Base::Empty)),
            (Some((253, 303)), &[], &[227, 292], snapshot(292)),
            (None, &[], &[7], snapshot(7)),
            (Some((5, 10)), &[], &[], None),
            // What lies before a snapshot from another server was never applied here.
            (Some((1, 100)), &[(40, 42)], &[42], snapshot(42)),
            (Some((1, 100)), &[], &[50, 142], snapshot(142)),
        ] {
            assert_eq!(holdings(bounds, holes, snapshots).oldest(), oldest, "{bounds:?} {holes:?} {snapshots:?}");
        }
    }

    #[test]
    fn what_lies_before_a_damaged_place_is_replayed_too() {
        for snapshots in [&[][..], &[60], &[42, 60]] {
            let mut got = holdings(Some((1, 100)), &[(40, 42)], snapshots);
            got.holes[0].is_damage = true;
            assert_eq!(got.oldest(), Some(Base::Empty), "{snapshots:?}");
        }
    }

    #[test]
    fn the_state_at_an_index_starts_from_the_newest_base_below_it() {
        let whole = holdings(Some((1, 100)), &[], &[50, 90]);
        assert_eq!([95, 89, 49].map(|at| whole.newest_for(Index(at))), [snapshot(90), snapshot(50), Some(Base::Empty)]);
        let compacted = holdings(Some((253, 303)), &[], &[227, 292]);
        assert_eq!([227, 230].map(|at| compacted.newest_for(Index(at))), [snapshot(227), None]);
        assert_eq!(compacted.reachable(), [(Index(227), Index(227)), (Index(292), Index(303))]);
        assert_eq!(holdings(Some((5, 10)), &[], &[]).reachable(), []);
    }
}
