//! Converts the times of a task's events from its client's clock to the servers' clock.
//!
//! No event happens before its allocation was placed, or after the servers heard of it. A clock is assumed to be right
//! unless it breaks one of these bounds, and is then corrected by the least amount that satisfies them. A late report
//! breaks neither.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::thresholds::CLOCK_TOLERANCE;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct ClientClock {
    /// The nanoseconds by which the client is behind the servers.
    lag: i64,
}

impl ClientClock {
    /// Learns from a report that has new events. `oldest` and `newest` are the client's times of its events.
    pub fn observe(&mut self, oldest: i64, newest: i64, placed: Mark, reported: Mark) {
        // Each report shows anew whether the client's clock is ahead, so a negative lag is forgotten. Only the first
        // events show that it is behind, so a positive lag is kept.
        let mut lag = self.lag.max(0);
        if let Some(placed) = placed.nanos() {
            lag = lag.max(placed.saturating_sub(oldest));
        }
        if let Some(reported) = reported.nanos() {
            lag = lag.min(reported.saturating_sub(newest));
        }
        self.lag = if i128::from(lag).abs() < CLOCK_TOLERANCE.as_nanos() { 0 } else { lag };
    }

    pub fn server_time(self, client_time: i64) -> i64 {
        client_time.saturating_add(self.lag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Index;

    /// Returns the lag in seconds after reports of an allocation that was placed at second 1000. Each report has the
    /// times of its oldest event, of its newest event and of its arrival.
    fn lag_after(reports: &[[i64; 3]]) -> i64 {
        const SECOND: i64 = 1_000_000_000;
        let mut clock = ClientClock::default();
        for report in reports {
            let [oldest, newest, arrival] = report.map(|seconds| seconds * SECOND);
            clock.observe(oldest, newest, Mark::at(Index(1), 1000 * SECOND), Mark::at(Index(2), arrival));
        }
        clock.server_time(0) / SECOND
    }

    #[test]
    fn a_wrong_clock_is_corrected() {
        assert_eq!(lag_after(&[[1300, 1350, 1050]]), -300);
        assert_eq!(lag_after(&[[700, 750, 1050]]), 300);
        assert_eq!(lag_after(&[[700, 750, 1050], [2000, 2100, 2400]]), 300, "the first events are gone");
    }

    #[test]
    fn a_right_clock_is_left_alone() {
        assert_eq!(lag_after(&[[1000, 1050, 1350]]), 0, "the report came late");
        assert_eq!(lag_after(&[[1300, 1350, 1050], [1300, 1100, 1100]]), 0, "the clock was set back");
        assert_eq!(lag_after(&[[700, 750, 1050], [700, 1100, 1100]]), 0, "the clock was set forward");
    }
}
