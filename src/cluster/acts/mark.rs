//! A point in the log, with its time.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use crate::evidence::time::GoTime;
use crate::types::Index;

/// The index of an entry, with its time if that is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The event happened at this entry or an earlier one; its own entry is not in the evidence.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub or_earlier: bool,
}

impl Mark {
    /// Returns the mark of an entry. `nanos` is its time in Unix nanoseconds, or 0 if that is unknown.
    pub(crate) fn at(index: Index, nanos: i64) -> Self {
        let time = if nanos > 0 { Timestamp::from_nanosecond(nanos.into()).ok() } else { None };
        Mark { index, time, or_earlier: false }
    }

    pub(crate) fn of_go_time(index: Index, time: GoTime) -> Self {
        Mark::at(index, if time.is_zero() { 0 } else { time.unix_nanos() })
    }

    /// Returns the mark as an upper bound.
    pub(crate) fn as_upper_bound(self) -> Self {
        Mark { or_earlier: true, ..self }
    }

    /// Returns a moment between this entry and the next, `duration` after this one.
    pub(crate) fn after(self, duration: Duration) -> Self {
        Mark { time: self.time.map(|time| time.checked_add(duration).unwrap_or(time)), ..self }
    }

    pub(crate) fn nanos(self) -> Option<i64> {
        self.time?.as_nanosecond().try_into().ok()
    }

    /// Returns the time from `earlier` to this mark, in nanoseconds.
    pub(crate) fn since(self, earlier: Mark) -> Option<i64> {
        Some(self.nanos()?.saturating_sub(earlier.nanos()?))
    }

    /// Returns the time from `earlier` to this mark, for comparisons with a threshold.
    pub(crate) fn elapsed(self, earlier: Mark) -> Option<SignedDuration> {
        Some(self.time?.duration_since(earlier.time?))
    }

    /// Returns true if both times are known, and this mark is less than `limit` after `earlier`.
    pub(crate) fn is_within(self, limit: SignedDuration, earlier: Mark) -> bool {
        self.elapsed(earlier).is_some_and(|elapsed| elapsed < limit)
    }

    /// Returns a key that sorts marks by their entries. Two bounds can have one entry and different times, and the key
    /// settles such ties, so that a choice among marks does not depend on the order of a hash map.
    pub(crate) fn entry_order(self) -> impl Ord {
        (self.index, self.time, self.or_earlier)
    }

    /// Returns a key that sorts marks by their times, and settles every tie. A mark without a time sorts first.
    pub(crate) fn time_order(self) -> impl Ord {
        (self.time, self.index, self.or_earlier)
    }

    pub(crate) fn max_by_entry(self, other: Mark) -> Mark {
        if other.index > self.index { other } else { self }
    }

    /// Returns the earlier of two marks, or this one if neither is earlier.
    pub(crate) fn earliest(self, other: Mark) -> Mark {
        if self.is_after(other) { other } else { self }
    }

    /// Compares the indexes. If one of them is only an upper bound, and both times are known, it compares the times.
    pub(crate) fn is_after(self, other: Mark) -> bool {
        match self.since(other) {
            Some(nanos) if self.or_earlier || other.or_earlier => nanos > 0,
            _ => self.index > other.index,
        }
    }
}
