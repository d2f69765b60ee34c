//! Which tasks of an allocation run, and which have ended or wait.

use super::{PlainFact, PlainFactKind, alloc_words, timed};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_secrets::JobSecrets;
use crate::cluster::acts::tasks::{ClientMessage, TaskFailure};
use crate::cluster::health::Mark;
use crate::cluster::model::memory::TaskMemory;
use crate::cluster::model::statuses::{HasJobType, HasStatus, TaskStatus};
use crate::cluster::model::{JobModel, LifecyclePhase, TaskModel};
use crate::cluster::words::counted;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::types::excerpt::excerpt;
use crate::entry::body::task_events::{AllocTasks, TaskState};
use crate::types::Index;

const MAX_TASKS: usize = 4;

struct TaskFact {
    /// The role and the name, such as `prestart task migrate`.
    name: String,
    progress: TaskProgress,
    /// The time of the task's last start or end, by its client's clock.
    at: Mark,
    memory: TaskMemory,
    is_main: bool,
    /// True if the task's progress is what its role leads one to expect.
    is_usual: bool,
}

#[derive(PartialEq)]
enum TaskProgress {
    Running,
    Pending {
        last_event: Option<String>,
    },
    Succeeded,
    Failed(TaskIssue),
    Stopped {
        reason: &'static str,
    },
    /// The task has ended, and no event has its exit.
    Ended {
        last_event: Option<String>,
    },
}

/// Returns `None` if the tasks' states add nothing to the allocation's status.
pub fn overview(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> Option<PlainFact> {
    let spec = job.spec_of(alloc)?;
    let secrets = job.secrets_of(alloc)?;
    let group = JobModel::of(&spec).group(&alloc.row.task_group)?;
    let value = job.cluster.stored.value(alloc.row.task_states?);
    let states = value.read::<AllocTasks<'_>>().tasks.0;
    let is_batch = job.row.job_type().is_batch();
    let should_run_on = !is_batch && !alloc.row.is_terminal();
    let mut tasks: Vec<_> = group
        .tasks()
        .filter_map(|task| {
            let (_, state) = states.iter().find(|(name, _)| **name == *task.name())?;
            Some(TaskFact::of(task, state, &secrets, should_run_on))
        })
        .collect();
    let has_main = |progress| tasks.iter().any(|task| task.is_main && task.progress == progress);
    let is_held_open = is_batch
        && !group.tasks().any(TaskModel::is_leader)
        && has_main(TaskProgress::Succeeded)
        && has_main(TaskProgress::Running);
    let ended = states.iter().filter(|(_, state)| state.status() == TaskStatus::Dead);
    let mut ended = ended.filter_map(|(name, _)| group.task(name));
    let has_unwatched_template =
        should_run_on && ended.any(|task| !task.variables_that_restart(&job.row.key).is_empty());
    tasks.sort_by_key(|task| task.is_usual);
    if tasks.first()?.is_usual {
        return None;
    }
    let mut clauses: Vec<_> = tasks.iter().take(MAX_TASKS).map(|task| task.words(job.cluster.now)).collect();
    if let more @ 1.. = tasks.len().saturating_sub(MAX_TASKS) {
        clauses.push(format!("it has {}", counted(more, "more task")));
    }
    let mut text = format!("In {}, {}.", alloc_words(job, alloc.row), clauses.join("; "));
    if is_held_open {
        text += " The run waits for every task, because none has leader = true, which would stop the others.";
    }
    if has_unwatched_template {
        text += " A change of a variable does not restart a task that has ended.";
    }
    Some(PlainFact { text, kind: if is_held_open { PlainFactKind::Wait } else { PlainFactKind::Other } })
}

impl TaskFact {
    /// `should_run_on` is true in a live allocation of a service or a system job.
    fn of(task: TaskModel<'_>, state: &TaskState<'_>, secrets: &JobSecrets, should_run_on: bool) -> Self {
        let progress = TaskProgress::of(state, secrets);
        let is_usual = match progress {
            TaskProgress::Running => {
                task.is_sidecar() || (should_run_on && task.lifecycle_phase() == LifecyclePhase::Main)
            }
            TaskProgress::Pending { .. } => task.lifecycle_phase() == LifecyclePhase::Poststop,
            TaskProgress::Succeeded => !should_run_on,
            TaskProgress::Stopped { .. } => task.is_sidecar(),
            TaskProgress::Failed(_) | TaskProgress::Ended { .. } => false,
        };
        let noun = match task.hook() {
            _ if task.is_sidecar() => "sidecar".to_owned(),
            Some(hook) => format!("{hook} task"),
            None if task.is_leader() => "leader task".to_owned(),
            None => "task".to_owned(),
        };
        let kind = if progress == TaskProgress::Running { "Started" } else { "Terminated" };
        let at =
            Mark::at(Index(0), state.events.iter().rfind(|event| event.kind == kind).map_or(0, |event| event.time));
        let name = format!("{noun} {}", task.name());
        TaskFact { name, progress, at, memory: task.memory(), is_main: task.hook().is_none(), is_usual }
    }

    fn words(&self, now: Mark) -> String {
        let name = &self.name;
        let at = timed("at", self.at, now);
        let quoted = |event: &Option<String>| event.as_ref().map(|text| format!(" (\"{text}\")")).unwrap_or_default();
        match &self.progress {
            TaskProgress::Running if self.is_usual || self.at.time.is_none() => format!("{name} runs"),
            TaskProgress::Running => format!("{name} has been running{}", timed("since", self.at, now)),
            TaskProgress::Pending { last_event } => format!("{name} waits to start{}", quoted(last_event)),
            TaskProgress::Succeeded => format!("{name} ended with exit code 0{at}"),
            TaskProgress::Failed(kill @ TaskIssue::OutOfMemory) => {
                format!("{name} {} with {}{at}", kill.words(), self.memory)
            }
            TaskProgress::Failed(issue) => format!("{name} {}{at}", issue.words()),
            TaskProgress::Stopped { reason } => format!("{name} was stopped{at}{reason}"),
            TaskProgress::Ended { last_event } => format!("{name} has ended{}", quoted(last_event)),
        }
    }
}

impl TaskProgress {
    fn of(state: &TaskState<'_>, secrets: &JobSecrets) -> Self {
        let last_event = || {
            let event = state.events.last().filter(|event| event.kind != "Received" && !event.message.is_empty())?;
            Some(excerpt(&ClientMessage::of(event).without_secrets(secrets)).into_owned())
        };
        match state.status() {
            TaskStatus::Running => return TaskProgress::Running,
            TaskStatus::Dead => {}
            _ => return TaskProgress::Pending { last_event: last_event() },
        }
        // The first of these events in the last attempt shows who ended it.
        let start = state.events.iter().rposition(|event| ["Started", "Restarting"].contains(&&*event.kind));
        for event in state.events.iter().skip(start.unwrap_or(0)) {
            if event.kind != "Template"
                && let Some(error) = ClientMessage::of_issue(event)
            {
                return TaskProgress::Ended { last_event: Some(excerpt(&error.without_secrets(secrets)).into_owned()) };
            }
            return match &*event.kind {
                "Leader Task Dead" => TaskProgress::Stopped { reason: " because the leader task had ended" },
                "Sibling Task Failed" => TaskProgress::Stopped { reason: " because another task had failed" },
                "Main Tasks Dead" => TaskProgress::Stopped { reason: " because the main tasks had ended" },
                "Killing" => TaskProgress::Stopped { reason: "" },
                "Terminated" if TaskFailure::of_exit(event) == TaskFailure::CLEAN_EXIT => TaskProgress::Succeeded,
                "Terminated" => TaskProgress::Failed(TaskIssue::of_failure(&TaskFailure::of_exit(event), || None)),
                _ => continue,
            };
        }
        TaskProgress::Ended { last_event: last_event() }
    }
}
