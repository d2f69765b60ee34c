//! Distinguishes a task that exits with 0 by design from one that used to keep running, and now exits because of a
//! fault.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Mark;
use super::thresholds::{TRIAL_RUN, UNRELATED_FAILURES};

/// The exits with 0 after which a client has restarted a task, in one allocation and those that it replaces.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CleanExits {
    pub count: usize,
    pub last: Mark,
    /// The last run that was long enough to show that the task used to keep running.
    steady_run: Option<SignedDuration>,
}

impl CleanExits {
    /// Adds the exit that ended a run of the length `lasted`. `run_before` is the length of the last run that the task
    /// did not end by itself.
    pub(super) fn with(
        earlier: Option<Self>,
        lasted: SignedDuration,
        run_before: Option<SignedDuration>,
        at: Mark,
    ) -> Self {
        let this_run = (lasted >= UNRELATED_FAILURES).then_some(lasted);
        let run_before = run_before.filter(|run| *run >= TRIAL_RUN);
        let steady_run = [this_run, run_before].into_iter().flatten().max();
        CleanExits {
            count: earlier.map_or(0, |earlier| earlier.count) + 1,
            last: at,
            steady_run: steady_run.or(earlier.and_then(|earlier| earlier.steady_run)),
        }
    }

    /// Returns true if the task used to keep running, and now waits longer for each restart than it runs.
    pub(super) fn is_regression(self, lasted: SignedDuration, pause: SignedDuration) -> bool {
        pause > lasted && self.steady_run.is_some_and(|steady| steady > lasted.saturating_mul(3))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each run ends with an exit and a pause of 15 seconds. Returns true if the last exit is a failure.
    fn is_regression(run_before: Option<i64>, runs: &[i64]) -> bool {
        let seconds = SignedDuration::from_secs;
        let add = |earlier, run: &i64| {
            Some(CleanExits::with(earlier, seconds(*run), run_before.map(seconds), Mark::default()))
        };
        runs.iter().fold(None, add).unwrap().is_regression(seconds(*runs.last().unwrap()), seconds(15))
    }

    #[test]
    fn exits_are_failures_only_if_they_are_new_and_cost_most_of_the_time() {
        assert!(is_regression(Some(600), &[12]), "after an update");
        assert!(is_regression(None, &[7200, 12]), "after a long run");
        assert!(is_regression(None, &[300, 7200, 12]), "after an earlier exit");
        assert!(!is_regression(None, &[12, 12, 12]), "it has always done so");
        assert!(!is_regression(None, &[90, 5]), "its runs vary");
        assert!(!is_regression(Some(600), &[60, 60]), "it works most of the time");
    }
}
