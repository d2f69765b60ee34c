//! Finds a task that waits out the delay of its restart policy. Nomad ignores a request to restart such a task.

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;

use crate::model::{Alloc, TaskState};
use crate::settings::Period;

pub struct RestartDelay<'a> {
    alloc: &'a Alloc,
    task: &'a str,
    pub remaining: Duration,
}

impl<'a> RestartDelay<'a> {
    /// Returns the delay that ends last among the tasks of an allocation.
    pub fn of(alloc: &'a Alloc, now: Timestamp) -> Option<Self> {
        let delays = alloc.tasks().filter_map(|(task, state)| {
            let seconds = next_attempt(state)?.duration_since(now).as_secs();
            Some(RestartDelay { alloc, task, remaining: Duration::from_secs(seconds.try_into().ok()?) })
        });
        delays.filter(|delay| !delay.remaining.is_zero()).max_by_key(|delay| delay.remaining)
    }
}

/// Returns when a task that waits out its delay will start again.
fn next_attempt(task: &TaskState) -> Option<Timestamp> {
    let last = task.events.iter().flatten().rfind(|event| ["Restarting", "Started"].contains(&&*event.kind))?;
    let end = Timestamp::from_nanosecond(last.time.saturating_add(last.start_delay).into()).ok()?;
    (task.state == "pending" && last.start_delay > 0).then_some(end)
}

impl fmt::Display for RestartDelay<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let task = self.task;
        let alloc = self.alloc.short();
        let remaining = Period(self.remaining);
        write!(f, "task {task} of {alloc} waits out a restart delay for another {remaining}, ")?;
        write!(f, "which a restart in place does not shorten")
    }
}
