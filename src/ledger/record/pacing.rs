//! Decides when a recorder that follows a log flushes its commits to the disk, and when it saves a checkpoint of the
//! doctor's memory.
//!
//! The ledger mostly shares its disk with raft. A flush writes about as many pages for one entry as for dozens, so the
//! commits of a few seconds share one. If the recorder is killed in between, the next one reads those entries again.
//!
//! A checkpoint is useful only if the next replay begins at or before its entry, and a replay begins at a snapshot. So
//! one is saved after each new snapshot. Between snapshots, they are saved at most once a minute.

use std::time::{Duration, Instant};

use crate::evidence::Evidence;
use crate::types::Index;

/// The recorder waits this many times as long as its last checkpoint took.
const PAUSE_FACTOR: u32 = 200;

/// Between snapshots, two checkpoints are at least this far apart.
const SHORTEST_PAUSE: Duration = Duration::from_secs(60);

/// The file is never further behind the log than this, unless the log is read less often.
const LONGEST_LAG: Duration = Duration::from_secs(5);

/// This many entries are worth a flush of their own. Servers keep far more than this when they compact their logs.
const ENTRIES_PER_FLUSH: u64 = 100;

pub(super) struct FlushPacing {
    /// A commit waits this long for its flush.
    pause: Duration,
    flushed_at: Instant,
    flushed_through: Index,
}

impl FlushPacing {
    /// `longest_turn` is the longest time between two calls of [`FlushPacing::take_due`].
    pub fn new(longest_turn: Duration, now: Instant) -> Self {
        FlushPacing { pause: LONGEST_LAG.saturating_sub(longest_turn), flushed_at: now, flushed_through: Index(0) }
    }

    pub fn has_flushed(&self, entry: Index) -> bool {
        self.flushed_through == entry
    }

    /// Returns true if the commits up to this entry are to be flushed now.
    pub fn take_due(&mut self, entry: Index, now: Instant) -> bool {
        let waiting = entry.0.abs_diff(self.flushed_through.0);
        let is_due = waiting >= ENTRIES_PER_FLUSH || (waiting > 0 && now.duration_since(self.flushed_at) >= self.pause);
        if is_due {
            self.flushed_at = now;
            self.flushed_through = entry;
        }
        is_due
    }
}

#[derive(Default)]
pub(super) struct CheckpointPacing {
    last: Option<SavedCheckpoint>,
    newest_snapshot: Index,
}

struct SavedCheckpoint {
    at: Index,
    finished: Instant,
    took: Duration,
}

impl CheckpointPacing {
    pub fn note_snapshots(&mut self, evidence: &Evidence) {
        self.newest_snapshot =
            evidence.snapshots.iter().map(|snapshot| snapshot.info().index).max().unwrap_or_default();
    }

    pub fn note_saved(&mut self, at: Index, took: Duration) {
        self.last = Some(SavedCheckpoint { at, finished: Instant::now(), took });
    }

    pub fn has_saved(&self, at: Index) -> bool {
        self.last.as_ref().is_some_and(|last| last.at == at)
    }

    pub fn is_due(&self) -> bool {
        self.last.as_ref().is_none_or(|last| {
            last.at < self.newest_snapshot
                || last.finished.elapsed() >= last.took.saturating_mul(PAUSE_FACTOR).max(SHORTEST_PAUSE)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_waits_only_for_a_few_seconds_and_a_few_entries() {
        let start = Instant::now();
        let mut pacing = FlushPacing::new(Duration::from_secs(1), start);
        let turns = [(1, 1, false), (3, 5, false), (4, 5, true), (5, 105, true), (60, 105, false), (61, 106, true)];
        for (second, entry, is_due) in turns {
            assert_eq!(pacing.take_due(Index(entry), start + Duration::from_secs(second)), is_due, "second {second}");
        }
    }
}
