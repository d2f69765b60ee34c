//! When a recorder that follows a log saves a checkpoint.
//!
//! A checkpoint is useful only if the next replay begins at or before its entry, and a replay begins at a snapshot. So
//! one is saved after each new snapshot. Between snapshots, they are saved as often as they cost almost nothing.

use std::time::{Duration, Instant};

use crate::evidence::Evidence;
use crate::types::Index;

/// The recorder waits this many times as long as its last checkpoint took.
const PAUSE_FACTOR: u32 = 200;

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

    pub fn note_saved(&mut self, at: Index, began: Instant) {
        self.last = Some(SavedCheckpoint { at, finished: Instant::now(), took: began.elapsed() });
    }

    pub fn has_saved(&self, at: Index) -> bool {
        self.last.as_ref().is_some_and(|last| last.at == at)
    }

    pub fn is_due(&self) -> bool {
        self.last.as_ref().is_none_or(|last| {
            last.at < self.newest_snapshot || last.finished.elapsed() >= last.took.saturating_mul(PAUSE_FACTOR)
        })
    }
}
