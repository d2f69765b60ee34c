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
    earliest_end: Option<Mark>,
    /// True if the state after that gap cannot show whether the period ended, so that `until` is not even a bound.
    may_have_continued: bool,
    /// The time between the two marks, whether or not they are certain. It is `None` if the log has no times.
    nanos: Option<i64>,
}

/// What the evidence shows of a length of time. All numbers are nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Length {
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
        Period { since, until, earliest_end: None, may_have_continued: false, nanos: nanos.map(|nanos| nanos.max(0)) }
    }

    /// Adds what a ledger knows of an end in a gap.
    pub(crate) fn with_gap(self, earliest_end: Option<Mark>, may_have_continued: bool) -> Self {
        Period { earliest_end, may_have_continued, ..self }
    }

    /// Returns the period from the first start to the last end of these periods, or `None` if there are none.
    pub(crate) fn covering(periods: &[Period], now: Mark) -> Option<Self> {
        let since = periods.iter().map(|period| period.since).min_by_key(|since| since.index)?;
        if periods.iter().any(|period| period.until.is_none()) {
            return Some(Period::new(since, None, now));
        }
        let until = periods.iter().filter_map(|period| period.until).max_by_key(|until| until.index);
        // The whole cannot have ended before each of its parts can have.
        let earliest_ends = periods.iter().filter_map(|period| period.earliest_end.or(period.until));
        let earliest_end =
            earliest_ends.max_by_key(|end| end.index).filter(|end| !end.or_earlier && Some(*end) != until);
        let may_have_continued = periods.iter().any(|period| period.may_have_continued);
        Some(Period::new(since, until, now).with_gap(earliest_end, may_have_continued))
    }

    /// Returns the whole seconds between the two marks, whether or not they are certain.
    pub(crate) fn seconds(self) -> Option<i64> {
        Some(self.nanos? / SECOND)
    }

    /// Returns the two moments between which the period ended, if a gap hides its end.
    pub fn ended_between(self) -> Option<[Mark; 2]> {
        Some([self.earliest_end?, Mark { or_earlier: false, ..self.until? }])
    }

    /// Returns the clause that must follow the moments of [`Period::ended_between`]. It can be empty.
    pub fn doubt(self) -> &'static str {
        if self.may_have_continued { ", unless it outlasted that gap" } else { "" }
    }

    /// Returns the length. A bound of less than a second says nothing, so the length is then unknown.
    pub(crate) fn length(self) -> Length {
        let Some(between_marks) = self.nanos else { return Length::Unknown };
        let may_be_longer = self.since.or_earlier || self.may_have_continued;
        if let Some(least) = self.earliest_end.and_then(|end| end.since(self.since))
            && least >= SECOND
        {
            return if may_be_longer { Length::AtLeast(least) } else { Length::Between { least, most: between_marks } };
        }
        let may_be_shorter = self.until.is_some_and(|until| until.or_earlier);
        match (may_be_longer, may_be_shorter) {
            (false, false) => Length::Exact(between_marks),
            (true, false) if between_marks >= SECOND => Length::AtLeast(between_marks),
            (false, true) if between_marks >= SECOND => Length::AtMost(between_marks),
            _ => Length::Unknown,
        }
    }

    /// Returns words such as `7 min`, `at least 7 min` or `2 min to 7 min`, or `None` if the length is unknown.
    pub fn length_words(self) -> Option<String> {
        let length = self.length();
        length.is_known().then(|| length.to_string())
    }
}

impl Length {
    pub(crate) const ZERO: Length = Length::Exact(0);
    /// Returns a length of which `nanos` were measured. If `is_partial` is true, the whole can be longer.
    pub(crate) fn measured(nanos: i64, is_partial: bool) -> Self {
        if is_partial { Length::AtLeast(nanos) } else { Length::Exact(nanos) }
    }

    /// Returns the lower bound, which is 0 if none is known.
    pub(crate) fn least(self) -> i64 {
        match self {
            Length::Exact(least) | Length::AtLeast(least) | Length::Between { least, .. } => least,
            Length::AtMost(_) | Length::Unknown => 0,
        }
    }

    /// Returns the upper bound, if one is known.
    pub(crate) fn most(self) -> Option<i64> {
        match self {
            Length::Exact(most) | Length::AtMost(most) | Length::Between { most, .. } => Some(most),
            Length::AtLeast(_) | Length::Unknown => None,
        }
    }

    /// Returns the length of two periods that do not overlap.
    pub(crate) fn plus(self, other: Length) -> Length {
        let least = self.least().saturating_add(other.least());
        match self.most().zip(other.most()).map(|(first, second)| first.saturating_add(second)) {
            None => Length::AtLeast(least),
            Some(most) if most == least => Length::Exact(most),
            Some(most) if least < SECOND => Length::AtMost(most),
            Some(most) => Length::Between { least, most },
        }
    }

    /// Returns false if the length has no bound that is worth saying.
    pub(crate) fn is_known(self) -> bool {
        !matches!(self, Length::Unknown | Length::AtLeast(..SECOND))
    }

    /// Returns words such as `at least 7 min`. `span` words one number of nanoseconds.
    pub(crate) fn words(self, span: fn(i64) -> String) -> String {
        match self {
            Length::Unknown | Length::AtLeast(..SECOND) => "unknown".to_owned(),
            Length::Exact(nanos) => span(nanos),
            Length::AtLeast(nanos) => format!("at least {}", span(nanos)),
            Length::AtMost(nanos) => format!("at most {}", span(nanos)),
            Length::Between { least, most } if span(least) == span(most) => span(most),
            Length::Between { least, most } => format!("{} to {}", span(least), span(most)),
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

    #[test]
    fn a_part_that_may_have_gone_on_makes_the_whole_a_lower_bound() {
        let doubtful = Period::new(at(10), Some(at(30).as_upper_bound()), at(99)).with_gap(Some(at(15)), true);
        let certain = Period::new(at(12), Some(at(40)), at(99));
        let whole = Period::covering(&[doubtful, certain], at(99)).unwrap();
        assert_eq!(whole.length(), Length::AtLeast(30 * SECOND));
    }

    #[test]
    fn a_sum_keeps_only_the_bounds_that_all_parts_have() {
        let exact = Length::Exact(5 * SECOND);
        assert_eq!(exact.plus(exact), Length::Exact(10 * SECOND));
        assert_eq!(exact.plus(Length::AtMost(SECOND)), Length::Between { least: 5 * SECOND, most: 6 * SECOND });
        assert_eq!(exact.plus(Length::Unknown), Length::AtLeast(5 * SECOND));
        assert!(!Length::AtMost(SECOND).plus(Length::Unknown).is_known());
    }
}
