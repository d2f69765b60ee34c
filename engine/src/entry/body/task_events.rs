//! What a client reports of an allocation's tasks: restarts and the last ten events of each (docs/nomad/fsm.md 7).
//!
//! The FSM does not look at them, so they are read only by who asks, from the allocation's value in
//! the entry ([`AllocBody::at`](super::alloc::AllocBody)).

use crate::entry::wire::{Pairs, Wire, WireText, wire_struct};
use crate::evidence::msgpack::{Reader, Result};

/// How many events a client keeps for a task; older ones are gone.
pub const RING: usize = 10;

wire_struct! {
    AllocTasks {
        tasks: Pairs<WireText<'a>, TaskState<'a>> = "TaskStates",
    }
    TaskState {
        /// `pending`, `running`, `dead`.
        state: WireText<'a> = "State",
        restarts: u64 = "Restarts",
        events: Vec<TaskEvent<'a>> = "Events",
    }
    TaskEvent {
        /// What happened, such as `Restart Signaled`.
        kind: WireText<'a> = "Type",
        /// The client's clock, unix nanoseconds.
        time: i64 = "Time",
        restart_reason: WireText<'a> = "RestartReason",
        /// The client's sentence about it, which can quote secrets.
        message: WireText<'a> = "DisplayMessage",
        exit_code: i64 = "ExitCode",
        signal: i64 = "Signal",
        fails_task: bool = "FailsTask",
        /// Nanoseconds until a restart.
        start_delay: i64 = "StartDelay",
        details: EventDetails<'a> = "Details",
    }
    EventDetails {
        restart_reason: WireText<'a> = "restart_reason",
        oom_killed: WireText<'a> = "oom_killed",
    }
}

impl TaskEvent<'_> {
    /// Why the task is restarted, from wherever the writer put it; empty where it does not say.
    pub fn reason(&self) -> &str {
        if self.restart_reason.is_empty() { &self.details.restart_reason } else { &self.restart_reason }
    }
}

/// Reads the task states of the allocation whose value stands at `at` of an entry's payload.
pub fn read(data: &[u8], at: u64) -> Result<AllocTasks<'_>> {
    let at = usize::try_from(at).unwrap_or(usize::MAX);
    AllocTasks::read(&mut Reader::at(data, at))
}
