//! The `ui` command serves Nomad's own web UI at any moment of a log. It needs a Unix system.
//!
//! This file declares the options. `serve.rs` replays the log while the UI's files are fetched, and then serves the
//! pages.

#[cfg(unix)]
mod serve;

use clap::Args;
use raftscope::replay::range::LogMoment;

use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::paths::PathArg;
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Browse the cluster in Nomad's web UI, at any moment of a log.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope ui [OPTIONS] [PATH]",
    before_help = "Examples:
  # Print a URL that shows the latest state.
  raftscope ui server/raft
  # Begin with the cluster as it was at 03:12.
  raftscope ui --until 03:12 server/raft
  # Browse a backup.
  raftscope ui backup.snap",
    after_help = "`ui` starts an empty Nomad agent to get the pages, so the `nomad` program must be installed. It serves \
                  them on 127.0.0.1 until you press Ctrl-C."
)]
pub struct UiCommand {
    #[command(flatten)]
    path: PathArg,
    /// Open the pages at this moment, such as 15:30, 10m or 1609. The time bar still covers the whole log.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    until: Option<LogMoment>,
    /// Listen on this port instead of a random one.
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Show environments, templates and other secrets.
    #[arg(long)]
    unsafe_show_secrets: bool,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    replay: ReplayFlags,
}

impl UiCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.serve(&EvidenceSource::at(invocation, &self.replay, &self.path.one("ui")?, reporter)?, reporter)
    }

    #[cfg(not(unix))]
    fn serve(&self, _: &EvidenceSource, _: &Reporter) -> Result<Exit, CommandError> {
        Err(CommandError::usage("ui needs a Unix system; use `raftscope report` on this one"))
    }
}
