//! Chooses the *base* of a replay, which is the state that it starts from: an empty server, or a snapshot.

use super::committed;
use crate::error::Error;
use crate::evidence::{Damage, DamageKind, Evidence};
use crate::types::{Index, IndexSpan, Term};

/// A run of missing or unreadable entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hole {
    pub first: Index,
    pub last: Index,
    /// True if a part of the file cannot be read. Otherwise the server itself has left the gap.
    pub is_damage: bool,
}

impl Hole {
    /// Returns `None` for an entry that exists but cannot be decoded, and for damage whose index is unknown.
    pub fn of(damage: &Damage) -> Option<Self> {
        if damage.kind == DamageKind::UndecodableEntry {
            return None;
        }
        let first = damage.first?;
        Some(Hole { first, last: damage.last.unwrap_or(first).max(first), is_damage: damage.offset.is_some() })
    }
}

/// The entries and snapshots that the evidence holds. The choice of a base depends only on these.
#[derive(Clone, Debug, Default)]
pub struct Holdings {
    /// The first and last entry of the log; `None` for an empty log.
    pub bounds: IndexSpan,
    /// The holes in the log, in order.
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

    /// Returns the term of the snapshot, or 0 if the base is not a snapshot.
    pub fn term(self, evidence: &Evidence) -> Term {
        let Base::Snapshot(index) = self else { return Term(0) };
        let mut infos = evidence.snapshots.iter().map(|snapshot| snapshot.info());
        infos.find(|info| info.index == index).map(|info| info.term).unwrap_or_default()
    }

    /// Returns the name of this kind of base in JSON output.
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
        let mut bases = Vec::new();
        if self.bounds.is_some_and(|(first, _)| first <= Index(1)) {
            bases.push(Base::Empty);
        }
        bases.extend(self.snapshots.iter().map(|index| Base::Snapshot(*index)));
        bases
    }

    /// Returns true if the log holds every entry after `base`, up to and including `end`.
    pub(super) fn reaches(&self, base: Base, end: Index) -> bool {
        let from = base.index().next();
        if from > end {
            return true;
        }
        let Some((first, last)) = self.bounds else { return false };
        from >= first && end <= last && !self.holes.iter().any(|hole| hole.first <= end && hole.last >= from)
    }

    /// Returns the highest index of any entry or snapshot.
    pub fn last(&self) -> Option<Index> {
        self.bounds.map(|(_, last)| last).max(self.snapshots.last().copied())
    }

    /// Returns the base for the longest history, which is the oldest one that the log continues from. After a hole, a
    /// replay continues from the next snapshot. Returns `None` if no entry and no snapshot can be used.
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

    /// Returns the oldest base that the log continues from, for a replay that passes through these `restores`.
    fn oldest_across(&self, restores: &[Hole], end: Index) -> Option<Base> {
        // A server deletes the snapshot of a restore like any other. The state is then unknown until the next one.
        let deleted = restores
            .iter()
            .filter(|hole| hole.first <= end)
            .map(|hole| hole.last)
            .filter(|index| !self.snapshots.contains(index));
        let after_deleted =
            deleted.filter_map(|index| self.snapshots.iter().copied().find(|snapshot| *snapshot > index));
        let earliest = self.last_received_snapshot(restores).into_iter().chain(after_deleted).max().unwrap_or_default();
        let bases: Vec<Base> = self.bases().into_iter().filter(|base| base.index() >= earliest).collect();
        let continued = bases.iter().find(|base| {
            let next = base.index().next();
            self.reaches(**base, next) || restores.iter().any(|hole| hole.first == next)
        });
        continued.or(bases.last()).copied()
    }

    /// The last snapshot that the server got from another one. Entries before it may never have been committed
    /// (`docs/nomad/storage.md` 7, 2).
    fn last_received_snapshot(&self, restores: &[Hole]) -> Option<Index> {
        let is_received = |snapshot: &&Index| {
            let is_after_log = self.bounds.is_none_or(|(_, last)| last < **snapshot);
            let mut holes = self.holes.iter();
            if is_after_log {
                return !holes.any(|hole| hole.is_damage && hole.last.next() >= **snapshot);
            }
            holes.any(|hole| !hole.is_damage && hole.last == **snapshot && !restores.contains(hole))
        };
        self.snapshots.iter().rev().find(is_received).copied()
    }

    /// Returns the oldest base from which the log leads to a later snapshot, and the index of that snapshot.
    pub fn first_check(&self) -> Option<(Base, Index)> {
        let pairs = self.bases().into_iter().flat_map(|base| self.snapshots.iter().map(move |index| (base, *index)));
        pairs.into_iter().find(|(base, index)| *index > base.index() && self.reaches(*base, *index))
    }

    /// Returns the newest base from which the log reaches the state at `wanted`.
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
        if self.snapshots.is_empty()
            && runs.iter().all(|(_, last)| *last < wanted)
            && let Some(oldest) = self.oldest()
        {
            return Ok(oldest);
        }
        Err(self.no_state(wanted))
    }

    /// Returns the ranges of indexes whose state can be replayed. Each leads from a base to the next hole.
    pub fn reachable(&self) -> Vec<(Index, Index)> {
        let mut runs: Vec<(Index, Index)> = Vec::new();
        for base in self.bases() {
            let from = base.index().next();
            let mut end = Index(0);
            if let Some((first, last)) = self.bounds
                && (first..=last).contains(&from)
            {
                let next_hole = self.holes.iter().find(|hole| hole.last >= from);
                end = next_hole.map_or(last, |hole| hole.first.prev().min(last));
            }
            let start = base.index().max(Index(1));
            let end = end.max(start);
            match runs.last_mut() {
                Some((_, previous_end)) if start <= previous_end.next() => *previous_end = end.max(*previous_end),
                _ => runs.push((start, end)),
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
    fn the_longest_history_starts_from_the_oldest_base_that_the_log_continues_from() {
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
    fn entries_before_damage_are_replayed_too() {
        for snapshots in [&[][..], &[60], &[42, 60]] {
            let mut damaged = holdings(Some((1, 100)), &[(40, 42)], snapshots);
            damaged.holes[0].is_damage = true;
            assert_eq!(damaged.oldest(), Some(Base::Empty), "{snapshots:?}");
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
