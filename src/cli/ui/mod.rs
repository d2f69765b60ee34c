//! The `ui` command serves Nomad's own web UI at any moment of a log. It needs a Unix system.
//!
//! This file declares the options. `serve.rs` replays the log while the UI's files are fetched, and then serves the
//! pages.

#[cfg(unix)]
mod serve;

use clap::Args;
use raftscope::error::Error;
use raftscope::replay::range::LogMoment;

use super::exit::Exit;
use super::flags::{PathArg, ReplayFlags, TypeNames};
use super::terminal::Reporter;

/// Browse the cluster in Nomad's web UI, at any moment of a log.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope ui [OPTIONS] [PATH]",
    before_help = "Examples:
  raftscope ui server/raft                    prints a URL; the pages show the last entry
  raftscope ui --until 03:12 server/raft
  raftscope ui backup.snap",
    after_help = "Serves the UI of the `nomad` in your PATH on 127.0.0.1, until you press Ctrl-C."
)]
pub struct UiCommand {
    #[command(flatten)]
    path: PathArg,
    /// Open the pages after this entry: an index, -3 (the third last), 15:30 or 10m. The time bar still covers the
    /// whole log.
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
    pub fn run(self, reporter: &Reporter) -> Result<Exit, Error> {
        self.serve(&self.path.one("ui")?, reporter)
    }

    #[cfg(not(unix))]
    fn serve(&self, _: &std::path::Path, _: &Reporter) -> Result<Exit, Error> {
        Err(Error::Usage("ui needs a Unix system; use `raftscope report` on this one".into()))
    }
}
