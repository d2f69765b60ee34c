//! Lists the ranges of entries that had no state to be applied to, and whose counts of children were reconstructed.

use serde::Serialize;

use crate::audit::words::list;
use crate::replay::Replay;
use crate::types::Index;

/// The value of the key `reconstructed` in the JSON of `audit`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ReconstructedRanges(pub(crate) Vec<ReconstructedRange>);

/// A range of entries without a state. It ends at the index of the next snapshot, if the evidence has one.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct ReconstructedRange {
    pub first_index: Index,
    pub last_index: Index,
}

impl ReconstructedRange {
    /// Returns `5 to 9`, or `5` for a single entry.
    fn indexes(&self) -> String {
        let ReconstructedRange { first_index, last_index } = self;
        if first_index == last_index { first_index.to_string() } else { format!("{first_index} to {last_index}") }
    }
}

impl ReconstructedRanges {
    /// Returns the ranges that overlap the range of the replay, and that have counts for at least one parent.
    pub fn in_replay(replay: &Replay) -> Self {
        let since = replay.since().unwrap_or_default();
        let mut ranges = Vec::new();
        for range in replay.reconstruction().ranges.iter().filter(|range| !range.opening.is_empty()) {
            let (first_index, last_index) = range.range().into_inner();
            if since <= last_index && first_index <= replay.range.1 {
                ranges.push(ReconstructedRange { first_index, last_index });
            }
        }
        ReconstructedRanges(ranges)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the end of the range that contains this entry, or `None` if no range does.
    pub(crate) fn next_state(&self, index: Index) -> Option<Index> {
        let range = self.0.get(self.0.partition_point(|range| range.last_index < index))?;
        (range.first_index <= index).then_some(range.last_index)
    }

    pub fn contains(&self, index: Index) -> bool {
        self.next_state(index).is_some()
    }

    /// Returns a clause that names the ranges, or `None` if there are none.
    pub fn clause(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let ranges: Vec<_> = self.0.iter().map(ReconstructedRange::indexes).collect();
        let noun = match self.0.as_slice() {
            [only] if only.first_index == only.last_index => "entry",
            _ => "entries",
        };
        Some(format!(
            "for {noun} {}, only the counts of children were reconstructed, and only where the evidence proves them",
            list(&ranges, "and")
        ))
    }
}
