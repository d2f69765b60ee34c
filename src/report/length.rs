//! Lengths of time, in the words of a report. [`Length`] decides what is known of them.

use crate::cluster::words::counted;
use crate::doctor::{Length, Period, SECOND};

/// Returns words such as `3 min 11 s`, `at least 3 min` or `unknown`.
pub(super) fn words(length: Length) -> String {
    length.words(|nanos| two_units(nanos / SECOND))
}

/// Returns the length after a preposition, as in ` for 3 min 11 s`, or an empty string if the length is unknown.
pub(super) fn after(preposition: &str, length: Length) -> String {
    if length.is_known() { format!(" {preposition} {}", words(length)) } else { String::new() }
}

/// Returns the two largest units of a length, as in `3 min 11 s`. Every table of a report uses this format.
pub(super) fn two_units(seconds: i64) -> String {
    let (larger, rest, unit) = match seconds {
        ..1 => return "under 1 s".to_owned(),
        1..60 => return format!("{seconds} s"),
        60..3600 => (format!("{} min", seconds / 60), seconds % 60, "s"),
        3600..86_400 => (format!("{} h", seconds / 3600), seconds / 60 % 60, "min"),
        _ => (counted(seconds / 86_400, "day"), seconds / 3600 % 24, "h"),
    };
    if rest == 0 { larger } else { format!("{larger} {rest} {unit}") }
}

/// Returns how long an incident or a problem lasted. If one of its ends is uncertain, the length is only rough.
pub(super) fn of_period(period: Period) -> Option<String> {
    match period.length() {
        length @ Length::Exact(_) => Some(words(length)),
        _ => period.length_words(),
    }
}
