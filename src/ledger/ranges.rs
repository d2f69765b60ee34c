//! Looks up entries in long lists of ranges. A ledger gains a few ranges with each copy of the log.

use std::ops::RangeInclusive;

use crate::types::Index;

/// A set of entries, as ranges that are in order and do not overlap.
pub(super) struct EntryRanges(Vec<RangeInclusive<Index>>);

impl EntryRanges {
    pub fn contains(&self, entry: Index) -> bool {
        lies_in(&self.0, entry)
    }

    /// Returns true if the set has one of the entries from `first` to `last`.
    pub fn touches(&self, first: Index, last: Index) -> bool {
        touches(&self.0, first, last)
    }
}

/// Returns true if one of the ranges has the entry. They must be in order, and must not overlap.
pub(crate) fn lies_in(ranges: &[RangeInclusive<Index>], entry: Index) -> bool {
    touches(ranges, entry, entry)
}

fn touches(ranges: &[RangeInclusive<Index>], first: Index, last: Index) -> bool {
    let next = ranges.get(ranges.partition_point(|range| *range.end() < first));
    next.is_some_and(|range| *range.start() <= last)
}

impl FromIterator<RangeInclusive<Index>> for EntryRanges {
    /// The ranges can come in any order, overlap, and be empty.
    fn from_iter<T: IntoIterator<Item = RangeInclusive<Index>>>(ranges: T) -> Self {
        let mut ranges: Vec<_> = ranges.into_iter().filter(|range| !range.is_empty()).collect();
        ranges.sort_by_key(|range| *range.start());
        let mut joined: Vec<RangeInclusive<Index>> = Vec::new();
        for range in ranges {
            match joined.last_mut() {
                Some(last) if range.start() <= last.end() => *last = *last.start()..=*last.end().max(range.end()),
                _ => joined.push(range),
            }
        }
        EntryRanges(joined)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_has_the_entries_of_all_its_ranges() {
        let ranges = [(8, 9), (1, 5), (2, 3), (7, 6), (9, 11)];
        let set: EntryRanges = ranges.map(|(first, last)| Index(first)..=Index(last)).into_iter().collect();
        let entries: Vec<_> = (0..13).filter(|entry| set.contains(Index(*entry))).collect();
        assert_eq!(entries, [1, 2, 3, 4, 5, 8, 9, 10, 11]);
        assert!(set.touches(Index(6), Index(8)) && !set.touches(Index(6), Index(7)));
    }
}
