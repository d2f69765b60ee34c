//! The parts of task events that acts keep. A task issue is a task's failure, or its wait for a template. The secrets
//! of the job are hidden in every message.

use serde::{Deserialize, Serialize};

use super::job_secrets::JobSecrets;
use super::tasks::{ClientMessage, TaskFailure, TaskStep};
use crate::entry::body::task_events::TaskEvent;
use crate::rows::Row;

/// A task's failure, or its wait for a template.
///
/// A client's message is `None` if the job is unknown, because its secrets cannot be hidden then.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TaskIssue {
    Exit {
        code: i64,
        signal: i64,
    },
    OutOfMemory,
    /// The task was gone when its client started again, as after a reboot.
    NotRestored,
    Killed {
        message: Option<String>,
    },
    /// The task could not start. `step` is the type of the event, in lower case.
    NotStarted {
        step: String,
        message: Option<String>,
    },
    WaitsForTemplate {
        message: Option<String>,
    },
}

impl TaskIssue {
    /// Converts a failure. `secrets` is called only if the failure has a message.
    pub fn of_failure(failure: &TaskFailure, secrets: impl FnOnce() -> Option<JobSecrets>) -> Self {
        match failure {
            &TaskFailure::Exit { code, signal } => TaskIssue::Exit { code, signal },
            TaskFailure::OutOfMemory => TaskIssue::OutOfMemory,
            TaskFailure::NotRestored => TaskIssue::NotRestored,
            TaskFailure::Killed(message) => TaskIssue::Killed { message: quoted(message, secrets()) },
            TaskFailure::Start { step, message } => {
                TaskIssue::NotStarted { step: step.clone(), message: quoted(message, secrets()) }
            }
        }
    }

    pub fn message_mut(&mut self) -> Option<&mut String> {
        match self {
            TaskIssue::Exit { .. } | TaskIssue::OutOfMemory | TaskIssue::NotRestored => None,
            TaskIssue::Killed { message }
            | TaskIssue::NotStarted { message, .. }
            | TaskIssue::WaitsForTemplate { message } => message.as_mut(),
        }
    }

    pub fn of_step(step: &TaskStep, secrets: impl FnOnce() -> Option<JobSecrets>) -> Option<Self> {
        match step {
            TaskStep::Failed(failure) => Some(TaskIssue::of_failure(failure, secrets)),
            TaskStep::Waiting(message) => Some(TaskIssue::WaitsForTemplate { message: quoted(message, secrets()) }),
            _ => None,
        }
    }
}

/// Returns the message without the job's secrets, or `None` if those are unknown.
pub(super) fn quoted(message: &ClientMessage, secrets: Option<JobSecrets>) -> Option<String> {
    Some(message.without_secrets(&secrets?))
}

/// How a task ended, unless it exited with 0.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BadExit {
    OutOfMemory,
    Code(i64),
    Signal(i64),
}

impl BadExit {
    pub fn of(event: &TaskEvent<'_>) -> Option<Self> {
        match (event.details.oom_killed.as_ref(), event.signal, event.exit_code) {
            ("true", ..) => Some(BadExit::OutOfMemory),
            (_, 0, 0) => None,
            (_, 0, code) => Some(BadExit::Code(code)),
            (_, signal, _) => Some(BadExit::Signal(signal)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskEventFacts {
    /// The type of the event, such as `Driver Failure`.
    pub kind: String,
    pub exit: Option<BadExit>,
    /// The client's message, if the event says why the task does not start.
    pub message: Option<String>,
}

impl TaskEventFacts {
    pub fn of(event: &TaskEvent<'_>, job: Option<&Row>) -> Self {
        let message = ClientMessage::of_issue(event).and_then(|message| quoted(&message, job.map(JobSecrets::of)));
        TaskEventFacts { kind: event.kind.to_string(), exit: BadExit::of(event), message }
    }
}

/// The task that made its allocation fail, and the event with the reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FailedTask {
    pub task: String,
    pub event: TaskEventFacts,
}
