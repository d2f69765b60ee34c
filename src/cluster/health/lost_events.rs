//! Decides whether a task can have worked before its oldest event.
//!
//! A client keeps ten events of a task, which three crashes fill. It also counts the restarts, so the events that
//! remain show how many runs are lost, and how much of the time since the placement those restarts have taken.

use jiff::SignedDuration;

use crate::entry::body::task_events::{TaskEvent, TaskState};

/// The lost attempts and the jitter of their delays are estimates. No more than this time is put down to them, so that
/// no long run can hide among many restarts.
const LONGEST_ESTIMATE: SignedDuration = SignedDuration::from_mins(5);

/// What a task did between the placement of its allocation and its oldest event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LostRuns {
    /// No run is missing from the events.
    None,
    /// The task was started, but its restarts leave no time for a steady run.
    Brief,
    /// There was enough time for a steady run.
    MaybeSteady,
}

impl LostRuns {
    /// `unseen` is the time from the placement to the oldest event, and `steady` is the length of a steady run.
    /// `is_suspect` says that the task had failed before, or that its allocation has never been healthy. Any other task
    /// is assumed to have run during all the time that its restart delays leave over.
    pub fn of(task: &TaskState<'_>, unseen: SignedDuration, steady: SignedDuration, is_suspect: bool) -> Self {
        if task.events.first().is_none_or(|oldest| oldest.kind == "Received") {
            // A client that has lost its state receives an allocation again.
            return if unseen > steady { LostRuns::MaybeSteady } else { LostRuns::None };
        }
        let restarts: Vec<_> = task.events.iter().filter(|event| event.kind == "Restarting").collect();
        let lost_restarts = task.restarts.saturating_sub(restarts.len() as u64);
        let mut kinds = task.events.iter().map(|event| &*event.kind);
        let first_start_or_end =
            kinds.find(|kind| ["Started", "Driver Failure", "Terminated", "Restarting"].contains(kind));
        if lost_restarts == 0 && matches!(first_start_or_end, Some("Started" | "Driver Failure")) {
            return LostRuns::None;
        }
        let explained = time_of_restarts(lost_restarts.try_into().unwrap_or(0), &restarts, steady, is_suspect);
        if unseen.saturating_sub(explained) < steady { LostRuns::Brief } else { LostRuns::MaybeSteady }
    }
}

/// Estimates how long `count` lost restarts took, from the `restarts` that remain. The result is zero unless the
/// attempts between those were brief.
fn time_of_restarts(
    count: i32,
    restarts: &[&TaskEvent<'_>],
    steady: SignedDuration,
    is_suspect: bool,
) -> SignedDuration {
    let attempts = restarts.iter().zip(restarts.iter().skip(1)).map(|(restart, next)| {
        SignedDuration::from_nanos(next.time.saturating_sub(restart.time).saturating_sub(restart.start_delay))
    });
    let attempt = attempts.max().unwrap_or_default();
    let delay = SignedDuration::from_nanos(restarts.iter().map(|restart| restart.start_delay).min().unwrap_or(0));
    if attempt >= steady {
        return SignedDuration::ZERO;
    }
    // A client adds up to a quarter to each delay.
    if !is_suspect {
        return delay.saturating_sub(delay / 5).saturating_mul(count);
    }
    let estimate = attempt.saturating_add(delay / 4).saturating_mul(count);
    delay.saturating_mul(count).saturating_add(estimate.min(LONGEST_ESTIMATE))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The events show `crashes` attempts that each failed at once, with a delay of 15 seconds after each.
    fn lost_runs(crashes: i64, restarts: u64, unseen: i64, is_suspect: bool) -> LostRuns {
        const DELAY: i64 = 15_000_000_000;
        let attempt = |number: i64| {
            ["Started", "Terminated", "Restarting"].map(|kind| TaskEvent {
                kind: kind.into(),
                time: number * DELAY,
                start_delay: DELAY,
                ..TaskEvent::default()
            })
        };
        let task = TaskState { restarts, events: (0..crashes).flat_map(attempt).collect(), ..TaskState::default() };
        LostRuns::of(&task, SignedDuration::from_secs(unseen), SignedDuration::from_secs(15), is_suspect)
    }

    #[test]
    fn a_slow_start_is_not_a_run() {
        assert_eq!(lost_runs(3, 3, 600, false), LostRuns::None);
    }

    #[test]
    fn only_time_that_the_restarts_leave_over_can_hide_a_steady_run() {
        assert_eq!(lost_runs(3, 13, 170, true), LostRuns::Brief);
        assert_eq!(lost_runs(3, 13, 170, false), LostRuns::MaybeSteady);
        assert_eq!(lost_runs(3, 13, 230, true), LostRuns::MaybeSteady);
        assert_eq!(lost_runs(3, 203, 3600, true), LostRuns::MaybeSteady);
    }
}
