//! Compares the life of an ACL token with the time that a restart needs.

use std::time::Duration;

use jiff::Timestamp;

use crate::model::elapsed;
use crate::record::Record;
use crate::settings::{BatchWait, Period};

pub struct TokenExpiry {
    pub time: Timestamp,
    /// The time until then, by the server's clock.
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

/// Returns the time that `--batch-wait` adds to the remaining batches.
pub fn time_between(batches: u32, record: &Record) -> Duration {
    let BatchWait::Fixed(Period(wait)) = record.settings.batch_wait else { return Duration::ZERO };
    let Some(later_batches) = batches.checked_sub(1) else { return Duration::ZERO };
    let before_first = match record.batch_ended {
        _ if !record.restarting.is_empty() => wait,
        Some(ended) => wait.saturating_sub(elapsed(ended)),
        None => Duration::ZERO,
    };
    wait.saturating_mul(later_batches).saturating_add(before_first)
}

/// Returns a clause to append to a sentence about the record's driver. It is empty unless its token has expired.
pub fn clause_about_driver(record: &Record) -> String {
    match record.token_expires {
        Some(time) if time <= Timestamp::now() => format!("; its token expired at {time:.0}"),
        _ => String::new(),
    }
}
