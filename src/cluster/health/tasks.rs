//! Follows one task through the events that its client reports: its starts, its failures and its restarts.
//!
//! A *run* lasts from a start of the task to its end, and is *steady* if it is long enough to show that the task works.
//! After a failure, that length is the task's *probation*. A [`FailureStreak`] is a streak of failures
//! without a steady run between them.
//!
//! The task of a replacement takes over the record of the task before it, in two steps. `for_replacement` runs at the
//! placement, because a replacement is on probation before it has failed. `continue_failures` runs at each snapshot,
//! which can be the first evidence of the predecessor.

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
    ClientMessage, Interruption, RestartReason, TaskFailure, TaskReader, TaskStep, TaskWait, TimedStep,
};
use crate::cluster::model::memory::TaskMemory;
use crate::cluster::model::statuses::{HasStatus, TaskStatus};
use crate::entry::body::task_events::TaskState;
use crate::fsm::row::Origin;
use crate::types::Index;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TrackedTask {
    pub name: Box<str>,
    /// How often the task was restarted in this allocation, for any reason.
    pub restarts: u64,
    pub running_since: Option<Mark>,
    /// Set while a template keeps the task from starting.
    pub waiting: Option<Box<TemplateWait>>,
    /// Set while the client calls it pending. The time of a restart is by the servers' clock.
    pub pending: Option<TaskWait>,
    /// The last run that did not fail.
    pub good: Option<TaskRun>,
    /// The task's latest failures, in this allocation and those before it.
    pub run: Option<Box<FailureStreak>>,
    /// The task has failed in this allocation, not only in those before it.
    pub has_failed_here: bool,
    /// When the task last failed in this allocation. Unlike `run`, this outlasts a recovery.
    pub last_failure: Option<Box<Mark>>,
    /// The restarts in this allocation whose reasons are known.
    pub restart_history: Option<Box<RestartHistory>>,
    /// What the client said when it began to stop the task while that was still at work.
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
    /// When the task was last started, in nanoseconds by the client's clock.
    started: i64,
    /// When the client last ended a run for a restart or a stop, in nanoseconds by its own clock.
    #[serde(default)]
    interrupted: i64,
    /// The last signal that the client has sent to the task.
    signal: Option<Box<Signal>>,
    /// The restart by a template that began the current run.
    reloaded: Option<Box<Mark>>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Signal {
    reported: Mark,
    /// When the signal was sent, in nanoseconds by the client's clock.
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
pub struct FailureStreak {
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

impl FailureStreak {
    pub(super) fn note_memory(&mut self, memory: impl FnOnce() -> Option<TaskMemory>) {
        self.memory = if self.failure == TaskFailure::OutOfMemory { memory() } else { None };
    }

    /// Notes whether a health check caused the last failure. `attempt` is the run that ended with it, and `window`
    /// reads from the job how soon a failing check stops the task.
    pub(super) fn judge_check(&mut self, attempt: Option<TaskRun>, window: impl FnOnce() -> Option<SignedDuration>) {
        // A task that could not start has shown nothing about the check that stopped it before.
        if self.failure.is_at_start() {
            if let Some(check) = &mut self.check {
                check.refuted_start = None;
            }
            return;
        }
        let window = if self.failure.is_by_check() { window() } else { None };
        self.check = window.map(|window| {
            let refuted = attempt.filter(|run| run.lasted.is_some_and(|lasted| lasted <= window));
            CheckFailure { window, refuted_start: refuted.map(|run| run.started) }
        });
    }

    /// Returns what the client said of the last failure, without secrets.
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
    /// Returns what the client said of a failure, if it said anything.
    pub(crate) fn message(&self) -> Option<&str> {
        let (TaskIssue::Killed { message } | TaskIssue::NotStarted { message, .. }) = self else { return None };
        message.as_deref().filter(|message| !message.is_empty())
    }
}

/// The report or the snapshot from which a task's events are read, and the allocation that they belong to.
#[derive(Clone, Copy)]
pub struct EventContext<'c> {
    /// The moment of the report or the snapshot. If it is only a bound, each event keeps its own time.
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

    /// Reads the task's state from a report or a snapshot. Returns true if its new events show that the task has run.
    pub(super) fn read(&mut self, state: &TaskState<'_>, context: EventContext<'_>) -> bool {
        let has_restarted = state.restarts > self.restarts;
        self.restarts = state.restarts;
        self.pending = TaskWait::of(state);
        let all_news = self.reader.read(state);
        let mut lost_runs = if all_news.is_empty() { None } else { self.read_span_of_events(state, &context) };
        if let Some(TaskWait::Restart { due, .. }) = &mut self.pending {
            *due = self.clock.server_time(*due);
        }
        let mut has_run = false;
        for news in all_news {
            if has_restarted && news.step == TaskStep::Missed {
                // The run that was last seen may have ended at any time among the events that are lost.
                self.running_since = None;
            }
            has_run |= matches!(news.step, TaskStep::Started | TaskStep::Missed);
            let happened = Mark::at(context.at.index, self.clock.server_time(news.time));
            let at = if context.at.or_earlier { happened.as_upper_bound() } else { context.at };
            if news.step == TaskStep::Missed && matches!(lost_runs, Some(LostRuns::None | LostRuns::Brief)) {
                continue;
            }
            self.note(news, &EventContext { at, ..context });
            // Only the first failure that the events show can continue the runs before them.
            if self.has_failed_here {
                if lost_runs == Some(LostRuns::Brief) && at.or_earlier {
                    self.include_lost_failures(context.placed);
                }
                lost_runs = None;
            }
        }
        // The task's state decides whether it runs. Its events only explain.
        if state.status() == TaskStatus::Running {
            self.waiting = None;
            self.run.take_if(|run| run.failure.is_at_start() && self.running_since.is_none());
        }
        has_run
    }

    /// Corrects the client's clock by the times of the oldest and the newest event. Until the task has been seen to
    /// start or fail, this also returns what it did before its oldest event.
    fn read_span_of_events(&mut self, state: &TaskState<'_>, context: &EventContext<'_>) -> Option<LostRuns> {
        let oldest = state.events.first()?;
        let newest = state.events.last()?;
        self.clock.observe(oldest.time, newest.time, context.placed, context.at);
        if self.started != 0 || self.has_failed_here {
            return None;
        }
        let unseen = Mark::at(context.at.index, self.clock.server_time(oldest.time)).elapsed(context.placed)?;
        let is_suspect = context.was_never_healthy || self.run.is_some();
        let lost_runs = LostRuns::of(state, unseen, self.time_to_work_unseen(), is_suspect);
        if context.at.or_earlier && lost_runs == LostRuns::MaybeSteady {
            self.may_have_worked_unseen = true;
            self.down_since = None;
            self.run = None;
        }
        Some(lost_runs)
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
        let after_placement = |time: SignedDuration| {
            run.first.earliest(Mark { time: placed.after(time.unsigned_abs()).time, ..run.first })
        };
        let first_end = after_placement(attempt);
        self.down_since = Some(self.down_since.map_or(first_end, |since| since.earliest(first_end)));
        // The search for a cause needs a time by which the task had started and failed.
        run.first = after_placement(attempt.max(FIRST_ATTEMPT));
    }

    /// Removes the secrets of the job from each message.
    pub(super) fn redact_messages(&mut self, secrets: impl Fn() -> Option<JobSecrets>) {
        let step = if let Some(TaskWait::Step(message)) = &mut self.pending { Some(message) } else { None };
        let template = self.waiting.as_mut().map(|wait| &mut wait.message);
        for message in [step, template, self.killed.as_mut(), self.unhealthy.as_mut()].into_iter().flatten() {
            message.redact(|message| Some(message.without_secrets(&secrets()?)));
        }
        // The failure can be that of an earlier version of the job, whose secrets its task issue already hides.
        if let Some(FailureStreak { failure, issue, .. }) = self.run.as_deref_mut()
            && let TaskFailure::Killed(message) | TaskFailure::Start { message, .. } = failure
        {
            message.redact(|_| issue.message().map(str::to_owned));
        }
    }

    /// Returns when somebody asked for the restart that is under way, if anybody did. The time is that of the client's
    /// event, because a `shutdown_delay` holds back the report.
    pub(super) fn requested_restart(&self) -> Option<Mark> {
        let trigger = self.trigger.as_ref().filter(|trigger| trigger.reason == RestartReason::Request)?;
        Some(Mark { time: Mark::at(trigger.at.index, self.clock.server_time(self.interrupted)).time, ..trigger.at })
    }

    pub fn frequent_restarts(&self) -> Option<&UnrequestedRestarts> {
        // Nomad counts a restart before the task starts again.
        self.restart_history.as_ref()?.frequent(self.restarts.saturating_sub(self.trigger.is_some().into()))
    }

    /// Returns how long the task must run in this version to show that it has recovered, or `None` if it need not.
    pub fn probation(&self, version: u64) -> Option<Duration> {
        let run = self.run.as_deref()?;
        // A task that could not start has recovered when it starts, and a new version may be the repair.
        let is_in_doubt = !run.failure.is_at_start() && (self.has_failed_here || version <= run.version);
        is_in_doubt.then(|| run.steady_after().unsigned_abs())
    }

    /// Returns how long the task must run to outlast the check that stopped it or its predecessor, in any version.
    pub(super) fn check_window(&self) -> Option<Duration> {
        Some(self.run.as_ref()?.check?.window.unsigned_abs())
    }

    /// Returns true if a health check has made the client stop the task. Nomad calls it running until it has exited.
    pub(super) fn is_stopped_by_check(&self) -> bool {
        self.running_since.is_none()
            && self.has_failed_here
            && self.run.as_ref().is_some_and(|run| run.failure.is_by_check())
    }

    /// Returns when the task began its current run, by the time of its client's event rather than of the report.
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

    /// Takes one event of the task.
    fn note(&mut self, TimedStep { time, step, is_final }: TimedStep, context: &EventContext<'_>) {
        let time_since = |earlier: i64| SignedDuration::from_nanos(time.saturating_sub(earlier));
        let placed = context.placed.index;
        let lasted = Some(time_since(self.started));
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
                self.interrupted = time;
                self.note_interruption(interruption, attempt, context.at);
            }
            TaskStep::Failed(failure) => {
                let signal = self.signal.take().filter(|signal| time_since(signal.sent) < SIGNAL_EFFECT);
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

    /// Notes that the client has ended the run `attempt`, if there was one, although the task had not failed.
    fn note_interruption(&mut self, interruption: Interruption, attempt: Option<TaskRun>, at: Mark) {
        self.end_run(attempt, at);
        self.reloaded = None;
        match interruption {
            Interruption::Restart(reason) => {
                if reason == RestartReason::Template {
                    self.reloaded = Some(Box::new(at));
                }
                self.trigger = Some(Box::new(RestartTrigger::new(reason, at)));
            }
            Interruption::Kill(message) => self.killed = Some(message),
            Interruption::Cleanup => {}
        }
        self.running_since = None;
        let Some(attempt) = attempt else { return };
        // A crash loop in this allocation outlasts the interruption of a short run.
        let is_looping = self.run.as_ref().is_some_and(|run| run.count > 1 && !run.failure.is_at_start());
        if !is_looping || !self.has_failed_here || self.recovers_in(attempt.lasted) {
            self.run = None;
            self.good = Some(attempt);
        }
    }

    /// Adds a failure to the task's latest failures, or begins a new streak. `time` is by the client's clock.
    fn fail(&mut self, failure: TaskFailure, time: i64, attempt: Option<TaskRun>, context: &EventContext<'_>) {
        let lasted = attempt.and_then(|attempt| attempt.lasted).unwrap_or_default();
        let earlier = self.run.take().filter(|run| run.goes_on(&failure, lasted, context.version));
        let needs_new_issue = earlier.as_ref().is_none_or(|run| run.failure != failure || run.message().is_none());
        let version = context.version;
        let latest = Mark { time: Mark::at(context.at.index, self.clock.server_time(time)).time, ..context.at };
        let mut run = match earlier {
            Some(run) => FailureStreak {
                count: run.count + 1,
                longest: run.longest.max(lasted),
                failure,
                version,
                latest,
                ..*run
            },
            None => FailureStreak {
                first: context.at,
                count: 1,
                issue: TaskIssue::of_failure(&failure, || None),
                failure,
                version,
                latest,
                first_attempt: attempt,
                signalled: None,
                reloaded: match self.reloaded.take() {
                    Some(at) if lasted < STEADY_RUN => Some(*at),
                    _ => None,
                },
                longest: SignedDuration::ZERO,
                check: None,
                memory: None,
            },
        };
        if needs_new_issue {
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

    /// Joins the task's failures to those of its predecessor. That is needed if the entries showed the task's failures
    /// before a snapshot showed the predecessor.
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

    /// Returns the record with which the same task begins in a replacement that is placed `at` this moment. `placed`
    /// and `stopped` belong to the allocation that is replaced.
    pub(super) fn for_replacement(&self, placed: Index, stopped: Option<Mark>, at: Mark) -> Self {
        let name = self.name.clone();
        let inherited = TrackedTask { name, clean_exits: self.clean_exits.clone(), ..TrackedTask::default() };
        let running = self.running_since.map(|started| TaskRun::new(started, placed, at.elapsed(started)));
        if running.is_some_and(|running| self.recovers_in(running.lasted)) {
            return TrackedTask { good: running, down_since: stopped, ..inherited };
        }
        let down_since = stopped.into_iter().chain(self.down_since).reduce(Mark::earliest);
        TrackedTask { good: self.good, run: self.run.clone(), down_since, ..inherited }
    }
}

#[cfg(test)]
mod tests;
