//! Finds the entries that a replay cannot apply, and the snapshot that follows each range of them.
//!
//! Such entries lie before the replay's base, between a hole and the next snapshot, and after a hole that no snapshot
//! follows. A range can have further holes.

use std::ops::RangeInclusive;

use crate::replay::base::{Base, Holdings};
use crate::types::Index;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnreplayedRange {
    pub entries: RangeInclusive<Index>,
    /// True if a snapshot has the state at the end of the range. The log can lack the entries just before it.
    pub has_snapshot: bool,
}

/// Returns the ranges that begin up to `last`, the last entry of the replay, in order. A range can go on after `last`,
/// because a later entry can prove what an earlier one did.
pub(super) fn unreplayed_ranges(holdings: &Holdings, base: Base, last: Index) -> Vec<UnreplayedRange> {
    let Some((first, newest)) = holdings.bounds else { return Vec::new() };
    // A followed log can have grown since its bounds were read.
    let end = newest.max(last);
    if let Base::Nothing(_) = base {
        return vec![UnreplayedRange { entries: first..=end, has_snapshot: false }];
    }
    let mut ranges = Vec::new();
    let mut next = first;
    for &snapshot in holdings.snapshots.iter().filter(|snapshot| (first..=base.index()).contains(snapshot)) {
        ranges.push(UnreplayedRange { entries: next..=snapshot, has_snapshot: true });
        next = snapshot.next();
    }
    let mut state = base.index();
    while let Some(hole) = next_hole(holdings, state).filter(|hole| *hole.start() <= last) {
        let Some(&snapshot) = holdings.snapshots.iter().find(|snapshot| *snapshot >= hole.end()) else {
            ranges.push(UnreplayedRange { entries: *hole.start()..=end, has_snapshot: false });
            break;
        };
        ranges.push(UnreplayedRange { entries: *hole.start()..=snapshot, has_snapshot: true });
        state = snapshot;
    }
    ranges
}

/// Returns the first missing entries after a state.
fn next_hole(holdings: &Holdings, state: Index) -> Option<RangeInclusive<Index>> {
    let (first, _) = holdings.bounds?;
    if state.next() < first {
        return Some(state.next()..=first.prev());
    }
    let hole = holdings.holes.get(holdings.holes.partition_point(|hole| hole.last <= state))?;
    Some(hole.first.max(state.next())..=hole.last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replay::base::Hole;

    /// Each range is its first entry, its last entry, and whether a snapshot follows.
    fn ranges(first: u64, holes: &[(u64, u64)], snapshots: &[u64], base: Base) -> Vec<(u64, u64, bool)> {
        let hole = |&(first, last)| Hole { first: Index(first), last: Index(last), is_damage: false };
        let holdings = Holdings {
            bounds: Some((Index(first), Index(100))),
            holes: holes.iter().map(hole).collect(),
            snapshots: snapshots.iter().copied().map(Index).collect(),
        };
        let ranges = unreplayed_ranges(&holdings, base, Index(100));
        ranges.iter().map(|range| (range.entries.start().0, range.entries.end().0, range.has_snapshot)).collect()
    }

    #[test]
    fn a_whole_log_has_none() {
        assert_eq!(ranges(1, &[], &[50], Base::Empty), []);
    }

    #[test]
    fn a_range_ends_at_the_next_snapshot_or_with_the_log() {
        assert_eq!(ranges(1, &[(10, 12), (20, 20), (70, 71)], &[50], Base::Empty), [(10, 50, true), (70, 100, false)]);
        assert_eq!(ranges(30, &[(40, 40)], &[], Base::Nothing(Index(29))), [(30, 100, false)]);
    }

    #[test]
    fn each_snapshot_before_the_base_ends_a_range() {
        let base = Base::Snapshot(Index(60));
        assert_eq!(ranges(30, &[(50, 60)], &[40, 60], base), [(30, 40, true), (41, 60, true)]);
        assert_eq!(ranges(70, &[], &[60, 90], base), [(61, 90, true)]);
    }
}
