//! Words the moments and periods of a view.

use jiff::Timestamp;

use super::report::DoctorReport;
use crate::cluster::health::Mark;
use crate::cluster::words::times;
use crate::doctor::incidents::Incident;
use crate::doctor::types::period::Period;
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
    pub fn start(self, period: Period) -> Option<String> {
        let length = period.length_words().map(|length| format!(" ({length})")).unwrap_or_default();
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

impl DoctorReport {
    /// Returns the clock for an output that gives the date and the zone of the moment that was diagnosed.
    #[doc(hidden)]
    pub fn clock(&self) -> ViewClock {
        ViewClock { now: self.at, today: self.at.time, cites_entries: !self.is_live() }
    }
}

impl Mark {
    /// Returns words such as `11:09:21, entry 411 or earlier`. The date and the zone appear unless they are those of
    /// `today`.
    #[doc(hidden)]
    pub fn words(self, today: Option<Timestamp>) -> String {
        let time = self.time.map(|time| format!("{}, ", times::beside(time, today))).unwrap_or_default();
        format!("{time}entry {}{}", self.index, if self.or_earlier { " or earlier" } else { "" })
    }
}

impl Incident<'_> {
    /// Returns the period that covers all listed problems. `is_open` is true if one of them is open.
    pub(super) fn period(&self, is_open: bool, clock: ViewClock) -> Period {
        if is_open {
            return Period::new(self.since, None, clock.now);
        }
        let periods: Vec<_> = self.problems.iter().map(|problem| problem.record.period(clock.now)).collect();
        // An incident has at least one problem.
        Period::covering(&periods, clock.now).unwrap_or(Period::new(self.since, None, clock.now))
    }
}
