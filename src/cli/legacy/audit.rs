//! Declares the old options of `audit`, and `watch`, which is the old name of `audit --follow`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use raftscope::audit::baseline::AcceptedFindings;
use raftscope::audit::report::FailOn;
use raftscope::run::auditor::AuditAnswer;

use super::baseline::{self, Baseline};
use crate::cli::args::invocation::Invocation;
use crate::cli::args::paths::PathArg;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::commands::audit::AuditCommand;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug, Default)]
pub struct OldAuditFlags {
    /// Also print the counts that `nomad system reconcile summaries` would change.
    #[arg(long, conflicts_with = "follow")]
    pub preview_reconcile: bool,
    /// Do not fail on the findings that this file lists.
    #[arg(long, value_name = "FILE", value_parser = Baseline::read)]
    pub baseline: Option<Baseline>,
    /// Write the findings to this file, for --baseline.
    #[arg(long, value_name = "FILE", value_parser = baseline::destination)]
    #[arg(conflicts_with = "follow")]
    pub write_baseline: Option<PathBuf>,
    /// The time between two reads of the log, which only `watch` sets.
    #[arg(skip)]
    pub interval: Option<Duration>,
}

impl OldAuditFlags {
    /// Notes the stale lines of `--baseline`, and carries out `--write-baseline`, for an audit that runs once.
    pub fn use_baselines(
        &self,
        answer: &AuditAnswer,
        selection: &Selection,
        fail_on: FailOn,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        // An excerpt does not show that the faults of other jobs have ended.
        if let Some(baseline) = &self.baseline
            && answer.scoped_verdict().scope.json_log.excerpt.is_none()
        {
            baseline.note_stale_lines(answer.report(), selection, fail_on, reporter);
        }
        if let Some(path) = &self.write_baseline {
            baseline::write(answer.report(), path, reporter)?;
        }
        Ok(())
    }

    pub fn accepted_findings(&self) -> Option<&dyn AcceptedFindings> {
        Some(self.baseline.as_ref()?)
    }
}

/// The same as `audit --follow`, with an interval.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope watch [OPTIONS] [PATH]",
    mut_arg("paths", |path| path.help("PATH is the data directory of a running server, or its server/raft")),
    before_help = "Examples:
  # Keep checking a running server.
  raftscope watch server/raft
  # Check the children of one job every 30 seconds.
  raftscope watch --interval 30s --filter parent=web server/raft
  # Print the findings as JSON, and mark the known ones.
  raftscope watch --format ndjson --baseline known.json server/raft"
)]
pub struct WatchCommand {
    #[command(flatten)]
    path: PathArg,
    /// Wait this long between two reads of the log, as in 500ms, 5s or 1m.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = interval)]
    interval: Duration,
    /// Mark the findings that this file lists as known.
    #[arg(long, value_name = "FILE", value_parser = Baseline::read)]
    baseline: Option<Baseline>,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

fn interval(text: &str) -> Result<Duration, String> {
    let duration = text.parse::<jiff::SignedDuration>().ok().and_then(|signed| Duration::try_from(signed).ok());
    let duration = duration.filter(|duration| duration.as_millis() >= 10);
    duration.ok_or_else(|| format!("invalid duration {text:?}; give 10ms or more, as in 500ms, 5s or 1m"))
}

impl WatchCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.selection.limit.is_some() {
            return Err(CommandError::usage("watch runs until Ctrl-C; leave --limit out"));
        }
        let old = OldAuditFlags { baseline: self.baseline, interval: Some(self.interval), ..OldAuditFlags::default() };
        let source = EvidenceSource::at(invocation, &self.replay, &self.path.one("watch")?, reporter)?;
        AuditCommand::following(old, self.replay, self.selection, self.output).run_on(&source, reporter)
    }
}
