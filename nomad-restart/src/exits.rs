//! Reads from a task's events why its processes have ended. `tests/recordings/checks` has the real sequences.
//!
//! Nomad keeps only the last ten events of a task. All times come from the clock of the allocation's node.

use jiff::Timestamp;

use crate::model::{TaskEvent, TaskState};

const SIGNAL: &str = "Restart Signaled";
/// After an event of these kinds, the client itself ends the process.
const EXIT_REQUESTS: [&str; 2] = [SIGNAL, "Killing"];
/// The reason of a signal begins with this word if `check_restart` has sent it.
const CHECK_RESTART: &str = "healthcheck:";

impl TaskEvent {
    pub fn timestamp(&self) -> Option<Timestamp> {
        Timestamp::from_nanosecond(self.time.into()).ok()
    }

    /// Every event counts as later than `None`.
    fn is_after(&self, time: Option<Timestamp>) -> bool {
        let Some(time) = time else { return true };
        self.timestamp().is_some_and(|event_time| event_time > time)
    }
}

impl TaskState {
    /// Returns the requests to restart the task that came after `time`, oldest first.
    pub fn signals_after(&self, time: Option<Timestamp>) -> impl Iterator<Item = &TaskEvent> {
        self.events.iter().flatten().filter(move |event| event.kind == SIGNAL && event.is_after(time))
    }

    /// Returns true if the task's present process has been told to restart.
    pub fn is_signalled(&self) -> bool {
        self.signals_after(self.started_at).next().is_some()
    }

    /// Returns true if Nomad has restarted the task after `time` because a check failed.
    pub fn has_check_restart_after(&self, time: Option<Timestamp>) -> bool {
        self.signals_after(time).any(|signal| signal.restart_reason.starts_with(CHECK_RESTART))
    }

    /// Returns true if a process has exited after `time` although nobody requested that. The exit of a task that has
    /// done its work does not count, because no restart follows it.
    pub fn has_crash_after(&self, time: Option<Timestamp>) -> bool {
        let events = self.events.as_deref().unwrap_or_default();
        // If the first event is an exit, its request may be among the events that Nomad has dropped.
        let mut is_requested = events.first().is_some_and(|first| first.kind == "Terminated");
        let mut has_exited = false;
        for event in events {
            match &*event.kind {
                kind if EXIT_REQUESTS.contains(&kind) => {
                    is_requested = true;
                    has_exited = false;
                }
                "Started" => is_requested = false,
                "Terminated" => has_exited = !is_requested && event.is_after(time),
                "Restarting" if has_exited => return true,
                _ => {}
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_str, from_value, json};

    use super::*;

    /// Returns the task's state after each step of a recording.
    fn recorded(recording: &str) -> Vec<TaskState> {
        let lines = recording.lines().map(|line| from_str::<Value>(line).unwrap());
        lines.filter_map(|line| from_value(line.get("task")?.clone()).ok()).collect()
    }

    #[test]
    fn only_an_exit_that_nobody_requested_is_a_crash() {
        let states = recorded(include_str!("../tests/recordings/checks/nomad.ndjson"));
        let crashes: Vec<bool> = states.iter().map(|task| task.has_crash_after(None)).collect();
        assert_eq!(crashes, [false, false, false, false, true]);
        let last = states.last().unwrap();
        assert!(!last.has_crash_after(last.started_at));
        assert!(!last.has_check_restart_after(None));
    }

    #[test]
    fn a_restart_for_a_failed_check_is_recognized() {
        let states = recorded(include_str!("../tests/recordings/checks/check-restart.ndjson"));
        assert!(states[1].has_check_restart_after(states[0].started_at));
        assert!(!states[1].has_crash_after(None));
    }

    #[test]
    fn a_finished_task_that_runs_again_has_not_crashed() {
        let events = ["Started", "Terminated", SIGNAL, "Restarting", "Started"].map(|kind| json!({ "Type": kind }));
        assert!(!from_value::<TaskState>(json!({ "Events": events })).unwrap().has_crash_after(None));
    }
}
