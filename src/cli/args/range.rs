//! Declares `--since`, `--until` and `--last-index`, which select a range of the log.

use clap::Args;
use raftscope::replay::range::{LogMoment, Range};

use crate::cli::legacy::{self, range::FromIndexFlag};

#[derive(Args, Clone, Copy, Debug, Default)]
pub struct RangeFlags {
    /// Start at this time, index or duration, written as for --until.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true, value_parser = legacy::range::since)]
    since: Option<LogMoment>,
    /// Stop at this time (15:30), index (1609), or duration before the last entry (10m). A time can have a date
    /// ("2026-11-30 15:30"), and -3 is the third last entry.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    until: Option<LogMoment>,
    /// Stop at this index. As in Nomad, 0 is the last entry and -1 is the one before it. For --until, -1 is the last
    /// entry.
    #[arg(long, value_name = "N", allow_hyphen_values = true, conflicts_with = "until", value_parser = nomads_index)]
    last_index: Option<LogMoment>,
    #[command(flatten)]
    legacy: FromIndexFlag,
}

impl RangeFlags {
    pub fn get(&self) -> Range {
        Range { since: self.since.or(self.legacy.from_index), until: self.until.or(self.last_index) }
    }
}

/// Parses a moment as Nomad's `-last-index` counts it, where -1 is the entry before the last one.
pub fn nomads_index(text: &str) -> Result<LogMoment, String> {
    text.parse().map(|moment| match moment {
        LogMoment::Back(n @ 1..) => LogMoment::Back(n.saturating_add(1)),
        moment => moment,
    })
}
