//! The state and the events of a task, and the failures and restarts that they show.

use serde::{Deserialize, Serialize};

/// The name of the main task in every group.
pub const MAIN_TASK: &str = "app";

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct TaskState {
    pub state: String,
    pub failed: bool,
    pub restarts: usize,
    pub started_at: Option<String>,
    pub finished_at: Option<String>,
    pub last_restart: Option<String>,
    /// The last ten.
    pub events: Vec<TaskEvent>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct TaskEvent {
    #[serde(rename = "Type")]
    pub kind: String,
    pub time: i64,
    pub exit_code: i64,
    pub signal: i64,
    pub fails_task: bool,
    pub restart_reason: String,
    pub kill_reason: String,
    pub display_message: String,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RestartCause {
    Request,
    Template,
    Failure,
    /// An exit with 0, or a cause that has dropped off the list of events.
    Other,
}

impl TaskEvent {
    /// Whether the task, or its allocation, can begin or cease to run with this event.
    pub fn changes_state(&self) -> bool {
        !["Received", "Task Setup", "Template", "Signaling", "Alloc Unhealthy"].contains(&self.kind.as_str())
    }
}

impl TaskState {
    pub fn first_start_after(&self, time: i64) -> Option<i64> {
        self.events.iter().find(|event| event.kind == "Started" && event.time > time).map(|event| event.time)
    }

    pub fn has_event(&self, kind: &str) -> bool {
        self.events.iter().any(|event| event.kind == kind)
    }

    /// An exit after a requested stop or restart does not count as a failure, whatever its code.
    pub fn failure_events(&self) -> Vec<&TaskEvent> {
        let mut failures = Vec::new();
        let mut is_requested = false;
        for (position, event) in self.events.iter().enumerate() {
            let is_failure = match event.kind.as_str() {
                // The request may have been the event that dropped off the list.
                "Terminated" => event.exit_code != 0 && !is_requested && (position > 0 || self.events.len() < 10),
                "Restart Signaled" => event.display_message.contains("unhealthy"),
                "Driver Failure" | "Setup Failure" | "Failed Validation" => true,
                _ => event.fails_task && event.kind != "Not Restarting",
            };
            failures.extend(is_failure.then_some(event));
            match event.kind.as_str() {
                "Killing" | "Restart Signaled" => is_requested = true,
                "Started" => is_requested = false,
                _ => {}
            }
        }
        failures
    }

    /// When the task failed.
    pub fn failures(&self) -> Vec<i64> {
        self.failure_events().iter().map(|event| event.time).collect()
    }

    /// When the client decided to restart the task, and why.
    pub fn restart_events(&self) -> Vec<(i64, RestartCause)> {
        let failures = self.failures();
        let mut restarts = Vec::new();
        let mut cause = RestartCause::Other;
        for event in &self.events {
            match event.kind.as_str() {
                "Restarting" => restarts.push((event.time, std::mem::replace(&mut cause, RestartCause::Other))),
                "Restart Signaled" if event.display_message.starts_with("Template") => cause = RestartCause::Template,
                "Restart Signaled" if event.display_message.starts_with("User") => cause = RestartCause::Request,
                _ if failures.contains(&event.time) => cause = RestartCause::Failure,
                _ => {}
            }
        }
        restarts
    }
}
