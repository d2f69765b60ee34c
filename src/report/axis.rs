//! The horizontal axis of the timeline: time, or indexes if the evidence has no times.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::cluster::words::times::{self, TimeStyle};
use crate::doctor::Mark;
use crate::types::Index;

const MOST_TICKS: i64 = 8;
/// Milliseconds before the first problem or cause, to show what people did just before.
const LEAD_IN: i64 = 15_000;
const DAY: i64 = 86_400;
/// Seconds between ticks, below a day.
const STEPS: [i64; 15] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 43_200];

pub(super) struct AxisTick {
    pub percent: f64,
    pub label: String,
}

pub(super) struct TimeAxis {
    times: BTreeMap<Index, Timestamp>,
    /// In milliseconds, or indexes if `times` is empty.
    from: i64,
    to: i64,
}

impl TimeAxis {
    /// From shortly before the earliest of `points` to the latest. It begins no earlier than shortly before `floor`.
    pub fn spanning(points: &[Mark], floor: Option<Mark>, mut times: BTreeMap<Index, Timestamp>) -> Self {
        for point in points.iter().chain(&floor) {
            if let Some(time) = point.time {
                times.entry(point.index).or_insert(time);
            }
        }
        let axis = TimeAxis { times, from: 0, to: 0 };
        let values = || points.iter().map(|point| axis.value(*point));
        let to = values().max().unwrap_or_default();
        let lead_in = if axis.times.is_empty() { 0 } else { LEAD_IN };
        let from =
            values().min().map(|first| first - lead_in).max(floor.map(|floor| axis.value(floor))).unwrap_or(to).min(to);
        TimeAxis { from: from - (to - from) / 50 - 1, to, ..axis }
    }

    /// A point without a time takes that of the closest entry before it.
    fn value(&self, point: Mark) -> i64 {
        let near =
            || self.times.range(..=point.index).next_back().or(self.times.first_key_value()).map(|(_, time)| *time);
        // A damaged index must not overflow the arithmetic.
        point.time.or_else(near).map_or(point.index.0.min(1 << 53) as i64, Timestamp::as_millisecond)
    }

    fn percent_of(&self, value: i64) -> f64 {
        ((value - self.from) as f64 / (self.to - self.from) as f64 * 100.0).clamp(0.0, 100.0)
    }

    pub fn percent(&self, point: Mark) -> f64 {
        self.percent_of(self.value(point))
    }

    pub fn begins_after(&self, point: Mark) -> bool {
        self.value(point) < self.from
    }

    pub fn unit(&self) -> String {
        self.times.last_key_value().map_or("Entry".to_owned(), |(_, time)| TimeStyle::Zone.of(*time))
    }

    pub fn ticks(&self) -> Vec<AxisTick> {
        let least = (self.to - self.from) / MOST_TICKS + 1;
        let round = |unit: i64| {
            let steps = (0..17).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_i64.pow(power)));
            steps.map(|step| step.saturating_mul(unit)).find(|step| *step >= least).unwrap_or(least)
        };
        let step = match STEPS.iter().map(|seconds| seconds * 1000).find(|step| *step >= least) {
            _ if self.times.is_empty() => round(1),
            Some(step) => step,
            None => round(DAY * 1000),
        };
        let style = match step / 1000 {
            ..60 => TimeStyle::Clock,
            DAY.. => TimeStyle::Date,
            _ if self.to - self.from > DAY * 1000 => TimeStyle::DayAndMinute,
            _ => TimeStyle::Minute,
        };
        let tick = |value: i64| {
            let time = Timestamp::from_millisecond(value).ok().filter(|_| !self.times.is_empty());
            let label = time.map_or_else(|| value.to_string(), |time| style.of(time));
            AxisTick { percent: self.percent_of(value), label }
        };
        // Ticks are at round times of the zone.
        let ahead = self.times.last_key_value().map_or(0, |(_, time)| times::offset_seconds(*time) * 1000);
        let all = ((self.from + ahead) / step..=(self.to + ahead) / step).map(|n| tick(n * step - ahead));
        // A label needs room on both sides.
        all.filter(|tick| (5.0..95.0).contains(&tick.percent)).collect()
    }
}
