//! Keeps what unreplayed requests show of jobs that the next snapshot may no longer have. A request is unreplayed if
//! there is no state to apply it to.
//!
//! The record follows every allocation through those requests, but only a state says which job an allocation belongs
//! to. A purge or garbage collection removes that link before the snapshot. So this module takes the links from the
//! requests themselves, and hands its findings to the record when the snapshot is loaded:
//!
//! - `runs.rs` says how batch jobs ended, and keeps the runs of periodic and parameterized jobs for their parents.
//! - `batch_jobs.rs` keeps the failures of batch jobs without a parent.
//! - `takedowns.rs` says which jobs were working when somebody stopped or purged them, and what they provided.
//! - `owners.rs` finds the purged job of an allocation that is older than the log.
//!
//! The findings go where a replay would have put them, so the checks and the causes need no rules of their own.

mod batch_jobs;
mod owners;
mod runs;
mod takedowns;

use std::collections::BTreeMap;

use super::traces::CollectedRun;
use super::{HealthRecord, TrackedRequest};
use crate::types::{Index, JobKey};
pub(super) use runs::RemovedRun;
use runs::UnreplayedRuns;
use takedowns::UnreplayedTakedowns;
pub use takedowns::WorkingTakedown;

/// What the unreplayed requests have shown. It is empty whenever the record has a state, so a checkpoint omits it.
#[derive(Default)]
pub(super) struct UnreplayedRecord {
    /// The entry or the snapshot after which the record has seen every request, if it has had no state since.
    pub began_after: Option<Index>,
    runs: UnreplayedRuns,
    /// The failed jobs without a parent that were collected, and have not been registered again.
    collected_jobs: BTreeMap<JobKey, CollectedRun>,
    takedowns: UnreplayedTakedowns,
}

impl HealthRecord {
    /// Takes a request without a state. The records of its allocations must already have been updated.
    pub(super) fn note_unreplayed(&mut self, request: TrackedRequest<'_>) {
        self.note_unreplayed_runs(request.message);
        self.note_unreplayed_takedowns(request);
    }
}
