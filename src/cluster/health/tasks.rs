//! How one task has fared. The task of a replacement takes over the record of the task before it.
//!
//! That takes two steps. `handed_down` runs at the placement, because a replacement is on probation before it has failed.
//! `continue_failures` runs at each snapshot, which can be the first evidence of the predecessor.

use std::time::Duration;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Mark;
use super::clean_exits::CleanExits;
use super::client_clock::ClientClock;
use super::lost_events::LostRuns;
use super::restart_history::{RestartHistory, RestartTrigger, UnrequestedRestarts};
use super::runs::FailedTaskFacts;
use super::stored::StoredValues;
use super::thresholds::{FIRST_ATTEMPT, SHORTEST_WORK, SIGNAL_EFFECT, STEADY_RUN, TIME_TO_START, UNRELATED_FAILURES};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_secrets::JobSecrets;
use crate::cluster::acts::tasks::{
    ClientMessage, Interruption, RestartReason, TaskFailure, TaskNews, TaskReader, TaskStep, TaskWait,
};
use crate::cluster::model::memory::TaskMemory;
use crate::cluster::model::statuses::{HasStatus, TaskStatus};
use crate::entry::body::task_events::TaskState;
use crate::fsm::row::Origin;
use crate::types::Index;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TrackedTask {
    pub name: Box<str>,
    /// In this allocation, for any reason.
    pub restarts: u64,
    pub running_since: Option<Mark>,
    pub waiting: Option<Box<TemplateWait>>,
    /// Set while the client calls it pending. The time of a restart is by the servers' clock.
    pub pending: Option<TaskWait>,
    /// The last run that did not fail.
    pub good: Option<TaskRun>,
    pub run: Option<Box<FailureRun>>,
    /// In this allocation, not only in those before it.
    pub has_failed_here: bool,
    /// When the task last failed in this allocation. Unlike `run`, this outlasts a recovery.
    pub last_failure: Option<Box<Mark>>,
    /// The restarts in this allocation whose reasons are known.
    pub restart_history: Option<Box<RestartHistory>>,
    /// What the client said when it began to stop the task at its work.
    pub killed: Option<ClientMessage>,
    /// Why the client called the task's allocation unhealthy.
    pub unhealthy: Option<ClientMessage>,
    pub clean_exits: Option<Box<CleanExits>>,
    /// When the task's last steady run ended, in this allocation or an earlier one.
    pub(super) down_since: Option<Mark>,
    /// The events that are lost leave time for a steady run, so the task's failures do not continue its predecessor's.
    /// Only the first reading of the events shows this, and each later snapshot must respect it.
    may_have_worked_unseen: bool,
    /// What ended the last run, until the task is started again.
    trigger: Option<Box<RestartTrigger>>,
    reader: TaskReader,
    clock: ClientClock,
    /// By the client's clock.
    started: i64,
    signal: Option<Box<Signal>>,
    /// The restart by a template that began the current run.
    reloaded: Option<Box<Mark>>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Signal {
    reported: Mark,
    /// By the client's clock.
    sent: i64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TemplateWait {
    pub since: Mark,
    pub message: ClientMessage,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TaskRun {
    pub started: Mark,
    /// The entry that placed its allocation.
    pub placed: Index,
    /// `None` for the time before the client's oldest event, in which the task may have run.
    pub lasted: Option<SignedDuration>,
    /// The task ended by itself, with its work done.
    pub(super) has_finished: bool,
}

impl TaskRun {
    fn new(started: Mark, placed: Index, lasted: Option<SignedDuration>) -> Self {
        TaskRun { started, placed, lasted, has_finished: false }
    }
}

/// Failures of a task without a steady run between them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailureRun {
    pub first: Mark,
    pub count: usize,
    /// The last failure.
    pub failure: TaskFailure,
    /// The last failure without the secrets of the job.
    #[serde(rename = "trouble")]
    pub issue: TaskIssue,
    /// The version of the job that had the last failure.
    pub version: u64,
    /// When the last failure happened, by the servers' clock.
    pub latest: Mark,
    /// The run that ended with the first failure.
    pub first_attempt: Option<TaskRun>,
    /// The signal that the client sent just before the first failure.
    pub signalled: Option<Mark>,
    /// The restart by a template that began the first of these attempts, if that attempt was short.
    pub reloaded: Option<Mark>,
    /// The longest run between two of the failures.
    pub longest: SignedDuration,
    /// Set if a health check ended the last run.
    pub check: Option<CheckFailure>,
    /// The memory that the task had, if its last run ran out of it.
    pub memory: Option<TaskMemory>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CheckFailure {
    /// A task that fails the check from its start is stopped within this time.
    pub(super) window: SignedDuration,
    /// The start of the run that the check has ended, if that run did not outlast the window.
    pub refuted_start: Option<Mark>,
}

impl FailureRun {
    pub(super) fn note_memory(&mut self, memory: impl FnOnce() -> Option<TaskMemory>) {
        self.memory = if self.failure == TaskFailure::OutOfMemory { memory() } else { None };
    }

    /// Notes what the job's checks say of the last failure. `attempt` is the run that it has ended.
    pub(super) fn judge_check(&mut self, attempt: Option<TaskRun>, window: impl FnOnce() -> Option<SignedDuration>) {
        // A task that could not start has shown nothing about the check that stopped it before.
        if self.failure.is_at_start() {
            if let Some(check) = &mut self.check {
                check.refuted_start = None;
            }
            return;
        }
        self.check = self.failure.is_by_check().then(window).flatten().map(|window| CheckFailure {
            window,
            refuted_start: attempt
                .filter(|run| run.lasted.is_some_and(|lasted| lasted <= window))
                .map(|run| run.started),
        });
    }

    /// What the client said of the last failure, without secrets.
    pub fn message(&self) -> Option<&str> {
        self.issue.message()
    }

    pub fn facts(&self, task: &str) -> FailedTaskFacts {
        FailedTaskFacts { task: task.to_owned(), issue: self.issue.clone(), memory: self.memory }
    }

    /// Returns true if a failure after a run of this length, in this version of the job, is one more of these failures.
    fn goes_on(&self, failure: &TaskFailure, lasted: SignedDuration, version: u64) -> bool {
        let is_same = failure.is_like(&self.failure);
        let mut recovery = self.steady_after();
        if self.count == 1 && is_same {
            recovery = recovery.max(UNRELATED_FAILURES);
        }
        lasted < recovery && failure.is_at_start() == self.failure.is_at_start() && (is_same || self.version == version)
    }
}

impl TaskIssue {
    /// What the client said of a failure, if it said anything.
    pub(crate) fn message(&self) -> Option<&str> {
        let (TaskIssue::Killed { message } | TaskIssue::NotStarted { message, .. }) = self else { return None };
        message.as_deref().filter(|message| !message.is_empty())
    }
}

/// Where a task's events were read.
#[derive(Clone, Copy)]
pub struct EventContext<'c> {
    /// If it is inexact, each event keeps its own time.
    pub at: Mark,
    pub placed: Mark,
    /// A snapshot shows that the allocation has not become healthy in its deployment.
    pub was_never_healthy: bool,
    pub version: u64,
    pub job: Option<Origin>,
    pub alloc_name: &'c str,
    pub stored: &'c StoredValues<'c>,
}

impl TrackedTask {
    pub fn named(name: &str) -> Self {
        TrackedTask { name: name.into(), ..TrackedTask::default() }
    }

    /// Reads a report of its client. Returns whether that shows that the task has run.
    pub(super) fn read(&mut self, state: &TaskState<'_>, context: EventContext<'_>) -> bool {
        let has_restarted = state.restarts > self.restarts;
        self.restarts = state.restarts;
        self.pending = TaskWait::of(state);
        let all_news = self.reader.read(state);
        let mut lost_runs = None;
        if let (false, Some(oldest), Some(newest)) = (all_news.is_empty(), state.events.first(), state.events.last()) {
            self.clock.observe(oldest.time, newest.time, context.placed, context.at);
            if self.started == 0 && !self.has_failed_here {
                let oldest = Mark::at(context.at.index, self.clock.server_time(oldest.time));
                let is_suspect = context.was_never_healthy || self.run.is_some();
                lost_runs = oldest
                    .elapsed(context.placed)
                    .map(|silence| LostRuns::of(state, silence, self.time_to_work_unseen(), is_suspect));
            }
            if context.at.or_earlier && lost_runs == Some(LostRuns::MaybeSteady) {
                self.may_have_worked_unseen = true;
                self.down_since = None;
                self.run = None;
            }
        }
        if let Some(TaskWait::Restart { due, .. }) = &mut self.pending {
            *due = self.clock.server_time(*due);
        }
        let mut has_run = false;
        for news in all_news {
            // The run that was last seen may have ended at any time among the events that are lost.
            self.running_since.take_if(|_| has_restarted && news.step == TaskStep::Missed);
            has_run |= matches!(news.step, TaskStep::Started | TaskStep::Missed);
            let happened = Mark::at(context.at.index, self.clock.server_time(news.time));
            let at = if context.at.or_earlier { happened.at_the_latest() } else { context.at };
            if news.step == TaskStep::Missed && matches!(lost_runs, Some(LostRuns::None | LostRuns::Brief)) {
                continue;
            }
            self.note(news, &EventContext { at, ..context });
            if self.has_failed_here && lost_runs.take() == Some(LostRuns::Brief) && at.or_earlier {
                self.include_lost_failures(context.placed);
            }
        }
        // The task's state decides whether it runs. Its events only explain.
        if state.status() == TaskStatus::Running {
            self.waiting = None;
            self.run.take_if(|run| run.failure.is_at_start() && self.running_since.is_none());
        }
        has_run
    }

    /// Returns how much time must be unaccounted for before the task may have worked. A replacement of a task that kept
    /// failing also gets the time to start.
    fn time_to_work_unseen(&self) -> SignedDuration {
        self.run.as_ref().map_or(STEADY_RUN, |run| run.steady_after().saturating_add(TIME_TO_START))
    }

    /// Dates the first failure that the events show back to the brief runs before them.
    fn include_lost_failures(&mut self, placed: Mark) {
        let Some(run) = self.run.as_deref_mut().filter(|run| run.count == 1 && !run.follows_steady_run()) else {
            return;
        };
        if self.good.is_some_and(|good| good.placed == placed.index) {
            return;
        }
        let attempt = run.first_lasted();
        let after = |time: SignedDuration| {
            run.first.earliest(Mark { time: placed.after(time.unsigned_abs()).time, ..run.first })
        };
        self.down_since = self.down_since.into_iter().chain([after(attempt)]).reduce(Mark::earliest);
        // The search for a cause needs a time by which the task had started and failed.
        run.first = after(attempt.max(FIRST_ATTEMPT));
    }

    /// Gives each message the form without the secrets of the job.
    pub(super) fn redact_messages(&mut self, secrets: impl Fn() -> Option<JobSecrets>) {
        let step = if let Some(TaskWait::Step(message)) = &mut self.pending { Some(message) } else { None };
        let template = self.waiting.as_mut().map(|wait| &mut wait.message);
        for message in [step, template, self.killed.as_mut(), self.unhealthy.as_mut()].into_iter().flatten() {
            message.redact(|message| Some(message.without_secrets(&secrets()?)));
        }
        // The failure can be that of an earlier version of the job, whose secrets its task issue already hides.
        if let Some(FailureRun { failure, issue, .. }) = self.run.as_deref_mut()
            && let TaskFailure::Killed(message) | TaskFailure::Start { message, .. } = failure
        {
            message.redact(|_| issue.message().map(str::to_owned));
        }
    }

    pub fn frequent_restarts(&self) -> Option<&UnrequestedRestarts> {
        // Nomad counts a restart before the task starts again.
        self.restart_history.as_ref()?.frequent(self.restarts.saturating_sub(self.trigger.is_some().into()))
    }

    /// How long the task must run to show that it has recovered; `None` if it has nothing to show.
    pub fn probation(&self, version: u64) -> Option<Duration> {
        // A task that could not start has recovered when it starts, and a new version may be the repair.
        let is_in_doubt =
            |run: &&FailureRun| !run.failure.is_at_start() && (self.has_failed_here || version <= run.version);
        Some(self.run.as_deref().filter(is_in_doubt)?.steady_after().unsigned_abs())
    }

    /// How long the task must run to outlast the check that stopped it or its predecessor, even in another version.
    pub(super) fn check_window(&self) -> Option<Duration> {
        Some(self.run.as_ref()?.check?.window.unsigned_abs())
    }

    /// Nomad calls such a task running until it has exited.
    pub(super) fn is_stopped_by_check(&self) -> bool {
        self.running_since.is_none()
            && self.has_failed_here
            && self.run.as_ref().is_some_and(|run| run.failure.is_by_check())
    }

    /// When the task began its current run, by its client's account.
    pub(super) fn last_start(&self) -> Option<Mark> {
        Some(Mark::at(self.running_since?.index, self.clock.server_time(self.started)))
    }

    /// Counts an exit with 0 after which the client restarts the task. Returns true if the task exits by design.
    fn note_clean_exit(&mut self, attempt: Option<TaskRun>, time: i64, at: Mark) -> bool {
        let Some(lasted) = attempt.and_then(|attempt| attempt.lasted) else { return true };
        let run_before = self.good.filter(|run| !run.has_finished).and_then(|run| run.lasted);
        let exits = CleanExits::with(self.clean_exits.as_deref().copied(), lasted, run_before, at);
        self.clean_exits = Some(Box::new(exits));
        let pause = match self.pending {
            Some(TaskWait::Restart { due, .. }) => due.saturating_sub(self.clock.server_time(time)),
            _ => 0,
        };
        lasted >= SHORTEST_WORK && !exits.is_regression(lasted, SignedDuration::from_nanos(pause))
    }

    /// Notes that a run has ended, for a reason other than that its work is done.
    fn end_run(&mut self, attempt: Option<TaskRun>, at: Mark) {
        let Some(attempt) = attempt else { return };
        if self.down_since.is_none() || self.recovers_in(attempt.lasted) {
            self.down_since = Some(at);
        }
    }

    fn note(&mut self, TaskNews { time, step, is_final }: TaskNews, context: &EventContext<'_>) {
        let since = |earlier: i64| SignedDuration::from_nanos(time.saturating_sub(earlier));
        let placed = context.placed.index;
        let lasted = Some(since(self.started));
        let attempt = self.running_since.map(|started| TaskRun::new(started, placed, lasted));
        let finished = attempt.map(|attempt| TaskRun { has_finished: true, ..attempt });
        let is_restarted_after_work = step == TaskStep::Failed(TaskFailure::CLEAN_EXIT)
            && !is_final
            && self.note_clean_exit(attempt, time, context.at);
        match step {
            TaskStep::Missed => {
                self.good = Some(TaskRun::new(context.placed, placed, None));
                self.trigger = None;
                self.down_since = None;
            }
            TaskStep::Started => {
                self.running_since = Some(context.at);
                self.started = time;
                self.waiting = None;
                self.killed = None;
                if let Some(trigger) = self.trigger.take() {
                    RestartHistory::add(&mut self.restart_history, *trigger, context.at);
                }
            }
            TaskStep::Preparing => self.waiting = None,
            TaskStep::Waiting(message) if attempt.is_none() => {
                let since = self.waiting.as_ref().map_or(context.at, |wait| wait.since);
                self.waiting = Some(Box::new(TemplateWait { since, message }));
            }
            TaskStep::Waiting(_) => {}
            TaskStep::Unhealthy(message) => self.unhealthy = Some(message),
            TaskStep::Signalled => self.signal = Some(Box::new(Signal { reported: context.at, sent: time })),
            // A client that gives up a task can still report an exit with 0 for it.
            TaskStep::Failed(TaskFailure::CLEAN_EXIT) | TaskStep::Finished
                if attempt.is_none() && self.run.as_ref().is_some_and(|run| run.failure.is_at_start()) => {}
            // A worker that exits with 0 and is restarted works as designed.
            TaskStep::Failed(_) if is_restarted_after_work => {
                // Exits with 0 still count as failures if they have used up the restarts of the previous allocation.
                self.run.take_if(|run| self.has_failed_here || run.failure != TaskFailure::CLEAN_EXIT);
                self.running_since = None;
                self.good = finished.or(self.good);
                self.down_since = None;
            }
            // A client also fails to restore a task that had yet to start.
            TaskStep::Failed(TaskFailure::NotRestored) if attempt.is_none() => {}
            // A hook can fail after the start, as when no server takes the task's services. The task runs on.
            TaskStep::Failed(TaskFailure::Start { step, .. }) if attempt.is_some() && step == "task hook failed" => {}
            TaskStep::Finished => {
                self.running_since = None;
                self.run = None;
                self.good = finished.or(self.good);
                self.down_since = None;
            }
            TaskStep::Interrupted(interruption) => {
                self.end_run(attempt, context.at);
                self.reloaded = None;
                match interruption {
                    Interruption::Restart(reason) => {
                        self.reloaded = (reason == RestartReason::Template).then(|| Box::new(context.at));
                        self.trigger = Some(Box::new(RestartTrigger::new(reason, context.at)));
                    }
                    Interruption::Kill(message) => self.killed = Some(message),
                    Interruption::Cleanup => {}
                }
                self.running_since = None;
                let is_looping = self.run.as_ref().is_some_and(|run| run.count > 1 && !run.failure.is_at_start());
                if attempt.is_some() && (!is_looping || !self.has_failed_here || self.recovers_in(lasted)) {
                    self.run = None;
                    self.good = attempt;
                }
            }
            TaskStep::Failed(failure) => {
                let signal = self.signal.take().filter(|signal| since(signal.sent) < SIGNAL_EFFECT);
                let reason = if failure.is_by_check() { RestartReason::Check } else { RestartReason::Crash };
                self.end_run(attempt, context.at);
                self.fail(failure, time, attempt, context);
                if let Some(run) = self.run.as_deref().filter(|run| !run.failure.is_at_start()) {
                    self.trigger = Some(Box::new(RestartTrigger::of_failure(reason, run, context.at)));
                }
                if let Some(run) = self.run.as_mut().filter(|run| run.count == 1 && attempt.is_some()) {
                    run.signalled = signal.map(|signal| signal.reported);
                }
            }
        }
    }

    fn fail(&mut self, failure: TaskFailure, time: i64, attempt: Option<TaskRun>, context: &EventContext<'_>) {
        let lasted = attempt.and_then(|attempt| attempt.lasted).unwrap_or_default();
        let earlier = self.run.take().filter(|run| run.goes_on(&failure, lasted, context.version));
        let is_reworded = earlier.as_ref().is_none_or(|run| run.failure != failure || run.message().is_none());
        let version = context.version;
        let latest = Mark { time: Mark::at(context.at.index, self.clock.server_time(time)).time, ..context.at };
        let mut run = match earlier {
            Some(run) => {
                FailureRun { count: run.count + 1, longest: run.longest.max(lasted), failure, version, latest, ..*run }
            }
            None => FailureRun {
                first: context.at,
                count: 1,
                issue: TaskIssue::of_failure(&failure, || None),
                failure,
                version,
                latest,
                first_attempt: attempt,
                signalled: None,
                reloaded: self.reloaded.take().map(|at| *at).filter(|_| lasted < STEADY_RUN),
                longest: SignedDuration::ZERO,
                check: None,
                memory: None,
            },
        };
        if is_reworded {
            run.issue = TaskIssue::of_failure(&run.failure, || context.stored.secrets(context.job?));
        }
        run.note_memory(|| context.stored.task_memory(context.job?, context.alloc_name, &self.name));
        run.judge_check(attempt, || context.stored.needs(context.job?).restart_window(context.alloc_name));
        self.run = Some(Box::new(run));
        self.last_failure = Some(Box::new(latest));
        self.running_since = None;
        self.waiting = None;
        self.has_failed_here = true;
    }

    /// Joins the task's failures to those of its predecessor, if the entries showed them before a snapshot showed that one.
    pub(super) fn continue_failures(&mut self, predecessor: &TrackedTask) {
        let (Some(run), Some(earlier)) = (self.run.as_deref_mut(), predecessor.run.as_deref()) else { return };
        if run.first.or_earlier
            && !self.may_have_worked_unseen
            && run.first.is_after(earlier.first)
            && earlier.goes_on(&run.failure, run.first_lasted(), run.version)
        {
            run.first = earlier.first;
            run.first_attempt = earlier.first_attempt;
            run.signalled = earlier.signalled;
            run.reloaded = earlier.reloaded;
        }
    }

    /// What the task of a replacement starts with. `placed` and `stopped` are of the allocation that is replaced.
    pub(super) fn handed_down(&self, placed: Index, stopped: Option<Mark>, at: Mark) -> Self {
        let running = self.running_since.map(|started| TaskRun::new(started, placed, at.elapsed(started)));
        let steady = running.filter(|now| self.recovers_in(now.lasted));
        let run = self.run.clone().filter(|_| steady.is_none());
        let down_since = stopped.into_iter().chain(self.down_since.filter(|_| steady.is_none())).reduce(Mark::earliest);
        let name = self.name.clone();
        let good = steady.or(self.good);
        let clean_exits = self.clean_exits.clone();
        TrackedTask { name, good, run, down_since, clean_exits, ..TrackedTask::default() }
    }
}

#[cfg(test)]
mod tests;
