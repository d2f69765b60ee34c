//! This module resolves the moments that users name, such as `1609`, `15:30` or `10m`, to entries of a log.
//!
//! `parse` turns the text into a `LogMoment` before any log is open. A moment, or a range between two moments, is later
//! resolved to indexes using the log's bounds and the times of its entries. `times` has the rule for that.

use std::fmt;

use jiff::civil::Time;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

use crate::error::Error;
use crate::evidence::Log;
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

mod calendar;
mod parse;
mod partial;
mod times;

pub use parse::parse_number;
use partial::PartialTime;
pub use times::LogTimes;

/// This value replaces an offset that the user did not give. It means the offset of the [`zone`](super::clock::zone) on
/// the day in question. No real zone is this far from UTC.
const IN_ZONE: Offset = Offset::MIN;

/// The Unix times at which a Nomad server can have run.
const YEARS_2015_TO_2099: std::ops::Range<i64> = 1_420_070_400..4_102_444_800;

/// A moment as the user names it, before the log is known. It resolves to one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogMoment {
    /// An index, such as `1609`.
    At(u64),
    /// `-3` is the third last entry. 0 is the last, as for Nomad.
    Back(u64),
    /// A date and time, such as `2026-11-30 15:30`. It means the last entry by then.
    Time(Timestamp),
    /// A time of day, such as `15:30`. It means the last occurrence of that time in the log.
    Clock(Time),
    /// `10m` before the last entry. Durations of billions of years are reserved for times that the log has to complete,
    /// such as a date without a year.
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
            LogMoment::Ago(duration) => match PartialTime::of(*self) {
                Some(time) => write!(f, "{time}"),
                None => write!(f, "{duration:#}"),
            },
            LogMoment::Day { yesterday, time, offset } => {
                write!(f, "{} {time}", if *yesterday { "yesterday" } else { "today" })?;
                if [Offset::UTC, IN_ZONE].contains(offset) { Ok(()) } else { write!(f, "{offset}") }
            }
        }
    }
}

impl LogMoment {
    /// Finds the index of this moment in a log that ends at `last`. `oldest` is the base of a replay, or the first
    /// entry.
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
        let times = Range { since: None, until: Some(self) }.times(log, last)?;
        self.resolve_as_end(&times, EntryBounds::of(log, oldest), notes)
    }

    /// Returns true if this is a time after the last entry.
    #[doc(hidden)]
    pub fn is_past_end(self, log: &dyn Log, last: Index) -> Result<bool, Error> {
        if !self.is_time() {
            return Ok(false);
        }
        let times = LogTimes::read(log, last)?;
        let time = times.of(self)?;
        Ok(times.end_before(time, self.cutoff_as_end(time)))
    }

    #[doc(hidden)]
    pub fn is_time(self) -> bool {
        !matches!(self, LogMoment::At(_) | LogMoment::AtMost(_) | LogMoment::Back(_))
    }

    /// The entry that this moment means as the end of a range, whether or not that entry has a state.
    pub(super) fn entry_among(self, times: &LogTimes) -> Option<Index> {
        self.resolve_as_end(times, EntryBounds::since(Index(1)), ()).ok()
    }

    /// Returns the last instant of a range that ends at this moment. `time` is the instant that the moment names.
    fn cutoff_as_end(self, time: Timestamp) -> Timestamp {
        // People copy times that are shown in seconds or in milliseconds, so include the rest of that unit.
        let rest = match time.subsec_nanosecond() {
            _ if matches!(self, LogMoment::AsOf(_)) => 0,
            0 => 999_999_999,
            nanos if nanos % 1_000_000 == 0 => 999_999,
            _ => 0,
        };
        time.checked_add(SignedDuration::from_nanos(rest)).unwrap_or(time)
    }

    /// Returns the last instant before a range that starts at this moment. `time` is the instant that the moment names.
    fn cutoff_as_start(self, time: Timestamp) -> Timestamp {
        match self {
            LogMoment::AsOf(_) => time,
            _ => time.checked_sub(SignedDuration::from_nanos(1)).unwrap_or(time),
        }
    }

    /// Returns the last entry of a range that ends at this moment.
    fn resolve_as_end(self, times: &LogTimes, bounds: EntryBounds, notes: impl Notes) -> Result<Index, Error> {
        let EntryBounds { first, oldest, .. } = bounds;
        let last = times.last;
        let index = match self {
            LogMoment::At(n) if n > last.0 => {
                return Err(Error::Usage(format!("there is no entry {n}; the last one is {last}{}", unix_hint(n))));
            }
            LogMoment::At(n) | LogMoment::AtMost(n) => Index(n).min(last),
            LogMoment::Back(n) => Index(last.0.saturating_sub(n.saturating_sub(1))),
            _ => self.last_by_time(times, first, notes)?,
        };
        if index < first && bounds.is_snapshot {
            return Err(Error::OutOfEvidence(times::only_moment(last)));
        }
        if index < first {
            return Err(Error::OutOfEvidence(format!("the evidence only reaches from entry {first} to {last}")));
        }
        if index < oldest {
            return Err(Error::OutOfEvidence(format!(
                "entry {index} is before entry {oldest}, where the replay starts"
            )));
        }
        Ok(index)
    }

    fn last_by_time(self, times: &LogTimes, first: Index, mut notes: impl Notes) -> Result<Index, Error> {
        let time = times.of(self)?;
        let cutoff = self.cutoff_as_end(time);
        let step_back = times.step_back(cutoff);
        let Some(index) = times.last_by(cutoff) else {
            return Err(Error::OutOfEvidence(step_back.unwrap_or_else(|| times.outside(time, "before", first))));
        };
        if let Some(step_back) = step_back {
            notes.warn(step_back);
        } else if times.end_before(time, cutoff) {
            let used = if index == times.last {
                "the last entry".into()
            } else {
                format!("entry {index}, the last with a time,")
            };
            notes.warn(format!("{}; {used} is used", times.outside(time, "after", first)));
        }
        Ok(index)
    }

    /// Returns the first entry of a range that starts at this moment, or `None` if all entries are older. The result
    /// can be before `bounds`.
    fn resolve_as_start(
        self,
        times: &LogTimes,
        bounds: EntryBounds,
        mut notes: impl Notes,
    ) -> Result<Option<Index>, Error> {
        let EntryBounds { first, oldest, .. } = bounds;
        let last = times.last;
        let from = match self {
            LogMoment::At(n) if n <= last.0 => Index(n),
            LogMoment::At(_) => self.resolve_as_end(times, bounds, ())?,
            LogMoment::AtMost(n) => Index(n).min(last),
            LogMoment::Back(n) => Index(last.0.saturating_sub(n.saturating_sub(1))),
            LogMoment::AsOf(_) => times.last_by(times.of(self)?).unwrap_or_default(),
            _ => {
                let time = times.of(self)?;
                let cutoff = self.cutoff_as_start(time);
                if times.first_after(cutoff).is_none() {
                    let after = times.outside(time, "after", first);
                    // Nobody asks for a time of day that is still to come.
                    if matches!(self, LogMoment::Clock(_)) {
                        return Err(Error::OutOfEvidence(after));
                    }
                    notes.warn(after);
                    return Ok(None);
                }
                times.last_by(cutoff).map_or(Index(0), Index::next)
            }
        };
        if from < oldest && first < oldest {
            notes.warn(format!(
                "the range begins at entry {oldest}, after {self}: the replay has no earlier state; an older backup \
                 with --backup FILE may supply one"
            ));
        } else if from < oldest && !self.is_time() {
            notes.note(format!("the log begins at entry {oldest}, after {self}"));
        } else if from < oldest && times.begin_after(times.of(self)?) {
            notes.warn(times.outside(times.of(self)?, "before", first));
        }
        Ok(Some(from))
    }
}

/// A plain number is always an index, but people also copy Unix times, as from the ID of a periodic job's child.
fn unix_hint(number: u64) -> String {
    let is_time =
        parse::unix_time(&number.to_string()).is_some_and(|time| YEARS_2015_TO_2099.contains(&time.as_second()));
    if is_time { format!("; for a Unix time, write @{number}") } else { String::new() }
}

/// How far back a moment can reach.
#[derive(Clone, Copy)]
pub(super) struct EntryBounds {
    /// The first index of the evidence.
    first: Index,
    /// The first index that the caller can answer for. In a replay, earlier entries lack a state.
    oldest: Index,
    /// True if the evidence has no entries, so that its only state is that of a snapshot.
    is_snapshot: bool,
}

impl EntryBounds {
    pub(super) fn of(log: &dyn Log, oldest: Index) -> Self {
        let first = log.bounds().map_or(oldest, |(first, _)| first.min(oldest));
        EntryBounds { first, oldest, is_snapshot: log.bounds().is_none() }
    }

    fn since(first: Index) -> Self {
        EntryBounds { first, oldest: first, is_snapshot: false }
    }
}

/// A range of entries as the user names it, before the log is known. The default is the whole log.
#[derive(Clone, Copy, Debug, Default)]
pub struct Range {
    pub since: Option<LogMoment>,
    pub until: Option<LogMoment>,
}

impl Range {
    /// Returns true unless the range ends at a plain index up to `last`.
    pub fn is_open(&self, last: Index) -> bool {
        !matches!(self.until, Some(LogMoment::At(n)) if n <= last.0)
    }

    /// Returns the first and last index if each end is a plain index or is left open, so that no log is needed.
    pub fn plain(&self) -> IndexSpan {
        let index = |end, open| match end {
            None => Some(Index(open)),
            Some(LogMoment::At(n) | LogMoment::AtMost(n)) => Some(Index(n)),
            Some(_) => None,
        };
        Some((index(self.since, 0)?, index(self.until, u64::MAX)?))
    }

    /// Returns the first and last index, or `None` with a note if the range is empty. `oldest` and `last` are as in
    /// [`LogMoment::resolve`].
    pub fn resolve(&self, log: &dyn Log, oldest: Index, last: Index, notes: impl Notes) -> Result<IndexSpan, Error> {
        self.within(&self.times(log, last)?, EntryBounds::of(log, oldest), notes)
    }

    /// Finds the first and last index of the range, like `resolve`, but without a log. `times` supplies the times of
    /// the entries.
    pub fn among(
        &self,
        times: TimesReader<'_>,
        oldest: Index,
        last: Index,
        notes: impl Notes,
    ) -> Result<IndexSpan, Error> {
        let times = if self.has_time() { LogTimes { last, ..times()? } } else { LogTimes::none(last) };
        self.within(&times, EntryBounds::since(oldest), notes)
    }

    /// Returns true if either end of the range is a time.
    #[doc(hidden)]
    pub fn has_time(&self) -> bool {
        self.ends().any(LogMoment::is_time)
    }

    /// The instants at which the start and the end divide the entries, if they are times. `times` needs to hold only
    /// the first and the last time.
    #[doc(hidden)]
    pub fn cutoffs(&self, times: &LogTimes) -> [Option<Timestamp>; 2] {
        let instant = |end: Option<LogMoment>| match end {
            Some(end) if end.is_time() => Some((end, times.of(end).ok()?)),
            _ => None,
        };
        [
            instant(self.since).map(|(since, time)| since.cutoff_as_start(time)),
            instant(self.until).map(|(until, time)| until.cutoff_as_end(time)),
        ]
    }

    fn ends(&self) -> impl Iterator<Item = LogMoment> {
        [self.since, self.until].into_iter().flatten()
    }

    /// Reads the times of a log that ends at `last`, unless the range needs none.
    pub(super) fn times(&self, log: &dyn Log, last: Index) -> Result<LogTimes, Error> {
        if self.has_time() { LogTimes::read(log, last) } else { Ok(LogTimes::none(last)) }
    }

    pub(super) fn within(
        &self,
        times: &LogTimes,
        bounds: EntryBounds,
        mut notes: impl Notes,
    ) -> Result<IndexSpan, Error> {
        let oldest = bounds.oldest;
        let last = times.last;
        for day in self.ends().filter(|end| matches!(end, LogMoment::Day { .. })) {
            notes.note(format!("{day} is {}, counted from the last entry", times.of(day)?));
        }
        let to = match self.until {
            Some(LogMoment::At(n)) if n > last.0 => {
                notes.note(format!("there is no entry {n}; the last one, {last}, is used{}", unix_hint(n)));
                last
            }
            Some(until) => until.resolve_as_end(times, bounds, &mut notes)?,
            None => last,
        };
        let Some(since) = self.since else { return Ok(Some((oldest, to))) };
        let Some(from) = since.resolve_as_start(times, bounds, &mut notes)? else { return Ok(None) };
        if matches!(since, LogMoment::AtMost(n) if n > last.0) {
            notes.note(format!("there is no entry {since}; the last one, {last}, is used"));
        }
        let from = from.max(oldest);
        if from <= to {
            return Ok(Some((from, to)));
        }
        if matches!(since, LogMoment::At(_) | LogMoment::AtMost(_)) && matches!(self.until, Some(LogMoment::At(_))) {
            return Err(Error::Usage(format!("--since {from} is after --until {to}; swap them")));
        }
        notes.note(format!("no entries: the range begins at {from} and ends at {to}"));
        Ok(None)
    }
}

/// Reads the times of the entries. It is called only if the range needs them.
type TimesReader<'r> = &'r mut dyn FnMut() -> Result<LogTimes, Error>;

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
        moment.resolve_as_end(&times(log)?, EntryBounds::since(Index(1)), ()).map(|index| index.0)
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
        // From 14:00:00 on 30 November. Entry 5 can be from any time between those of 4 and 6.
        let log = [None, Some(0), Some(60), Some(60), None, Some(5400), Some(86_400)];
        for (text, until, first) in [
            ("2026-11-30T14:00:00Z", 2, 1),
            ("2026-11-30T15:01:00+01:00", 4, 3),
            ("2026-11-30 14:01", 4, 3),
            ("2026-11-30 14:01:30", 4, 5),
            ("14:30", 4, 5),
            ("15:30:00", 6, 5),
            ("14:00", 7, 7),
            ("1d", 2, 1),
            ("22h30m", 6, 5),
            ("5s", 6, 7),
            ("today", 6, 7),
            ("yesterday 15:01+01:00", 4, 3),
            ("2026-11-30 15:01 UTC+1", 4, 3),
            ("2026-11-30 8:31 GMT-05:30", 4, 3),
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
    fn a_range_ends_before_the_first_later_entry_even_if_the_clock_steps_back() {
        let log = [Some(0), Some(60), Some(120), Some(30), Some(90), Some(150)];
        for (text, until, first) in [("14:00:45", 1, 2), ("14:01:45", 2, 3), ("14:02:15", 5, 6)] {
            assert_eq!(resolved(text, &log).unwrap(), until, "--until {text}");
            assert_eq!(since(text, &log).unwrap(), Some(first), "--since {text}");
        }
        let error = resolved("14:00:30", &[Some(600), Some(0), Some(60)]).unwrap_err().to_string();
        assert!(error.contains("entry 1 is after 2026-11-30 14:00:30 UTC, but entry 2 is not"), "{error}");
    }

    #[test]
    fn a_mistyped_moment_is_refused_with_advice() {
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
