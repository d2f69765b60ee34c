//! Sums up the runs of a periodic or parameterized job. A *run* is a child of that job, and its *launch* is the entry
//! that created it.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::run_tally::RunTally;
use super::runs::{RunEnd, RunOutcome};
use super::unreplayed::RemovedRun;
use super::{HealthRecord, Mark};
use crate::cluster::acts::{Act, Action, JobAction, JobTarget};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasStatus, JobStatus};
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// The latest runs of a parent that did not succeed.
#[derive(Debug, Serialize, Deserialize)]
pub struct FailedRuns {
    pub since: Mark,
    pub first_launch: Index,
    pub count: usize,
    pub certainty: RunCountCertainty,
    pub last: ChildRun,
}

/// How much a count of failed runs proves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunCountCertainty {
    #[default]
    Exact,
    /// The runs failed in a row, and unknown runs before them may have failed too.
    AtLeast,
    /// There may be unknown runs among or after those that were counted.
    WithGaps,
}

impl RunCountCertainty {
    pub fn is_exact(&self) -> bool {
        *self == RunCountCertainty::Exact
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChildRun {
    pub child: JobKey,
    pub launch: Index,
    pub group: Box<str>,
    pub end: RunEnd,
}

/// What the runs of a periodic or parameterized job have shown.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ParentRuns {
    /// The newest runs, if none or few of them succeeded.
    pub failing: Option<FailedRuns>,
    /// The newest child that did not succeed, even if later children did.
    pub last_failed: Option<ChildRun>,
    /// The entry that launched the newest child that was seen before it ended.
    pub last_launch: Index,
    /// The entry that launched the newest child that succeeded.
    pub last_success: Index,
    /// When a child last succeeded.
    pub succeeded_at: Option<Mark>,
    /// The child whose success was counted last.
    pub successful_run: Option<JobKey>,
    /// Runs that were launched up to this entry may have been collected unseen. It is `None` if every run is known.
    pub unknown_through: Option<Index>,
    /// The entries that ended the failed runs which the last snapshot no longer had.
    #[serde(skip)]
    removed_failures: Vec<Index>,
    pub tally: RunTally,
    /// The longest time that an allocation of a child took to succeed.
    pub longest_success: Option<SignedDuration>,
    /// How many children are not dead, without those that are schedules of their own.
    pub(super) live: usize,
    /// The children whose ends have been counted, although Nomad does not call them dead yet.
    pub(super) ended_early: BTreeSet<JobKey>,
    /// The dispatched children that are periodic and not stopped, so that they launch runs themselves.
    pub schedules: Vec<JobKey>,
    /// The oldest run of a periodic job that has not ended.
    pub live_launch: Option<JobKey>,
    /// The run whose end left the job without a live run. It matters only during the entry that ended it.
    #[serde(skip)]
    pub ended_launch: Option<EndedLaunch>,
    /// When the job last began or ceased to have a live run. From a snapshot, this is only an upper bound.
    pub overlap_changed: Option<Mark>,
    /// How many seconds after its time the last scheduled launch came, if it was late.
    pub late_by: Option<i64>,
}

#[derive(Debug)]
pub struct EndedLaunch {
    pub child: JobKey,
    /// Since when the job had had a live run.
    pub live_since: Option<Mark>,
    entry: Index,
}

impl ParentRuns {
    pub fn under_way(&self) -> usize {
        self.live.saturating_sub(self.ended_early.len())
    }

    pub fn launch_ended_at(&self, now: Mark) -> Option<&EndedLaunch> {
        self.ended_launch.as_ref().filter(|ended| ended.entry == now.index)
    }

    /// Returns true if the record has seen every run that was launched after this entry.
    pub fn are_known_after(&self, entry: Index) -> bool {
        self.unknown_through.is_none_or(|unknown| unknown <= entry)
    }

    /// Counts a run that has ended. `lasted` is the time since the placement of the allocation that decided it.
    fn count(&mut self, run: ChildRun, lasted: Option<SignedDuration>) {
        let launch = run.launch;
        let at = run.end.at;
        self.tally.count(launch, run.end.outcome != RunOutcome::Succeeded);
        if run.end.outcome == RunOutcome::Succeeded {
            self.succeeded_at = Some(self.succeeded_at.map_or(at, |earlier| earlier.max_by_entry(at)));
            self.successful_run = Some(run.child);
            self.longest_success = self.longest_success.max(lasted);
            self.last_success = self.last_success.max(launch);
            self.failing.take_if(|failing| failing.last.launch <= launch && !self.tally.is_mostly_failing);
            self.last_failed.take_if(|failed| failed.launch == launch);
            return;
        }
        if self.last_failed.as_ref().is_none_or(|failed| failed.launch <= launch) {
            self.last_failed = Some(run.clone());
        }
        let is_before_success = launch < self.last_success;
        if is_before_success && !self.tally.is_mostly_failing {
            return;
        }
        match &mut self.failing {
            Some(failing) => {
                failing.count += usize::from(failing.last.launch != launch);
                if failing.last.launch <= launch {
                    failing.last = run;
                }
            }
            None => {
                let is_start_known = self.last_success > Index(0) || self.unknown_through.is_none();
                let certainty = if is_start_known { RunCountCertainty::Exact } else { RunCountCertainty::AtLeast };
                self.failing = Some(FailedRuns { since: at, first_launch: launch, count: 1, certainty, last: run });
            }
        }
    }
}

/// Returns the parent of a job that exists and has not ended. A child loses its parent if somebody submits it again.
pub fn parent_while_live(job: Option<&Arc<Job>>) -> Option<JobKey> {
    job.filter(|job| super::jobs::is_live(job))?.parent()
}

impl HealthRecord {
    fn runs_of_parent(&mut self, child: &Job, state: &State) -> Option<&mut ParentRuns> {
        let parent = child.parent().filter(|parent| state.job(parent).is_some() && self.tracks_job(parent))?;
        Some(self.job_mut(&parent).runs.get_or_insert_default())
    }

    /// Notes that a job was submitted without a change, or whether a scheduled launch was late.
    pub fn note_job_act(&mut self, act: &Act) {
        if let Action::Job(job, JobAction::Resubmitted) = &act.action
            && let Some(tracked) = self.jobs.get_mut(&job.key)
        {
            tracked.rollout.note_resubmission(self.now.index);
        }
        let Action::Job(JobTarget { parent: Some(parent), .. }, action) = &act.action else { return };
        let late_by = match action {
            JobAction::Launched | JobAction::LaunchedAgain => None,
            JobAction::LaunchedLate { seconds } => Some(*seconds),
            _ => return,
        };
        if self.tracks_job(parent) && self.job(parent).runs().late_by != late_by {
            self.job_mut(parent).runs.get_or_insert_default().late_by = late_by;
        }
    }

    /// Notes that a child has begun or ceased to be live.
    pub(super) fn child_changed(&mut self, child: &Job, is_live: bool, state: &State) {
        if !is_live && let Some(restore) = &mut self.restore {
            restore.note_end(child);
        }
        let now = self.now;
        let Some(runs) = self.runs_of_parent(child, state) else { return };
        runs.last_launch = runs.last_launch.max(child.indexes.create);
        if child.is_parent() {
            runs.schedules.retain(|schedule| *schedule != child.key);
            if is_live {
                runs.schedules.push(child.key.clone());
            }
            return;
        }
        runs.live = if is_live { runs.live + 1 } else { runs.live.saturating_sub(1) };
        if state.job(&child.key).is_none_or(|job| job.parent_id != child.parent_id) {
            runs.ended_early.remove(&child.key);
        }
        let had_launch = runs.live_launch.is_some();
        if is_live && !child.dispatched {
            runs.live_launch.get_or_insert_with(|| child.key.clone());
        } else if runs.live_launch.as_ref() == Some(&child.key)
            && let Some(parent) = child.parent()
        {
            let live = state.children(&parent).filter(|child| child.status() != JobStatus::Dead);
            runs.live_launch = live.min_by_key(|child| child.indexes.create).map(|child| child.key.clone());
        }
        if had_launch != runs.live_launch.is_some() {
            let live_since = runs.overlap_changed.replace(now);
            runs.ended_launch =
                had_launch.then(|| EndedLaunch { child: child.key.clone(), live_since, entry: now.index });
        }
    }

    /// Counts the end of a child, unless it was counted before Nomad called the child dead.
    pub(super) fn note_child_end(&mut self, job: &Job, end: Option<RunEnd>, state: &State) {
        let Some(runs) = self.runs_of_parent(job, state) else { return };
        let is_counted = runs.ended_early.remove(&job.key);
        let Some(end) = end else { return };
        if super::jobs::is_live(job) {
            runs.ended_early.insert(job.key.clone());
        }
        if !is_counted {
            self.count_run(job, end, state);
        }
    }

    fn count_run(&mut self, job: &Job, end: RunEnd, state: &State) {
        let group = state.alloc(&end.alloc).map(|alloc| (*alloc.task_group).into()).unwrap_or_default();
        let lasted = end.at.elapsed(self.alloc(&end.alloc).placed);
        self.changes.jobs.extend(job.parent());
        if let Some(runs) = self.runs_of_parent(job, state) {
            runs.count(ChildRun { child: job.key.clone(), launch: job.indexes.create, group, end }, lasted);
        }
    }

    /// Counts a run that a snapshot no longer shows, unless it had ended before its parent was registered.
    pub(super) fn count_removed_run(&mut self, removed: RemovedRun, state: &State) {
        let RemovedRun { parent_id, run, ended, lasted, .. } = removed;
        let parent = JobKey::new(run.child.namespace.clone(), parent_id);
        if !self.tracks_job(&parent) || state.job(&parent).is_none_or(|job| ended < job.indexes.create) {
            return;
        }
        let runs = self.job_mut(&parent).runs.get_or_insert_default();
        runs.last_launch = runs.last_launch.max(run.launch);
        if run.end.outcome != RunOutcome::Succeeded {
            runs.removed_failures.push(ended);
        }
        runs.count(run, lasted);
    }

    /// Notes which parents in a snapshot have had runs that neither it nor the entries after `known_after` show.
    pub(super) fn note_unknown_runs(
        &mut self,
        jobs: &[&Arc<Job>],
        removed_runs: &[RemovedRun],
        known_after: Index,
        state: &State,
    ) {
        let mut removed_counts = foldhash::HashMap::<(&str, &str), usize>::default();
        let missing_runs = removed_runs.iter().filter(|removed| state.job(&removed.run.child).is_none());
        for RemovedRun { parent_id, run, .. } in missing_runs {
            *removed_counts.entry((&*run.child.namespace, &**parent_id)).or_default() += 1;
        }
        for parent in jobs.iter().filter(|job| job.is_parent() && job.indexes.create <= known_after) {
            let key = &parent.key;
            let seen =
                state.children(key).count() + removed_counts.get(&(&*key.namespace, &*key.id)).copied().unwrap_or(0);
            let counts = state.summary(key).and_then(|summary| summary.children);
            let launched = counts.map(|counts| counts.as_array().into_iter().fold(0, i64::saturating_add));
            if launched != i64::try_from(seen).ok() {
                self.job_mut(key).runs.get_or_insert_default().unknown_through = Some(known_after);
            }
        }
    }

    /// Adds the failed runs that an earlier replay had counted by the entry `known_through`, unless a run has succeeded
    /// since.
    pub fn reload_failed_runs(&mut self, parent: &JobKey, recorded: FailedRuns, known_through: Index, state: &State) {
        if state.job(parent).is_none_or(|job| job.indexes.create > known_through) {
            return;
        }
        let has_ended_since = |child: &&Arc<Job>| {
            self.run_end(child, state)
                .is_some_and(|end| end.at.index > known_through && child.key != recorded.last.child)
        };
        let ended_since = state.children(parent).filter(has_ended_since).count();
        let runs = self.job_mut(parent).runs.get_or_insert_default();
        let count =
            recorded.count + ended_since + runs.removed_failures.iter().filter(|end| **end > known_through).count();
        // Garbage collection removes the oldest runs first, so a run that both replays know leaves none hidden after
        // it.
        let has_no_gap = runs.are_known_after(known_through)
            || runs.failing.as_ref().is_some_and(|failing| failing.since.index <= known_through);
        let certainty = if has_no_gap { recorded.certainty } else { RunCountCertainty::WithGaps };
        let has_succeeded_since = runs.last_success > recorded.since.index;
        match &mut runs.failing {
            _ if has_succeeded_since => {}
            Some(failing) => {
                failing.since = recorded.since;
                failing.first_launch = failing.first_launch.min(recorded.first_launch);
                if failing.count < count || (failing.count == count && !failing.certainty.is_exact()) {
                    failing.count = count;
                    failing.certainty = certainty;
                }
            }
            None => runs.failing = Some(FailedRuns { certainty, ..recorded }),
        }
        if let Some(failing) = &runs.failing {
            runs.tally.streak = failing.count.try_into().unwrap_or(u32::MAX);
        }
    }

    /// Estimates from a snapshot when a periodic job last began or ceased to have a live run. A live run that has a
    /// complete allocation became live again with its first live one. A run that has ended may have been collected.
    pub(super) fn last_overlap_change(&self, job: &Job, state: &State) -> Option<Mark> {
        match &self.job(&job.key).runs().live_launch {
            Some(child) => {
                if !state.allocs_of(child).any(|alloc| alloc.client_status() == ClientStatus::Complete) {
                    return None;
                }
                let live = state.allocs_of(child).filter(|alloc| !alloc.is_terminal());
                live.map(|alloc| self.alloc(&alloc.id).placed).min_by_key(|at| at.entry_order())
            }
            None => {
                let last = state.children(&job.key).max_by_key(|child| child.indexes.create);
                let ended = last.and_then(|last| {
                    state.allocs_of(&last.key).max_by_key(|alloc| (alloc.modify_time, alloc.indexes.modify))
                });
                Some(ended.map_or(self.now, |alloc| Mark::at(alloc.indexes.modify, alloc.modify_time)))
            }
        }
    }
}
