//! A period whose ends can be uncertain, and its length. No other code decides what may be said of such a length.
//!
//! A start is only an upper bound if a snapshot is the first evidence of it. An end is uncertain if it lies in a *gap*,
//! which is a range of entries for which a ledger has no state.

use std::fmt;

use crate::cluster::health::Mark;
use crate::cluster::words::time_span;

/// One second, in nanoseconds.
pub(crate) const SECOND: i64 = 1_000_000_000;

/// The time in which a problem or an incident was open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Period {
    pub since: Mark,
    /// `None` while the period goes on.
    pub until: Option<Mark>,
    /// Set if the period ended in a gap, between this moment and `until`.
    pub(crate) earliest_end: Option<Mark>,
    /// True if the state after that gap cannot show whether the period ended, so that `until` is not even a bound.
    pub(crate) may_have_continued: bool,
    /// The time between the two marks, whether or not they are certain. It is `None` if the log has no times.
    pub seconds: Option<i64>,
}

/// What the evidence shows of a length of time. All numbers are nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    Exact(i64),
    AtLeast(i64),
    AtMost(i64),
    Between { least: i64, most: i64 },
    Unknown,
}

impl Period {
    /// Returns a period that has no gap at its end. If it goes on, it has lasted until `now`.
    pub(crate) fn new(since: Mark, until: Option<Mark>, now: Mark) -> Self {
        // A wrong count can begin after `now`, among entries that were only counted.
        let begins_later = until.is_none() && since.index > now.index;
        let nanos = if begins_later { None } else { until.unwrap_or(now).since(since) };
        let seconds = nanos.map(|nanos| nanos.max(0) / SECOND);
        Period { since, until, earliest_end: None, may_have_continued: false, seconds }
    }

    /// Returns the length in whole seconds. A bound of less than a second says nothing, so the length is then unknown.
    pub fn length(self) -> Length {
        let Some(seconds) = self.seconds else { return Length::Unknown };
        let between_marks = seconds.saturating_mul(SECOND);

        if let Some(before_gap) = self.earliest_end.and_then(|end| end.since(self.since))
            && before_gap >= SECOND
        {
            let least = before_gap / SECOND * SECOND;
            let may_be_longer = self.since.or_earlier || self.may_have_continued;
            return if may_be_longer { Length::AtLeast(least) } else { Length::Between { least, most: between_marks } };
        }
        let may_be_shorter = self.until.is_some_and(|until| until.or_earlier);
        match (self.since.or_earlier, may_be_shorter) {
            (false, false) => Length::Exact(between_marks),
            (true, false) if seconds > 0 => Length::AtLeast(between_marks),
            (false, true) if seconds > 0 && !self.may_have_continued => Length::AtMost(between_marks),
            _ => Length::Unknown,
        }
    }
}

impl Length {
    /// Returns a length of which `nanos` were measured. If `is_partial` is true, the whole can be longer.
    pub(crate) fn measured(nanos: i64, is_partial: bool) -> Self {
        if is_partial { Length::AtLeast(nanos) } else { Length::Exact(nanos) }
    }

    /// Returns words such as `at least 7 min`. `span` words one number of nanoseconds.
    pub(crate) fn words(self, span: fn(i64) -> String) -> String {
        match self {
            Length::Exact(nanos) => span(nanos),
            Length::AtLeast(nanos) => format!("at least {}", span(nanos)),
            Length::AtMost(nanos) => format!("at most {}", span(nanos)),
            Length::Between { least, most } if span(least) == span(most) => span(most),
            Length::Between { least, most } => format!("{} to {}", span(least), span(most)),
            Length::Unknown => "unknown".to_owned(),
        }
    }
}

/// Prints the largest unit, as in `7 min`, `at least 7 min` or `2 min to 7 min`.
impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words(time_span))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Index;

    fn at(second: u32) -> Mark {
        Mark::at(Index(second.into()), i64::from(second) * SECOND)
    }

    #[test]
    fn each_uncertain_end_takes_away_one_bound() {
        let length = |since, until| Period::new(since, Some(until), at(99)).length();
        assert_eq!(length(at(10), at(30)), Length::Exact(20 * SECOND));
        assert_eq!(length(at(10).as_upper_bound(), at(30)), Length::AtLeast(20 * SECOND));
        assert_eq!(length(at(10), at(30).as_upper_bound()), Length::AtMost(20 * SECOND));
        assert_eq!(length(at(10).as_upper_bound(), at(30).as_upper_bound()), Length::Unknown);
        assert_eq!(length(at(10).as_upper_bound(), at(10)), Length::Unknown);
    }

    #[test]
    fn an_end_in_a_gap_gives_a_range_unless_the_period_may_have_gone_on() {
        let period =
            Period { earliest_end: Some(at(15)), ..Period::new(at(10), Some(at(30).as_upper_bound()), at(99)) };
        assert_eq!(period.length(), Length::Between { least: 5 * SECOND, most: 20 * SECOND });
        assert_eq!(Period { may_have_continued: true, ..period }.length(), Length::AtLeast(5 * SECOND));
    }
}
