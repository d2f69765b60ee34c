//! This module resolves the moments that users name, such as `1609`, `15:30` or `10m`, to entries of a log.
//!
//! `parse` turns the text into a `LogMoment` before any log is open. A moment, or a range between two moments, is later
//! resolved to indexes using the log's bounds and the times of its entries.

use std::fmt;

use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

use crate::error::Error;
use crate::evidence::Log;
use crate::replay::clock::{EntryTime, span_words, zone};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

mod parse;

pub use parse::parse_number;

/// In place of an offset: that of the [`zone`] on the day in question. No real zone is this far from UTC.
const IN_ZONE: Offset = Offset::MIN;

/// One entry, named before its log is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogMoment {
    /// `1609`
    At(u64),
    /// `-3` is the third last entry. 0 is the last, as for Nomad.
    Back(u64),
    /// `2026-11-30 15:30`: the last entry by then.
    Time(Timestamp),
    /// `15:30`: the last one in the log.
    Clock(Time),
    /// `10m` before the last entry.
    Ago(SignedDuration),
    /// `today 9:30` or `yesterday`. Today is the day of the last entry.
    Day { yesterday: bool, time: Time, offset: Offset },
    /// `@2026-11-30T15:30:00Z`: the last entry by that very instant, also at the start of a range.
    AsOf(Timestamp),
    /// This index, or the last entry if the log ends before it.
    AtMost(u64),
}

impl fmt::Display for LogMoment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogMoment::At(n) | LogMoment::AtMost(n) => write!(f, "{n}"),
            LogMoment::AsOf(time) => write!(f, "@{time}"),
            LogMoment::Back(0) => f.write_str("0"),
            LogMoment::Back(n) => write!(f, "-{n}"),
            LogMoment::Time(time) => write!(f, "{time}"),
            LogMoment::Clock(time) => write!(f, "{time}"),
            LogMoment::Ago(duration) => write!(f, "{duration:#}"),
            LogMoment::Day { yesterday, time, offset } => {
                write!(f, "{} {time}", if *yesterday { "yesterday" } else { "today" })?;
                if [Offset::UTC, IN_ZONE].contains(offset) { Ok(()) } else { write!(f, "{offset}") }
            }
        }
    }
}

impl LogMoment {
    /// Its entry in a log that ends at `last`. `oldest` is the base of a replay, else the first entry.
    pub fn resolve(self, log: &dyn Log, oldest: Index, last: Index) -> Result<Index, Error> {
        self.resolve_with_notes(log, oldest, last, ())
    }

    /// Finds the index of this moment, like `resolve`, and warns if it is a time after the last entry.
    #[doc(hidden)]
    pub fn resolve_with_notes(
        self,
        log: &dyn Log,
        oldest: Index,
        last: Index,
        notes: impl Notes,
    ) -> Result<Index, Error> {
        let times = if self.is_time() { LogTimes::read(log, oldest, last)? } else { LogTimes::none(last) };
        self.last(&times, oldest, notes)
    }

    /// Whether it is a time after the last entry.
    #[doc(hidden)]
    pub fn is_past_end(self, log: &dyn Log, oldest: Index, last: Index) -> Result<bool, Error> {
        if !self.is_time() {
            return Ok(false);
        }
        let times = LogTimes::read(log, oldest, last)?;
        Ok(times.end_before(times.of(self)?))
    }

    fn is_time(self) -> bool {
        !matches!(self, LogMoment::At(_) | LogMoment::AtMost(_) | LogMoment::Back(_))
    }

    fn last(self, times: &LogTimes, oldest: Index, mut notes: impl Notes) -> Result<Index, Error> {
        let last = times.last;
        let found = match self {
            LogMoment::At(n) if n > last.0 => {
                return Err(Error::Usage(format!("there is no entry {n}; the last one is {last}")));
            }
            LogMoment::At(n) | LogMoment::AtMost(n) => Some(Index(n).min(last)),
            LogMoment::Back(n) => last.0.checked_sub(n.saturating_sub(1)).map(Index),
            _ => {
                let time = times.of(self)?;
                if times.end_before(time) {
                    notes.warn(format!("{}; the last entry is used", times.outside(time, "after", oldest)));
                }
                // People copy times that are shown in seconds.
                let is_rounded = time.subsec_nanosecond() == 0 && !matches!(self, LogMoment::AsOf(_));
                let rest = if is_rounded { 999_999_999 } else { 0 };
                let end = time.checked_add(SignedDuration::from_nanos(rest)).unwrap_or(time);
                let found = times.last_entry(|at| at <= end).filter(|index| *index >= oldest);
                return found.ok_or_else(|| Error::OutOfEvidence(times.outside(time, "before", oldest)));
            }
        };
        let outside = || Error::OutOfEvidence(format!("the evidence only reaches from entry {oldest} to {last}"));
        found.filter(|index| *index >= oldest).ok_or_else(outside)
    }

    /// The first entry from then on, which can be before `oldest`; `None` if all are older.
    fn first(self, times: &LogTimes, oldest: Index, mut notes: impl Notes) -> Result<Option<Index>, Error> {
        let last = times.last;
        let from = match self {
            LogMoment::At(n) if n <= last.0 => Index(n),
            LogMoment::At(_) => self.last(times, oldest, ())?,
            LogMoment::AtMost(n) => Index(n).min(last),
            LogMoment::Back(n) => Index(last.0.saturating_sub(n.saturating_sub(1))),
            LogMoment::AsOf(time) => {
                times.of(self)?;
                times.last_entry(|at| at <= time).unwrap_or_default()
            }
            _ => {
                let time = times.of(self)?;
                match times.last_entry(|at| at < time) {
                    None => Index(0),
                    Some(before) if before < last => before.next(),
                    // Nobody asks for a time of day that is still to come.
                    Some(_) if matches!(self, LogMoment::Clock(_)) => {
                        return Err(Error::OutOfEvidence(times.outside(time, "after", oldest)));
                    }
                    Some(_) => {
                        notes.warn(times.outside(time, "after", oldest));
                        return Ok(None);
                    }
                }
            }
        };
        if from < oldest && !self.is_time() {
            notes.note(format!("the log begins at entry {oldest}, after {self}"));
        } else if from < oldest && times.begin_after(times.of(self)?) {
            notes.warn(times.outside(times.of(self)?, "before", oldest));
        }
        Ok(Some(from))
    }
}

/// A range of entries, named before its log is known; by default the whole log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Range {
    pub since: Option<LogMoment>,
    pub until: Option<LogMoment>,
}

impl Range {
    /// True where the range goes on to wherever the log ends, and does not name an entry up to `last` as its end.
    pub fn is_open(&self, last: Index) -> bool {
        !matches!(self.until, Some(LogMoment::At(n)) if n <= last.0)
    }

    /// The ends where they are plain indexes or left open, which need no log to be known.
    pub fn plain(&self) -> IndexSpan {
        let index = |end, open| match end {
            None => Some(Index(open)),
            Some(LogMoment::At(n) | LogMoment::AtMost(n)) => Some(Index(n)),
            Some(_) => None,
        };
        Some((index(self.since, 0)?, index(self.until, u64::MAX)?))
    }

    /// The first and last index, with bounds as in [`LogMoment::resolve`]; `None` for an empty range, with a note.
    pub fn resolve(&self, log: &dyn Log, oldest: Index, last: Index, notes: impl Notes) -> Result<IndexSpan, Error> {
        self.among(&mut || LogTimes::read(log, oldest, last), oldest, last, notes)
    }

    /// Finds the first and last index of the range, like `resolve`, but without a log. `times` supplies the times of
    /// the entries.
    pub fn among(
        &self,
        times: TimesReader<'_>,
        oldest: Index,
        last: Index,
        mut notes: impl Notes,
    ) -> Result<IndexSpan, Error> {
        let ends = || [self.since, self.until].into_iter().flatten();
        let times = &if ends().any(LogMoment::is_time) { LogTimes { last, ..times()? } } else { LogTimes::none(last) };
        for day in ends().filter(|end| matches!(end, LogMoment::Day { .. })) {
            notes.note(format!("{day} is {}, counted from the last entry", times.of(day)?));
        }
        let to = match self.until {
            Some(LogMoment::At(n)) if n > last.0 => {
                notes.note(format!("there is no entry {n}; the last one, {last}, is used"));
                last
            }
            Some(until) => until.last(times, oldest, &mut notes)?,
            None => last,
        };
        let Some(since) = self.since else { return Ok(Some((oldest, to))) };
        let Some(from) = since.first(times, oldest, &mut notes)? else { return Ok(None) };
        if matches!(since, LogMoment::AtMost(n) if n > last.0) {
            notes.note(format!("there is no entry {since}; the last one, {last}, is used"));
        }
        let from = from.max(oldest);
        match self.until {
            _ if from <= to => Ok(Some((from, to))),
            Some(LogMoment::At(_)) if matches!(since, LogMoment::At(_) | LogMoment::AtMost(_)) => {
                Err(Error::Usage(format!("--since {from} is after --until {to}; swap them")))
            }
            _ => {
                notes.note(format!("no entries: the range begins at {from} and ends at {to}"));
                Ok(None)
            }
        }
    }
}

/// When entries were appended, in order of index. An entry without a time counts with the latest one before it.
pub struct LogTimes {
    pub times: Vec<(Index, Timestamp)>,
    /// The last entry, which can have no time.
    pub last: Index,
}

/// Reads times only if somebody asked for one.
type TimesReader<'r> = &'r mut dyn FnMut() -> Result<LogTimes, Error>;

impl LogTimes {
    /// Before Nomad 1.3, entries have only the times that their bodies carry.
    fn read(log: &dyn Log, first: Index, last: Index) -> Result<Self, Error> {
        let mut times = Vec::new();
        log.entries(first..=last, &mut |record| {
            times.extend(EntryTime::of_record(&record).map(|at| (record.index, at.time)));
        })?;
        Ok(LogTimes { times, last })
    }

    fn none(last: Index) -> Self {
        LogTimes { times: Vec::new(), last }
    }

    fn end_before(&self, time: Timestamp) -> bool {
        self.times.iter().all(|(_, at)| *at < time)
    }

    /// To the second, because people copy times that are shown in seconds.
    fn begin_after(&self, time: Timestamp) -> bool {
        self.times.iter().all(|(_, at)| at.as_second() > time.as_second())
    }

    /// Says that `time` is on one `side` of the evidence.
    fn outside(&self, time: Timestamp, side: &str, oldest: Index) -> String {
        let ends = self.times.first().zip(self.times.last());
        let span = ends.map(|((_, from), (_, to))| span_words(*from, *to, &zone())).unwrap_or_default();
        let time = time.to_zoned(zone()).strftime("%F %T %Z");
        format!("{time} is {side} the evidence, which reaches from {span} (entry {oldest} to {})", self.last)
    }

    fn of(&self, moment: LogMoment) -> Result<Timestamp, Error> {
        let (Some((_, first)), Some((_, last))) = (self.times.first(), self.times.last()) else {
            return Err(Error::OutOfEvidence("no entry of this log has a time; give an index instead".into()));
        };
        Ok(match moment {
            LogMoment::Time(time) | LogMoment::AsOf(time) => time,
            LogMoment::Ago(duration) => last.checked_sub(duration).unwrap_or(Timestamp::MIN),
            LogMoment::Clock(clock) => {
                let at = |day: Date| zone().to_timestamp(day.to_datetime(clock)).unwrap_or(*last);
                let day = zone().to_datetime(*last).date();
                let (today, yesterday) = (at(day), at(day.yesterday().unwrap_or(day)));
                if today > *last && yesterday >= *first { yesterday } else { today }
            }
            LogMoment::Day { yesterday, time, offset } => {
                let zone = if offset == IN_ZONE { zone() } else { TimeZone::fixed(offset) };
                let today = zone.to_datetime(*last).date();
                let day = if yesterday { today.yesterday().unwrap_or(today) } else { today };
                zone.to_timestamp(day.to_datetime(time)).unwrap_or(*last)
            }
            LogMoment::At(_) | LogMoment::AtMost(_) | LogMoment::Back(_) => *last,
        })
    }

    /// The last entry with such a time. Clocks of different leaders need not agree, so the times need not rise.
    fn last_entry(&self, holds: impl Fn(Timestamp) -> bool) -> Option<Index> {
        let at = self.times.iter().rposition(|(_, at)| holds(*at))?;
        Some(self.times.get(at + 1).map_or(self.last, |(next, _)| next.prev()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When entries were appended, from the first on: in seconds after 14:00 on 30 November 2026.
    type Seconds = [Option<i64>];

    fn times(log: &Seconds) -> Result<LogTimes, Error> {
        let time = |second| Timestamp::from_second(1_796_047_200 + second).unwrap();
        let times = log.iter().zip(1..).filter_map(|(second, index)| Some((Index(index), time((*second)?))));
        Ok(LogTimes { times: times.collect(), last: Index(log.len() as u64) })
    }

    fn resolved(text: &str, log: &Seconds) -> Result<u64, Error> {
        let moment: LogMoment = text.parse().unwrap();
        moment.last(&times(log)?, Index(1), ()).map(|index| index.0)
    }

    /// The first index of `--since` with this text, or `None` for an empty range.
    fn since(text: &str, log: &Seconds) -> Result<Option<u64>, Error> {
        let range = Range { since: Some(text.parse().unwrap()), until: None };
        Ok(range.among(&mut || times(log), Index(1), Index(log.len() as u64), ())?.map(|(from, _)| from.0))
    }

    #[test]
    fn numbers_are_indexes_or_count_from_the_end() {
        let log = [None; 10];
        for (text, index) in [("5", 5), ("-3", 8), ("-1", 10), ("0", 10), ("-0", 10), ("-10", 1)] {
            assert_eq!(resolved(text, &log).unwrap(), index, "{text}");
            assert_eq!(since(text, &log).unwrap(), Some(index), "{text}");
        }
        assert!(resolved("99", &log).unwrap_err().to_string().contains("the last one is 10"));
        assert!(since("99", &log).unwrap_err().to_string().contains("the last one is 10"));
        assert!(matches!(resolved("-11", &log), Err(Error::OutOfEvidence(_))));
        assert_eq!(since("-11", &log).unwrap(), Some(1));
    }

    #[test]
    fn times_find_the_last_entry_by_then_and_the_first_since_then() {
        // From 14:00:00 on 30 November. Entry 1 counts with 2, and 5 with 4.
        let log = [None, Some(0), Some(60), Some(60), None, Some(5400), Some(86_400)];
        for (text, until, first) in [
            ("2026-11-30T14:00:00Z", 2, 1),
            ("2026-11-30T15:01:00+01:00", 5, 3),
            ("2026-11-30 14:01", 5, 3),
            ("2026-11-30 14:01:30", 5, 6),
            ("14:30", 5, 6),
            ("15:30:00", 6, 6),
            ("14:00", 7, 7),
            ("1d", 2, 1),
            ("22h30m", 6, 6),
            ("5s", 6, 7),
            ("today", 6, 7),
            ("yesterday 15:01+01:00", 5, 3),
        ] {
            assert_eq!(resolved(text, &log).unwrap(), until, "--until {text}");
            assert_eq!(since(text, &log).unwrap(), Some(first), "--since {text}");
        }
        assert_eq!(since("2026-12-02", &log).unwrap(), None);
        assert_eq!(since("2d", &log).unwrap(), Some(1));
        for text in ["2026-11-30 13:59", "2d"] {
            assert!(matches!(resolved(text, &log), Err(Error::OutOfEvidence(_))), "{text}");
        }
        let short = [Some(0), Some(60)];
        assert_eq!(resolved("15:30", &short).unwrap(), 2);
        assert!(since("15:30", &short).unwrap_err().to_string().contains("15:30:00 UTC is after the evidence"));
        assert!(resolved("15:30", &[None; 3]).unwrap_err().to_string().contains("give an index"));
    }

    #[test]
    fn a_slip_is_answered_with_what_to_type() {
        let refused = |text: &str| text.parse::<LogMoment>().expect_err(text);
        assert_eq!(refused("15:3O"), "invalid time \"15:3O\"; try 15:30 or 2026-11-30T15:30:00Z");
        for text in
            ["", "abc", "1.5", "--3", "+5", "tomorrow", "P1D", "1234567d", "+10m", "1mo", "99999999999999999999999"]
        {
            refused(text);
        }
        assert!(refused("Cargo.toml").contains("a file, not an index"));
    }
}
