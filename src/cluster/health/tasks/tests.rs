//! Tests when the failures of a replacement continue those of its predecessor.

use super::*;
use crate::entry::body::task_events::TaskEvent;
use crate::rows::bodies::Body;
use crate::rows::{Bodies, RowError};

struct NoBodies;

impl Bodies for NoBodies {
    fn body(&self, _: Origin) -> Result<Body, RowError> {
        panic!("these tasks have no job")
    }
}

fn nanos(second: u32) -> i64 {
    (1_800_000_000 + i64::from(second)) * 1_000_000_000
}

fn mark(second: u32) -> Mark {
    Mark::at(Index(second.into()), nanos(second))
}

/// Reads a snapshot in which the task has lost the events of its first run, and has crashed at each of these seconds.
fn read_snapshot(task: &mut TrackedTask, placed: u32, crashes: &[u32]) {
    let events_of_crash = |&crash: &u32| {
        [("Started", crash - 1), ("Terminated", crash), ("Restarting", crash + 1)].map(|(kind, second)| TaskEvent {
            kind: kind.into(),
            time: nanos(second),
            exit_code: 1,
            ..TaskEvent::default()
        })
    };
    let events = crashes.iter().flat_map(events_of_crash);
    let state = TaskState {
        state: "pending".into(),
        restarts: crashes.len() as u64 + 1,
        events: events.collect(),
        ..TaskState::default()
    };
    let context = EventContext {
        at: mark(crashes.last().unwrap() + 1).as_upper_bound(),
        placed: mark(placed),
        was_never_healthy: false,
        version: 0,
        job: None,
        alloc_name: "web.app[0]",
        stored: &StoredValues::new(&NoBodies),
    };
    task.read(&state, context);
}

/// Returns, for each of two snapshots, whether a replacement's failures begin with those of its predecessor.
fn are_failures_joined(oldest_crash: u32) -> [bool; 2] {
    let mut predecessor = TrackedTask::named("app");
    read_snapshot(&mut predecessor, 1, &[5, 8]);
    let mut replacement = predecessor.for_replacement(Index(1), None, mark(20));
    let crashes = [oldest_crash, oldest_crash + 3, oldest_crash + 6];
    [2, 3].map(|seen| {
        read_snapshot(&mut replacement, 20, &crashes[..seen]);
        replacement.continue_failures(&predecessor);
        replacement.run.as_ref().unwrap().first.time == predecessor.run.as_ref().unwrap().first.time
    })
}

#[test]
fn both_snapshots_join_failures_across_a_brief_loss_of_events() {
    assert_eq!(are_failures_joined(25), [true, true]);
}

#[test]
fn neither_snapshot_joins_failures_across_a_possible_steady_run() {
    assert_eq!(are_failures_joined(600), [false, false]);
}
