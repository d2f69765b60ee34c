//! The lengths of outages and stops, in words.

use crate::doctor::Mark;
use crate::words::time_span;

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

    /// `3 min`, `at least 3 min` or `unknown`.
    pub fn words(self) -> String {
        match time_span(self.nanos) {
            _ if self.is_unknown() => "unknown".to_owned(),
            length if self.is_partial => format!("at least {length}"),
            length => length,
        }
    }

    /// ` for 3 min 11 s`, or nothing if the length is unknown.
    pub fn after(self, preposition: &str) -> String {
        let (rest, unit) = match self.nanos / SECOND {
            _ if self.is_unknown() => return String::new(),
            seconds @ 120..7200 => (seconds % 60, "s"),
            seconds @ 7200..259_200 => (seconds / 60 % 60, "min"),
            _ => (0, ""),
        };
        let rest = if rest == 0 { String::new() } else { format!(" {rest} {unit}") };
        format!(" {preposition} {}{rest}", self.words())
    }
}
