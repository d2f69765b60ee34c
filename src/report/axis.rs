//! The horizontal axis of the timeline: time, or indexes if the evidence has no times.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::cluster::words::times::{self, TimeStyle};
use crate::doctor::Mark;
use crate::types::Index;

const MAX_TICKS: i64 = 8;
/// The axis begins this many milliseconds before the first problem or cause, to show what people did just before.
const LEAD_IN: i64 = 15_000;
/// The seconds in a day.
const DAY: i64 = 86_400;
/// The possible distances between ticks, in seconds, as long as they are less than a day apart.
const STEPS: [i64; 15] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 43_200];

pub(super) struct AxisTick {
    pub percent: f64,
    pub label: String,
}

pub(super) struct TimeAxis {
    times: BTreeMap<Index, Timestamp>,
    /// The ends of the axis are Unix milliseconds, or indexes if `times` is empty.
    from: i64,
    to: i64,
}

impl TimeAxis {
    /// Returns an axis from shortly before the earliest of `points` to the latest one. It begins no earlier than
    /// shortly before `floor`.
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
        let mut from = values().min().map(|first| first - lead_in);
        if let Some(floor) = floor {
            let floor = axis.value(floor);
            from = Some(from.unwrap_or(floor).max(floor));
        }
        let from = from.unwrap_or(to).min(to);
        let margin = (to - from) / 50 + 1;
        TimeAxis { from: from - margin, to, ..axis }
    }

    /// Returns the position of a point in the axis's unit. A point without a time takes that of the closest entry
    /// before it, or else the first known time.
    fn value(&self, point: Mark) -> i64 {
        if let Some(time) = point.time {
            return time.as_millisecond();
        }
        match self.times.range(..=point.index).next_back().or(self.times.first_key_value()) {
            Some((_, time)) => time.as_millisecond(),
            // A damaged index must not overflow the arithmetic.
            None => point.index.0.min(1 << 53) as i64,
        }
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

    /// Returns the distance between ticks, in the axis's unit.
    fn tick_step(&self) -> i64 {
        let least = (self.to - self.from) / MAX_TICKS + 1;
        if self.times.is_empty() {
            return round_step(least, 1);
        }
        let below_a_day = STEPS.iter().map(|seconds| seconds * 1000).find(|step| *step >= least);
        below_a_day.unwrap_or_else(|| round_step(least, DAY * 1000))
    }

    pub fn ticks(&self) -> Vec<AxisTick> {
        let step = self.tick_step();
        let style = match step / 1000 {
            ..60 => TimeStyle::Clock,
            DAY.. => TimeStyle::Date,
            _ if self.to - self.from > DAY * 1000 => TimeStyle::DayAndMinute,
            _ => TimeStyle::Minute,
        };
        let tick = |value: i64| {
            let label = match Timestamp::from_millisecond(value) {
                Ok(time) if !self.times.is_empty() => style.of(time),
                _ => value.to_string(),
            };
            AxisTick { percent: self.percent_of(value), label }
        };
        // Ticks are at round times of the local zone.
        let zone_offset = self.times.last_key_value().map_or(0, |(_, time)| times::offset_seconds(*time) * 1000);
        let all =
            ((self.from + zone_offset) / step..=(self.to + zone_offset) / step).map(|n| tick(n * step - zone_offset));
        // A label needs room on both sides.
        all.filter(|tick| (5.0..95.0).contains(&tick.percent)).collect()
    }
}

/// Returns the smallest of 1, 2, 5, 10, 20, … times `unit` that is at least `least`.
fn round_step(least: i64, unit: i64) -> i64 {
    let factors = (0..17).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_i64.pow(power)));
    factors.map(|factor| factor.saturating_mul(unit)).find(|step| *step >= least).unwrap_or(least)
}
