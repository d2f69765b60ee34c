//! The acts in a client's report: tasks that fail, wait or restart, and the end of batch work.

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
    pub tasks: Option<Origin>,
    pub has_ended: bool,
}

impl ActReader<'_> {
    pub(super) fn outcomes(&mut self, body: &AllocBody<'_>, request: &Request<'_>) {
        if self.scope < Scope::Job {
            return;
        }
        let alloc = self.alloc(&body.id, request);
        let has_ended = body.client_status().has_ended();
        let earlier = match request.replayed {
            Some(entry) => {
                let row = entry.net.allocs.iter().find(|row| *row.key == alloc.id);
                let Some(before) = row.and_then(|row| row.before) else { return };
                let job = before.job.as_ref().map(|job| job.origin);
                EarlierReport { job, tasks: before.task_states, has_ended: before.is_client_terminal() }
            }
            None => {
                let known = self.inferred.reports.entry(alloc.id.clone()).or_default();
                let tasks = Some(Origin { source: Source::Entry(self.at.index), offset: body.at });
                std::mem::replace(known, EarlierReport { tasks, has_ended, ..*known })
            }
        };
        let Ok(mut tasks) = task_events::read(request.record.data, body.at) else { return };
        tasks.tasks.0.sort_by(|a, b| a.0.cmp(&b.0));
        if tasks.tasks.0.iter().any(|(_, task)| task_steps::is_eventful(task, self.scope)) {
            self.task_acts(&alloc, &tasks, earlier, request);
        }
        let was_lost = earlier.has_ended && is_end_after_loss(&alloc, request);
        if !has_ended || (earlier.has_ended && !was_lost) {
            return;
        }
        let context = self.context(&alloc.id, request);
        let order =
            self.take_stop_order(&alloc.id, request.state().and_then(|state| state.alloc(&alloc.id)).map(|row| &**row));
        let action = self.end_of_work(EndedWork {
            alloc: &alloc,
            tasks: &tasks,
            has_failed: body.client_status() == ClientStatus::Failed,
            description: &body.client_description,
            job: context.as_ref().and_then(|context| context.job),
            order,
        });
        let last_event = tasks.tasks.0.iter().flat_map(|(_, task)| &task.events).map(|event| event.time).max();
        let is_repeated = !knows_past(earlier, request) && last_event.is_some_and(|time| !self.is_in_log(time));
        match action {
            Action::Job(..) if was_lost => self.closing_acts.push(self.run_end(&alloc, Sender::Client, action)),
            Action::Job(..) => self.push(self.run_end(&alloc, Sender::Client, action)),
            Action::Alloc(_, AllocAction::TimedOut) if !was_lost => self.add(Sender::Client, action),
            _ if is_repeated => {}
            _ if !context.is_some_and(|context| context.is_batch) => self.last_failures(&alloc, &tasks, earlier.job),
            _ => self.closing_acts.push(Act::new(self.at, Sender::Client, action)),
        }
    }

    /// Adds the failures that ended a service's allocation, if they have no act yet. A repeated failure is otherwise
    /// listed only with its restart. These acts come last, because the IDs of an entry's acts follow from their order.
    fn last_failures(&mut self, alloc: &JobPart, tasks: &AllocTasks<'_>, job: Option<Origin>) {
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
    fn task_acts(&mut self, alloc: &JobPart, tasks: &AllocTasks<'_>, earlier: EarlierReport, request: &Request<'_>) {
        let bodies = self.bodies;
        let context = self.context(&alloc.id, request);
        let body = earlier.tasks.and_then(|origin| bodies.body(origin).ok());
        let known = body.as_ref().and_then(|body| task_events::read(&body.bytes, body.offset as u64).ok());
        let known = known.unwrap_or_default().tasks.0;
        for (name, task) in &tasks.tasks.0 {
            let before = known.iter().find(|(known, _)| known == name).map(|(_, task)| task);
            for issue in self.new_issue(name, task, before, earlier) {
                self.add(Sender::Client, Action::Alloc(alloc.clone(), AllocAction::TaskIssue(issue)));
            }
            let is_new = |time| match before {
                Some(before) => before.events.iter().all(|event| event.time != time),
                None => knows_past(earlier, request) || self.is_in_log(time),
            };
            let task = ReportedTask { name, state: task, job: alloc.job.as_ref(), context: context.as_ref() };
            for step in self.task_steps(task, is_new) {
                let is_health_report = matches!(step.action, AllocAction::Unhealthy(_));
                let deployment = context.iter().map(|context| &context.deployment);
                let deployment = deployment.filter(|id| is_health_report && !id.is_empty());
                let related = deployment.map(|id| ObjectRef::by_id(TargetKind::Deployment, id)).collect();
                let act = Act::new(self.at, Sender::Client, Action::Alloc(alloc.clone(), step.action));
                self.closing_acts.push(Act { related, ..act });
            }
        }
    }

    /// False for a time of a client's clock before the entries without a state begin.
    fn is_in_log(&self, time: i64) -> bool {
        self.inferred.began.is_none_or(|began| i128::from(time) >= began)
    }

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

    pub(super) fn run_lost(&mut self, alloc: &JobPart) {
        if let Some(run) = run_of(alloc) {
            let action = JobAction::RunEnded { ending: RunEnding::Lost, nanos: None, cause: None };
            self.push(self.run_end(alloc, Sender::Server, Action::Job(run, action)));
        }
    }

    /// The end of a run is also in the history of its allocation.
    fn run_end(&self, alloc: &JobPart, sender: Sender, action: Action) -> Act {
        let related = vec![ObjectRef::by_id(TargetKind::Allocation, &alloc.id)];
        Act { effect: self.effect, related, ..Act::new(self.at, sender, action) }
    }

    pub(super) fn job_row(&self, job: Option<Origin>) -> Option<Row> {
        Some(self.variables.attach(canonical::job_of(job?, None, self.bodies).ok()?))
    }

    pub(super) fn secrets_of(&self, job: Option<Origin>) -> Option<JobSecrets> {
        self.job_secrets.get(self.job_copies.first(job?), &self.variables, self.bodies)
    }

    /// A task that fails the same way again and again gets one line.
    fn new_issue(
        &self,
        name: &str,
        task: &TaskState<'_>,
        before: Option<&TaskState<'_>>,
        earlier: EarlierReport,
    ) -> Vec<ReportedIssue> {
        let mut reader = TaskReader::default();
        // A failure from before the log has no line, so it cannot stand for later ones.
        let is_in_log = |news: &TaskNews| self.is_in_log(news.time);
        let mut last = before.and_then(|task| reader.read(task).into_iter().rfind(is_issue)).filter(is_in_log);
        // The first report about an allocation that is older than the log repeats events from before it.
        let is_first_report = earlier.tasks.is_none() && earlier.job.is_none();
        let mut lines = Vec::new();
        for news in reader.read(task).into_iter().filter(is_issue) {
            let is_repeat = last.take().is_some_and(|last| repeats(&news, &last));
            if is_first_report && !is_in_log(&news) {
                continue;
            }
            if !is_repeat {
                lines.extend(self.issue(name, &news.step, earlier.job));
            }
            last = Some(news);
        }
        lines
    }

    pub(super) fn issue(&self, task: &str, step: &TaskStep, job: Option<Origin>) -> Option<ReportedIssue> {
        Some(ReportedIssue {
            task: task.to_owned(),
            what: TaskIssue::of_step(step, || self.secrets_of(job))?,
            is_last_repeat: false,
        })
    }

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
    let rows = row.and_then(|row| row.before.zip(row.after));
    rows.is_some_and(|(before, after)| {
        before.client_status() == ClientStatus::Lost && after.client_status() != ClientStatus::Lost
    })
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

/// False for the first report about an allocation among entries without a state. It can repeat events from before the log.
fn knows_past(earlier: EarlierReport, request: &Request<'_>) -> bool {
    request.replayed.is_some() || earlier.tasks.is_some()
}

pub(super) fn run_of(alloc: &JobPart) -> Option<JobTarget> {
    let key = alloc.job.clone()?;
    Some(JobTarget { parent: Some(parent_by_name(&key)?), key })
}

/// From the first start of a task to the last exit; `None` if the first events have dropped out of the list.
fn duration(tasks: &AllocTasks<'_>) -> Option<i64> {
    let tasks = || tasks.tasks.0.iter().map(|(_, task)| task);
    let times = |kind| tasks().flat_map(|task| &task.events).filter(move |e| e.kind == kind).map(|event| event.time);
    let is_whole = tasks().all(|task| task.events.first().is_some_and(|event| event.kind == "Received"));
    Some(times("Terminated").max()?.saturating_sub(times("Started").min()?).max(0)).filter(|_| is_whole)
}
