//! Describes what happened to a task: its failures, waits, restarts and kills.

use super::colon;
use crate::cluster::acts::issue::{BadExit, FailedTask, TaskEventFacts, TaskIssue};
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::acts::{ReportedIssue, TaskMessage, TaskRestart, VariableWrite};

impl TaskIssue {
    /// Returns the text that follows the task's name, such as `ended with exit code 1`.
    pub(crate) fn words(&self) -> String {
        issue(self)
    }
}

pub(super) fn task_issue(ReportedIssue { task, what, is_last_repeat }: &ReportedIssue) -> String {
    let outlook = if *is_last_repeat { "; it is not restarted again" } else { "" };
    format!("task {task} {}{outlook}", issue(what))
}

pub(super) fn task_restart(TaskRestart { task, reason, issue: failure, after }: &TaskRestart) -> String {
    let because = match (reason, failure) {
        (Some(RestartReason::Crash), Some(failure)) => return format!("task {task} {}; it restarts", issue(failure)),
        (Some(reason), _) => format!(" because {}", reason.words()),
        (None, _) => "; the event with the reason is gone".to_owned(),
    };
    let check = match failure {
        Some(TaskIssue::Killed { message: Some(message) }) => Some(message.trim_start_matches("healthcheck: ")),
        _ => None,
    };
    format!("task {task} restarts{because}{}{}", colon(check), after.as_ref().map(after_write).unwrap_or_default())
}

fn after_write(VariableWrite { path, by, index, is_deletion }: &VariableWrite) -> String {
    let write = match (by, is_deletion) {
        (Some(by), false) => format!("{by} wrote variable {path}"),
        (Some(by), true) => format!("{by} deleted variable {path}"),
        (None, false) => format!("variable {path} was written"),
        (None, true) => format!("variable {path} was deleted"),
    };
    format!(", after {write} at entry {index}")
}

pub(super) fn task_kill(TaskMessage { task, message }: &TaskMessage) -> String {
    format!("task {task} is being stopped{}", colon(message.as_deref()))
}

pub(super) fn unhealthy(TaskMessage { task, message }: &TaskMessage) -> String {
    format!("task {task} is reported as unhealthy{}", colon(message.as_deref()))
}

fn issue(issue: &TaskIssue) -> String {
    match issue {
        TaskIssue::Exit { code, signal: 0 } => format!("ended with exit code {code}"),
        TaskIssue::Exit { code, signal } => format!("was killed by signal {signal} (exit code {code})"),
        TaskIssue::OutOfMemory => "ran out of memory (OOM kill)".to_owned(),
        TaskIssue::NotRestored => "was gone when its client started again, as after a reboot".to_owned(),
        TaskIssue::Killed { message } => format!("was stopped by its client{}", colon(message.as_deref())),
        TaskIssue::NotStarted { step, message } => format!("did not start: {step}{}", colon(message.as_deref())),
        TaskIssue::WaitsForTemplate { message } => format!("waits for a template{}", colon(message.as_deref())),
    }
}

pub(super) fn task_event(TaskEventFacts { kind, exit, message }: &TaskEventFacts) -> String {
    let detail = match exit {
        Some(exit) => format!(", {}", bad_exit(*exit)),
        None => colon(message.as_deref()),
    };
    kind.to_lowercase() + &detail
}

pub(super) fn failed_task(FailedTask { task, event }: &FailedTask) -> String {
    format!("task {task}, {}", event.exit.map_or_else(|| event.kind.to_lowercase(), bad_exit))
}

fn bad_exit(exit: BadExit) -> String {
    match exit {
        BadExit::OutOfMemory => "out of memory".to_owned(),
        BadExit::Code(code) => format!("exit code {code}"),
        BadExit::Signal(signal) => format!("signal {signal}"),
    }
}
