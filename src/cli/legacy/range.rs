//! Parses `--from-index`, and `@TIME` as the value of `--since`.

use clap::Args;
use raftscope::replay::range::LogMoment;

use crate::cli::args::range::nomads_index;

#[derive(Args, Clone, Copy, Debug, Default)]
pub struct FromIndexFlag {
    /// Start at this entry, given as for --last-index.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = from_index)]
    #[arg(conflicts_with = "since")]
    pub from_index: Option<LogMoment>,
}

fn from_index(text: &str) -> Result<LogMoment, String> {
    nomads_index(text).map(|moment| match moment {
        LogMoment::At(index) => LogMoment::AtMost(index),
        moment => moment,
    })
}

/// `--since @TIME` starts at the first entry after the time, whereas `@TIME` elsewhere is the last one before it.
pub fn since(text: &str) -> Result<LogMoment, String> {
    text.parse().map(|moment| match moment {
        LogMoment::AsOf(time) => LogMoment::Time(time),
        moment => moment,
    })
}
