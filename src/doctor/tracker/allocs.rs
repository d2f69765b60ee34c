//! How the tasks of each allocation have fared. A replacement takes over the record of the allocation before it.

use std::rc::Rc;

use super::{TrackedRequest, Tracker};
use crate::acts::tasks::{ClientMessage, TaskFailure, TaskNews, TaskReader, TaskStep};
use crate::doctor::Mark;
use crate::doctor::problem::{MINUTE, SECOND};
use crate::doctor::stored::{StoredValues, read_at};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::body::details::AllocDetails;
use crate::entry::body::task_events::AllocTasks;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::rows::Row;
use crate::types::Index;

/// No shorter run shows that a task works.
pub const STEADY: i64 = 15 * SECOND;
/// Failures that are further apart have nothing to do with each other.
const UNRELATED: i64 = 10 * MINUTE;

#[derive(Debug, Default)]
pub struct TrackedAlloc {
    pub name: Box<str>,
    /// At index 0 until a plan or a snapshot shows it.
    pub placed: Mark,
    /// The last change of its client status.
    pub changed: Mark,
    /// When the scheduler told it to stop.
    pub stopped: Option<Mark>,
    /// When its client first called it healthy.
    pub healthy: Option<Mark>,
    pub ports: Vec<i64>,
    pub has_run: bool,
    pub tasks: Vec<TrackedTask>,
    status: Word,
    version: u64,
    /// For reports without a state.
    job: Option<Origin>,
}

#[derive(Clone, Debug, Default)]
pub struct TrackedTask {
    pub name: Box<str>,
    /// In this allocation, for any reason.
    pub restarts: u64,
    pub running_since: Option<Mark>,
    pub waiting: Option<Box<TemplateWait>>,
    /// The last run that did not fail.
    pub good: Option<TaskRun>,
    pub run: Option<Box<FailureRun>>,
    /// In this allocation, not only in those before it.
    pub has_failed_here: bool,
    reader: TaskReader,
    /// By the client's clock.
    started: i64,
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
    /// The run that ended with the first failure.
    pub first_attempt: Option<TaskRun>,
    /// Of the later attempts.
    longest: i64,
}

impl FailureRun {
    /// How long the task must run to show that it does better than in these attempts.
    pub fn steady_after(&self) -> i64 {
        self.longest.saturating_mul(3).clamp(STEADY, UNRELATED)
    }
}

/// Where a task event was read.
struct EventContext<'c> {
    at: Mark,
    placed: Mark,
    version: u64,
    job: &'c dyn Fn() -> Option<Rc<Row>>,
}

impl TrackedTask {
    fn note(&mut self, TaskNews { time, step }: TaskNews, context: &EventContext<'_>) {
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
            TaskStep::Waiting(_) => {}
            TaskStep::Finished => (self.running_since, self.run, self.good) = (None, None, attempt.or(self.good)),
            TaskStep::Interrupted => {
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
            TaskStep::Failed(failure) => self.fail(failure, attempt, context),
        }
    }

    fn fail(&mut self, failure: TaskFailure, attempt: Option<TaskRun>, context: &EventContext<'_>) {
        let lasted = attempt.and_then(|attempt| attempt.lasted).unwrap_or(0);
        let goes_on = |run: &FailureRun| {
            let is_same = failure.is_like(&run.failure);
            lasted < if run.count == 1 && is_same { UNRELATED } else { run.steady_after() }
                && failure.is_at_start() == run.failure.is_at_start()
                && (is_same || run.version == context.version)
        };
        let earlier = self.run.take().filter(|run| goes_on(run));
        let words = match &earlier {
            Some(run) if run.failure == failure => run.words.clone(),
            _ => failure.words(context.job),
        };
        let version = context.version;
        self.run = Some(Box::new(match earlier {
            Some(run) => {
                FailureRun { count: run.count + 1, longest: run.longest.max(lasted), failure, words, version, ..*run }
            }
            None => {
                FailureRun { first: context.at, count: 1, failure, words, version, first_attempt: attempt, longest: 0 }
            }
        }));
        (self.running_since, self.waiting, self.has_failed_here) = (None, None, true);
    }

    /// What the task of a replacement starts with.
    fn handed_down(&self, placed: Index, at: Mark) -> Self {
        let running = self.running_since.map(|started| TaskRun { started, placed, lasted: at.since(started) });
        let steady = running.filter(|now| self.run.as_ref().is_none_or(|run| now.lasted >= Some(run.steady_after())));
        let run = self.run.clone().filter(|_| steady.is_none());
        TrackedTask { name: self.name.clone(), good: steady.or(self.good), run, ..TrackedTask::default() }
    }
}

impl TrackedAlloc {
    pub fn has_trouble(&self) -> bool {
        self.tasks.iter().any(|task| task.run.is_some() || task.waiting.is_some())
    }

    /// The 2 of `web.app[2]`.
    pub fn number(&self) -> Option<i64> {
        self.name.strip_suffix(']')?.rsplit_once('[')?.1.parse().ok()
    }

    /// If `at` is inexact, each event keeps its own time.
    fn read(&mut self, mut tasks: AllocTasks<'_>, at: Mark, stored: &StoredValues<'_>) {
        let origin = self.job;
        let job = &|| stored.job(origin?);
        tasks.tasks.0.sort_by(|a, b| a.0.cmp(&b.0));
        if !tasks.tasks.0.is_empty() {
            // A new version can lack a task that was handed down.
            let is_reported = |task: &TrackedTask| tasks.tasks.0.iter().any(|(name, _)| **name == *task.name);
            self.tasks.retain(is_reported);
        }
        for (name, state) in &tasks.tasks.0 {
            if self.tasks.iter().all(|task| *task.name != **name) {
                self.tasks.reserve_exact(1);
                self.tasks.push(TrackedTask { name: (**name).into(), ..TrackedTask::default() });
            }
            let Some(task) = self.tasks.iter_mut().find(|task| *task.name == **name) else { continue };
            task.restarts = state.restarts;
            for news in task.reader.read(state) {
                self.has_run |= matches!(news.step, TaskStep::Started | TaskStep::Missed);
                let at = if at.or_earlier { Mark::at(at.index, news.time).at_the_latest() } else { at };
                task.note(news, &EventContext { at, placed: self.placed, version: self.version, job });
            }
        }
    }

    fn describe(&mut self, details: AllocDetails<'_>) {
        self.ports = details.resources.shared.ports.iter().map(|port| port.number).collect();
        self.name = details.name.into();
    }

    /// Completes a tracked that only reports have filled.
    fn adopt(&mut self, placed: Mark, stored: &StoredValues<'_>) {
        self.placed = placed;
        for task in &mut self.tasks {
            if let Some(run) = &mut task.run {
                (run.words, run.version) = (run.failure.words(|| stored.job(self.job?)), self.version);
                run.first_attempt.iter_mut().for_each(|attempt| attempt.placed = placed.index);
            }
            if let Some(good) = &mut task.good {
                good.placed = placed.index;
                good.started = if good.lasted.is_some() { good.started } else { placed };
            }
        }
    }

    fn set_status(&mut self, status: &str, at: Mark) {
        if !status.is_empty() && self.status != status {
            (self.status, self.changed) = (Word::new(status), at);
        }
    }
}

impl Tracker {
    fn place(&mut self, id: Id, previous: &Id, at: Mark) -> &mut TrackedAlloc {
        let before = self.alloc(previous);
        let tasks = before.tasks.iter().map(|task| task.handed_down(before.placed.index, at)).collect();
        self.allocs.entry(id).or_insert(TrackedAlloc { placed: at, tasks, ..TrackedAlloc::default() })
    }

    pub(super) fn plan(&mut self, plan: &ApplyPlanResults<'_>, request: TrackedRequest<'_>) {
        let now = self.now;
        for body in plan.stopped.iter().chain(&plan.preempted) {
            let tracked = self.allocs.entry(Id::new(&body.id)).or_default();
            tracked.stopped.get_or_insert(now);
            tracked.set_status(&body.client_status, now);
        }
        for body in plan.updated.iter().chain(&plan.allocs) {
            let is_new = body.alloc_modify_index == 0;
            let tracked = match is_new {
                true => self.place(Id::new(&body.id), &Id::new(&body.previous_allocation), now),
                false => self.allocs.entry(Id::new(&body.id)).or_default(),
            };
            if is_new || body.client_status == "unknown" {
                tracked.set_status(&body.client_status, now);
            }
            tracked.describe(read_at(request.data, body.at));
            if let Some(job) = body.job.as_ref().or(plan.job.as_ref()) {
                tracked.version = job.version;
                tracked.job = Some(Origin { source: Source::Entry(now.index), offset: job.at });
            }
        }
    }

    pub(super) fn report(&mut self, body: &AllocBody<'_>, request: TrackedRequest<'_>) {
        let id = Id::new(&body.id);
        let row = match request.state.map(|state| state.alloc(&id)) {
            Some(None) => return,
            row => row.flatten(),
        };
        let tracked = self.allocs.entry(id).or_default();
        tracked.job = row.and_then(|row| row.job.as_ref()).map(|job| job.origin).or(tracked.job);
        // The first report about an allocation that is older than the log repeats old events.
        let at = Mark { or_earlier: tracked.placed.index == Index(0) && tracked.tasks.is_empty(), ..self.now };
        tracked.set_status(&body.client_status, at);
        let is_healthy = body.deployment_status.is_some_and(|health| health.healthy == Some(true));
        tracked.healthy = is_healthy.then(|| tracked.healthy.unwrap_or(at));
        tracked.read(read_at(request.data, body.at), at, request.stored);
    }

    pub(super) fn load_allocs(&mut self, state: &State, stored: &StoredValues<'_>) {
        // Finished runs are most of a large state, and no check looks into them.
        let is_done = |key| state.job(key).is_none_or(|job| job.status == "dead" && !job.parent_id.is_empty());
        let mut allocs: Vec<_> =
            state.allocs().filter(|a| a.client_status != "complete" || !is_done(&a.job_key)).collect();
        allocs.sort_unstable_by_key(|alloc| alloc.indexes.create);
        for alloc in allocs {
            let value = stored.value(alloc.origin);
            let details: AllocDetails<'_> = value.read();
            let placed = Mark::at(alloc.indexes.create, details.create_time);
            let changed = Mark::at(alloc.indexes.modify, alloc.modify_time).at_the_latest();
            let tracked = self.place(alloc.id.clone(), &alloc.previous, placed);
            tracked.describe(details);
            tracked.job = alloc.job.as_ref().map(|job| job.origin);
            tracked.version = alloc.job.as_ref().map_or(0, |job| job.version);
            if tracked.placed.index == Index(0) {
                tracked.adopt(placed, stored);
            }
            tracked.set_status(alloc.client_status.as_str(), changed);
            let stopped = alloc.is_server_terminal().then_some(Mark { index: alloc.alloc_modify_index, ..changed });
            tracked.stopped = tracked.stopped.or(stopped);
            let health = alloc.health.filter(|health| health.healthy == Some(true) && !health.timestamp.is_zero());
            let healthy = health.map(|health| Mark::at(health.modify_index, health.timestamp.unix_nanos()));
            tracked.healthy = tracked.healthy.or(healthy);
            tracked.read(value.read(), changed, stored);
        }
        self.allocs.retain(|id, _| state.alloc(id).is_some());
    }
}
