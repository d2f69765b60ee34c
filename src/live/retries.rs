//! Decides whether a failed request is sent again. All requests of one reading share a budget of retries, so that a
//! struggling cluster gets little extra load.

use std::time::{Duration, Instant};

use super::failure::{LiveError, RequestFailure};

const PAUSES: [Duration; 5] = [millis(100), millis(300), millis(700), millis(1500), millis(3000)];

/// The budget begins with this many retries, and successes add to it.
const FIRST_RETRIES: usize = 64;
const SUCCESSES_PER_RETRY: usize = 4;

/// Nothing more is sent once every request has failed for this long, or once this many have timed out.
const LONGEST_OUTAGE: Duration = Duration::from_secs(30);
const MAX_TIMEOUTS: usize = 48;

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RetryPolicy {
    /// The pauses between attempts add up to more than a leader election takes.
    Patient,
    /// Another reading will follow, or the answer is optional, so only a brief fault is worth waiting for.
    Polling,
    /// The request is for a client or for Consul. It is retried only after a fault on the way there, and never after
    /// their silence or their error.
    Forwarded,
}

impl RetryPolicy {
    /// Returns the pause before the next attempt, or `None` if there is to be none.
    pub fn pause_after(self, error: &LiveError, retries: usize) -> Option<Duration> {
        let max_retries = match (self, error.failure()?) {
            // A server has already waited for a leader before it says that there is none.
            _ if !error.is_temporary() || error.is_no_leader() || error.is_no_path() => 0,
            (_, RequestFailure::Empty | RequestFailure::Endless) => 0,
            (RetryPolicy::Forwarded, RequestFailure::Refused { status: 500 | 504, .. }) => 0,
            (RetryPolicy::Forwarded, _) if error.is_timeout() => 0,
            (RetryPolicy::Polling, _) => 2,
            (RetryPolicy::Forwarded, RequestFailure::Unreachable { .. }) => 1,
            (_, RequestFailure::Truncated | RequestFailure::Dropped(_)) => 3,
            (_, RequestFailure::Refused { status: 500, .. }) => 4,
            _ => PAUSES.len(),
        };
        if retries < max_retries { PAUSES.get(retries).copied() } else { None }
    }
}

#[derive(Default)]
pub(super) struct RetryBudget {
    successes: usize,
    retries: usize,
    timeouts: usize,
    /// The time of the first failure since the last success.
    failing_since: Option<Instant>,
    is_given_up: bool,
}

impl RetryBudget {
    pub fn note_success(&mut self) {
        self.successes += 1;
        self.failing_since = None;
    }

    pub fn note_failure(&mut self, is_timeout: bool, now: Instant) {
        self.timeouts += usize::from(is_timeout);
        let outage = now.saturating_duration_since(*self.failing_since.get_or_insert(now));
        self.is_given_up |= outage >= LONGEST_OUTAGE || self.timeouts >= MAX_TIMEOUTS;
    }

    pub fn is_given_up(&self) -> bool {
        self.is_given_up
    }

    /// Returns false if no retry is left.
    pub fn take_retry(&mut self) -> bool {
        let is_left = !self.is_given_up && self.retries < FIRST_RETRIES + self.successes / SUCCESSES_PER_RETRY;
        self.retries += usize::from(is_left);
        is_left
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_successes_renew_the_budget() {
        let mut budget = RetryBudget::default();
        assert!((0..FIRST_RETRIES).all(|_| budget.take_retry()) && !budget.take_retry());
        for _ in 0..SUCCESSES_PER_RETRY {
            budget.note_success();
        }
        assert!(budget.take_retry() && !budget.take_retry());
    }

    #[test]
    fn only_an_unbroken_outage_ends_the_reading() {
        let mut budget = RetryBudget::default();
        let start = Instant::now();
        budget.note_failure(false, start);
        budget.note_success();
        budget.note_failure(false, start + LONGEST_OUTAGE);
        assert!(!budget.is_given_up());
        budget.note_failure(false, start + 2 * LONGEST_OUTAGE);
        assert!(budget.is_given_up() && !budget.take_retry());
    }
}
