//! What is known of each job, and how an entry or a snapshot updates it.

use std::rc::Rc;

use foldhash::HashMap;

use super::Tracker;
use super::counts::JobAllocs;
use super::evals::{EvalRate, FailedEvals, Unplaced};
use super::rollouts::Rollout;
use super::runs::FailedRuns;
use super::supply::is_finished_run;
use crate::doctor::Mark;
use crate::doctor::needs::JobNeeds;
use crate::doctor::stored::StoredValues;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

#[derive(Debug, Default)]
pub struct TrackedJob {
    pub allocs: JobAllocs,
    /// Only for a service or a system job.
    pub(in crate::doctor) needs: Option<Rc<JobNeeds>>,
    /// When it got its current version.
    pub submitted: Mark,
    pub rollout: Rollout,
    pub failed_evals: Option<Box<FailedEvals>>,
    pub unplaced: Option<Unplaced>,
    pub evals: Option<Box<EvalRate>>,
    pub failed_runs: Option<Box<FailedRuns>>,
    /// The entry that launched the newest child that succeeded.
    pub last_success: Index,
    /// The oldest launch of a periodic job that has not ended.
    pub live_launch: Option<JobKey>,
    /// When it last began or ceased to have such a launch. For a snapshot, a time after which it did neither.
    pub overlap_changed: Option<Mark>,
}

impl Tracker {
    pub(super) fn job_mut(&mut self, key: &JobKey) -> &mut TrackedJob {
        self.jobs.entry(key.clone()).or_default()
    }

    pub(super) fn job_changes(&mut self, Replayed { net, state, .. }: &Replayed<'_>, stored: &StoredValues<'_>) {
        let now = self.now;
        for row in &net.jobs {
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
        }
        for alloc in net.allocs.iter().filter_map(|row| row.after.or(row.before)) {
            self.alloc_changed(alloc, state, stored);
        }
        for eval in net.evals.iter().filter(|row| row.before.is_none()).filter_map(|row| row.after) {
            if state.job(&eval.job).is_some_and(|job| job.parent_id.is_empty()) {
                self.job_mut(&eval.job).note_new_eval(eval, now);
            }
        }
        for row in &net.deployments {
            if let Some((deployment, job)) = row.after.and_then(|after| Some((after, self.jobs.get_mut(&after.job)?))) {
                job.rollout.note(row.before.map(|before| &**before), deployment, now);
            }
        }
        for row in &net.jobs {
            let [was_live, is_live] = [row.before, row.after].map(|job| job.is_some_and(|job| job.status != "dead"));
            if let Some(child) = row.after.or(row.before).filter(|_| was_live != is_live) {
                self.child_changed(child, is_live, state);
            }
            if row.after.is_some_and(|job| is_finished_run(job)) && self.job(row.key).unplaced.is_none() {
                self.forget_job(row.key);
            }
        }
    }

    fn forget_job(&mut self, key: &JobKey) {
        self.declare_services(key, None);
        self.system_jobs.remove(key);
        self.jobs.remove(key);
    }

    /// Notes the differences between what the job wants and what works that begin or end now.
    pub fn compare(&mut self, key: &JobKey, state: &State) {
        if let Some((tracked, job)) = self.jobs.get_mut(key).zip(state.job(key)) {
            tracked.allocs.compare(job, self.now);
        }
    }

    pub(super) fn load_jobs(&mut self, state: &State, stored: &StoredValues<'_>) {
        for key in Vec::from_iter(self.jobs.keys().filter(|key| state.job(key).is_none()).cloned()) {
            self.forget_job(&key);
        }
        let known: HashMap<_, _> =
            self.jobs.iter().filter_map(|(key, job)| Some((key.clone(), job.overlap_changed?))).collect();
        self.jobs.values_mut().for_each(|tracked| (tracked.live_launch, tracked.evals) = (None, None));
        let mut jobs: Vec<_> = state.jobs().collect();
        jobs.sort_by_key(|job| job.indexes.create);
        for job in jobs.iter().copied() {
            let is_live = job.status != "dead";
            let is_counted = |parent: JobKey| {
                self.job(&parent).failed_runs.as_ref().is_some_and(|runs| runs.last.launch >= job.indexes.create)
            };
            if is_live || !job.parent().is_some_and(is_counted) {
                self.child_changed(job, is_live, state);
            }
            if !job.stop && (is_live || job.parent_id.is_empty()) {
                self.load_evals(job, state, stored);
            }
            if !is_finished_run(job) {
                self.recount(job, state, stored);
                self.compare(&job.key, state);
                self.backdate(job, state, stored);
                let (now, tracked) = (self.now, self.job_mut(&job.key));
                let last = state.deployments_of(&job.key).max_by_key(|deployment| deployment.indexes.create);
                last.into_iter().for_each(|last| tracked.rollout.load(last, tracked.submitted, now));
            }
        }
        for job in jobs.into_iter().filter(|job| job.periodic.is_some()) {
            let changed = known.get(&job.key).copied().or_else(|| self.last_overlap_change(job, state));
            self.job_mut(&job.key).overlap_changed = changed;
        }
    }
}
