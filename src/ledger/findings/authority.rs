//! Says whose findings count at each index, if the two *sides* differ. One side is the ledger with its stored rows, and
//! the other is the run that is being merged into it.
//!
//! A side that has replayed an index knows all that was wrong there, so its silence proves that nothing else was. Where
//! nobody has a state, each side knows only what it has reconstructed, and the facts of both count.

use std::ops::RangeInclusive;

use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::ledger) enum Side {
    Ledger,
    Run,
}

#[derive(Clone, Debug)]
pub(in crate::ledger) struct SideRange {
    pub side: Side,
    pub indexes: RangeInclusive<Index>,
}

#[derive(Debug)]
pub(in crate::ledger) struct Authority {
    /// The indexes with a state, and the side that decides there. They are in order, and do not overlap.
    pub states: Vec<SideRange>,
    /// The entries that a side has seen, but that were overwritten or undone, and so are not part of the current
    /// history.
    pub withdrawn: Vec<SideRange>,
    /// The sides that have read the last entry, in order of preference.
    pub latest: &'static [Side],
    /// The last entry that either side has seen.
    pub last: Index,
}

impl Authority {
    /// Returns the side that decides at an index, or `None` if neither has a state there.
    pub fn side_at(&self, index: Index) -> Option<Side> {
        let range = self.states_from(index).first()?;
        range.indexes.contains(&index).then_some(range.side)
    }

    /// Returns the ranges that do not end before this index.
    pub fn states_from(&self, index: Index) -> &[SideRange] {
        let earlier = self.states.partition_point(|range| *range.indexes.end() < index);
        self.states.get(earlier..).unwrap_or_default()
    }

    /// Returns true if one side or the other has a state for each of these indexes.
    pub fn has_all_states(&self, indexes: RangeInclusive<Index>) -> bool {
        let mut next = *indexes.start();
        for range in self.states_from(next).iter().take_while(|range| range.indexes.start() <= indexes.end()) {
            if next < *range.indexes.start() {
                return false;
            }
            next = range.indexes.end().next();
        }
        next > *indexes.end()
    }

    pub fn has_states_of(&self, side: Side) -> bool {
        self.states.iter().any(|range| range.side == side)
    }

    /// Returns true if the account that `side` gives of the state after this entry is replaced or withdrawn.
    pub fn overrules(&self, side: Side, index: Index) -> bool {
        self.is_withdrawn(side, index) || self.side_at(index).is_some_and(|deciding| deciding != side)
    }

    /// Returns true if the account that `side` gives of this entry's effect is replaced or withdrawn. The other side's
    /// snapshot alone does not replace it.
    pub fn overrules_entry(&self, side: Side, index: Index) -> bool {
        self.is_withdrawn(side, index) || (self.overrules(side, index) && self.side_at(index.prev()).is_some())
    }

    fn is_withdrawn(&self, side: Side, index: Index) -> bool {
        self.withdrawn.iter().any(|range| range.side == side && range.indexes.contains(&index))
    }
}
