//! Compares the lifetime of an ACL token with the time that a restart needs.

use std::time::Duration;

use jiff::Timestamp;

use crate::lookup::StoredRecord;
use crate::record::Record;
use crate::settings::{BatchWait, Period};
use crate::source::Moment;

pub struct TokenExpiry {
    pub time: Timestamp,
    /// The time until the token expires, by the server's clock.
    pub remaining: Duration,
}

impl TokenExpiry {
    pub fn warning(&self, needed: Duration) -> Option<String> {
        if self.remaining > needed {
            return None;
        }
        let [remaining, needed] = [self.remaining, needed].map(|time| Period(Duration::from_secs(time.as_secs())));
        Some(format!(
            "the token expires in {remaining}, at {:.0}, but the restart needs at least {needed}; use a token that \
             lives longer",
            self.time
        ))
    }
}

/// The time that a group's remaining batches take if their tasks start at once.
pub struct GroupTime {
    /// The first batch does not begin until the driver has watched the job for this long.
    pub watch: Duration,
    pub batches: u32,
    pub per_batch: Duration,
}

/// Returns the shortest time in which the batch under way and then these groups can be restarted.
pub fn shortest_time(groups: &[GroupTime], record: &Record, now: Moment) -> Duration {
    let wait = match record.settings.batch_wait {
        BatchWait::Fixed(Period(wait)) => wait,
        BatchWait::Ask => Duration::ZERO,
    };
    let mut time = Duration::ZERO;
    let mut next_wait = Duration::ZERO;
    if !record.restarting.is_empty() {
        // A new driver has to see for itself that the batch under way stays up.
        time = record.settings.min_healthy_time.0;
        next_wait = wait;
    } else if let Some(ended) = record.batch_ended {
        next_wait = wait.saturating_sub(now.since(ended));
    }
    for group in groups {
        for _ in 0..group.batches {
            time = time.saturating_add(next_wait).max(group.watch).saturating_add(group.per_batch);
            next_wait = wait;
        }
    }
    time
}

/// Returns a clause to append to a sentence about the record's driver. It is empty unless an expiry stopped the driver.
pub fn clause_about_driver(stored: &StoredRecord) -> String {
    stored.fatal_expiry().map(|time| format!("; its token expired at {time:.0}")).unwrap_or_default()
}
