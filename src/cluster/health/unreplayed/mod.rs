//! Keeps what unreplayed requests show of jobs that the next snapshot may no longer have. A request is unreplayed if
//! there is no state to apply it to.
//!
//! The record follows every allocation through those requests, but only a state says which job an allocation belongs
//! to. A purge or garbage collection removes that link before the snapshot. So this module takes the links from the
//! requests themselves, and hands its findings to the record when the snapshot is loaded:
//!
//! - `runs.rs` says how batch jobs ended, including the runs of periodic and parameterized jobs.
//! - `takedowns.rs` says which jobs were working when somebody stopped or purged them, and what they provided.
//! - `owners.rs` finds the purged job of an allocation that is older than the log.
//!
//! The findings go where a replay would have put them, so the checks and the causes need no rules of their own.

mod owners;
mod runs;
mod takedowns;

use super::{HealthRecord, TrackedRequest};
use crate::types::Index;
pub(super) use runs::RemovedRun;
use runs::UnreplayedRuns;
use takedowns::UnreplayedTakedowns;
pub use takedowns::WorkingTakedown;

/// It is empty whenever the record has a state, so a checkpoint does not hold it.
#[derive(Default)]
pub(super) struct UnreplayedRecord {
    /// The entry or the snapshot after which the record has seen every request, if it has had no state since.
    pub began_after: Option<Index>,
    runs: UnreplayedRuns,
    takedowns: UnreplayedTakedowns,
}

impl HealthRecord {
    /// Takes a request without a state, after the records of its allocations have.
    pub(super) fn note_unreplayed(&mut self, request: TrackedRequest<'_>) {
        self.note_unreplayed_runs(request.message);
        self.note_unreplayed_takedowns(request);
    }
}
