//! Reads dates, times of day and their zones. All text is in lower case, with single spaces.

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};

use super::partial::{NO_YEAR, PartialTime};
use super::{IN_ZONE, LogMoment, YEARS_2015_TO_2099};
use crate::replay::clock::{parse_offset, zone};

const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// Reads `9:30`, `yesterday`, `today 9:30`, `fri 2026/11/30 9:30 +0100` or `nov 30 9:30 cet`.
pub(super) fn day_and_clock(text: &str) -> Option<LogMoment> {
    let is_utc = zone() == TimeZone::UTC;
    if let Some((time, offset)) = clock(text.strip_prefix('t').unwrap_or(text)) {
        return match offset {
            None => Some(LogMoment::Clock(time)),
            Some(offset) if is_utc => Some(LogMoment::Clock(time.wrapping_sub(offset.duration_since(Offset::UTC)))),
            // The difference between the two zones depends on the day.
            Some(offset) => PartialTime::clock(time, offset).into_moment(),
        };
    }
    let mut words: Vec<_> = text.split(' ').map(|word| word.trim_end_matches(',')).collect();
    if let [day @ ("today" | "yesterday"), rest @ ..] = &words[..] {
        let (time, offset) = if rest.is_empty() { (Time::midnight(), None) } else { clock(&rest.join(" "))? };
        let offset = offset.unwrap_or(if is_utc { Offset::UTC } else { IN_ZONE });
        return Some(LogMoment::Day { yesterday: *day == "yesterday", time, offset });
    }
    if words.first().is_some_and(|word| word.len() >= 3 && WEEKDAYS.iter().any(|day| day.starts_with(word))) {
        words.remove(0);
    }
    let (date, rest) = numeric_date(&words).or_else(|| date_with_month_name(&words))?;
    let (time, offset) = clock_or_midnight(rest)?;
    PartialTime { local: date.to_datetime(time), offset: offset.unwrap_or(IN_ZONE) }.into_moment()
}

/// Reads `2026-11-30` or `2026/11/30`, or the `11-30` of a chart's axis. It also returns the remaining words.
fn numeric_date<'w>(words: &'w [&'w str]) -> Option<(Date, &'w [&'w str])> {
    let (day, rest) = words.split_first()?;
    // Without a time after it, `11-30` could be a range of indexes.
    if day.len() == "11-30".len() && !rest.is_empty() {
        return Some((Date::strptime("%Y-%m-%d", format!("{NO_YEAR:04}-{day}")).ok()?, rest));
    }
    // Only a year of four digits shows that the month comes next.
    let date = Date::strptime("%Y-%m-%d", day.replace('/', "-")).ok().filter(|date| date.year() >= 1000)?;
    Some((date, rest))
}

/// Reads `nov 30` or `30 november`, with an optional year before or after the time. It also returns the remaining words.
fn date_with_month_name<'w>(words: &'w [&'w str]) -> Option<(Date, &'w [&'w str])> {
    let [first, second, rest @ ..] = words else { return None };
    let (year, rest) = match rest {
        [word, rest @ ..] | [rest @ .., word] if year(word).is_some() => (year(word)?, rest),
        _ => (NO_YEAR, rest),
    };
    let text = format!("{year:04}/{first}/{second}");
    let formats = ["%Y/%b/%d", "%Y/%B/%d", "%Y/%d/%b", "%Y/%d/%B"];
    Some((formats.iter().find_map(|format| Date::strptime(format, &text).ok())?, rest))
}

/// Reads `2026` or `'26`.
fn year(word: &str) -> Option<i16> {
    let digits = match word.strip_prefix(['\'', '’']) {
        Some(short) => format!("20{short}"),
        None => word.to_owned(),
    };
    digits.parse().ok().filter(|year| *year >= 1000 && digits.len() == 4)
}

/// Reads the words after a date. They can be a zone alone, as in the heading `2026-11-30 UTC` of a table.
fn clock_or_midnight(words: &[&str]) -> Option<(Time, Option<Offset>)> {
    let text = words.join(" ");
    clock(&text).or_else(|| clock(&format!("0:00 {text}")))
}

/// Reads `9:30`, `3pm`, `14:06:07.5+01:00` or `14:06 cet`.
fn clock(text: &str) -> Option<(Time, Option<Offset>)> {
    if let Some((time, name)) = text.rsplit_once(' ')
        && let Some(time) = time_of_day(time)
        && let Some(offset) = offset_of_abbreviation(name)
    {
        return Some((time, Some(offset)));
    }
    let (time, zone) = text.split_at(text.find(['+', '-', 'z', 'u', 'g']).unwrap_or(text.len()));
    let offset = if zone.is_empty() { None } else { Some(offset(zone)?) };
    Some((time_of_day(time)?, offset))
}

fn time_of_day(text: &str) -> Option<Time> {
    let text = text.trim_end().replace(',', ".");
    let formats = ["%H:%M", "%H:%M:%S%.f", "%I %p", "%I:%M %p", "%I:%M:%S %p"];
    formats.iter().find_map(|format| Time::strptime(format, &text).ok())
}

fn offset(zone: &str) -> Option<Offset> {
    // Go prints both the offset and the name: `+0100 CET`.
    let is_name = |word: &str| word.len() > 2 && word.chars().all(char::is_alphabetic);
    let number = match zone.split_once(' ') {
        Some((number, name)) if is_name(name) => number,
        _ => zone,
    };
    // `8:00-9:00` is meant as a range.
    let is_range =
        number.strip_prefix('-').is_some_and(|rest| rest.split(':').next().is_some_and(|hour| hour.len() == 1));
    if is_range { None } else { parse_offset(number) }
}

/// Looks an abbreviation up in the chosen zone only, because IST means different offsets in India, Ireland and Israel.
/// Returns `None` unless that zone has used it for exactly one offset since Nomad was first released.
fn offset_of_abbreviation(name: &str) -> Option<Offset> {
    if let Some(offset) = offset(name) {
        return Some(offset);
    }
    let zone = zone();
    let start = Timestamp::from_second(YEARS_2015_TO_2099.start).ok()?;
    let changes = zone.following(start).map(|change| change.timestamp());
    let mut offsets = std::iter::once(start)
        .chain(changes.take_while(|time| YEARS_2015_TO_2099.contains(&time.as_second())))
        .map(|time| zone.to_offset_info(time))
        .filter(|period| period.abbreviation().eq_ignore_ascii_case(name))
        .map(|period| period.offset());
    let first = offsets.next()?;
    offsets.all(|offset| offset == first).then_some(first)
}
