//! What is known of each job, and how an entry or a snapshot updates it.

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
use crate::fsm::row::Job;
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
    /// Only for a service or a system job.
    #[serde(skip)]
    pub needs: Option<Rc<JobNeeds>>,
    /// Only for a sysbatch job without a parent.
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
            let of_runs = job.runs().failing.as_ref().map(|runs| runs.since);
            let mut starts = tasks.filter_map(|task| Some(task.run.as_ref()?.first)).chain(of_runs);
            starts.any(|start| self.now.is_within(REPORT_DELAY, start)).then_some(key)
        })
    }

    pub(super) fn job_changes(&mut self, Replayed { net, state, .. }: &Replayed<'_>, stored: &StoredValues<'_>) {
        let now = self.now;
        let jobs: Vec<_> = net.jobs.iter().filter(|row| self.covers(row.key)).collect();
        let mut recounted = self.changes.jobs.clone();
        for row in &jobs {
            if row.after.is_none() || row.before.is_none() {
                self.forget_job(row.key);
            }
            let Some(job) = row.after.filter(|job| !is_finished_run(job)) else { continue };
            let is_new_version = row.before.is_none_or(|old| old.job_modify_index != job.job_modify_index);
            if is_new_version {
                self.job_mut(row.key).submitted = now;
            }
            if is_new_version || row.before.is_some_and(|old| is_finished_run(old)) {
                self.recount(job, state, stored);
            }
            if row.before.is_none() && job.is_parent() {
                // The children of a purged job can outlive it, and belong to the next job of that name.
                for c in state.children(row.key).filter(|child| is_live(child)) {
                    self.child_changed(c, true, state);
                }
            }
            if is_live(job) {
                self.job_mut(row.key).ended = None;
            }
            recounted.push(row.key.clone());
        }
        let mut may_have_ended = Vec::new();
        for row in &net.allocs {
            let Some(alloc) = row.after.or(row.before).filter(|alloc| self.covers(&alloc.job_key)) else { continue };
            if row.after.is_none()
                && self.alloc(&alloc.id).may_have_worked(alloc, now)
                && let Some(job) = self.jobs.get_mut(&alloc.job_key)
            {
                job.worked_before_collection = true;
                if self.allocs.get(&alloc.id).is_some_and(|tracked| tracked.ended_steady_run()) {
                    job.steady_version = job.steady_version.max(alloc.job.as_ref().map(|own| own.version));
                }
            }
            if row.after.is_none() {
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
            if self.covers(&eval.job) && state.job(&eval.job).is_some_and(|job| job.parent_id.is_empty()) {
                self.job_mut(&eval.job).note_new_eval(eval, now);
            }
        }
        for eval in net.evals.iter().filter_map(|row| row.after) {
            if self.jobs.get(&eval.job).is_some_and(|job| job.needs.is_none() && !job.allocs.is_empty())
                && state.job(&eval.job).is_some_and(|job| is_live(job))
            {
                may_have_ended.push(&eval.job);
            }
        }
        for row in &net.deployments {
            if let Some((deployment, job)) = row.after.and_then(|after| Some((after, self.jobs.get_mut(&after.job)?))) {
                job.rollout.note(row.before.map(|before| &**before), deployment, now);
            }
        }
        recounted.sort();
        recounted.dedup();
        for job in recounted.iter().filter_map(|key| state.job(key)) {
            self.follow_timeline(job, state);
        }
        for row in &jobs {
            let [before, after] = [row.before, row.after].map(|job| job.filter(|job| is_live(job)));
            // A new version of a live child can have another parent, or none.
            if before.map(|job| (&job.parent_id, job.is_parent())) != after.map(|job| (&job.parent_id, job.is_parent()))
            {
                if let Some(child) = before {
                    self.child_changed(child, false, state);
                }
                if let Some(child) = after {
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

    fn forget_job(&mut self, key: &JobKey) {
        self.abandon_shortfall(key);
        self.graph.declare(key, &[], self.now);
        self.system_jobs.remove(key);
        if let Some(mut tracked) = self.jobs.remove(key) {
            self.changes.nodes.append(&mut tracked.allocs.lost_on);
        }
    }

    pub(super) fn load_jobs(&mut self, state: &State, stored: &StoredValues<'_>) {
        for key in self.jobs.keys().filter(|key| state.job(key).is_none()).cloned().collect::<Vec<_>>() {
            self.forget_job(&key);
        }
        let mut overlaps = foldhash::HashMap::default();
        for (key, tracked) in &mut self.jobs {
            tracked.evals = None;
            if let Some(runs) = &mut tracked.runs {
                (runs.live, runs.live_launch, runs.schedules) = Default::default();
                runs.ended_early.retain(|child| state.job(child).is_some_and(|job| is_live(job)));
                overlaps.extend(runs.overlap_changed.map(|changed| (key.clone(), changed)));
            }
        }
        let mut jobs: Vec<_> = state.jobs().filter(|job| self.covers(&job.key)).collect();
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
            let is_counted = |parent: &JobKey| {
                self.job(parent).runs().failing.as_ref().is_some_and(|runs| runs.last.launch >= job.indexes.create)
            };
            // A parent that was purged and registered again does not answer for the runs that had ended by then.
            let is_inherited = |parent: &JobKey| {
                !is_live(job) && state.job(parent).is_some_and(|parent| job.indexes.modify < parent.indexes.create)
            };
            // The entries say more about a run whose allocations are gone than its summary does.
            let is_removed = removed_runs.peek().is_some_and(|removed| removed.run.child == job.key)
                && state.allocs_of(&job.key).next().is_none();
            if !is_removed && !job.parent().is_some_and(|parent| is_counted(&parent) || is_inherited(&parent)) {
                self.note_places(job, state, stored);
                self.note_run_end(job, state);
            }
            // A sysbatch run that finds no node is dead at once.
            let is_unplaced = || job.job_type().is_on_every_node() && state.allocs_of(&job.key).next().is_none();
            if !job.stop && (!is_finished_run(job) || is_unplaced()) {
                self.load_evals(job, state, stored);
            }
            if !is_finished_run(job) {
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
        for removed in removed_runs {
            self.count_removed_run(removed, state);
        }
        for job in jobs.into_iter().filter(|job| job.periodic.is_some()) {
            let changed = overlaps.get(&job.key).copied().or_else(|| self.last_overlap_change(job, state));
            self.job_mut(&job.key).runs.get_or_insert_default().overlap_changed = changed;
        }
    }
}
