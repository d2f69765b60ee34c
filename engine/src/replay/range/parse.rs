//! Reads indexes and times as people type them, and as they copy them from raftscope and other programs.

use std::path::Path;
use std::str::FromStr;

use jiff::civil::DateTime;
use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp, Zoned};

use super::calendar::day_and_clock;
use super::partial::PartialTime;
use super::{IN_ZONE, LogMoment};
use crate::replay::clock::zone;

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
        if let Some(time) = text.strip_prefix('@').and_then(unix_time) {
            return Ok(LogMoment::Time(time));
        }
        if text.eq_ignore_ascii_case("now") {
            return Ok(LogMoment::Back(0));
        }
        if let Some(index) = named_entry(text) {
            return Ok(LogMoment::At(index));
        }
        if let Some(moment) = calendar_time(text) {
            return Ok(moment);
        }
        duration(text).map(LogMoment::Ago).ok_or_else(|| explain(text))
    }
}

/// Removes the punctuation and the qualifiers that surround a moment in a sentence or in JSON.
fn without_surroundings(text: &str) -> String {
    const QUALIFIERS: [&str; 6] = ["about", "at", "by", "from", "since", "until"];
    let text = text.trim().trim_start_matches(['"', '`', '(']);
    // A dot that stands apart is the current directory.
    let text = if text.ends_with(" .") { text } else { text.trim_end_matches(['"', '`', '(', ')', ',', ';', '.']) };
    let words = text.split_whitespace().skip_while(|word| QUALIFIERS.contains(&word.to_lowercase().as_str()));
    words.into_iter().collect::<Vec<_>>().join(" ").trim_end_matches(" or earlier").to_owned()
}

/// Reads `entry 46` or `index 46`. A time or a term can stand beside it, but the index is more exact.
fn named_entry(text: &str) -> Option<u64> {
    let text = without_surroundings(text).to_lowercase();
    let (before, rest) = text.split_once("entry ").or_else(|| text.split_once("index "))?;
    let (number, after) = rest.split_once(' ').unwrap_or((rest, ""));
    if !describes_entry(before) || !describes_entry(after) {
        return None;
    }
    parse_number(number.trim_end_matches(',')).filter(|index| *index > 0)
}

/// True for the text beside `entry 46` in an answer. Its zone need not be known, because its time is not used.
fn describes_entry(text: &str) -> bool {
    let text = without_surroundings(text);
    text.is_empty() || text.starts_with("term ") || calendar_time(&text).is_some() || has_zone_name(&text)
}

/// True for a time that is followed by a word such as `CET`.
fn has_zone_name(text: &str) -> bool {
    let Some((time, name)) = text.rsplit_once(' ') else { return false };
    name.len() > 2 && name.starts_with(char::is_alphabetic) && calendar_time(time).is_some()
}

fn calendar_time(text: &str) -> Option<LogMoment> {
    let text = without_surroundings(text);
    let has_zone = text.contains('[') || text.parse::<Timestamp>().is_ok();
    if has_zone {
        return iso_time(&text).map(LogMoment::Time);
    }
    match text.parse::<DateTime>() {
        Ok(local) => PartialTime { local, offset: IN_ZONE }.into_moment(),
        Err(_) => day_and_clock(&text.to_lowercase()),
    }
}

/// Reads `1609`, `1,609` or `1_609`.
pub fn parse_number(text: &str) -> Option<u64> {
    let text = text.trim();
    text.parse().ok().or_else(|| digits(text)?.parse().ok())
}

/// Reads `0x29`, as a Go stack trace prints it. A `?` follows it there if the value may be outdated.
fn hexadecimal(text: &str) -> Option<u64> {
    let digits = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"))?.trim_end_matches('?');
    if digits.starts_with('+') {
        return None;
    }
    u64::from_str_radix(digits, 16).ok()
}

/// The digits of a whole number, without its thousands separators.
fn digits(text: &str) -> Option<String> {
    let groups: Vec<&str> = text.split([',', '_']).collect();
    let (first, rest) = groups.split_first()?;
    let is_grouped = rest.is_empty() || first.len() <= 3 && rest.iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    (!first.is_empty() && is_grouped && digits.bytes().all(|byte| byte.is_ascii_digit())).then_some(digits)
}

/// Reads a Unix time. Its length shows the unit: seconds from `date`, milliseconds from Grafana, microseconds from the
/// journal, or nanoseconds from Nomad. Seconds can have a fraction.
pub(super) fn unix_time(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let whole = digits(whole)?;
    let (seconds, fraction) = match whole.len() {
        13 | 16 | 19 if fraction.is_empty() => whole.split_at_checked(10)?,
        _ => (whole.as_str(), fraction),
    };
    if fraction.len() > 9 || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    Timestamp::new(seconds.parse().ok()?, format!("{fraction:0<9}").parse().ok()?).ok()
}

fn iso_time(text: &str) -> Option<Timestamp> {
    match text.parse() {
        Ok(time) => Some(time),
        // `DateTime` would accept `[Europe/Berlin]` and ignore it.
        Err(_) if text.contains('[') => text.parse::<Zoned>().ok().map(|time| time.timestamp()),
        Err(_) => zone().to_timestamp(text.parse::<DateTime>().ok()?).ok(),
    }
}

/// `10m`, `-10m`, `now-10m`, `10 minutes ago` and `an hour ago` all count backwards.
fn duration(text: &str) -> Option<SignedDuration> {
    // Reject ambiguous text: an ID prefix such as `1234567d` looks like a number of days, and `1M` can mean a minute or
    // a month.
    let is_id = text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_id || text.contains(':') || text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        return None;
    }
    let text = ["-", "now-"].iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(text).to_lowercase();
    let text = match text.split_once(' ') {
        Some(("a" | "an", unit)) => format!("1 {unit}"),
        _ => text,
    };
    if !text.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let span: Span = text.parse().ok()?;
    span.abs().to_duration(SpanRelativeTo::days_are_24_hours()).ok()
}

/// Returns the error message for text that is not a moment.
fn explain(text: &str) -> String {
    let first_word = text.split(' ').next().unwrap_or_default();
    if Path::new(text).exists() {
        format!("{text:?} is a file, not an index or time")
    } else if has_zone_name(text) && text.rsplit(' ').next().is_some_and(|name| name.starts_with(char::is_uppercase)) {
        format!(
            "unknown time zone in {text:?}; choose a zone that uses this abbreviation, as in --tz Europe/Berlin, or \
             write an offset, as in 15:30+01:00"
        )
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
