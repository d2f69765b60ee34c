//! Counts how often the runs of a periodic or parameterized job fail, in the order in which they end.
//!
//! Some jobs always have failures, so two things are kept apart. The *usual rate* of failures comes from a few hundred
//! runs, and shows whether the current *streak* of failures in a row is chance. The outcomes of the last 32 runs show
//! whether most runs fail, although a success now and then ends each streak.

use serde::{Deserialize, Serialize};

use crate::types::Index;

/// The usual rate of failures follows about this many runs.
const REMEMBERED_RUNS: u32 = 400;
/// A job whose runs mostly failed has recovered after this many successes in a row.
pub(crate) const SUCCESSES_TO_RECOVER: u32 = 6;
/// A streak that has ended counts as at most this many recent failures, so that a repaired job starts afresh.
const LONGEST_REMEMBERED_STREAK: u32 = 5;
/// Failures in a row are unusual if the usual rate makes them less likely than this.
const UNUSUAL_CHANCE: f64 = 0.001;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct RunTally {
    /// The runs that have failed since the last success.
    pub streak: u32,
    /// Most of the recent runs failed, although some succeeded between them.
    pub is_mostly_failing: bool,
    /// The runs up to the last success, from which the usual rate is computed.
    ended: u32,
    /// The failures among the `ended` runs.
    failed: u32,
    /// Each recent run has a bit that is set if it failed. The newest run has the lowest bit.
    recent: u32,
    last_counted: Index,
}

impl RunTally {
    /// Counts the run that the entry `launch` began, unless it was the last to be counted and had the same outcome.
    pub(super) fn count(&mut self, launch: Index, has_failed: bool) {
        let last_has_failed = self.streak > 0;
        if self.last_counted == launch && has_failed == last_has_failed {
            return;
        }
        self.last_counted = launch;
        self.recent = self.recent << 1 | u32::from(has_failed);
        if has_failed {
            self.count_failure();
        } else {
            self.count_success();
        }
    }

    fn count_failure(&mut self) {
        self.streak = self.streak.saturating_add(1);
        // Each streak has one failure whose predecessor is not a failure.
        let streaks = (self.recent & !(self.recent >> 1)).count_ones();
        self.is_mostly_failing |= streaks > 2 && self.have_most_failed();
    }

    fn count_success(&mut self) {
        // The failures of an outage must not make the next outage look usual, so an unusual streak counts as one.
        if !self.is_mostly_failing {
            let failures = if self.chance_of_streak() < UNUSUAL_CHANCE { 1 } else { self.streak };
            self.failed += failures;
            self.ended += failures + 1;
            if self.streak > LONGEST_REMEMBERED_STREAK {
                // The bits become the runs before the streak, the shortened streak, and this success.
                let older = self.recent.checked_shr(self.streak.saturating_add(1)).unwrap_or(0);
                let shortened_streak = (1 << LONGEST_REMEMBERED_STREAK) - 1;
                self.recent = (older << LONGEST_REMEMBERED_STREAK | shortened_streak) << 1;
            }
        } else if self.recent.trailing_zeros() >= SUCCESSES_TO_RECOVER {
            self.is_mostly_failing = false;
            self.recent = 0;
        }
        self.streak = 0;

        if self.ended > REMEMBERED_RUNS {
            self.ended /= 2;
            self.failed /= 2;
        }
    }

    fn failures_in_last(self, runs: u32) -> u32 {
        (self.recent << (u32::BITS - runs)).count_ones()
    }

    /// Returns true if three quarters of the last 16 runs failed and few before them did, or two thirds of the last 32.
    fn have_most_failed(self) -> bool {
        let newer = self.failures_in_last(16);
        let older = self.failures_in_last(32) - newer;
        (newer >= 12 && older <= 3) || newer + older >= 22
    }

    /// Returns how likely the current streak is at the usual rate. A few successes say little, so the estimate starts
    /// from two failures in six runs. It is never usual that most runs fail.
    pub fn chance_of_streak(self) -> f64 {
        let rate = f64::from(self.failed + 2) / f64::from(self.ended + 6);
        rate.min(0.5).powf(self.streak.into())
    }

    /// Returns true if runs have failed before, and the newest failures are no worse than those.
    pub fn fails_as_usual(self) -> bool {
        let most_succeed = 2 * self.failed <= self.ended + 2 && self.failures_in_last(16) < 10;
        self.failed > 0 && most_succeed && !self.is_mostly_failing && self.chance_of_streak() >= UNUSUAL_CHANCE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts a failure for each `x`, and a success for each other character.
    fn tally(runs: &str) -> RunTally {
        let mut tally = RunTally::default();
        for (launch, run) in (1..).zip(runs.chars()) {
            tally.count(Index(launch), run == 'x');
        }
        tally
    }

    #[test]
    fn a_streak_is_measured_against_the_usual_rate() {
        assert!(tally(&("x....".repeat(20) + "xxx")).fails_as_usual());
        assert!(!tally(&("x....".repeat(20) + "xxxxx")).fails_as_usual());
        assert!(!tally(&format!("x{}xxx", ".".repeat(99))).fails_as_usual());
    }

    #[test]
    fn an_outage_does_not_become_the_usual_rate() {
        let runs = format!("{0}{1}{0}xxx", ".".repeat(40), "x".repeat(200));
        assert!(!tally(&runs).fails_as_usual());
    }

    #[test]
    fn usual_failures_after_a_repair_are_no_new_outage() {
        for runs in ["x".repeat(30) + "..x..x", "xxxxx.".repeat(8) + ".....x.x"] {
            assert!(!tally(&runs).is_mostly_failing, "{runs}");
        }
    }

    #[test]
    fn rare_successes_do_not_hide_that_most_runs_fail() {
        let runs = "xxx.".repeat(10);
        assert!(tally(&runs).is_mostly_failing);
        assert!(tally(&(".".repeat(16) + &"xxx.".repeat(4))).is_mostly_failing);
        assert!(!tally(&(runs + ".....")).is_mostly_failing);
        assert!(!tally(&("x".repeat(40) + ".")).is_mostly_failing);
    }
}
