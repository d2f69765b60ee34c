//! Reads the time at the start of a line, and compares it with a run of the task.

use std::sync::LazyLock;

use jiff::Timestamp;
use regex_lite::Regex;

use crate::types::text::cut;

/// When a run of a task began and ended, in Unix seconds on its client's clock. Both bounds belong to the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunPeriod {
    pub start: i64,
    /// `None` if no other run has begun since.
    pub end: Option<i64>,
}

#[derive(Clone, Copy)]
pub(super) struct LineTime {
    /// The Unix time in seconds. A time without a zone is read as UTC.
    pub second: i64,
    has_zone: bool,
}

impl LineTime {
    /// Parses a date and a time near the start of a line, such as `2026-01-05 10:00:00`.
    pub fn in_line(line: &str) -> Option<Self> {
        static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| {
            Regex::new(r"^\D{0,10}(\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d)[.,]?\d* ?(Z|UTC|GMT|[+-]\d\d:?\d\d)?").ok()
        });
        let start = cut(line, 50);
        let parts = TIME.as_ref()?.captures(&start)?;
        let zone = parts.get(2).map(|zone| zone.as_str());
        let offset = zone.filter(|zone| zone.starts_with(['+', '-'])).unwrap_or("Z");
        let time: Timestamp = (parts.get(1)?.as_str().replace('/', "-") + offset).parse().ok()?;
        Some(LineTime { second: time.as_second(), has_zone: zone.is_some() })
    }

    /// Parses the time field of a structured line. It can also be a Unix time, in seconds or in a smaller unit. In
    /// either case, the first ten digits are the seconds.
    pub fn in_field(value: &str) -> Option<Self> {
        match value.get(..10)?.parse::<u32>() {
            Ok(second) => Some(LineTime { second: second.into(), has_zone: true }),
            Err(_) => LineTime::in_line(value),
        }
    }
}

impl RunPeriod {
    pub(super) fn is_over_at(self, time: LineTime) -> bool {
        self.end.is_some_and(|end| time.second > end)
    }

    /// Returns true if a line with this time shows that the times in the log can be compared with the run. The time
    /// must be inside the run. A time without a zone counts only in a short run, because a local time could fall inside
    /// a long run by chance.
    pub(super) fn is_confirmed_by(self, time: LineTime) -> bool {
        const SMALLEST_ZONE_OFFSET: i64 = 30 * 60;
        let is_short = self.end.unwrap_or(time.second).saturating_sub(self.start) < SMALLEST_ZONE_OFFSET;
        time.second >= self.start && !self.is_over_at(time) && (time.has_zone || is_short)
    }
}
