//! Declares `--append`, which replays the entries of a file after the last entry of the log.

use std::path::PathBuf;

use clap::Args;

#[derive(Args, Clone, Debug, Default)]
pub struct AppendFlag {
    /// Replay the entries in this file after the last one. It holds lines from `logs --unsafe-show-secrets --format ndjson`.
    #[arg(long, value_name = "FILE", conflicts_with = "committed_only")]
    pub append: Vec<PathBuf>,
}
