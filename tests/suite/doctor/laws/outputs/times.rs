//! What the lines of a history show of the time that a job spent at some count.

use jiff::Timestamp;

use crate::doctor::laws::support::ledger_tables::ShortfallRow;

/// A history has no line for a job that lost nothing, and that waited for new allocations for at most this long.
pub const UNLISTED_START_SECONDS: f64 = 60.0;

#[derive(Clone, Copy, Debug)]
pub struct Seconds {
    pub least: f64,
    pub most: f64,
}

impl Seconds {
    pub fn with_more(self, seconds: f64) -> Self {
        Seconds { most: self.most + seconds, ..self }
    }

    /// Outputs round their seconds down.
    pub fn contains(self, seconds: f64) -> bool {
        (self.least.floor()..=self.most).contains(&seconds)
    }
}

/// Sums the lines whose lowest count is wanted. Only those that lie within the time in question are certain to count.
pub fn time_in_lines(
    lines: &[&ShortfallRow],
    is_wanted: impl Fn(&ShortfallRow) -> bool,
    is_within: impl Fn(&ShortfallRow) -> bool,
    end: Option<Timestamp>,
) -> Seconds {
    let wanted = || lines.iter().filter(|row| is_wanted(row));
    let certain = wanted().filter(|row| is_within(row) && row.has_one_count());
    Seconds {
        least: certain.filter_map(|row| row.seconds(end)).sum(),
        most: wanted().map(|row| row.seconds(end).unwrap_or(f64::INFINITY)).sum(),
    }
}
