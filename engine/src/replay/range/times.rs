//! The one rule that turns a time into an entry, for logs and for ledgers.
//!
//! The order of the entries is always right, but their times are not: some entries have none, and a clock can step
//! back. So a time divides the entries just before the first one with a later time. The part before it ends with the
//! last entry that has a time, because an entry without one, a restore or a gap can lie on either side.

use jiff::Timestamp;

use super::LogMoment;
use super::partial::{CoveredTime, PartialTime};
use crate::error::Error;
use crate::evidence::Log;
use crate::replay::clock::{EntryTime, span_words, time_words, zone};
use crate::types::Index;

/// The times at which entries were appended, in order of index. Entries without a time are left out.
pub struct LogTimes {
    pub times: Vec<(Index, Timestamp)>,
    /// The last entry, which may have no time.
    pub last: Index,
}

/// Explains that a backup, or a snapshot without a log, cannot answer for another moment than `index`.
pub(super) fn only_moment(index: Index) -> String {
    format!(
        "a backup or snapshot has only one moment, at index {index}; for another one, give a server's log or another \
         backup"
    )
}

impl LogTimes {
    /// Reads the times of all entries up to `last`. Before Nomad 1.3, only the bodies of some entries have one.
    pub(super) fn read(log: &dyn Log, last: Index) -> Result<Self, Error> {
        if log.bounds().is_none() && last > Index(0) {
            return Err(Error::OutOfEvidence(only_moment(last)));
        }
        let mut times = Vec::new();
        log.entries(Index(0)..=last, &mut |record| {
            if let Some(at) = EntryTime::of_record(&record) {
                times.push((record.index, at.time));
            }
        })?;
        Ok(LogTimes { times, last })
    }

    pub(super) fn none(last: Index) -> Self {
        LogTimes { times: Vec::new(), last }
    }

    /// The last entry that is known to be written by `cutoff`.
    #[doc(hidden)]
    pub fn last_by(&self, cutoff: Timestamp) -> Option<Index> {
        self.times.iter().take_while(|(_, at)| *at <= cutoff).last().map(|(index, _)| *index)
    }

    /// The first entry with a time after `cutoff`.
    #[doc(hidden)]
    pub fn first_after(&self, cutoff: Timestamp) -> Option<Index> {
        self.times.iter().find(|(_, at)| *at > cutoff).map(|(index, _)| *index)
    }

    /// If the times pass `cutoff` and then step back across it, says which later entry also has a time by then.
    pub(super) fn step_back(&self, cutoff: Timestamp) -> Option<String> {
        let later = self.first_after(cutoff)?;
        let (again, _) = self.times.iter().rfind(|(index, at)| *index > later && *at <= cutoff)?;
        Some(format!(
            "the times of the entries step back: entry {later} is after {}, but entry {again} is not; write {again} \
             instead of the time to include it",
            time_words(cutoff)
        ))
    }

    /// Returns true if all entries are before `time`. `cutoff` is the end of the second that `time` stands for.
    pub(super) fn end_before(&self, time: Timestamp, cutoff: Timestamp) -> bool {
        self.first_after(cutoff).is_none() && self.times.last().is_none_or(|(_, at)| *at < time)
    }

    /// Returns true if the first entry is after `time`. It compares whole seconds, because people copy times in
    /// seconds.
    pub(super) fn begin_after(&self, time: Timestamp) -> bool {
        self.times.first().is_none_or(|(_, at)| at.as_second() > time.as_second())
    }

    /// Says that `time` is on one `side` of the evidence, which begins at entry `first`.
    pub(super) fn outside(&self, time: Timestamp, side: &str, first: Index) -> String {
        let ends = self.times.first().zip(self.times.last());
        let span = ends.map(|((_, from), (_, to))| span_words(*from, *to, &zone())).unwrap_or_default();
        format!(
            "{} is {side} the evidence, which reaches from {span} (entry {first} to {})",
            time_words(time),
            self.last
        )
    }

    /// The instant that `moment` means. It depends only on the first and the last time.
    pub(super) fn of(&self, moment: LogMoment) -> Result<Timestamp, Error> {
        let (Some((_, first)), Some((_, last))) = (self.times.first(), self.times.last()) else {
            return Err(Error::OutOfEvidence("no entry of this log has a time; give an index instead".into()));
        };
        let covered = CoveredTime { first: *first, last: *last };
        if let Some(time) = PartialTime::of(moment) {
            return time.resolve(covered);
        }
        Ok(match moment {
            LogMoment::Time(time) | LogMoment::AsOf(time) => time,
            LogMoment::Ago(duration) => last.checked_sub(duration).unwrap_or(Timestamp::MIN),
            LogMoment::Day { yesterday, time, offset } => {
                let clock = PartialTime::clock(time, offset);
                let today = clock.date_of(*last);
                clock.resolve_on(if yesterday { today.yesterday().unwrap_or(today) } else { today }, covered)?
            }
            _ => *last,
        })
    }
}
