//! Reads indexes and times as people type them.

use std::path::Path;
use std::str::FromStr;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp, Zoned};

use super::{IN_ZONE, LogMoment};
use crate::replay::clock::{parse_offset, zone};

impl FromStr for LogMoment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if let Some(digits) = digits(text.strip_prefix('-').unwrap_or(text)) {
            let n = digits.parse().map_err(|_| format!("{text} is larger than any index"))?;
            return Ok(if text.starts_with('-') || n == 0 { LogMoment::Back(n) } else { LogMoment::At(n) });
        }
        if let Some(index) = hexadecimal(text).filter(|index| *index > 0) {
            return Ok(LogMoment::At(index));
        }
        if let Some(time) = text.strip_prefix('@').and_then(iso_time) {
            return Ok(LogMoment::AsOf(time));
        }
        if let Some(time) = unix_time(text) {
            return Ok(LogMoment::Time(time));
        }
        let moment = iso_time(text).map(LogMoment::Time).or_else(|| day_and_clock(&text.to_lowercase()));
        moment.or_else(|| duration(text).map(LogMoment::Ago)).ok_or_else(|| explain(text))
    }
}

/// Reads `1609`, `1,609` or `1_609`.
pub fn parse_number(text: &str) -> Option<u64> {
    let text = text.trim();
    text.parse().ok().or_else(|| digits(text)?.parse().ok())
}

/// `0x29`, as a Go stack trace prints it: with a `?` if the value may be outdated.
fn hexadecimal(text: &str) -> Option<u64> {
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"))?.trim_end_matches('?');
    u64::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
}

/// The digits of a whole number, without its thousands separators.
fn digits(text: &str) -> Option<String> {
    let groups: Vec<&str> = text.split([',', '_']).collect();
    let (first, rest) = groups.split_first()?;
    let is_grouped = rest.is_empty() || first.len() <= 3 && rest.iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    (!first.is_empty() && is_grouped && digits.bytes().all(|byte| byte.is_ascii_digit())).then_some(digits)
}

/// `@1798283130`, as `date -d` takes it.
fn unix_time(text: &str) -> Option<Timestamp> {
    Timestamp::from_second(digits(text.strip_prefix('@')?)?.parse().ok()?).ok()
}

fn iso_time(text: &str) -> Option<Timestamp> {
    match text.parse() {
        Ok(time) => Some(time),
        // `DateTime` would accept `[Europe/Berlin]` and ignore it.
        Err(_) if text.contains('[') => text.parse::<Zoned>().ok().map(|time| time.timestamp()),
        Err(_) => zone().to_timestamp(text.parse::<DateTime>().ok()?).ok(),
    }
}

/// `9:30`, `yesterday`, `today 9:30`, `2026/11/30 9:30 +0100`.
fn day_and_clock(text: &str) -> Option<LogMoment> {
    if text == "now" {
        return Some(LogMoment::Back(0));
    }
    let is_utc = zone() == TimeZone::UTC;
    if let Some((time, offset)) = clock(text.strip_prefix('t').unwrap_or(text)) {
        return Some(match offset {
            None => LogMoment::Clock(time),
            Some(offset) if is_utc => LogMoment::Clock(time.wrapping_sub(offset.duration_since(Offset::UTC))),
            // The difference between the two zones depends on the day.
            Some(offset) => LogMoment::Day { yesterday: false, time, offset },
        });
    }
    let (day, rest) = text.split_once(' ').unwrap_or((text, "0:00"));
    let (time, offset) = clock(rest.trim_start())?;
    if matches!(day, "today" | "yesterday") {
        let offset = offset.unwrap_or(if is_utc { Offset::UTC } else { IN_ZONE });
        return Some(LogMoment::Day { yesterday: day == "yesterday", time, offset });
    }
    // Only a year of four digits shows that the month comes next.
    let date = Date::strptime("%Y-%m-%d", day.replace('/', "-")).ok().filter(|date| date.year() >= 1000)?;
    offset.map_or_else(zone, TimeZone::fixed).to_timestamp(date.to_datetime(time)).ok().map(LogMoment::Time)
}

/// `9:30`, `3pm`, `14:06:07.5+01:00`.
fn clock(text: &str) -> Option<(Time, Option<Offset>)> {
    let (time, zone) = text.split_at(text.find(['+', '-', 'z', 'u', 'g']).unwrap_or(text.len()));
    let time = time.trim_end().replace(',', ".");
    let formats = ["%H:%M", "%H:%M:%S%.f", "%I %p", "%I:%M %p", "%I:%M:%S %p"];
    let offset = if zone.is_empty() { None } else { Some(offset(zone)?) };
    Some((formats.iter().find_map(|format| Time::strptime(format, &time).ok())?, offset))
}

fn offset(zone: &str) -> Option<Offset> {
    // Go prints both the offset and the name: `+0100 CET`.
    let is_name = |word: &str| word.len() > 2 && word.chars().all(char::is_alphabetic);
    let number = zone.split_once(' ').filter(|(_, name)| is_name(name)).map_or(zone, |(number, _)| number);
    // `8:00-9:00` is meant as a range.
    let is_range =
        number.strip_prefix('-').is_some_and(|rest| rest.split(':').next().is_some_and(|hour| hour.len() == 1));
    parse_offset(number).filter(|_| !is_range)
}

/// `10m`, `-10m`, `10 minutes ago` and `an hour ago` all count backwards.
fn duration(text: &str) -> Option<SignedDuration> {
    // Reject ambiguous text: an ID prefix such as `1234567d` looks like a number of days, and `1M` can mean a minute or
    // a month.
    let is_id = text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_id || text.contains(':') || text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        return None;
    }
    let text = text.strip_prefix('-').unwrap_or(text).to_lowercase();
    let text = match text.split_once(' ') {
        Some(("a" | "an", unit)) => format!("1 {unit}"),
        _ => text,
    };
    let span: Span = text.parse().ok().filter(|_| text.starts_with(|c: char| c.is_ascii_digit()))?;
    span.abs().to_duration(SpanRelativeTo::days_are_24_hours()).ok()
}

fn explain(text: &str) -> String {
    let has_zone_name = text.rsplit_once(' ').is_some_and(|(time, name)| {
        let is_name = name.len() > 2 && name.starts_with(char::is_uppercase);
        is_name && time.contains(':') && day_and_clock(&time.to_lowercase()).is_some()
    });
    let first_word = text.split(' ').next().unwrap_or_default();
    if Path::new(text).exists() {
        format!("{text:?} is a file, not an index or time")
    } else if has_zone_name {
        format!("unknown time zone in {text:?}; write UTC or an offset, as in 15:30+01:00")
    } else if first_word.split(['/', '.', '-']).map(|part| part.parse::<u16>().is_ok()).eq([true; 3])
        && day_and_clock(first_word).is_none()
    {
        format!("invalid date in {text:?}; write year, month and day, as in 2026-11-30 15:30")
    } else if text.contains(':') {
        format!("invalid time {text:?}; try 15:30 or 2026-11-30T15:30:00Z")
    } else if text.parse::<Span>().is_ok_and(|span| span.get_months() != 0 || span.get_years() != 0) {
        format!("{text:?} has no fixed length; write days, as in 30d, or a date")
    } else {
        format!("invalid index or time {text:?}; try 1609, -3, 15:30 or 10m")
    }
}
