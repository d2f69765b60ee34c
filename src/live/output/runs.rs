//! Finds the runs of a task in its events. A *run* lasts from one start of the task to its exit. The events have the
//! times of the client's clock, as do the lines that the task prints.

use crate::cluster::health::stored::StoredValues;
use crate::doctor::{OutputSource, QuotedRun};
use crate::entry::body::task_events::{AllocTasks, TaskEvent};
use crate::fsm::row::Alloc;
use crate::support::task_output::RunPeriod;

/// Chooses the tasks that have crashed, or else those that have run.
pub(super) fn source_in(alloc: &Alloc, stored: &StoredValues<'_>) -> Option<OutputSource> {
    let value = stored.value(alloc.task_states);
    let mut tasks = value.read::<AllocTasks<'_>>().tasks.0;
    let has_crash = tasks.iter().any(|(_, task)| last_failure(&task.events).is_some());
    tasks.retain(|(_, task)| last_failure(&task.events).is_some() || (!has_crash && task.events.iter().any(is_start)));
    let tasks: Vec<_> = tasks.iter().take(OutputSource::MOST_TASKS).map(|(name, _)| name.to_string()).collect();
    let run = if has_crash { QuotedRun::LastFailed } else { QuotedRun::Newest };
    (!tasks.is_empty()).then(|| OutputSource { alloc: alloc.id.clone(), tasks, run })
}

/// Returns the time of the run that is to be quoted, in Unix seconds.
pub(super) fn period(stored: &StoredValues<'_>, alloc: &Alloc, task: &str, run: QuotedRun) -> Option<RunPeriod> {
    let value = stored.value(alloc.task_states);
    let tasks: AllocTasks<'_> = value.read();
    let (_, state) = tasks.tasks.0.iter().find(|(name, _)| **name == *task)?;
    period_in(&state.events, run)
}

fn period_in(events: &[TaskEvent<'_>], run: QuotedRun) -> Option<RunPeriod> {
    let second = |event: &TaskEvent<'_>| event.time / 1_000_000_000;
    let failure = if run == QuotedRun::LastFailed { last_failure(events) } else { None };
    let (earlier, later) = events.split_at(failure.unwrap_or(events.len()));
    let (before_start, since_start) = earlier.split_at(earlier.iter().rposition(is_start)?);
    // A task can print before its client notes the start, so its run begins when the one before it has ended.
    let after_previous = before_start.iter().rfind(|event| is_exit(event)).map_or(0, |exit| second(exit) + 1);
    let started = second(since_start.first()?);
    let end = if later.iter().any(is_start) { later.first().map(second) } else { None };
    Some(RunPeriod { start: after_previous.clamp(started - 60, started), end })
}

fn is_start(event: &TaskEvent<'_>) -> bool {
    event.kind == "Started"
}

fn is_exit(event: &TaskEvent<'_>) -> bool {
    event.kind == "Terminated"
}

/// Returns the position of the last exit with an error, unless the client was stopping the task anyway.
fn last_failure(events: &[TaskEvent<'_>]) -> Option<usize> {
    let before_stop = events.split(|event| event.kind == "Killing").next()?;
    before_stop.iter().rposition(|event| is_exit(event) && (event.exit_code != 0 || event.signal != 0))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::health::stored::read_at;

    #[test]
    fn the_last_failed_run_is_not_the_one_that_was_stopped() {
        let kinds = ["Started", "Terminated", "Started", "Terminated", "Started", "Killing", "Terminated"];
        let event = |(kind, step): (&str, i64)| json!({"Type": kind, "Time": step * 10_000_000_000, "ExitCode": 1});
        let bytes = rmp_serde::to_vec(&kinds.into_iter().zip(1..).map(event).collect::<Vec<_>>()).unwrap();
        let events: Vec<TaskEvent<'_>> = read_at(&bytes, 0);
        assert_eq!(period_in(&events, QuotedRun::LastFailed), Some(RunPeriod { start: 21, end: Some(40) }));
        assert_eq!(period_in(&events[..4], QuotedRun::LastFailed), Some(RunPeriod { start: 21, end: None }));
        assert_eq!(period_in(&events, QuotedRun::Newest), Some(RunPeriod { start: 41, end: None }));
    }
}
