//! Decides whether a task has worked. For that, one of its runs must have outlasted a *probation*: a length of time
//! that grows with the runs between the task's failures. Such a run is *steady*.

use jiff::SignedDuration;

use super::Mark;
use super::allocs::TrackedAlloc;
use super::tasks::{FailureStreak, TaskRun, TrackedTask};
use super::thresholds::{STEADY_RUN, UNRELATED_FAILURES};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, JobType};
use crate::fsm::row::Alloc;
use crate::types::Index;

/// Whether a task has worked. The more certain success sorts last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TrackRecord {
    NeverWorked,
    /// Garbage collection or newer task events have removed what would show it.
    Unknown,
    Worked,
}

/// The policies for how long a task must run to do better than in a series of failures.
#[derive(Clone, Copy)]
pub enum Probation {
    /// The task has recovered: it has outlasted the runs between its failures, and the check that stopped it.
    Recovery,
    /// The task is not about to crash: it has also outlasted the run before the first failure.
    Relapse,
}

impl FailureStreak {
    pub fn probation(&self, policy: Probation) -> SignedDuration {
        let window = self.check.map(|check| check.window).unwrap_or_default();
        let recovery = self.longest.saturating_mul(3).clamp(STEADY_RUN, UNRELATED_FAILURES).max(window);
        match policy {
            Probation::Recovery => recovery,
            Probation::Relapse => recovery.max(self.first_lasted().saturating_mul(2).min(UNRELATED_FAILURES)),
        }
    }

    pub fn steady_after(&self) -> SignedDuration {
        self.probation(Probation::Recovery)
    }

    pub fn first_lasted(&self) -> SignedDuration {
        self.first_attempt.and_then(|attempt| attempt.lasted).unwrap_or_default()
    }

    /// Returns true if the task had run steadily before the first of these failures.
    pub fn follows_steady_run(&self) -> bool {
        self.first_lasted() > self.steady_after()
    }
}

impl TaskRun {
    fn record(self) -> TrackRecord {
        match self.lasted {
            None => TrackRecord::Unknown,
            Some(lasted) if self.has_finished || lasted >= STEADY_RUN => TrackRecord::Worked,
            Some(_) => TrackRecord::NeverWorked,
        }
    }

    pub fn may_have_worked(self) -> bool {
        self.record() != TrackRecord::NeverWorked
    }
}

impl TrackedTask {
    /// Returns true if the task has no failures, or if a run of this length ends them.
    pub(super) fn recovers_in(&self, lasted: Option<SignedDuration>) -> bool {
        self.run.as_ref().is_none_or(|run| lasted.unwrap_or_default() >= run.steady_after())
    }

    /// Returns true if the task has not recovered from its last failure, or a template blocks it.
    pub fn has_issue(&self, now: Mark) -> bool {
        self.waiting.is_some() || !self.recovers_in(self.running_since.and_then(|since| now.elapsed(since)))
    }

    /// Returns the task's last run without a failure. For a service, a long run that ended with the first failure
    /// counts too. A batch task shows that it works only by finishing.
    pub fn last_good_run(&self, job: JobType) -> Option<TaskRun> {
        match &self.run {
            Some(run) if job.is_long_running() && run.follows_steady_run() => run.first_attempt,
            _ => self.good,
        }
    }
}

impl TrackedAlloc {
    pub fn has_had_failure(&self) -> bool {
        self.tasks.iter().any(|task| task.has_failed_here)
    }

    /// Returns what a task had shown by a moment. Only runs in allocations that were placed at `from` or later count.
    pub fn record(&self, task: &TrackedTask, job: JobType, from: Index, by: Mark) -> TrackRecord {
        let running = task.running_since.and_then(|since| by.elapsed(since)).unwrap_or_default();
        if self.placed.index >= from && !task.has_failed_here && running > STEADY_RUN && !task.has_issue(by) {
            return TrackRecord::Worked;
        }
        task.last_good_run(job).filter(|run| run.placed >= from).map_or(TrackRecord::NeverWorked, TaskRun::record)
    }

    /// Returns false if the allocation has not run, or if one of its tasks has only failed or was stopped at once.
    pub fn may_have_worked(&self, row: &Alloc, now: Mark) -> bool {
        let mut doubtful = self.tasks.iter().filter(|task| task.has_issue(now) || task.killed.is_some());
        let has_run = self.has_run || (self.tasks.is_empty() && row.client_status() != ClientStatus::Pending);
        self.healthy.is_some()
            || (has_run
                && doubtful.all(|task| task.last_good_run(JobType::Service).is_some_and(TaskRun::may_have_worked)))
    }

    /// Returns true if the allocation was still working when the entry `takedown` stopped or purged its job.
    pub(super) fn was_working_until(&self, takedown: Index) -> bool {
        let was_live = match self.client_status() {
            ClientStatus::Running => true,
            ClientStatus::Complete => self.changed.index > takedown,
            _ => false,
        };
        let has_no_failure_left = |task: &TrackedTask| {
            !task.has_failed_here || (task.run.is_none() && self.ended_run(task, STEADY_RUN).is_some())
        };
        was_live
            && self.placed.index < takedown
            && self.stopped.is_none_or(|stopped| stopped.index >= takedown)
            && self.tasks.iter().any(|task| task.good.is_some() || task.running_since.is_some())
            && self.tasks.iter().all(has_no_failure_left)
    }

    /// Returns the run of a task that lasted for `probation` in this allocation, and ended without a failure.
    pub fn ended_run(&self, task: &TrackedTask, probation: SignedDuration) -> Option<TaskRun> {
        task.good.filter(|run| run.placed == self.placed.index && run.lasted.unwrap_or_default() >= probation)
    }

    /// Returns true if a task ran steadily in this allocation until it was stopped, and no task has failed in it.
    pub fn ended_steady_run(&self) -> bool {
        !self.has_had_failure() && self.tasks.iter().any(|task| self.ended_run(task, STEADY_RUN).is_some())
    }
}
