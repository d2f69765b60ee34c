//! Decides for each range of indexes whether a run keeps, adds or replaces the ledger's rows. A *run* merges one copy
//! of the log into the ledger.
//!
//! Counts are the same from every copy that can replay an entry, so they are only ever filled in. Acts have more detail
//! if their copy began earlier. The copy with the older state supplies them, and then the one with the older first
//! entry. That ranking does not depend on the order in which copies arrive, so the ledger's acts do not either.
//!
//! `decision.rs` overrides the plan for an entry that differs from the ledger's, and after a correction.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::ledger::ranges::EntryRanges;
use crate::ledger::{CountGap, RangeCoverage};
use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowAction {
    Keep,
    Add,
    Replace,
}

/// What a run does with the rows of one range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RangeActions {
    /// The action for the entries themselves, with the statuses and counts that they change.
    pub entries: RowAction,
    /// The action for acts. Problems, findings and health follow it wherever the run has a state.
    pub acts: RowAction,
}

impl RangeActions {
    pub const KEEP: Self = RangeActions { entries: RowAction::Keep, acts: RowAction::Keep };
    pub const ADD: Self = RangeActions { entries: RowAction::Add, acts: RowAction::Add };
    pub const REPLACE: Self = RangeActions { entries: RowAction::Replace, acts: RowAction::Replace };
    pub const REPLACE_ACTS: Self = RangeActions { entries: RowAction::Keep, acts: RowAction::Replace };
}

/// The copy with the lower rank knows more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CopyRank {
    /// The index of the copy's oldest state.
    pub base: Index,
    /// The index of its first entry.
    pub first: Index,
}

/// A range whose acts came from an earlier copy.
pub(super) struct StoredSource {
    pub entries: RangeInclusive<Index>,
    /// This is `None` for what an older schema recorded. Only a replay knows more than that.
    pub rank: Option<CopyRank>,
}

/// What the ledger has.
pub(super) struct StoredRanges {
    /// The first and the last entry.
    pub entries: RangeInclusive<Index>,
    /// The gaps are in order.
    pub count_gaps: Vec<CountGap>,
    pub sources: Vec<StoredSource>,
}

/// What this copy has: an unbroken run of entries, which can still grow.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct CopyRange {
    pub rank: CopyRank,
    /// The run replays the entries after this index.
    pub state: Index,
    /// False if the copy is damaged or is replayed under other rules, so that its replay may be worse than the
    /// ledger's.
    pub is_trusted: bool,
}

/// The actions, by the first index of their range. Each range ends where the next begins.
#[derive(Debug, PartialEq)]
pub(super) struct RangePlan(BTreeMap<Index, RangeActions>);

impl RangePlan {
    pub fn new(stored: &StoredRanges, copy: CopyRange) -> Self {
        // The actions can change only where one of the ranges begins or ends.
        let gaps = stored.count_gaps.iter().map(|gap| gap.first_index..=gap.last_index);
        let ranges =
            stored.sources.iter().map(|source| source.entries.clone()).chain(gaps).chain([stored.entries.clone()]);
        let mut edges = BTreeSet::from([copy.rank.first, copy.state.next()]);
        edges.extend(ranges.flat_map(|range| [*range.start(), range.end().next()]));
        let better = BetterSources::new(&stored.sources, copy.rank);
        let mut planned: Vec<_> =
            edges.range(copy.rank.first..).map(|&first| (first, actions_at(stored, &better, copy, first))).collect();
        planned.dedup_by_key(|(_, actions)| *actions);
        RangePlan(planned.into_iter().collect())
    }

    pub fn at(&self, index: Index) -> RangeActions {
        self.0.range(..=index).next_back().map_or(RangeActions::KEEP, |(_, actions)| *actions)
    }
}

/// The entries whose acts came from a copy that knew at least as much as this one.
struct BetterSources {
    /// These entries came from a copy whose rank is at least as good.
    ranked: EntryRanges,
    /// What an older schema recorded counts only where this copy has no state.
    migrated: EntryRanges,
}

impl BetterSources {
    fn new(sources: &[StoredSource], this_copy: CopyRank) -> Self {
        let entries = |source: &StoredSource| source.entries.clone();
        let ranked = sources.iter().filter(|source| source.rank.is_some_and(|rank| rank <= this_copy)).map(entries);
        let migrated = sources.iter().filter(|source| source.rank.is_none()).map(entries);
        BetterSources { ranked: ranked.collect(), migrated: migrated.collect() }
    }
}

/// Returns the actions for the range that begins at `index`.
fn actions_at(stored: &StoredRanges, better: &BetterSources, copy: CopyRange, index: Index) -> RangeActions {
    let is_replayed = index > copy.state;
    let knows_more = !better.ranked.contains(index) && (is_replayed || !better.migrated.contains(index));
    match stored.coverage_at(index) {
        RangeCoverage::Missing => RangeActions::ADD,
        RangeCoverage::EntriesOnly if is_replayed => RangeActions::REPLACE,
        _ if knows_more && (copy.is_trusted || !is_replayed) => RangeActions::REPLACE_ACTS,
        _ => RangeActions::KEEP,
    }
}

impl StoredRanges {
    fn coverage_at(&self, index: Index) -> RangeCoverage {
        if !self.entries.contains(&index) {
            return RangeCoverage::Missing;
        }
        let gap = CountGap::touching(&self.count_gaps, index, index).first();
        gap.map_or(RangeCoverage::Replayed, |gap| gap.coverage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ledger has replayed 1 to 10, lacks 11 to 20, has only the entries 21 to 30, and has replayed 31 to 40.
    fn plan(first: u64, base: u64, is_trusted: bool) -> Vec<(u64, RangeActions)> {
        let rank = |first, base| CopyRank { base: Index(base), first: Index(first) };
        let source =
            |first, base, last| StoredSource { entries: Index(first)..=Index(last), rank: Some(rank(first, base)) };
        let gap = |first, last, coverage| CountGap {
            first_index: Index(first),
            last_index: Index(last),
            coverage,
            counted: Some(Index(10)),
        };
        let stored = StoredRanges {
            entries: Index(1)..=Index(40),
            count_gaps: vec![gap(11, 20, RangeCoverage::Missing), gap(21, 30, RangeCoverage::EntriesOnly)],
            sources: vec![source(1, 0, 10), source(21, 30, 40)],
        };
        let plan = RangePlan::new(&stored, CopyRange { rank: rank(first, base), state: Index(base), is_trusted });
        plan.0.into_iter().map(|(first, actions)| (first.0, actions)).collect()
    }

    #[test]
    fn an_older_copy_fills_the_gap_and_improves_later_acts() {
        use RangeActions as Actions;
        assert_eq!(
            plan(5, 8, true),
            [
                (5, Actions::KEEP),
                (11, Actions::ADD),
                (21, Actions::REPLACE),
                (31, Actions::REPLACE_ACTS),
                (41, Actions::ADD)
            ]
        );
    }

    #[test]
    fn the_same_copy_only_adds_its_new_entries() {
        assert_eq!(plan(21, 30, true), [(21, RangeActions::KEEP), (41, RangeActions::ADD)]);
    }

    #[test]
    fn a_damaged_copy_keeps_what_was_replayed() {
        assert_eq!(
            plan(21, 20, false),
            [(21, RangeActions::REPLACE), (31, RangeActions::KEEP), (41, RangeActions::ADD)]
        );
    }
}
