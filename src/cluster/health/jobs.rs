//! What is known of each job's health, and how an entry or a snapshot updates it.
//!
//! A *run* is a child of a periodic or parameterized job. Once a run is dead, only its parent keeps a record of it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::counts::JobAllocs;
use super::evals::{EvalRate, FailedEvals, Unplaced};
use super::parent_runs::ParentRuns;
use super::recount::is_finished_run;
use super::rollouts::Rollout;
use super::runs::RunEnd;
use super::stored::StoredValues;
use super::thresholds::REPORT_DELAY;
use super::timeline::Timeline;
use super::traces::CollectedAllocs;
use super::{HealthRecord, Mark};
use crate::cluster::model::needs::JobNeeds;
use crate::cluster::model::statuses::{HasJobType, HasStatus, JobStatus};
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::JobKey;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TrackedJob {
    pub allocs: JobAllocs,
    /// It is empty unless the job is a service or a system job.
    pub timeline: Timeline,
    /// The version whose crashes only an earlier replay saw. Nothing shows how long its tasks ran between them.
    pub(super) doubted_version: Option<u64>,
    /// What the job needs of a node. It is set only for a service or a system job.
    #[serde(skip)]
    pub needs: Option<Rc<JobNeeds>>,
    /// What the job needs of a node. It is set only for a sysbatch job without a parent.
    #[serde(skip)]
    pub(super) sysbatch_needs: Option<Rc<JobNeeds>>,
    /// How many nodes the newest allocation could have had. It is set only if the nodes themselves cannot be read.
    #[serde(skip)]
    pub(super) available_nodes: Option<i64>,
    /// The collected allocations of each group of a sysbatch job.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) collected: BTreeMap<String, CollectedAllocs>,
    /// When the job got its current version.
    pub submitted: Mark,
    pub rollout: Rollout,
    /// The evaluations that the scheduler has given up.
    pub failed_evals: Option<Box<FailedEvals>>,
    pub unplaced: Option<Unplaced>,
    pub evals: Option<Box<EvalRate>>,
    /// How a batch job without a parent has ended. It outlives the collection of the job's allocations.
    pub ended: Option<Box<RunEnd>>,
    /// Garbage collection has removed an allocation that may have worked.
    pub worked_before_collection: bool,
    /// The newest version that ran steadily in an allocation that has since been collected.
    pub steady_version: Option<u64>,
    pub(super) runs: Option<Box<ParentRuns>>,
}

impl TrackedJob {
    pub(super) fn has_unsettled_past(&self) -> bool {
        !self.allocs.doubts.is_empty() || self.timeline.has_unsettled_steps()
    }

    pub fn runs(&self) -> &ParentRuns {
        static NONE: LazyLock<ParentRuns> = LazyLock::new(ParentRuns::default);
        self.runs.as_deref().unwrap_or(&*NONE)
    }
}

pub(super) fn is_live(job: &Job) -> bool {
    job.status() != JobStatus::Dead
}

impl HealthRecord {
    pub(super) fn job_mut(&mut self, key: &JobKey) -> &mut TrackedJob {
        self.jobs.entry(key.clone()).or_default()
    }

    /// Returns the jobs with a task or a run that began to fail within [`REPORT_DELAY`].
    pub fn newly_failing(&self) -> impl Iterator<Item = &JobKey> {
        self.jobs.iter().filter_map(|(key, job)| {
            let tasks = job.allocs.with_issues.iter().flat_map(|id| &self.alloc(id).tasks);
            let first_failed_run = job.runs().failing.as_ref().map(|runs| runs.since);
            let mut starts = tasks.filter_map(|task| Some(task.run.as_ref()?.first)).chain(first_failed_run);
            starts.any(|start| self.now.is_within(REPORT_DELAY, start)).then_some(key)
        })
    }

    /// Updates the jobs whose rows, allocations, evaluations or deployments an entry has changed.
    pub(super) fn note_job_changes(&mut self, Replayed { net, state, .. }: &Replayed<'_>, stored: &StoredValues<'_>) {
        let now = self.now;
        let jobs: Vec<_> = net.jobs.iter().filter(|row| self.tracks_job(row.key)).collect();
        let mut recounted = self.changes.jobs.clone();
        for row in &jobs {
            if row.after.is_none() || row.before.is_none() {
                self.forget_job(row.key);
            }
            if let Some(job) = row.after
                && !is_finished_run(job)
            {
                self.job_written(row.before.map(|before| &**before), job, state, stored);
                recounted.push(row.key.clone());
            }
        }
        let mut may_have_ended = Vec::new();
        for row in &net.allocs {
            let Some(alloc) = row.after.or(row.before).filter(|alloc| self.tracks_job(&alloc.job_key)) else {
                continue;
            };
            if row.after.is_none() {
                self.remember_work_of_collected(alloc);
                self.note_collected_row(alloc, state);
            }
            self.alloc_changed(alloc, state, stored);
            if self.alloc(&alloc.id).interrupted == Some(now) && self.job(&alloc.job_key).needs.is_some() {
                self.note_exit(alloc, state);
            }
            if recounted.last() != Some(&alloc.job_key) {
                recounted.push(alloc.job_key.clone());
            }
            if alloc.is_client_terminal() && row.before.is_some_and(|before| !before.is_client_terminal()) {
                may_have_ended.push(&alloc.job_key);
            }
        }
        for eval in net.evals.iter().filter(|row| row.before.is_none()).filter_map(|row| row.after) {
            if self.tracks_job(&eval.job) && state.job(&eval.job).is_some_and(|job| job.parent_id.is_empty()) {
                self.job_mut(&eval.job).note_new_eval(eval, now);
            }
        }
        // The end of a batch job that is not dead yet also depends on its evaluations.
        for eval in net.evals.iter().filter_map(|row| row.after) {
            if self.jobs.get(&eval.job).is_some_and(|job| job.needs.is_none() && !job.allocs.is_empty())
                && state.job(&eval.job).is_some_and(|job| is_live(job))
            {
                may_have_ended.push(&eval.job);
            }
        }
        for row in &net.deployments {
            if let Some(deployment) = row.after
                && let Some(job) = self.jobs.get_mut(&deployment.job)
            {
                job.rollout.note(row.before.map(|before| &**before), deployment, now);
            }
        }
        recounted.sort();
        recounted.dedup();
        for job in recounted.iter().filter_map(|key| state.job(key)) {
            self.follow_timeline(job, state);
        }
        for row in &jobs {
            let live_before = row.before.filter(|job| is_live(job));
            let live_after = row.after.filter(|job| is_live(job));
            // A new version of a live child can have another parent, or none.
            if live_before.map(|job| (&job.parent_id, job.is_parent()))
                != live_after.map(|job| (&job.parent_id, job.is_parent()))
            {
                if let Some(child) = live_before {
                    self.child_changed(child, false, state);
                }
                if let Some(child) = live_after {
                    self.child_changed(child, true, state);
                }
                may_have_ended.push(row.key);
            }
        }
        may_have_ended.sort();
        may_have_ended.dedup();
        for job in may_have_ended.into_iter().filter_map(|key| state.job(key)) {
            self.note_run_end(job, state);
        }
        for row in &jobs {
            if row.after.is_some_and(|job| is_finished_run(job)) && self.job(row.key).unplaced.is_none() {
                self.forget_job(row.key);
            }
        }
    }

    /// Takes a job that an entry has created or changed. The job must not be a finished run.
    fn job_written(&mut self, before: Option<&Job>, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let is_new_version = before.is_none_or(|before| before.job_modify_index != job.job_modify_index);
        if is_new_version {
            self.job_mut(&job.key).submitted = self.now;
        }
        if is_new_version || before.is_some_and(is_finished_run) {
            self.recount(job, state, stored);
        }
        if before.is_none() && job.is_parent() {
            // The children of a purged job can outlive it, and belong to the next job of that name.
            for child in state.children(&job.key).filter(|child| is_live(child)) {
                self.child_changed(child, true, state);
            }
        }
        if is_live(job) {
            self.job_mut(&job.key).ended = None;
        }
    }

    /// Notes in its job that an allocation which the current entry deletes may have worked, or has run steadily.
    fn remember_work_of_collected(&mut self, row: &Alloc) {
        if !self.alloc(&row.id).may_have_worked(row, self.now) {
            return;
        }
        let Some(tracked) = self.jobs.get_mut(&row.job_key) else { return };
        tracked.worked_before_collection = true;
        if self.allocs.get(&row.id).is_some_and(|alloc| alloc.ended_steady_run())
            && let Some(job) = &row.job
            && tracked.steady_version.is_none_or(|version| version < job.version)
        {
            tracked.steady_version = Some(job.version);
        }
    }

    fn forget_job(&mut self, key: &JobKey) {
        self.abandon_shortfall(key);
        self.graph.declare(key, &[], self.now);
        self.system_jobs.remove(key);
        if let Some(mut tracked) = self.jobs.remove(key) {
            self.changes.nodes.append(&mut tracked.allocs.lost_on);
        }
    }

    /// Counts the jobs of a snapshot in the order of their creation, so that each parent sees its runs in order. The
    /// runs that only earlier entries show are merged into that order.
    pub(super) fn load_jobs(&mut self, state: &State, stored: &StoredValues<'_>) {
        for key in self.jobs.keys().filter(|key| state.job(key).is_none()).cloned().collect::<Vec<_>>() {
            self.forget_job(&key);
        }
        let mut overlap_changes = foldhash::HashMap::default();
        for (key, tracked) in &mut self.jobs {
            tracked.evals = None;
            if let Some(runs) = &mut tracked.runs {
                runs.live = 0;
                runs.live_launch = None;
                runs.schedules = Vec::new();
                runs.ended_early.retain(|child| state.job(child).is_some_and(|job| is_live(job)));
                if let Some(changed) = runs.overlap_changed {
                    overlap_changes.insert(key.clone(), changed);
                }
            }
        }
        let mut jobs: Vec<_> = state.jobs().filter(|job| self.tracks_job(&job.key)).collect();
        jobs.sort_by_key(|job| job.indexes.create);
        let removed_runs = self.take_removed_runs(state);
        if let Some(known_after) = self.unreplayed.began_after {
            self.note_unknown_runs(&jobs, &removed_runs, known_after, state);
        }
        let mut removed_runs = removed_runs.into_iter().peekable();
        for job in jobs.iter().copied() {
            while let Some(removed) = removed_runs.next_if(|removed| removed.run.launch < job.indexes.create) {
                self.count_removed_run(removed, state);
            }
            if is_live(job) {
                self.child_changed(job, true, state);
            }
            // The entries say more about a run whose allocations are gone than its summary does.
            let is_removed = removed_runs.peek().is_some_and(|removed| removed.run.child == job.key)
                && state.allocs_of(&job.key).next().is_none();
            if !is_removed && !self.is_counted_or_inherited(job, state) {
                self.note_expected_nodes(job, state, stored);
                self.note_run_end(job, state);
            }
            // A sysbatch run that finds no node is dead at once.
            let is_unplaced = || job.job_type().is_on_every_node() && state.allocs_of(&job.key).next().is_none();
            if !job.stop && (!is_finished_run(job) || is_unplaced()) {
                self.load_evals(job, state, stored);
            }
            if !is_finished_run(job) {
                self.load_counts(job, state, stored);
            }
        }
        for removed in removed_runs {
            self.count_removed_run(removed, state);
        }
        for job in jobs.into_iter().filter(|job| job.periodic.is_some()) {
            let changed = overlap_changes.get(&job.key).copied().or_else(|| self.last_overlap_change(job, state));
            self.job_mut(&job.key).runs.get_or_insert_default().overlap_changed = changed;
        }
    }

    /// Returns true if the parent of a run in a snapshot has already counted it, or is newer than the run's end.
    fn is_counted_or_inherited(&self, run: &Job, state: &State) -> bool {
        let Some(parent) = run.parent() else { return false };
        let failing = self.job(&parent).runs().failing.as_ref();
        let is_counted = failing.is_some_and(|failing| failing.last.launch >= run.indexes.create);
        // A parent that was purged and registered again does not answer for the runs that had ended by then.
        let is_inherited =
            !is_live(run) && state.job(&parent).is_some_and(|parent| run.indexes.modify < parent.indexes.create);
        is_counted || is_inherited
    }

    /// Counts the allocations of a job in a snapshot, and dates its shortfalls and deployments.
    fn load_counts(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        self.recount(job, state, stored);
        self.job_mut(&job.key).allocs.forget_events();
        self.follow_timeline(job, state);
        self.backdate(job, state, stored);
        let now = self.now;
        let tracked = self.job_mut(&job.key);
        tracked.rollout.load(state.deployments_of(&job.key).map(|row| &**row), tracked.submitted, now);
        tracked.rollout.load_resubmission(job, state);
    }
}
