//! What a client reports about the tasks of an allocation: each task's restarts and last ten events (docs/nomad/fsm.md
//! 7).
//!
//! The state machine does not use these fields. They are read on demand from the allocation's value in the entry
//! ([`AllocBody::at`](super::alloc::AllocBody)).

use crate::entry::wire::{Pairs, Wire, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result};

/// The number of events that a client keeps for a task. It drops older ones.
pub const RING: usize = 10;

wire_struct! {
    AllocTasks {
        tasks: Pairs<WireText<'a>, TaskState<'a>> = "TaskStates",
    }
    TaskState {
        /// `pending`, `running` or `dead`.
        state: WireText<'a> = "State",
        restarts: u64 = "Restarts",
        events: Vec<TaskEvent<'a>> = "Events",
    }
    TaskEvent {
        /// What happened, such as `Restart Signaled`.
        kind: WireText<'a> = "Type",
        /// The time by the client's clock, in Unix nanoseconds.
        time: i64 = "Time",
        restart_reason: WireText<'a> = "RestartReason",
        /// The client's description of the event, which can quote secrets.
        message: WireText<'a> = "DisplayMessage",
        exit_code: i64 = "ExitCode",
        signal: i64 = "Signal",
        fails_task: bool = "FailsTask",
        /// The delay until a restart, in nanoseconds.
        start_delay: i64 = "StartDelay",
        details: EventDetails<'a> = "Details",
    }
    EventDetails {
        restart_reason: WireText<'a> = "restart_reason",
        oom_killed: WireText<'a> = "oom_killed",
    }
}

impl TaskEvent<'_> {
    /// Returns the reason for a restart, which can be in either of two fields. It is empty if the event gives none.
    pub fn reason(&self) -> &str {
        if self.restart_reason.is_empty() { &self.details.restart_reason } else { &self.restart_reason }
    }
}

/// Reads the task states of the allocation whose value is at the offset `at` in an entry's payload.
pub fn read(data: &[u8], at: u64) -> Result<AllocTasks<'_>> {
    let at = usize::try_from(at).unwrap_or(usize::MAX);
    AllocTasks::read(&mut Reader::at(data, at))
}
