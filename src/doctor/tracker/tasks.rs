//! How one task has fared. The task of a replacement takes over the record of the task before it.

use std::rc::Rc;

use crate::acts::tasks::{ClientMessage, TaskFailure, TaskNews, TaskReader, TaskStep, TaskWait};
use crate::acts::trouble::Trouble;
use crate::doctor::Mark;
use crate::doctor::problem::{MINUTE, SECOND};
use crate::entry::body::task_events::TaskState;
use crate::rows::Row;
use crate::types::Index;

/// No shorter run shows that a task works.
pub const STEADY: i64 = 15 * SECOND;
/// Failures that are further apart have nothing to do with each other.
pub const UNRELATED: i64 = 10 * MINUTE;
/// A task that exits with 0 after so long has done some work. One that exits sooner may never have started.
const SHORTEST_WORK: i64 = 3 * SECOND;
/// A signal explains an exit within this time.
const SIGNAL_EFFECT: i64 = 10 * SECOND;

#[derive(Clone, Debug, Default)]
pub struct TrackedTask {
    pub name: Box<str>,
    /// In this allocation, for any reason.
    pub restarts: u64,
    pub running_since: Option<Mark>,
    pub waiting: Option<Box<TemplateWait>>,
    /// Set while the client calls it pending.
    pub pending: Option<TaskWait>,
    /// The last run that did not fail.
    pub good: Option<TaskRun>,
    pub run: Option<Box<FailureRun>>,
    /// In this allocation, not only in those before it.
    pub has_failed_here: bool,
    reader: TaskReader,
    /// By the client's clock.
    started: i64,
    signal: Option<Box<Signal>>,
}

#[derive(Clone, Copy, Debug)]
struct Signal {
    reported: Mark,
    /// By the client's clock.
    sent: i64,
}

#[derive(Clone, Debug)]
pub struct TemplateWait {
    pub since: Mark,
    pub message: ClientMessage,
}

#[derive(Clone, Copy, Debug)]
pub struct TaskRun {
    pub started: Mark,
    /// The entry that placed its allocation.
    pub placed: Index,
    /// `None` for the time before the client's oldest event, in which the task may have run.
    pub lasted: Option<i64>,
}

/// Failures of a task without a steady run between them.
#[derive(Clone, Debug)]
pub struct FailureRun {
    pub first: Mark,
    pub count: usize,
    /// The last one, its words, and the version of the job that had it.
    pub failure: TaskFailure,
    pub words: String,
    pub version: u64,
    /// What its client said of it, without secrets.
    pub message: Option<String>,
    /// Its time, by the client's clock.
    pub latest: i64,
    /// The run that ended with the first failure.
    pub first_attempt: Option<TaskRun>,
    /// The signal that the client sent just before the first failure.
    pub signalled: Option<Mark>,
    /// Of the later attempts.
    longest: i64,
}

impl FailureRun {
    /// `job` shows what is secret in the client's message.
    pub(super) fn word(&mut self, job: impl FnOnce() -> Option<Rc<Row>>) {
        let trouble = Trouble::of_failure(&self.failure, job);
        self.words = trouble.words();
        if let Trouble::Killed { message } | Trouble::NotStarted { message, .. } = trouble {
            self.message = message.filter(|message| !message.is_empty());
        }
    }

    /// How long the task must run to show that it does better than in these attempts.
    pub fn steady_after(&self) -> i64 {
        self.longest.saturating_mul(3).clamp(STEADY, UNRELATED)
    }
}

/// Where a task's events were read.
#[derive(Clone, Copy)]
pub struct EventContext<'c> {
    /// If it is inexact, each event keeps its own time.
    pub at: Mark,
    pub placed: Mark,
    pub version: u64,
    pub job: &'c dyn Fn() -> Option<Rc<Row>>,
}

impl TrackedTask {
    pub fn named(name: &str) -> Self {
        TrackedTask { name: name.into(), ..TrackedTask::default() }
    }

    /// Reads a report of its client. Returns whether that shows that the task has run.
    pub(super) fn read(&mut self, state: &TaskState<'_>, context: EventContext<'_>) -> bool {
        let has_restarted = state.restarts > self.restarts;
        (self.restarts, self.pending) = (state.restarts, TaskWait::of(state));
        let mut has_run = false;
        for news in self.reader.read(state) {
            // The run that was last seen may have ended at any time among the events that are lost.
            self.running_since.take_if(|_| has_restarted && news.step == TaskStep::Missed);
            has_run |= matches!(news.step, TaskStep::Started | TaskStep::Missed);
            let at =
                if context.at.or_earlier { Mark::at(context.at.index, news.time).at_the_latest() } else { context.at };
            self.note(news, &EventContext { at, ..context });
        }
        has_run
    }

    /// Whether its last failure still counts, or a template blocks it.
    pub fn has_trouble(&self, now: Mark) -> bool {
        let is_over =
            |run: &FailureRun| self.running_since.and_then(|since| now.since(since)) >= Some(run.steady_after());
        self.waiting.is_some() || self.run.as_deref().is_some_and(|run| !is_over(run))
    }

    fn note(&mut self, TaskNews { time, step, is_final }: TaskNews, context: &EventContext<'_>) {
        let (placed, lasted) = (context.placed.index, Some(time.saturating_sub(self.started)));
        let attempt = self.running_since.map(|started| TaskRun { started, placed, lasted });
        match step {
            TaskStep::Missed => self.good = Some(TaskRun { started: context.placed, placed, lasted: None }),
            TaskStep::Started => (self.running_since, self.started, self.waiting) = (Some(context.at), time, None),
            TaskStep::Preparing => self.waiting = None,
            TaskStep::Waiting(message) if attempt.is_none() => {
                let since = self.waiting.as_ref().map_or(context.at, |wait| wait.since);
                self.waiting = Some(Box::new(TemplateWait { since, message }));
            }
            TaskStep::Waiting(_) | TaskStep::Unhealthy(_) => {}
            TaskStep::Signalled => self.signal = Some(Box::new(Signal { reported: context.at, sent: time })),
            // A worker that exits with 0 and is restarted works as designed.
            TaskStep::Failed(TaskFailure::CLEAN_EXIT)
                if !is_final && (attempt.is_none() || lasted >= Some(SHORTEST_WORK)) =>
            {
                (self.running_since, self.run, self.good) = (None, None, attempt.or(self.good));
            }
            // A hook can fail after the start, as when no server takes the task's services. The task runs on.
            TaskStep::Failed(TaskFailure::Start { step, .. }) if attempt.is_some() && step == "task hook failed" => {}
            TaskStep::Finished => (self.running_since, self.run, self.good) = (None, None, attempt.or(self.good)),
            TaskStep::Interrupted(_) => {
                self.running_since = None;
                let is_over = |run: &FailureRun| {
                    run.count == 1
                        || run.failure.is_at_start()
                        || !self.has_failed_here
                        || lasted >= Some(run.steady_after())
                };
                if attempt.is_some() && self.run.as_deref().is_none_or(is_over) {
                    (self.run, self.good) = (None, attempt);
                }
            }
            TaskStep::Failed(failure) => {
                let signal = self.signal.take().filter(|signal| time.saturating_sub(signal.sent) < SIGNAL_EFFECT);
                self.fail(failure, time, attempt, context);
                if let Some(run) = self.run.as_mut().filter(|run| run.count == 1 && attempt.is_some()) {
                    run.signalled = signal.map(|signal| signal.reported);
                }
            }
        }
    }

    fn fail(&mut self, failure: TaskFailure, time: i64, attempt: Option<TaskRun>, context: &EventContext<'_>) {
        let lasted = attempt.and_then(|attempt| attempt.lasted).unwrap_or(0);
        let goes_on = |run: &FailureRun| {
            let is_same = failure.is_like(&run.failure);
            lasted < if run.count == 1 && is_same { UNRELATED } else { run.steady_after() }
                && failure.is_at_start() == run.failure.is_at_start()
                && (is_same || run.version == context.version)
        };
        let earlier = self.run.take().filter(|run| goes_on(run));
        let is_reworded = earlier.as_ref().is_none_or(|run| run.failure != failure || run.message.is_none());
        let (version, latest) = (context.version, time);
        let mut run = match earlier {
            Some(run) => {
                FailureRun { count: run.count + 1, longest: run.longest.max(lasted), failure, version, latest, ..*run }
            }
            None => FailureRun {
                first: context.at,
                count: 1,
                failure,
                words: String::new(),
                version,
                message: None,
                latest,
                first_attempt: attempt,
                signalled: None,
                longest: 0,
            },
        };
        if is_reworded {
            run.word(context.job);
        }
        self.run = Some(Box::new(run));
        (self.running_since, self.waiting, self.has_failed_here) = (None, None, true);
    }

    /// What the task of a replacement starts with.
    pub(super) fn handed_down(&self, placed: Index, at: Mark) -> Self {
        let running = self.running_since.map(|started| TaskRun { started, placed, lasted: at.since(started) });
        let steady = running.filter(|now| self.run.as_ref().is_none_or(|run| now.lasted >= Some(run.steady_after())));
        let run = self.run.clone().filter(|_| steady.is_none());
        TrackedTask { name: self.name.clone(), good: steady.or(self.good), run, ..TrackedTask::default() }
    }
}
