//! Says how many entries an audit has replayed, how many it has only counted, and how many it lacks.

use serde::Serialize;

use crate::audit::report::is_restore;
use crate::audit::words::number;
use crate::audit::words::verdict::entries;
use crate::replay::Replay;
use crate::replay::base::Base;
use crate::types::Index;

/// The value of the key `entries` in the JSON of `audit`.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct AuditedEntries {
    /// The entries that were applied to a state.
    pub replayed: u64,
    /// The entries without a state. The audit has checked only their counts of children.
    pub counted: u64,
    /// The entries that are missing or unusable. Entries before the start of the log count only if it has no snapshot.
    pub missing: u64,
    /// The last entry that was replayed or counted.
    #[serde(skip)]
    pub last: Index,
    /// True if counted entries follow the last state.
    #[serde(skip)]
    pub ends_without_state: bool,
}

impl AuditedEntries {
    /// Counts the entries of a replay that has reached the end of its range, and has applied `applied` entries.
    pub fn of_replay(replay: &Replay, applied: u64) -> Self {
        if replay.evidence.log.facts().excerpt.is_some() {
            // The gaps of an excerpt are deliberate, so only each text that cannot be read is a missing entry.
            let missing = replay.holdings.holes.iter().filter(|hole| hole.first <= replay.range.1).count() as u64;
            let last = replay.reached.index;
            return AuditedEntries { replayed: applied, counted: 0, missing, last, ends_without_state: false };
        }
        let reconstruction = replay.reconstruction();
        let ranges = &reconstruction.ranges;
        let counted = ranges.iter().map(|range| range.end.index.0 - range.start.index.0).sum();
        let before_log = replay.holdings.bounds.map_or(replay.base.index(), |(first, _)| first.prev());
        let has_base = !matches!(replay.base, Base::Nothing(_));
        let replayed = if has_base { applied } else { 0 };
        let start = if has_base {
            ranges.first().map_or(before_log, |first| first.start.index).min(replay.base.index())
        } else {
            Index(0)
        };
        let end = replay.range.1;
        // A restore skips indexes that never had an entry, so they are not missing.
        let holes = replay.holdings.holes.iter().filter(|hole| start < hole.first && hole.last <= end);
        let restores = holes.filter(|hole| is_restore(hole, replay));
        let restored: u64 = restores.map(|hole| hole.last.0 - hole.first.0 + 1).sum();
        let last_counted = reconstruction.after(replay.reached.index).last().map(|range| range.end.index);
        AuditedEntries {
            replayed,
            counted,
            missing: end.0.saturating_sub(start.0).saturating_sub(replayed + counted + restored),
            last: last_counted.unwrap_or(replay.reached.index),
            ends_without_state: last_counted.is_some(),
        }
    }

    /// Returns a clause about the entries that were not replayed, if there are any.
    pub fn clause(&self) -> Option<String> {
        let counted = format!("{} could not be replayed", entries(self.counted));
        let is_missing = if self.missing == 1 { "is missing" } else { "are missing" };
        match (self.counted, self.missing) {
            (0, 0) => None,
            (0, missing) => Some(format!("{} {is_missing}", entries(missing))),
            (_, 0) => Some(counted),
            (_, missing) => Some(format!("{counted}, and {} {is_missing}", number(missing as usize))),
        }
    }
}
