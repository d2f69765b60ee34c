//! Reads the acts in a client's report on an allocation: tasks that fail, wait or restart, and the end of batch work.
//!
//! Each report repeats the last ten events of every task, so it is compared with the previous report. An issue is a
//! task's failure, or its wait for a template.

use super::ActReader;
use super::context::StopOrder;
use super::requests::Request;
use super::task_steps::{self, ReportedTask};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_secrets::JobSecrets;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::tasks::{Interruption, TaskNews, TaskReader, TaskStep};
use crate::cluster::acts::{
    Act, Action, AllocAction, JobAction, JobPart, JobTarget, ReportedIssue, RunEnding, StopCause,
};
use crate::cluster::acts::{ObjectRef, Scope, TargetKind, parent_by_name};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::task_events::{self, AllocTasks, TaskState};
use crate::fsm::row::{Origin, Source};
use crate::rows::{Row, canonical};

/// An allocation of a batch job whose client has reported its end.
pub(super) struct EndedWork<'t> {
    pub alloc: &'t JobPart,
    pub tasks: &'t AllocTasks<'t>,
    pub has_failed: bool,
    /// The client's description of the status.
    pub description: &'t str,
    /// The job as the allocation ran it.
    pub job: Option<Origin>,
    pub order: StopOrder,
}

/// What is known of an allocation before a report.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EarlierReport {
    /// The job as the allocation runs it.
    pub job: Option<Origin>,
    /// The position of the task states in the previous report.
    pub tasks: Option<Origin>,
    pub has_ended: bool,
}

impl ActReader<'_> {
    /// Adds the acts for the new task events in the report on one allocation, and for its end.
    pub(super) fn read_outcomes(&mut self, body: &AllocBody<'_>, request: &Request<'_>) {
        if self.scope < Scope::Job {
            return;
        }
        let alloc = self.resolve_alloc(&body.id, request);
        let has_ended = body.client_status().has_ended();
        let earlier = match request.replayed {
            Some(entry) => {
                let row = entry.net.allocs.iter().find(|row| *row.key == alloc.id);
                let Some(before) = row.and_then(|row| row.before) else { return };
                let job = before.job.as_ref().map(|job| job.origin);
                EarlierReport { job, tasks: before.task_states, has_ended: before.is_client_terminal() }
            }
            None => {
                let report = self.inferred.reports.entry(alloc.id.clone()).or_default();
                let earlier = *report;
                report.tasks = Some(Origin { source: Source::Entry(self.at.index), offset: body.at });
                report.has_ended = has_ended;
                earlier
            }
        };
        let Ok(mut tasks) = task_events::read(request.record.data, body.at) else { return };
        tasks.tasks.0.sort_by(|(left, _), (right, _)| left.cmp(right));
        if tasks.tasks.0.iter().any(|(_, task)| task_steps::is_eventful(task, self.scope)) {
            self.add_task_acts(&alloc, &tasks, earlier, request);
        }
        let was_lost = earlier.has_ended && is_end_after_loss(&alloc, request);
        if !has_ended || (earlier.has_ended && !was_lost) {
            return;
        }
        let context = self.alloc_context(&alloc.id, request);
        let stored = request.state().and_then(|state| state.alloc(&alloc.id));
        let order = self.take_stop_order(&alloc.id, stored.map(|row| &**row));
        let action = self.end_of_work(EndedWork {
            alloc: &alloc,
            tasks: &tasks,
            has_failed: body.client_status() == ClientStatus::Failed,
            description: &body.client_description,
            job: context.as_ref().and_then(|context| context.job),
            order,
        });
        let last_event = tasks.tasks.0.iter().flat_map(|(_, task)| &task.events).map(|event| event.time).max();
        let ended_before_log =
            !has_earlier_report(earlier, request) && last_event.is_some_and(|time| !self.is_in_log(time));
        match action {
            // A periodic or dispatched run ended. If it had been lost, this act corrects the one for the loss.
            Action::Job(..) if was_lost => self.closing_acts.push(self.run_end_act(&alloc, Sender::Client, action)),
            Action::Job(..) => self.push(self.run_end_act(&alloc, Sender::Client, action)),
            Action::Alloc(_, AllocAction::TimedOut) if !was_lost => self.add(Sender::Client, action),
            _ if ended_before_log => {}
            // An allocation of a service gets no act for its end, only for the failures that ended it.
            _ if !context.is_some_and(|context| context.is_batch) => {
                self.add_last_failures(&alloc, &tasks, earlier.job);
            }
            _ => self.closing_acts.push(Act::new(self.at, Sender::Client, action)),
        }
    }

    /// Adds the failures that ended a service's allocation, if they have no act yet. A repeated failure is otherwise
    /// listed only with its restart. These acts come last, because the IDs of an entry's acts follow from their order.
    fn add_last_failures(&mut self, alloc: &JobPart, tasks: &AllocTasks<'_>, job: Option<Origin>) {
        for (name, task) in &tasks.tasks.0 {
            if task.events.iter().all(|event| event.kind != "Not Restarting") {
                continue;
            }
            let issues: Vec<_> = TaskReader::default().read(task).into_iter().filter(is_issue).collect();
            if let [.., previous, last] = &issues[..]
                && self.is_in_log(previous.time)
                && repeats(last, previous)
                && let Some(issue) = self.issue(name, &last.step, job)
            {
                let action = AllocAction::TaskIssue(ReportedIssue { is_last_repeat: true, ..issue });
                self.closing_acts.push(Act::new(self.at, Sender::Client, Action::Alloc(alloc.clone(), action)));
            }
        }
    }

    /// Adds the acts for the task events that the earlier report lacks.
    fn add_task_acts(
        &mut self,
        alloc: &JobPart,
        tasks: &AllocTasks<'_>,
        earlier: EarlierReport,
        request: &Request<'_>,
    ) {
        let bodies = self.bodies;
        let context = self.alloc_context(&alloc.id, request);
        let body = earlier.tasks.and_then(|origin| bodies.body(origin).ok());
        let earlier_tasks = body.as_ref().and_then(|body| task_events::read(&body.bytes, body.offset as u64).ok());
        let earlier_tasks = earlier_tasks.unwrap_or_default().tasks.0;
        for (name, task) in &tasks.tasks.0 {
            let before = earlier_tasks.iter().find(|(earlier_name, _)| earlier_name == name).map(|(_, task)| task);
            for issue in self.new_issues(name, task, before, earlier) {
                self.add(Sender::Client, Action::Alloc(alloc.clone(), AllocAction::TaskIssue(issue)));
            }
            let is_new = |time| match before {
                Some(before) => before.events.iter().all(|event| event.time != time),
                None => has_earlier_report(earlier, request) || self.is_in_log(time),
            };
            let task = ReportedTask { name, state: task, job: alloc.job.as_ref(), context: context.as_ref() };
            for step in self.task_steps(task, is_new) {
                let is_health_report = matches!(step.action, AllocAction::Unhealthy(_));
                let related = match &context {
                    Some(context) if is_health_report && !context.deployment.is_empty() => {
                        vec![ObjectRef::by_id(TargetKind::Deployment, &context.deployment)]
                    }
                    _ => Vec::new(),
                };
                let act = Act::new(self.at, Sender::Client, Action::Alloc(alloc.clone(), step.action));
                self.closing_acts.push(Act { related, ..act });
            }
        }
    }

    /// Returns false if a time of a client's clock is before the first of the unreplayed entries.
    pub(super) fn is_in_log(&self, time: i64) -> bool {
        self.inferred.began.is_none_or(|began| i128::from(time) >= began)
    }

    /// Returns the action for the end of an allocation. For a periodic or dispatched run, it is an action of the job.
    pub(super) fn end_of_work(&self, work: EndedWork<'_>) -> Action {
        let ending = if work.description.contains("exceeded max_run_duration") {
            RunEnding::TimedOut
        } else {
            self.ending(&work)
        };
        let cause = match work.order {
            StopOrder::Given(cause) if ending == RunEnding::Stopped || cause == Some(StopCause::LostNode) => cause,
            _ => None,
        };
        let alloc = work.alloc.clone();
        let nanos = duration(work.tasks);
        match run_of(&alloc) {
            Some(run) => Action::Job(run, JobAction::RunEnded { ending, nanos, cause }),
            None if ending == RunEnding::TimedOut => Action::Alloc(alloc, AllocAction::TimedOut),
            None => Action::Alloc(alloc, AllocAction::Ended { ending, nanos, cause }),
        }
    }

    pub(super) fn add_lost_run(&mut self, alloc: &JobPart) {
        if let Some(run) = run_of(alloc) {
            let action = JobAction::RunEnded { ending: RunEnding::Lost, nanos: None, cause: None };
            self.push(self.run_end_act(alloc, Sender::Server, Action::Job(run, action)));
        }
    }

    /// Returns the act for the end of a run, which is also in the history of its allocation.
    fn run_end_act(&self, alloc: &JobPart, sender: Sender, action: Action) -> Act {
        let related = vec![ObjectRef::by_id(TargetKind::Allocation, &alloc.id)];
        Act { effect: self.effect, related, ..Act::new(self.at, sender, action) }
    }

    pub(super) fn job_row(&self, job: Option<Origin>) -> Option<Row> {
        Some(self.variables.attach(canonical::job_of(job?, None, self.bodies).ok()?))
    }

    pub(super) fn secrets_of(&self, job: Option<Origin>) -> Option<JobSecrets> {
        self.job_secrets.get(self.job_copies.first(job?), &self.variables, self.bodies)
    }

    /// Returns the issues of a task that `before` lacks. A task that keeps failing in the same way gets only one.
    fn new_issues(
        &self,
        name: &str,
        task: &TaskState<'_>,
        before: Option<&TaskState<'_>>,
        earlier: EarlierReport,
    ) -> Vec<ReportedIssue> {
        let mut reader = TaskReader::default();
        // A failure from before the log has no act, so later failures must not count as its repeats.
        let is_in_log = |news: &TaskNews| self.is_in_log(news.time);
        let mut last = before.and_then(|task| reader.read(task).into_iter().rfind(is_issue)).filter(is_in_log);
        // The first report about an allocation that is older than the log repeats events from before it.
        let is_first_report = earlier.tasks.is_none() && earlier.job.is_none();
        let mut issues = Vec::new();
        for news in reader.read(task).into_iter().filter(is_issue) {
            let previous = last.take();
            let is_repeat = previous.is_some_and(|previous| repeats(&news, &previous));
            if is_first_report && !is_in_log(&news) {
                continue;
            }
            if !is_repeat && let Some(issue) = self.issue(name, &news.step, earlier.job) {
                issues.push(issue);
            }
            last = Some(news);
        }
        issues
    }

    pub(super) fn issue(&self, task: &str, step: &TaskStep, job: Option<Origin>) -> Option<ReportedIssue> {
        Some(ReportedIssue {
            task: task.to_owned(),
            what: TaskIssue::of_step(step, || self.secrets_of(job))?,
            is_last_repeat: false,
        })
    }

    /// Returns how the work ended, from the last step of each task that is not a sidecar.
    fn ending(&self, work: &EndedWork<'_>) -> RunEnding {
        let is_end = |news: &TaskNews| match news.step {
            TaskStep::Failed(_) | TaskStep::Finished => true,
            TaskStep::Interrupted(Interruption::Kill(_)) => !work.has_failed,
            _ => false,
        };
        // Sidecars are stopped when the tasks that do the work have ended.
        let is_sidecar = |task: &TaskState<'_>| task.events.iter().any(|event| event.kind.ends_with(" Dead"));
        let workers = work.tasks.tasks.0.iter().filter(|(_, task)| !is_sidecar(task));
        let ends: Vec<_> = workers
            .map(|(name, task)| {
                (name, TaskReader::default().read(task).into_iter().rfind(is_end).map(|news| news.step))
            })
            .collect();
        if work.has_failed {
            return RunEnding::Failed(ends.iter().find_map(|(name, step)| self.issue(name, step.as_ref()?, work.job)));
        }
        let finished = ends.iter().filter(|(_, step)| *step == Some(TaskStep::Finished)).count();
        let was_killed = ends.iter().any(|(_, step)| matches!(step, Some(TaskStep::Interrupted(_))));
        // A client has nothing to kill in an allocation that is stopped before its tasks start.
        let was_cut_short = matches!(work.order, StopOrder::Given(_)) && finished < ends.len().max(1);
        if was_killed || was_cut_short {
            RunEnding::Stopped
        } else if finished > 0 {
            RunEnding::Succeeded
        } else {
            RunEnding::Completed
        }
    }
}

/// Returns true if the report replaces the status `lost`, which the servers had set without hearing from the client.
fn is_end_after_loss(alloc: &JobPart, request: &Request<'_>) -> bool {
    let row = request.replayed.and_then(|entry| entry.net.allocs.iter().find(|row| *row.key == alloc.id));
    let Some(row) = row else { return false };
    let (Some(before), Some(after)) = (row.before, row.after) else { return false };
    before.client_status() == ClientStatus::Lost && after.client_status() != ClientStatus::Lost
}

fn is_issue(news: &TaskNews) -> bool {
    matches!(news.step, TaskStep::Failed(_) | TaskStep::Waiting(_))
}

/// Returns true if a task has the same issue again within an hour.
fn repeats(news: &TaskNews, previous: &TaskNews) -> bool {
    const HOUR: i64 = 3_600_000_000_000;
    let is_same = match (&news.step, &previous.step) {
        (TaskStep::Failed(failure), TaskStep::Failed(earlier)) => failure.is_like(earlier),
        (step, earlier) => step == earlier,
    };
    is_same && news.time.saturating_sub(previous.time) < HOUR
}

/// Returns false for the first report on an allocation among the unreplayed entries. That report can repeat events from
/// before the log.
fn has_earlier_report(earlier: EarlierReport, request: &Request<'_>) -> bool {
    request.replayed.is_some() || earlier.tasks.is_some()
}

/// Returns the job of the allocation, if it is a periodic or dispatched run.
pub(super) fn run_of(alloc: &JobPart) -> Option<JobTarget> {
    let key = alloc.job.clone()?;
    Some(JobTarget { parent: Some(parent_by_name(&key)?), key })
}

/// Returns the nanoseconds from the first start of a task to the last exit, or `None` if the first events have dropped
/// out of the list.
fn duration(tasks: &AllocTasks<'_>) -> Option<i64> {
    let tasks = || tasks.tasks.0.iter().map(|(_, task)| task);
    let times = |kind| tasks().flat_map(|task| &task.events).filter(move |e| e.kind == kind).map(|event| event.time);
    let is_whole = tasks().all(|task| task.events.first().is_some_and(|event| event.kind == "Received"));
    if !is_whole {
        return None;
    }
    let first_start = times("Started").min()?;
    let last_exit = times("Terminated").max()?;
    Some(last_exit.saturating_sub(first_start).max(0))
}
