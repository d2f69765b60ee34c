//! Lengths of time, in words.

use crate::cluster::words::counted;
use crate::doctor::{Mark, ViewPeriod};

pub(super) const SECOND: i64 = 1_000_000_000;

/// A length of time. If the evidence has only a part of it, the whole can be longer.
#[derive(Clone, Copy, Default)]
pub(super) struct ReportLength {
    pub nanos: i64,
    pub is_partial: bool,
}

impl ReportLength {
    pub fn between(since: Mark, end: Mark) -> Self {
        let nanos = end.since(since);
        ReportLength { nanos: nanos.unwrap_or_default().max(0), is_partial: since.or_earlier || nanos.is_none() }
    }

    pub fn plus(self, other: Self) -> Self {
        ReportLength { nanos: self.nanos.saturating_add(other.nanos), is_partial: self.is_partial || other.is_partial }
    }

    fn is_unknown(self) -> bool {
        self.is_partial && self.nanos < SECOND
    }

    /// Returns words such as `3 min 11 s`, `at least 3 min` or `unknown`.
    pub fn words(self) -> String {
        if self.is_unknown() {
            return "unknown".to_owned();
        }
        let length = two_units(self.nanos / SECOND);
        if self.is_partial { format!("at least {length}") } else { length }
    }

    /// Returns the length after a preposition, as in ` for 3 min 11 s`, or an empty string if the length is unknown.
    pub fn after(self, preposition: &str) -> String {
        if self.is_unknown() { String::new() } else { format!(" {preposition} {}", self.words()) }
    }
}

/// Returns the two largest units of a length, as in `3 min 11 s`. Every table of a report uses this format.
pub(super) fn two_units(seconds: i64) -> String {
    let (larger, rest, unit) = match seconds {
        ..1 => return "under 1 s".to_owned(),
        1..60 => return format!("{seconds} s"),
        60..3600 => (format!("{} min", seconds / 60), seconds % 60, "s"),
        3600..86_400 => (format!("{} h", seconds / 3600), seconds / 60 % 60, "min"),
        _ => (counted(seconds / 86_400, "day"), seconds / 3600 % 24, "h"),
    };
    if rest == 0 { larger } else { format!("{larger} {rest} {unit}") }
}

/// Returns how long an incident or a problem lasted. If one of its ends is uncertain, the length is only rough.
pub(super) fn of_period(period: ViewPeriod) -> Option<String> {
    let is_uncertain = period.since.or_earlier
        || period.until.is_some_and(|until| until.or_earlier)
        || period.ended_between().is_some();
    if is_uncertain { period.length() } else { period.seconds.map(two_units) }
}
