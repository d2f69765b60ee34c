//! Formats times for people, in the time zone that the user has set. Data, such as JSON and ledgers, is always in UTC.

use std::sync::OnceLock;

use jiff::civil::Date;
use jiff::fmt::temporal::DateTimePrinter;
use jiff::tz::TimeZone;
use jiff::{Timestamp, Zoned};

use crate::replay::clock::{self, EntryTime};

/// This is set once [`keep_utc`] has been called.
static KEEPS_UTC: OnceLock<()> = OnceLock::new();

/// Keeps the times within sentences in UTC, whatever zone the user has set. Call it if a program reads the output.
pub fn keep_utc() {
    KEEPS_UTC.get_or_init(|| ());
}

fn zone() -> TimeZone {
    if KEEPS_UTC.get().is_some() { TimeZone::UTC } else { clock::zone() }
}

fn zoned(time: Timestamp) -> Zoned {
    time.to_zoned(zone())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeStyle {
    /// `2026-11-30 15:30:00 CET`
    Full,
    /// `2026-11-30 15:30:00`
    DateAndClock,
    /// `2026-11-30`
    Date,
    /// `15:30:00`
    Clock,
    /// `11-30 15:30`
    DayAndMinute,
    /// `15:30`
    Minute,
    /// `CET`
    Zone,
}

impl TimeStyle {
    /// Returns the style in which the function [`beside`] formats `time`.
    pub fn beside(time: Timestamp, known: Option<Timestamp>) -> Self {
        match known {
            Some(known) if offset_seconds(known) != offset_seconds(time) => TimeStyle::Full,
            Some(known) if date(known) == date(time) => TimeStyle::Clock,
            Some(_) => TimeStyle::DateAndClock,
            None => TimeStyle::Full,
        }
    }

    pub fn of(self, time: Timestamp) -> String {
        let format = match self {
            TimeStyle::Full => "%F %T %Z",
            TimeStyle::DateAndClock => "%F %T",
            TimeStyle::Date => "%F",
            TimeStyle::Clock => "%T",
            TimeStyle::DayAndMinute => "%m-%d %H:%M",
            TimeStyle::Minute => "%H:%M",
            TimeStyle::Zone => "%Z",
        };
        zoned(time).strftime(format).to_string()
    }
}

/// Formats the time of an entry as [`TimeStyle::Full`], after `about ` if the entry has no time of its own.
pub fn of_entry(at: EntryTime) -> String {
    format!("{}{}", if at.time_from.is_some() { "about " } else { "" }, TimeStyle::Full.of(at.time))
}

/// Formats a time like [`TimeStyle::Full`], but always in UTC, for a sentence that is stored.
pub(crate) fn in_utc(time: Timestamp) -> String {
    time.strftime("%F %T UTC").to_string()
}

/// Formats a time for a reader who has just seen the time `known`. The date and the zone are left out if they are the
/// same.
pub fn beside(time: Timestamp, known: Option<Timestamp>) -> String {
    TimeStyle::beside(time, known).of(time)
}

/// Formats a period, as in `2026-11-30 15:30:00 to 15:40:00 CET`.
pub fn span(from: Timestamp, to: Timestamp) -> String {
    clock::span_words(from, to, &zone())
}

/// Formats a time as RFC 3339 for tables. The seconds get `digits` decimal places, or else as many as they need.
pub fn rfc3339(time: Timestamp, digits: Option<u8>) -> String {
    let printer = DateTimePrinter::new().precision(digits);
    match zone().to_offset(time) {
        offset if offset.is_zero() => printer.timestamp_to_string(&time),
        offset => printer.timestamp_with_offset_to_string(&time, offset),
    }
}

/// Returns how far the zone is ahead of UTC at that time.
pub(crate) fn offset_seconds(time: Timestamp) -> i64 {
    zone().to_offset(time).seconds().into()
}

fn date(time: Timestamp) -> Date {
    zone().to_datetime(time).date()
}
