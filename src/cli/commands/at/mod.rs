//! The `at` command runs another command against the cluster as it was at one moment.
//!
//! This file replays the log up to that moment and serves the state through Nomad's read API. `child.rs` runs the other
//! command, and handles its environment, signals and exit code.

#[cfg(unix)]
mod child;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::cluster::words::times;
use raftscope::entry::redact::Redactor;
use raftscope::replay::clock::EntryTime;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::replay::{Purpose, Replay, StartOptions};
use raftscope::run::replaying;
use raftscope::types::Index;

use crate::cli::args::ask::is_spelled_as_path;
use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::operands;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::{EvidenceSource, partial, verdict};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
#[cfg(unix)]
use child::run_with_api;

/// Run nomad, or a shell, against the cluster as it was at one moment.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope at [OPTIONS] MOMENT [PATH] [-- COMMAND...]",
    before_help = "Examples:
  # Open a shell in which nomad sees the cluster after entry 1609.
  raftscope at 1609 server/raft
  # Show the job web as it was at 14:05.
  raftscope at 14:05 server/raft -- nomad job status web
  # List the nodes in a backup.
  raftscope at -1 backup.snap -- nomad node status",
    after_help = "`at` serves Nomad's read API on a private Unix socket, and sets NOMAD_ADDR. It exits as the command does."
)]
pub struct AtCommand {
    /// MOMENT is a time (15:30), a duration before the last entry (10m), an index, or -1 for the last entry. PATH is a
    /// log or a backup; it defaults to the current directory.
    #[arg(value_name = "MOMENT PATH", allow_negative_numbers = true)]
    operands: Vec<PathBuf>,
    /// COMMAND is the program to run, with its arguments. It defaults to $SHELL.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
    /// Serve on a loopback port, for clients that cannot use a Unix socket. NOMAD_TOKEN holds its token.
    #[arg(long)]
    tcp: bool,
    /// Show environments, templates and other secrets.
    #[arg(long)]
    unsafe_show_secrets: bool,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    replay: ReplayFlags,
}

impl AtCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.operands.len() > 2 {
            let text = "at takes one MOMENT and one PATH; quote a time with spaces, and put -- before the command";
            return Err(CommandError::usage(text));
        }
        put_moment_first(&mut self.operands);
        let ([moment], path) = operands::split("at", &self.operands, ["MOMENT"])?;
        let moment = operands::moment("at", "MOMENT", &moment)?;
        let range = Range { since: None, until: Some(moment) };
        let source = EvidenceSource::at(invocation, &self.replay, &path, reporter)?;
        let opened = source.open(&self.types.0, reporter)?;
        let log = &*opened.source.evidence.log;
        if let Some((_, last)) = log.bounds()
            && !self.replay.allow_incomplete
            && moment.is_past_end(log, last)?
        {
            let text = "the log ends before that time, so nothing ran; write -1 for the last entry";
            return Err(CommandError::out_of_evidence(text));
        }
        let plan = self.replay.plan(&Selection::within(range, &self.types.0), Purpose::State)?;
        let mut replay = opened
            .start_replay(&plan, StartOptions::default(), reporter)
            .map_err(|error| source.with_advice_on_gaps(error.into()))?
            .ok_or_else(|| CommandError::out_of_evidence("the log is empty"))?;
        partial::note_missing_tables(replay.state(), reporter);
        replaying::run(&mut replay, &mut [], reporter)?;
        for reason in replay.reached.reasons() {
            reporter.warn(reason);
        }
        let reached = replay.reached.index;
        let asked = replay.range.1;
        if reached < asked && !self.replay.allow_incomplete {
            return Err(CommandError::out_of_evidence(format!(
                "the replay stops at entry {reached}, before {asked}; --allow-incomplete serves that state"
            )));
        }
        let verdict = verdict::clean_if(replay.reached.is_sure());
        let hint = if self.command.is_empty() { "; type `exit` to leave this shell" } else { "" };
        reporter.note(format!("nomad sees the cluster after {}{hint}", entry_words(&replay, reached)?));
        let redactor = if self.unsafe_show_secrets { Redactor::showing() } else { Redactor::hiding() };
        Ok(match run_with_api(&self, replay, redactor, reporter)? {
            0 => source.exit(verdict),
            code => {
                reporter.release();
                // The code is the command's, and has none of the meanings of `Exit`.
                std::process::exit(code)
            }
        })
    }
}

/// Turns `PATH MOMENT` into `MOMENT PATH`. Text that is a moment stays one, even if a file has that name.
fn put_moment_first(operands: &mut [PathBuf]) {
    let is_moment = |operand: &Path| operand.to_string_lossy().parse::<LogMoment>().is_ok();
    if let [path, moment] = operands
        && !is_moment(path)
        && is_moment(moment)
        && (path.exists() || is_spelled_as_path(path))
    {
        std::mem::swap(path, moment);
    }
}

/// Returns words such as `entry 1609`, with the entry's time if the log has one.
pub fn entry_words(replay: &Replay, index: Index) -> Result<String, CommandError> {
    let time = EntryTime::at(&*replay.evidence.log, index)?.map(|at| format!(" ({})", times::of_entry(at)));
    Ok(format!("entry {index}{}", time.unwrap_or_default()))
}

#[cfg(not(unix))]
fn run_with_api(_: &AtCommand, _: Replay, _: Redactor, _: &Reporter) -> Result<i32, CommandError> {
    Err(CommandError::usage("at needs Unix sockets; use `raftscope state` on this system"))
}
