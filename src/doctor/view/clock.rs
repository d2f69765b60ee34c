//! Words the moments and periods of a view.

use jiff::Timestamp;

use super::report::DoctorReport;
use crate::cluster::health::Mark;
use crate::cluster::words::times;
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::wording::Audience;

/// The moment from which a view looks at its incident.
#[derive(Clone, Copy, Debug)]
pub struct ViewClock {
    /// Open problems last until this moment.
    pub now: Mark,
    /// Times of this day need no date and no zone, because the output gives those elsewhere.
    pub today: Option<Timestamp>,
    /// False for a running cluster, whose entries the reader cannot open.
    pub cites_entries: bool,
}

impl ViewClock {
    /// Returns `11:09:21, entry 411 or earlier`, or only the time. Returns `None` if neither would inform the reader.
    pub fn moment(self, mark: Mark) -> Option<String> {
        if self.cites_entries {
            return Some(mark.words(self.today));
        }
        if self.is_unknown(mark) {
            return None;
        }
        Some(format!("{}{}", times::beside(mark.time?, self.today), if mark.or_earlier { " or earlier" } else { "" }))
    }

    /// Returns the start of a period with its length, such as `11:09:21, entry 411 (7 min)`, if the start is known.
    pub fn start(self, period: ViewPeriod) -> Option<String> {
        let length = period.length().map(|length| format!(" ({length})")).unwrap_or_default();
        Some(self.moment(period.since)? + &length)
    }

    /// Works like [`ViewClock::moment`], for a sentence that needs words even if the moment is unknown.
    pub fn moment_or_unknown(self, mark: Mark) -> String {
        self.moment(mark).unwrap_or_else(|| "an unknown time".to_owned())
    }

    /// Returns true if the mark says only that something happened before now.
    pub(super) fn is_unknown(self, mark: Mark) -> bool {
        mark.or_earlier && mark.time.is_some() && mark.time == self.now.time
    }

    pub(super) fn audience(self) -> Audience {
        Audience::Person { today: self.today, cites_entries: self.cites_entries }
    }
}

/// When a problem or an incident was open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ViewPeriod {
    pub since: Mark,
    /// `None` while the problem or the incident is open.
    pub until: Option<Mark>,
    /// Set if the problem ended in a gap of the log, between this moment and `until`.
    earliest_end: Option<Mark>,
    /// True if the problem may have lasted through the gap in which it seems to end.
    may_have_continued: bool,
    /// `None` if the log has no times.
    pub seconds: Option<i64>,
}

impl DoctorReport {
    /// Returns the clock for an output that gives the date and the zone of the moment that was diagnosed.
    #[doc(hidden)]
    pub fn clock(&self) -> ViewClock {
        ViewClock { now: self.at, today: self.at.time, cites_entries: !self.is_live() }
    }
}

impl Mark {
    /// Returns words such as `11:09:21, entry 411 or earlier`. The date and the zone appear unless they are those of `today`.
    #[doc(hidden)]
    pub fn words(self, today: Option<Timestamp>) -> String {
        let time = self.time.map(|time| format!("{}, ", times::beside(time, today))).unwrap_or_default();
        format!("{time}entry {}{}", self.index, if self.or_earlier { " or earlier" } else { "" })
    }
}

impl ViewPeriod {
    fn new(since: Mark, until: Option<Mark>, clock: ViewClock) -> Self {
        let seconds = seconds_of_period(since, until, clock.now);
        ViewPeriod { since, until, earliest_end: None, may_have_continued: false, seconds }
    }

    pub(super) fn of(problem: &Problem, clock: ViewClock) -> Self {
        ViewPeriod {
            earliest_end: problem.earliest_end,
            may_have_continued: problem.may_have_continued,
            ..ViewPeriod::new(problem.since, problem.until, clock)
        }
    }

    /// Returns the two moments between which the period ended, if a gap hides its end.
    pub fn ended_between(self) -> Option<[Mark; 2]> {
        Some([self.earliest_end?, Mark { or_earlier: false, ..self.until? }])
    }

    /// Returns the clause that must follow the moments of [`ViewPeriod::ended_between`]. It can be empty.
    pub fn doubt(self) -> &'static str {
        if self.may_have_continued { ", unless it outlasted that gap" } else { "" }
    }

    /// Returns `7 min`, `at least 7 min` or `2 min to 7 min`, or `None` if the evidence does not bound the length.
    pub fn length(self) -> Option<String> {
        let seconds = self.seconds?;
        if let Some(nanos) = self.earliest_end.and_then(|end| end.since(self.since))
            && nanos >= SECOND
        {
            let least = seconds_in_words(nanos / SECOND);
            if self.since.or_earlier || self.may_have_continued {
                return Some(format!("at least {least}"));
            }
            let most = seconds_in_words(seconds);
            return Some(if most == least { most } else { format!("{least} to {most}") });
        }
        let bound = match (self.since.or_earlier, self.until.is_some_and(|until| until.or_earlier)) {
            (false, false) => "",
            (true, false) if seconds > 0 => "at least ",
            (false, true) if seconds > 0 && !self.may_have_continued => "at most ",
            _ => return None,
        };
        Some(format!("{bound}{}", seconds_in_words(seconds)))
    }
}

impl Incident<'_> {
    /// Returns the period that covers all listed problems. `is_open` is true if one of them is open.
    pub(super) fn period(&self, is_open: bool, clock: ViewClock) -> ViewPeriod {
        if is_open {
            return ViewPeriod::new(self.since, None, clock);
        }
        let since = self.problems.iter().map(|problem| problem.since).min_by_key(|since| since.index);
        let until = self.problems.iter().filter_map(|problem| problem.until).max_by_key(|until| until.index);
        let earliest_ends = self.problems.iter().filter_map(|problem| problem.earliest_end.or(problem.until));
        let earliest_end =
            earliest_ends.max_by_key(|end| end.index).filter(|end| !end.or_earlier && Some(*end) != until);
        let may_have_continued = self.problems.iter().any(|problem| problem.may_have_continued);
        ViewPeriod { earliest_end, may_have_continued, ..ViewPeriod::new(since.unwrap_or(self.since), until, clock) }
    }
}
