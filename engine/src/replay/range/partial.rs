//! Times that only the evidence can complete: they lack a date or a year, or the clock showed them twice.
//!
//! [`LogMoment`] is released as an exhaustive enum, so it cannot get a variant for them. They travel in
//! `LogMoment::Ago` instead, as a duration of billions of years. Only this file knows that encoding.

use std::fmt;

use jiff::civil::{Date, DateTime, Time, date};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

use super::{IN_ZONE, LogMoment};
use crate::error::Error;
use crate::replay::clock::{time_words, zone};

/// This year stands for a missing year. It is a leap year, so it has every date.
pub(super) const NO_YEAR: i16 = 0;
/// This date stands for a missing date.
const NO_DATE: Date = date(-1, 1, 1);

/// The seconds of an encoded duration are this base, plus a stride for each second of the offset, plus the local time.
const BASE: i64 = 1 << 60;
const STRIDE: i64 = 1 << 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PartialTime {
    pub local: DateTime,
    /// This can be [`IN_ZONE`].
    pub offset: Offset,
}

/// The times of the first and the last entry.
#[derive(Clone, Copy)]
pub(super) struct CoveredTime {
    pub first: Timestamp,
    pub last: Timestamp,
}

impl CoveredTime {
    /// Counts whole seconds, because people copy times that are shown in seconds.
    fn distance(self, time: Timestamp) -> i64 {
        (self.first.as_second() - time.as_second()).max(time.as_second() - self.last.as_second()).max(0)
    }
}

impl PartialTime {
    pub(super) fn clock(time: Time, offset: Offset) -> Self {
        PartialTime { local: NO_DATE.to_datetime(time), offset }
    }

    pub(super) fn of(moment: LogMoment) -> Option<Self> {
        match moment {
            LogMoment::Clock(time) => Some(Self::clock(time, IN_ZONE)),
            LogMoment::Ago(encoded) if encoded.as_secs() >= BASE => {
                let seconds = encoded.as_secs() - BASE;
                let offset =
                    Offset::from_seconds(Offset::MIN.seconds() + i32::try_from(seconds / STRIDE).ok()?).ok()?;
                let as_utc =
                    Timestamp::new(Timestamp::MIN.as_second() + seconds % STRIDE, encoded.subsec_nanos()).ok()?;
                Some(PartialTime { local: Offset::UTC.to_datetime(as_utc), offset })
            }
            _ => None,
        }
    }

    /// Returns a plain `LogMoment::Time` if nothing is missing.
    pub(super) fn into_moment(self) -> Option<LogMoment> {
        if !self.lacks_date() && self.local.year() != NO_YEAR {
            let [earlier, later] = self.instants_on(self.local.date())?;
            if earlier == later {
                return Some(LogMoment::Time(earlier));
            }
        }
        let start = SignedDuration::from_secs(BASE + STRIDE * i64::from(self.offset.seconds() - Offset::MIN.seconds()));
        let as_utc = Offset::UTC.to_timestamp(self.local).ok()?;
        Some(LogMoment::Ago(start + as_utc.duration_since(Timestamp::MIN)))
    }

    fn lacks_date(self) -> bool {
        self.local.date() == NO_DATE
    }

    /// The date of `time` in the zone of this time.
    pub(super) fn date_of(self, time: Timestamp) -> Date {
        self.zone().to_datetime(time).date()
    }

    /// Finds the last such time in the evidence. If there is none, a missing date is that of the last entry, and a
    /// missing year is the closest one.
    pub(super) fn resolve(self, covered: CoveredTime) -> Result<Timestamp, Error> {
        let today = self.date_of(covered.last);
        let distance = |day: Date| {
            self.instants_on(day)
                .map_or(i64::MAX, |[earlier, later]| covered.distance(earlier).min(covered.distance(later)))
        };
        let day = if self.lacks_date() {
            [today, today.yesterday().unwrap_or(today)].into_iter().find(|day| distance(*day) == 0)
        } else if self.local.year() == NO_YEAR {
            // Eight years always include a 29 February.
            let years = (today.year() - 6..=today.year() + 1).rev();
            let days = years.filter_map(|year| Date::new(year, self.local.month(), self.local.day()).ok());
            days.min_by_key(|day| distance(*day))
        } else {
            Some(self.local.date())
        };
        self.resolve_on(day.unwrap_or(today), covered)
    }

    /// Finds this time of day on `day`. It is an error if the evidence has that time twice.
    pub(super) fn resolve_on(self, day: Date, covered: CoveredTime) -> Result<Timestamp, Error> {
        let Some([earlier, later]) = self.instants_on(day) else { return Ok(covered.last) };
        if earlier != later && covered.distance(earlier) == 0 && covered.distance(later) == 0 {
            return Err(Error::Usage(format!(
                "{self} is ambiguous, because the clocks were set back; write \"{}\" or \"{}\"",
                time_words(earlier),
                time_words(later)
            )));
        }
        Ok(if covered.distance(later) < covered.distance(earlier) { later } else { earlier })
    }

    /// The two instants differ only in the hour that is repeated when summer time ends.
    fn instants_on(self, day: Date) -> Option<[Timestamp; 2]> {
        let time = self.zone().to_ambiguous_timestamp(day.to_datetime(self.local.time()));
        match time.offset() {
            AmbiguousOffset::Fold { .. } => Some([time.earlier().ok()?, time.later().ok()?]),
            _ => Some([time.compatible().ok()?; 2]),
        }
    }

    fn zone(self) -> TimeZone {
        if self.offset == IN_ZONE { zone() } else { TimeZone::fixed(self.offset) }
    }
}

impl fmt::Display for PartialTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.local.year() == NO_YEAR {
            write!(f, "{} ", self.local.strftime("%m-%d"))?;
        } else if !self.lacks_date() {
            write!(f, "{} ", self.local.date())?;
        }
        write!(f, "{}", self.local.time())?;
        if self.offset == IN_ZONE { Ok(()) } else { write!(f, "{}", self.offset) }
    }
}
