//! Parses one cron specification in Nomad's dialect, which docs/nomad/schedules.md describes, and finds when it is due.

use std::collections::BTreeSet;

use jiff::civil::{Date, DateTime, Time};

const SUNDAY: i16 = 0;
const SATURDAY: i16 = 6;

/// The values that a field allows.
struct Field {
    first: i16,
    last: i16,
    /// The names of its values, beginning with `first`.
    names: &'static str,
    is_weekday: bool,
}

const MINUTES: Field = Field { first: 0, last: 59, names: "", is_weekday: false };
const SECONDS: Field = MINUTES;
const HOURS: Field = Field { last: 23, ..MINUTES };
const DAYS: Field = Field { first: 1, last: 31, ..MINUTES };
const YEARS: Field = Field { first: 1970, last: 2099, ..MINUTES };
const MONTHS: Field = Field {
    last: 12,
    names: "january february march april may june july august september october november december",
    ..DAYS
};
const WEEKDAYS: Field = Field {
    first: SUNDAY,
    last: SATURDAY,
    names: "sunday monday tuesday wednesday thursday friday saturday",
    is_weekday: true,
};

fn is_wildcard(item: &str) -> bool {
    item == "*" || item == "?"
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').filter(|item| !item.is_empty())
}

impl Field {
    fn value(&self, text: &str) -> Option<i16> {
        let mut named = (self.first..).zip(self.names.split_whitespace());
        if let Some((value, _)) = named.find(|(_, name)| *name == text || name.get(..3) == Some(text)) {
            return Some(value);
        }
        match text.parse().ok()? {
            // Nomad reads a weekday with a leading zero, such as `05`, as Sunday.
            0..=7 if self.is_weekday && text.starts_with('0') => Some(SUNDAY),
            7 if self.is_weekday => Some(SUNDAY),
            value => (self.first..=self.last).contains(&value).then_some(value),
        }
    }

    /// Returns the values of an item such as `5`, `1-5`, `*/10` or `5/10`. A reversed range has none.
    fn values(&self, item: &str) -> Option<impl Iterator<Item = i16> + use<>> {
        let (range, step) = match item.split_once('/') {
            Some((range, step)) => (range, Some(step.parse().ok().filter(|step| *step > 0)?)),
            None => (item, None),
        };
        let (first, last) = match range.split_once('-') {
            _ if is_wildcard(range) => (self.first, self.last),
            Some((first, last)) => match self.value(last)? {
                // Nomad ends `MON-SUN` on Saturday.
                SUNDAY if self.is_weekday => (self.value(first)?, SATURDAY),
                last => (self.value(first)?, last),
            },
            None if step.is_some() => (self.value(range)?, self.last),
            None => (self.value(range)?, self.value(range)?),
        };
        Some((first..=last).step_by(step.unwrap_or(1)))
    }

    fn set(&self, list: &str) -> Option<BTreeSet<i16>> {
        let mut values = Vec::new();
        for item in items(list) {
            values.extend(self.values(item)?);
        }
        // The doctor parses a schedule at every launch, and building a set at once is much faster than inserting into
        // it.
        Some(values.into_iter().collect())
    }
}

/// An item of the day-of-month or the day-of-week field.
enum DayRule {
    Day(i16),
    /// `L` is the last day of the month.
    LastDay,
    /// `15W` is the day from Monday to Friday that is nearest to the 15th, within the month.
    WorkdayNear(i16),
    /// `LW` is the last day from Monday to Friday in the month.
    LastWorkday,
    Weekday(i16),
    /// `5L` is the last Friday.
    LastWeekday(i16),
    /// `5#2` is the second Friday.
    NthWeekday {
        weekday: i16,
        nth: i16,
    },
}

impl DayRule {
    fn of_day(item: &str) -> Option<Vec<Self>> {
        Some(match (item, item.strip_suffix('w')) {
            ("l", _) => vec![DayRule::LastDay],
            ("lw", _) => vec![DayRule::LastWorkday],
            (_, Some(day)) => vec![DayRule::WorkdayNear(DAYS.value(day)?)],
            _ => DAYS.values(item)?.map(DayRule::Day).collect(),
        })
    }

    fn of_weekday(item: &str) -> Option<Vec<Self>> {
        Some(if let Some(weekday) = item.strip_suffix('l') {
            vec![DayRule::LastWeekday(WEEKDAYS.value(weekday)?)]
        } else if let Some((weekday, nth)) = item.split_once('#') {
            vec![DayRule::NthWeekday { weekday: WEEKDAYS.value(weekday)?, nth: nth.parse().ok()? }]
        } else {
            WEEKDAYS.values(item)?.map(DayRule::Weekday).collect()
        })
    }

    fn matches(&self, date: Date) -> bool {
        let day = i16::from(date.day());
        let last = i16::from(date.days_in_month());
        let date_weekday = i16::from(date.weekday().to_sunday_zero_offset());
        let workday_near = |target: i16| match (date_weekday + target - day).rem_euclid(7) {
            SATURDAY if target == 1 => target + 2,
            SATURDAY => target - 1,
            SUNDAY if target == last => target - 2,
            SUNDAY => target + 1,
            _ => target,
        };
        match *self {
            DayRule::Day(wanted) => day == wanted,
            DayRule::LastDay => day == last,
            DayRule::WorkdayNear(target) => target <= last && day == workday_near(target),
            DayRule::LastWorkday => day == workday_near(last),
            DayRule::Weekday(weekday) => date_weekday == weekday,
            DayRule::LastWeekday(weekday) => date_weekday == weekday && day + 7 > last,
            DayRule::NthWeekday { weekday, nth } => date_weekday == weekday && (day + 6) / 7 == nth,
        }
    }
}

pub(super) struct Cron {
    seconds: BTreeSet<i16>,
    minutes: BTreeSet<i16>,
    hours: BTreeSet<i16>,
    /// A day must match one rule of either day field. This is `None` if both fields have a wildcard.
    days: Option<Vec<DayRule>>,
    months: BTreeSet<i16>,
    years: BTreeSet<i16>,
}

impl Cron {
    pub fn parse(text: &str) -> Option<Self> {
        let text = match text.trim() {
            "@yearly" | "@annually" => "0 0 1 1 *",
            "@monthly" => "0 0 1 * *",
            "@weekly" => "0 0 * * 0",
            "@daily" => "0 0 * * *",
            "@hourly" => "0 * * * *",
            spec => spec,
        };
        let text = text.to_ascii_lowercase();
        let [second, minute, hour, day, month, weekday, year] = match *text.split_whitespace().collect::<Vec<_>>() {
            [minute, hour, day, month, weekday] => ["0", minute, hour, day, month, weekday, "*"],
            [minute, hour, day, month, weekday, year] => ["0", minute, hour, day, month, weekday, year],
            [second, minute, hour, day, month, weekday, year, ..] => [second, minute, hour, day, month, weekday, year],
            _ => return None,
        };
        let mut days: Option<Vec<DayRule>> = None;
        if !items(day).any(is_wildcard) {
            for item in items(day) {
                days.get_or_insert_default().extend(DayRule::of_day(item)?);
            }
        }
        if !items(weekday).any(is_wildcard) {
            for item in items(weekday) {
                days.get_or_insert_default().extend(DayRule::of_weekday(item)?);
            }
        }
        Some(Cron {
            seconds: SECONDS.set(second)?,
            minutes: MINUTES.set(minute)?,
            hours: HOURS.set(hour)?,
            days,
            // Without a month, Nomad fails to compute a launch.
            months: MONTHS.set(month).filter(|months| !months.is_empty())?,
            years: YEARS.set(year)?,
        })
    }

    /// Returns the first matching time on the wall clock, at `start` or later.
    pub fn first_from(&self, start: DateTime) -> Option<DateTime> {
        let earliest = self.first_time_from(Time::midnight())?;
        let months = self.years.range(start.year()..).flat_map(|year| {
            self.months.iter().filter_map(|month| Date::new(*year, i8::try_from(*month).ok()?, 1).ok())
        });
        let months = months.filter(|month| month.last_of_month() >= start.date());
        let dates = months.flat_map(|month| (1..=31).filter_map(move |day| month.with().day(day).build().ok()));
        dates.filter(|date| *date >= start.date() && self.has_day(*date)).find_map(|date| {
            let time = if date == start.date() { self.first_time_from(start.time())? } else { earliest };
            Some(date.to_datetime(time))
        })
    }

    fn has_day(&self, date: Date) -> bool {
        self.days.as_ref().is_none_or(|rules| rules.iter().any(|rule| rule.matches(date)))
    }

    fn first_time_from(&self, start: Time) -> Option<Time> {
        let [start_hour, start_minute, start_second] = [start.hour(), start.minute(), start.second()].map(i16::from);
        for &hour in self.hours.range(start_hour..) {
            let is_first_hour = hour == start_hour;
            for &minute in self.minutes.range(if is_first_hour { start_minute } else { 0 }..) {
                let from = if is_first_hour && minute == start_minute { start_second } else { 0 };
                if let Some(&second) = self.seconds.range(from..).next() {
                    return Time::new(hour.try_into().ok()?, minute.try_into().ok()?, second.try_into().ok()?, 0).ok();
                }
            }
        }
        None
    }
}
