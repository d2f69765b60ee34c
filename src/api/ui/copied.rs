//! Reads a moment in the forms that the pages show, as well as in those of the command line.

use jiff::Timestamp;
use jiff::civil::Date;

use crate::error::Error;
use crate::replay::clock;
use crate::replay::range::{LogMoment, parse_number};
use crate::words::times::TimeStyle;

/// `ends` are the times of the log's first and last moments. They supply a missing year, and the names of the zone.
pub(super) fn moment(text: &str, ends: &[Timestamp]) -> Result<LogMoment, Error> {
    let text = text.trim().trim_end_matches(" or earlier");
    // In `11:05:30, entry 46`, the entry is the more exact part.
    if let Some(index) = text.to_lowercase().rsplit_once("entry ").and_then(|(_, index)| parse_number(index)) {
        return Ok(LogMoment::At(index));
    }
    let time = text.trim_start_matches("about ");
    let without_zone = |end: &Timestamp| time.strip_suffix(&TimeStyle::Zone.of(*end))?.strip_suffix(' ');
    let read = |time: &str| time.parse().ok().or_else(|| with_iso_date(time, ends)?.parse().ok());
    match read(time).or_else(|| read(ends.iter().find_map(without_zone)?)) {
        Some(moment) => Ok(moment),
        // The complaint quotes what was typed.
        None => text.parse().map_err(Error::Usage),
    }
}

/// Rewrites the date of `Dec 26 11:05:30 +0000`, `Dec 26, '26 11:05:30 +0000` or `Dec 26, 2026 11:05`.
fn with_iso_date(text: &str, ends: &[Timestamp]) -> Option<String> {
    let words = Vec::from_iter(text.split([' ', ',']).filter(|word| !word.is_empty()));
    let [month, day, rest @ ..] = &words[..] else { return None };
    let date_in = |year: i16| Date::strptime("%Y %b %d", format!("{year} {month} {day}")).ok();
    let (date, clock) = match rest {
        [year, clock @ ..] if !year.contains(':') => {
            let year = year.strip_prefix('\'').map_or_else(|| (*year).to_owned(), |short| format!("20{short}"));
            (date_in(year.parse().ok()?)?, clock)
        }
        clock => {
            // A log can span New Year, so the year is the one that brings the date closest to the log's end.
            let last = clock::zone().to_datetime(*ends.last()?).date();
            let dates = (last.year() - 1..=last.year() + 1).filter_map(date_in);
            (dates.min_by_key(|date| date.duration_until(last).abs())?, clock)
        }
    };
    Some(format!("{date} {}", clock.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_without_a_year_can_be_on_either_side_of_new_year() {
        let ends = ["2026-12-31T20:00:00Z", "2027-01-01T04:00:00Z"].map(|time| time.parse().unwrap());
        for (text, time) in
            [("Dec 31 23:30:00 +0000", "2026-12-31T23:30:00Z"), ("Jan 01 03:30:00 +0100", "2027-01-01T02:30:00Z")]
        {
            assert_eq!(moment(text, &ends).unwrap(), LogMoment::Time(time.parse().unwrap()));
        }
    }
}
