//! The acts in a client's report: tasks that fail or wait, and the end of a periodic or dispatched run.

use super::requests::Request;
use super::{ActReader, jobs};
use crate::acts::Scope;
use crate::acts::senders::Sender;
use crate::acts::tasks::{TaskNews, TaskReader, TaskStep};
use crate::acts::trouble::Trouble;
use crate::acts::{Action, AllocAction, JobAction, JobPart, JobTarget, RunEnding, TaskTrouble};
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::task_events::{self, AllocTasks, TaskState};
use crate::fsm::row::{Origin, Source};
use crate::rows::{Row, canonical};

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
        let has_ended = ["complete", "failed"].contains(&&*body.client_status);
        let earlier = match request.replayed {
            Some(entry) => {
                let row = entry.net.allocs.iter().find(|row| *row.key == alloc.id);
                let Some(before) = row.and_then(|row| row.before) else { return };
                let job = before.job.as_ref().map(|job| job.origin);
                EarlierReport { job, tasks: before.task_states, has_ended: before.is_client_terminal() }
            }
            None => {
                let known = self.recall.reports.entry(alloc.id.clone()).or_default();
                let tasks = Some(Origin { source: Source::Entry(self.at.index), offset: body.at });
                std::mem::replace(known, EarlierReport { tasks, has_ended, ..*known })
            }
        };
        let Ok(mut tasks) = task_events::read(request.record.data, body.at) else { return };
        tasks.tasks.0.sort_by(|a, b| a.0.cmp(&b.0));
        for (name, task) in &tasks.tasks.0 {
            for trouble in self.new_trouble(name, task, earlier) {
                self.add(Sender::Client, Action::Alloc(alloc.clone(), AllocAction::TaskTrouble(trouble)));
            }
        }
        if !has_ended || earlier.has_ended {
            return;
        }
        let has_timed_out = request.text_at(body.at, "ClientDescription").contains("exceeded max_run_duration");
        if run_of(&alloc).is_some() {
            let ending = match has_timed_out {
                true => RunEnding::TimedOut,
                false => self.ending(&tasks, body.client_status == "failed", earlier),
            };
            self.run_ended(&alloc, Sender::Client, ending, duration(&tasks));
        } else if has_timed_out {
            self.add(Sender::Client, Action::Alloc(alloc, AllocAction::TimedOut));
        }
    }

    pub(super) fn run_ended(&mut self, alloc: &JobPart, sender: Sender, ending: RunEnding, nanos: Option<i64>) {
        if let Some(run) = run_of(alloc) {
            self.add(sender, Action::Job(run, JobAction::RunEnded { ending, nanos }));
        }
    }

    pub(super) fn job_row(&self, job: Option<Origin>) -> Option<Row> {
        canonical::job_of(job?, None, self.bodies).ok()
    }

    /// A task that fails the same way again and again gets one line.
    fn new_trouble(&self, name: &str, task: &TaskState<'_>, earlier: EarlierReport) -> Vec<TaskTrouble> {
        let is_trouble = |news: &TaskNews| matches!(news.step, TaskStep::Failed(_) | TaskStep::Waiting(_));
        if !TaskReader::default().read(task).iter().any(is_trouble) {
            return Vec::new();
        }
        let body = earlier.tasks.and_then(|origin| self.bodies.body(origin).ok());
        let before = body.as_ref().and_then(|body| task_events::read(&body.bytes, body.offset as u64).ok());
        let before = before.unwrap_or_default().tasks.0.into_iter().find(|(known, _)| known == name);
        let mut reader = TaskReader::default();
        // A failure from before the log has no line, so it cannot stand for later ones.
        let log_began = self.recall.began;
        let is_in_log = |news: &TaskNews| log_began.is_none_or(|began| i128::from(news.time) >= began);
        let mut last = before.and_then(|(_, task)| reader.read(&task).into_iter().rfind(is_trouble)).filter(is_in_log);
        // The first report about an allocation that is older than the log repeats events from before it.
        let is_first_report = earlier.tasks.is_none() && earlier.job.is_none();
        let mut lines = Vec::new();
        for news in reader.read(task).into_iter().filter(is_trouble) {
            const HOUR: i64 = 3_600_000_000_000;
            let recent = last.take().filter(|last| news.time.saturating_sub(last.time) < HOUR);
            match (&news.step, recent.map(|last| last.step)) {
                _ if is_first_report && !is_in_log(&news) => continue,
                (TaskStep::Failed(failure), Some(TaskStep::Failed(last))) if failure.is_like(&last) => {}
                (step, Some(last)) if *step == last => {}
                (step, _) => lines.extend(self.trouble(name, step, earlier.job)),
            }
            last = Some(news);
        }
        lines
    }

    pub(super) fn trouble(&self, task: &str, step: &TaskStep, job: Option<Origin>) -> Option<TaskTrouble> {
        Some(TaskTrouble { task: task.to_owned(), what: Trouble::of_step(step, || self.job_row(job))? })
    }

    fn ending(&self, tasks: &AllocTasks<'_>, has_failed: bool, earlier: EarlierReport) -> RunEnding {
        let is_end = |news: &TaskNews| {
            matches!(news.step, TaskStep::Failed(_) | TaskStep::Finished)
                || (!has_failed && matches!(news.step, TaskStep::Interrupted(_)))
        };
        // Sidecars are stopped when the tasks that do the work have ended.
        let is_sidecar = |task: &TaskState<'_>| task.events.iter().any(|event| event.kind.ends_with(" Dead"));
        let mut ends = tasks.tasks.0.iter().filter(|(_, task)| !is_sidecar(task)).map(|(name, task)| {
            (name, TaskReader::default().read(task).into_iter().rfind(is_end).map(|news| news.step))
        });
        if has_failed {
            RunEnding::Failed(ends.find_map(|(name, step)| self.trouble(name, &step?, earlier.job)))
        } else if ends.clone().any(|(_, step)| matches!(step, Some(TaskStep::Interrupted(_)))) {
            RunEnding::Stopped
        } else if ends.any(|(_, step)| step == Some(TaskStep::Finished)) {
            RunEnding::Succeeded
        } else {
            RunEnding::Completed
        }
    }
}

fn run_of(alloc: &JobPart) -> Option<JobTarget> {
    let key = alloc.job.clone()?;
    Some(JobTarget { parent: Some(jobs::parent_by_name(&key)?), key })
}

/// From the first start of a task to the last exit; `None` if the first events have dropped out of the list.
fn duration(tasks: &AllocTasks<'_>) -> Option<i64> {
    let tasks = || tasks.tasks.0.iter().map(|(_, task)| task);
    let times = |kind| tasks().flat_map(|task| &task.events).filter(move |e| e.kind == kind).map(|event| event.time);
    let is_whole = tasks().all(|task| task.events.first().is_some_and(|event| event.kind == "Received"));
    Some(times("Terminated").max()?.saturating_sub(times("Started").min()?).max(0)).filter(|_| is_whole)
}
