//! When a periodic job is due.

use std::cmp::Ordering;

use croner::parser::CronParser;
use croner::{CivilDate, CivilDateTime, CivilTime, Cron, CronDateTime, CronError, Resolution, Weekday};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::rows::Row;

/// None if the schedule or its time zone cannot be read.
pub(crate) fn launches_after(periodic: &Row, start: Timestamp) -> impl Iterator<Item = Timestamp> + use<> {
    let texts = periodic.list("Specs").iter().chain([&periodic["Spec"]]).filter_map(Row::as_text);
    let schedules: Vec<Cron> = texts.filter_map(schedule).collect();
    let zone = match periodic.text("TimeZone") {
        "" | "UTC" => Some(TimeZone::UTC),
        name => TimeZone::get(name).ok(),
    };
    let times = std::iter::successors(zone.as_ref().map(|zone| WallClock(zone.to_datetime(start))), move |last| {
        schedules.iter().filter_map(|cron| cron.find_next_occurrence(last, false).ok()).min()
    });
    // When clocks change, the later reading never calls a launch overdue that is not.
    times.skip(1).map_while(move |time| zone.as_ref()?.to_ambiguous_timestamp(time.0).later().ok())
}

/// croner supports another major version of jiff than the one in our public types.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct WallClock(DateTime);

impl CronDateTime for WallClock {
    fn to_civil(&self) -> CivilDateTime {
        let at = self.0;
        let [month, day, hour, minute, second] =
            [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(|part| part.unsigned_abs().into());
        let date = CivilDate::from_parts_unchecked(at.year().into(), month, day);
        CivilDateTime::new(date, CivilTime::from_parts_unchecked(hour, minute, second))
    }

    fn civil_weekday(&self) -> Weekday {
        Weekday::from_days_from_sunday(self.0.weekday().to_sunday_zero_offset().unsigned_abs().into())
    }

    fn resolve_civil(&self, at: CivilDateTime) -> Result<Resolution<Self>, CronError> {
        let [month, day, hour, minute, second] =
            [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(|part| part as i8);
        let time = DateTime::new(at.year().try_into().unwrap_or(i16::MAX), month, day, hour, minute, second, 0);
        time.map(|time| Resolution::Single(WallClock(time))).map_err(|_| CronError::InvalidDate)
    }

    fn checked_add_seconds(&self, seconds: i64) -> Option<Self> {
        self.0.checked_add(SignedDuration::from_secs(seconds)).ok().map(WallClock)
    }

    fn cmp_instant(&self, other: &Self) -> Ordering {
        self.cmp(other)
    }
}

/// In Nomad, the sixth of six fields is the year. Only seven fields begin with the second.
fn schedule(text: &str) -> Option<Cron> {
    let seconds = if text.split_whitespace().count() == 6 { "0 " } else { "" };
    CronParser::builder().sloppy_ranges(true).build().parse(&format!("{seconds}{text}")).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn schedules_of_five_six_and_seven_fields() {
        let first_two = |periodic| {
            launches_after(&Row::from(periodic), Timestamp::UNIX_EPOCH)
                .take(2)
                .map(Timestamp::as_second)
                .collect::<Vec<_>>()
        };
        assert_eq!(first_two(json!({"Spec": "*/5 * * * *"})), [300, 600]);
        assert_eq!(first_two(json!({"Spec": "*/5 * * * * *"})), [300, 600]);
        assert_eq!(first_two(json!({"Spec": "*/5 * * * * * *"})), [5, 10]);
        assert_eq!(first_two(json!({"Specs": ["@daily", "0 1 * * *"]})), [3600, 86_400]);
        assert!(first_two(json!({"Spec": "never"})).is_empty());
    }
}
