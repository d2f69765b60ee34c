//! Keeps what the requests without a state show of batch jobs, once garbage collection has removed their allocations.
//!
//! A job without a parent has nothing else to remember its failure, so the failure is handed to the record when the
//! next snapshot is loaded. `runs.rs` follows the allocations, and decides how each job ended.

use std::collections::BTreeMap;
use std::mem::take;

use super::runs::PlacedRun;
use crate::cluster::health::HealthRecord;
use crate::cluster::health::jobs::is_live;
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::cluster::health::traces::{CollectedAlloc, CollectedRun};
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::types::JobKey;

impl HealthRecord {
    /// Notes that the current entry collects a job without a parent.
    pub(super) fn note_collected_job(&mut self, key: JobKey, run: &PlacedRun) {
        if let Some(end) = self.unsuccessful_end(&key, run) {
            self.unreplayed.collected_jobs.insert(key, CollectedRun { end, job_collected: Some(self.now) });
        }
    }

    /// Notes the allocations that a snapshot lacks although it has their job. The record must still have them.
    pub(in crate::cluster::health) fn note_unreplayed_collections(&mut self, state: &State) {
        let placed_runs = take(&mut self.unreplayed.runs.placed);
        for (key, run) in &placed_runs {
            let Some(job) = self.job_of_run(key, run, state) else { continue };
            for alloc in run.allocs.iter().filter(|alloc| state.alloc(&alloc.id).is_none()) {
                if let Some(end) = self.end_of(self.unreplayed_ending(alloc)) {
                    let placed = self.alloc(&alloc.id).placed.index;
                    let collected = CollectedAlloc { version: alloc.version, placed, end };
                    self.note_collected(job, &alloc.group, &alloc.node, collected);
                }
            }
        }
        self.unreplayed.runs.placed = placed_runs;
    }

    /// Returns the failed jobs without a parent of which a snapshot has no allocation. The record of each one that the
    /// snapshot still has also gets its end. The record must still have the allocations.
    pub(in crate::cluster::health) fn take_failed_jobs(&mut self, state: &State) -> BTreeMap<JobKey, CollectedRun> {
        let mut failed = take(&mut self.unreplayed.collected_jobs);
        failed.retain(|key, _| self.tracks_job(key) && state.job(key).is_none());
        for (key, run) in self.unreplayed.runs.placed.iter().filter(|(_, run)| run.parent_id.is_empty()) {
            let Some(job) = self.job_of_run(key, run, state) else { continue };
            let is_current = run.allocs.last().is_some_and(|alloc| alloc.version == job.version);
            let is_emptied = !is_live(job) && !job.stop && state.allocs_of(key).next().is_none();
            if is_current
                && is_emptied
                && let Some(end) = self.unsuccessful_end(key, run)
            {
                self.jobs.entry(key.clone()).or_default().ended = Some(Box::new(end.clone()));
                failed.insert(key.clone(), CollectedRun { end, job_collected: None });
            }
        }
        failed
    }

    /// Returns the job that the allocations were placed for, unless it is gone, or a later job has taken its name.
    fn job_of_run<'s>(&self, key: &JobKey, run: &PlacedRun, state: &'s State) -> Option<&'s Job> {
        let job = state.job(key)?;
        (self.tracks_job(key) && job.indexes.create == run.launch).then_some(&**job)
    }

    fn unsuccessful_end(&self, key: &JobKey, run: &PlacedRun) -> Option<RunEnd> {
        let end = self.judge_run(key.clone(), run)?.run.end;
        (end.outcome != RunOutcome::Succeeded).then_some(end)
    }
}
