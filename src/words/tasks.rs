//! The words for what happened to a task.

use super::colon;
use crate::acts::TaskTrouble;
use crate::acts::trouble::{BadExit, FailedTask, TaskEventFacts, Trouble};

impl Trouble {
    /// What follows "task main".
    pub(crate) fn words(&self) -> String {
        trouble(self)
    }
}

pub(super) fn task_trouble(TaskTrouble { task, what }: &TaskTrouble) -> String {
    format!("task {task} {}", trouble(what))
}

fn trouble(trouble: &Trouble) -> String {
    match trouble {
        Trouble::Exit { code, signal: 0 } => format!("ended with exit code {code}"),
        Trouble::Exit { code, signal } => format!("was killed by signal {signal} (exit code {code})"),
        Trouble::OutOfMemory => "ran out of memory (OOM kill)".to_owned(),
        Trouble::Killed { message } => format!("was stopped by its client{}", colon(message.as_deref())),
        Trouble::NotStarted { step, message } => format!("did not start: {step}{}", colon(message.as_deref())),
        Trouble::WaitsForTemplate { message } => format!("waits for a template{}", colon(message.as_deref())),
    }
}

pub(super) fn task_event(TaskEventFacts { kind, exit, message }: &TaskEventFacts) -> String {
    kind.to_lowercase() + &exit.map_or_else(|| colon(message.as_deref()), |exit| format!(", {}", bad_exit(exit)))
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
