//! Adds a step to the timeline of a service or a system job whenever its counts change.
//!
//! A *shortfall* is an unbroken time in which too few allocations work. An *outage* is one or more shortfalls, and ends
//! only when the job has worked for a *probation* after its recovery. This module chooses the length of that probation.

use std::cell::RefCell;
use std::mem::take;
use std::rc::Rc;

use jiff::SignedDuration;

use super::counts::AllocPhase;
use super::thresholds::UNRELATED_FAILURES;
use super::timeline::{OutageDepth, Recovery, ServiceState, ShortfallNews, Step};
use super::{HealthRecord, Mark};
use crate::cluster::model::statuses::{HasJobType, JobType};
use crate::fsm::id::Id;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// Carries the shortfalls of services from the record to a history.
pub type ShortfallQueue = Rc<RefCell<Vec<JobShortfalls>>>;

pub struct JobShortfalls {
    pub job: JobKey,
    pub news: ShortfallNews,
}

impl HealthRecord {
    /// Brings the job's timeline and the times of its groups up to date with its counts, after an entry changed them.
    pub(super) fn follow_timeline(&mut self, job: &Job, state: &State) {
        let now = self.now;
        let Some(allocs) = self.jobs.get_mut(&job.key).map(|tracked| &mut tracked.allocs) else { return };
        allocs.compare(job, now);
        let loss = allocs.loss.take();
        let corrections = take(&mut allocs.corrections);
        let is_repeat = allocs.recurrence.as_ref().is_some_and(|recurrence| recurrence.is_repeated_at(now));
        let groups = allocs.group_counts(job);
        let is_by_node = job.job_type() == JobType::System;
        let is_registration = job.indexes.create == now.index;
        let mut step = Step { at: now, groups, is_by_node, is_registration, loss, is_repeat, ..Step::default() };
        let has_restarted = take(&mut allocs.has_restarted);
        if step.state() == ServiceState::Whole {
            if step.groups.is_empty() {
                allocs.whole_since = None;
            } else if has_restarted || allocs.whole_since.is_none() {
                allocs.whole_since = Some(now);
            }
            allocs.preemptors.clear();
            self.changes.nodes.append(&mut allocs.lost_on);
            step.probation = self.probation(job, !corrections.is_empty(), state);
        } else {
            allocs.whole_since = None;
        }
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        let news = tracked.timeline.advance(step, &corrections);
        if tracked.has_unsettled_past() {
            self.timelines_to_settle.insert(job.key.clone());
        }
        if job.job_type() == JobType::Service {
            self.announce(&job.key, news);
        }
    }

    /// Continues an outage that an earlier replay saw begin at `since`. `is_crash_loop` is true if the job's current
    /// version was crash-looping then. Such an outage may go on although everything works at the moment.
    pub fn reload_outage(&mut self, job: &Job, since: Mark, is_crash_loop: bool, state: &State) {
        let now = self.now;
        let mut tasks = state.allocs_of(&job.key).flat_map(|alloc| &self.alloc(&alloc.id).tasks);
        let is_in_doubt = is_crash_loop && !tasks.any(|task| task.run.as_ref().is_some_and(|run| run.count > 1));
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        let doubted_recovery = match tracked.allocs.whole_since {
            Some(at) if is_crash_loop => Some(Recovery { at, probation: UNRELATED_FAILURES }),
            _ => None,
        };
        tracked.timeline.reload_outage(since, doubted_recovery, now);
        if tracked.timeline.ongoing_outage(now).is_some() {
            tracked.doubted_version = is_in_doubt.then_some(job.version);
            self.follow_timeline(job, state);
        }
    }

    /// Returns how long after its recovery a job that lacks nothing must go on working to end its outage.
    /// `is_corrected` is true if the current entry shows an outage that the timeline does not have yet.
    fn probation(&mut self, job: &Job, is_corrected: bool, state: &State) -> SignedDuration {
        let now = self.now;
        let tracked = self.job(&job.key);
        let outage = tracked.timeline.ongoing_outage(now);
        if job.stop || (outage.is_none() && !is_corrected) {
            self.job_mut(&job.key).doubted_version = None;
            return SignedDuration::ZERO;
        }
        if tracked.doubted_version == Some(job.version) {
            return UNRELATED_FAILURES;
        }
        let recovered = outage.and_then(|outage| outage.recovery).map_or(now, |recovery| recovery.at);
        let recurrence = tracked.allocs.recurrence.as_ref();
        let against_recurrence = recurrence.map(|fault| fault.probation(job, &tracked.allocs, recovered));
        self.time_until_steady(job, recovered, state).max(against_recurrence.unwrap_or_default())
    }

    /// Returns how long after `at` the job has enough allocations that have run steadily since they last failed, and
    /// that have outlasted any trial of their health checks.
    fn time_until_steady(&self, job: &Job, at: Mark, state: &State) -> SignedDuration {
        let allocs = &self.job(&job.key).allocs;
        let needs = self.job(&job.key).needs.as_deref();
        let mut waits_of_groups = foldhash::HashMap::<&str, Vec<SignedDuration>>::default();
        let only_doubted = allocs.doubts.keys().filter(|id| !allocs.unsettled.contains(*id));
        for row in allocs.unsettled.iter().chain(only_doubted).filter_map(|id| state.alloc(id)) {
            let alloc = self.alloc(&row.id);
            let is_essential = |task: &str| needs.is_none_or(|needs| !needs.works_without(&row.task_group, task));
            let steady = alloc.steady_from(at, is_essential).and_then(|steady| steady.elapsed(at));
            let trial = allocs.doubts.get(&row.id).and_then(|doubt| doubt.end_of_trial?.elapsed(at));
            if alloc.phase == Some(AllocPhase::Working)
                && let Some(wait) = [steady, trial].into_iter().flatten().max()
            {
                waits_of_groups.entry(&row.task_group).or_default().push(wait);
            }
        }
        let mut longest_wait = SignedDuration::ZERO;
        for (group, spec) in allocs.groups.iter().zip(job.groups.iter()) {
            let Some(mut waits) = waits_of_groups.remove(&*group.name) else { continue };
            waits.sort_unstable();
            // A group with more working allocations than it wants need not wait for that many of the slowest.
            let spare = if job.job_type() == JobType::System { 0 } else { group.count.working - spec.count };
            if let Some(wait) = waits.into_iter().nth_back(usize::try_from(spare).unwrap_or(0)) {
                longest_wait = longest_wait.max(wait);
            }
        }
        longest_wait
    }

    /// Returns true if the node that caused the job's last outage is down again. The loss of the job's allocations,
    /// which continues that outage, can come some entries after the first symptom.
    pub fn is_outage_returning(&self, job: &JobKey) -> bool {
        let allocs = &self.job(job).allocs;
        let node = allocs.recurrence.as_ref().and_then(|recurrence| recurrence.node_at_fault(self.now));
        node.is_some_and(|id| allocs.working_on.contains_key(id) && self.nodes.get(id).is_some_and(|node| node.is_down))
    }

    /// Measures the job's outage, and counts the allocations that may yet fail a check as unknown. Returns `None` if
    /// the job has no such allocation.
    pub fn depth_with_trials(&self, job: &JobKey, from: Index, state: &State) -> Option<OutageDepth> {
        let tracked = self.job(job);
        let now = self.now;
        let doubts = tracked.allocs.doubts.iter().filter(|(_, doubt)| doubt.is_on_trial(now));
        let trials: Vec<_> = doubts.filter_map(|(id, doubt)| Some(doubt.as_unknown(state.alloc(id)?))).collect();
        (!trials.is_empty()).then(|| tracked.timeline.depth_supposing(from, &trials))
    }

    /// Ends the shortfall of a job that no longer exists, or that the record is about to forget.
    pub(super) fn abandon_shortfall(&mut self, job: &JobKey) {
        let Some(tracked) = self.jobs.get_mut(job) else { return };
        let news = tracked.timeline.advance(Step { at: self.now, ..Step::default() }, &[]);
        if !self.system_jobs.contains(job) {
            self.announce(job, news);
        }
    }

    fn announce(&self, job: &JobKey, news: ShortfallNews) {
        if let Some(listener) = &self.listener
            && !news.shortfalls.is_empty()
        {
            listener.borrow_mut().push(JobShortfalls { job: job.clone(), news });
        }
    }

    /// Settles the steps that no later report can correct, and that are too old for any new problem to need them.
    /// A timeline keeps only a summary of its settled steps.
    pub(super) fn settle_timelines(&mut self, state: &State) {
        let now = self.now;
        let recent = Mark { time: now.time.and_then(|time| time.checked_sub(2 * UNRELATED_FAILURES).ok()), ..now };
        self.timelines_to_settle.retain(|key| {
            let Some(tracked) = self.jobs.get_mut(key) else { return false };
            let doubts = &mut tracked.allocs.doubts;
            doubts.retain(|id, doubt| state.alloc(id).is_some_and(|row| doubt.is_open(row, now)));
            let horizon = doubts.values().map(|doubt| doubt.since).chain([recent]).min_by_key(|at| at.time);
            tracked.timeline.settle_before(horizon.unwrap_or(recent));
            tracked.has_unsettled_past()
        });
    }

    /// Returns the jobs that lost an allocation with this node, and still have fewer than they want.
    pub fn jobs_hurt_by<'r>(&'r self, node: &'r Id) -> impl Iterator<Item = &'r JobKey> {
        self.hurt_jobs.get(node).into_iter().flatten().filter(|key| self.job(key).allocs.lost_on.contains(node))
    }
}
