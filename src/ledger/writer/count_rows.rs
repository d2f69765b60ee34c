//! Merges the counts of children that different copies have reconstructed for the same entries. It reads and writes
//! nothing.
//!
//! Each copy knows a parent's counts only part of the time. Known counts beat unknown ones, and a row that names the
//! child that moved beats one that does not.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use crate::fsm::row::Children;
use crate::ledger::store::count_row::CountRow;
use crate::replay::reconstruct::CountedRange;
use crate::types::{Index, JobKey};

/// The rows of each parent, in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct CountRows(pub BTreeMap<JobKey, Vec<CountRow>>);

impl CountRows {
    /// Returns the rows for the counts that a run has reconstructed. The counts of each range end with it.
    pub fn reconstructed(ranges: &[&CountedRange]) -> Self {
        let mut rows = CountRows::default();
        for (position, range) in ranges.iter().enumerate() {
            for (parent, balance) in &range.opening {
                rows.push(parent, CountRow { index: range.start.index, moved: None, counts: balance.known_counts() });
            }
            for (&index, entry) in &range.entries {
                for (parent, step) in &entry.parents {
                    for moved in &step.moves {
                        rows.push(parent, CountRow { index, moved: Some(moved.into()), counts: Some(moved.after) });
                    }
                    if step.moves.is_empty() && step.after.known_counts() != step.before.known_counts() {
                        rows.push(parent, CountRow { index, moved: None, counts: step.after.known_counts() });
                    }
                }
            }
            let next_start = ranges.get(position + 1).map_or(Index(u64::MAX), |next| next.start.index);
            let index = range.end.index.next().min(next_start);
            for (parent, balance) in range.balances_after(range.end.index) {
                if balance.known_counts().is_some() {
                    rows.push(parent, CountRow { index, moved: None, counts: None });
                }
            }
        }
        rows
    }

    pub fn push(&mut self, parent: &JobKey, row: CountRow) {
        self.0.entry(parent.clone()).or_default().push(row);
    }

    /// Returns the rows of one range. The views end every count at the last state, so one that goes on gets a new row.
    pub fn within(&self, range: &RangeInclusive<Index>) -> CountRows {
        let mut within = CountRows::default();
        for (parent, rows) in &self.0 {
            let (earlier, later) = rows.split_at(rows.partition_point(|row| row.index < *range.start()));
            if let Some(last) =
                earlier.last().filter(|last| last.counts.is_some() || last.index.next() == *range.start())
            {
                within.push(parent, CountRow { index: *range.start(), moved: None, counts: last.counts });
            }
            for row in later.iter().take_while(|row| range.contains(&row.index)) {
                within.push(parent, row.clone());
            }
        }
        within
    }

    /// Returns these rows with what only `found` knows. Where both know the counts, these rows stay.
    pub fn merged_with(&self, found: CountRows) -> CountRows {
        let mut merged = self.clone();
        for (parent, found) in found.0 {
            let rows = match self.0.get(&parent) {
                Some(stored) => merge(stored, &found),
                None => found,
            };
            merged.0.insert(parent, rows);
        }
        merged
    }
}

/// Merges the rows of one parent, index by index.
fn merge(stored: &[CountRow], found: &[CountRow]) -> Vec<CountRow> {
    let mut merged: Vec<CountRow> = Vec::new();
    for index in stored.iter().chain(found).map(|row| row.index).collect::<BTreeSet<_>>() {
        let counts = counts_after(stored, index).or(counts_after(found, index));
        let stored_here = rows_leading_to(counts, stored, index);
        let found_here = rows_leading_to(counts, found, index);
        if names_child(found_here) && !names_child(stored_here) {
            merged.extend_from_slice(found_here);
        } else if !stored_here.is_empty() {
            merged.extend_from_slice(stored_here);
        } else if counts != merged.last().and_then(|last| last.counts) {
            merged.push(CountRow { index, moved: None, counts });
        }
    }
    merged
}

fn counts_after(rows: &[CountRow], index: Index) -> Option<Children> {
    rows.get(..rows.partition_point(|row| row.index <= index))?.last()?.counts
}

/// Returns the rows at an index, if they end with these counts.
fn rows_leading_to(counts: Option<Children>, rows: &[CountRow], index: Index) -> &[CountRow] {
    let at_index = rows.partition_point(|row| row.index < index)..rows.partition_point(|row| row.index <= index);
    let rows = rows.get(at_index).unwrap_or_default();
    if rows.last().is_some_and(|last| last.counts == counts) { rows } else { &[] }
}

fn names_child(rows: &[CountRow]) -> bool {
    rows.iter().any(|row| row.moved.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fsm::id::Word;
    use crate::ledger::store::count_row::MovedChild;

    /// Each row is an index and the count of running children.
    fn rows(rows: &[(u64, Option<i64>)]) -> Vec<CountRow> {
        let row = |&(index, running): &(u64, Option<i64>)| {
            let counts = running.map(|running| Children { running, ..Children::default() });
            CountRow { index: Index(index), moved: None, counts }
        };
        rows.iter().map(row).collect()
    }

    #[test]
    fn known_counts_beat_unknown_ones_in_either_order() {
        let early = rows(&[(1, Some(0)), (3, Some(-1)), (5, None)]);
        let late = rows(&[(4, Some(-1)), (7, Some(-2)), (9, None)]);
        assert_eq!(merge(&early, &late), rows(&[(1, Some(0)), (3, Some(-1)), (7, Some(-2)), (9, None)]));
        assert_eq!(merge(&late, &early), rows(&[(1, Some(0)), (3, Some(-1)), (4, Some(-1)), (7, Some(-2)), (9, None)]));
    }

    #[test]
    fn a_row_that_names_its_child_beats_one_that_does_not_in_either_order() {
        let unnamed = rows(&[(3, Some(-1))]);
        let moved = MovedChild { id: "child".into(), old: Word::new("running"), new: Word::new("dead") };
        let named = [CountRow { moved: Some(moved), ..unnamed[0].clone() }];
        assert_eq!(merge(&unnamed, &named), named);
        assert_eq!(merge(&named, &unnamed), named);
    }

    #[test]
    fn a_count_from_before_a_range_gets_a_row_at_its_start() {
        let of_parent = |counts| CountRows(BTreeMap::from([(JobKey::new("default", "etl"), rows(counts))]));
        let all = of_parent(&[(1, Some(-1)), (7, Some(-2)), (9, None)][..]);
        assert_eq!(all.within(&(Index(5)..=Index(8))), of_parent(&[(5, Some(-1)), (7, Some(-2))]));
        assert_eq!(all.within(&(Index(15)..=Index(18))), CountRows::default());
    }
}
