//! The `doctor` command reports what is wrong with jobs, nodes and the cluster, since when, and what led to it.
//!
//! The library makes the diagnosis, from a log or a ledger. `listing.rs` prints it, `cards/` fills in its cards, and
//! `follow.rs` implements `--follow`.

pub(super) mod cards;
mod follow;
pub(super) mod listing;
pub(super) mod tally;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raftscope::doctor::{DoctorReport, GateVerdict, Mark};
use raftscope::error::Error;
use raftscope::query::filter::Filter;
use raftscope::render::Format;
use raftscope::render::metrics::{self, Observation};
use raftscope::replay::Replay;
use raftscope::run::auditor::AuditRequest;
use raftscope::run::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, UnmatchedId, diagnose};
use raftscope::types::Index;

use super::follow::metrics::MetricsFlags;
use crate::cli::args::ask::AskFlags;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::live::{GateOptions, LiveAnswer, LiveFlag, LiveNeed};
use crate::cli::args::source::verdict::Verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest, ledger, pipe};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::{Output, formats_and_metrics};
use crate::cli::output::terminal::Reporter;
use listing::{LiveDetails, ProblemListing, verdict_of_gate};

/// The columns of a problem in CSV.
const COLUMNS: &str = "check severity open namespace object since until seconds outage text cause next id incident";

/// Show what is wrong with jobs, nodes and the cluster, since when, and why.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope doctor [OPTIONS] [NAME] [PATH]",
    mut_arg("format", |format| format.value_parser(formats_and_metrics())),
    before_help = "Examples:
  # Show what is wrong now.
  raftscope doctor server/raft
  # Show every problem that the job web had.
  raftscope doctor --all web server/raft
  # Show why each act was blamed or cleared.
  raftscope doctor -v web server/raft
  # Show what was wrong at 14:05.
  raftscope doctor --until 14:05 server/raft
  # Ask a running cluster why web fails.
  raftscope doctor --live --task-logs web
  # Wait until the deploy of web works or has failed.
  raftscope doctor --live --wait 10m web
  # Print metrics for alerts.
  raftscope doctor --format prometheus server/raft",
    after_help = "`doctor` exits with 1 if an error is open, unless it prints metrics. With --wait, it exits with 1 if the deploy fails, with 2 if the job cannot be read, and with 3 if nothing shows whether it passes its checks."
)]
pub struct DoctorCommand {
    #[command(flatten)]
    ask: AskFlags,
    /// Also list the problems that ended, and every problem of an incident.
    #[arg(long)]
    all: bool,
    /// Keep printing problems as they open and end on a running server.
    #[arg(long, conflicts_with = "limit")]
    follow: bool,
    /// Quote the lines that say why each task fails, and the response of each failing check. Credentials and the job's
    /// own secrets are hidden, but a value from Vault or from a variable is shown unless its key or its form suggests a
    /// credential.
    #[arg(long, requires = "live")]
    task_logs: bool,
    /// First wait until the newest deploy of the job NAME works or has failed, for at most this time, such as 10m. The
    /// exit code is then that of the deploy.
    #[arg(long, value_name = "TIME", requires = "live", value_parser = time_limit)]
    wait: Option<Duration>,
    /// Judge the submission whose result is in this file, and fail if another version replaces it. The file holds
    /// Nomad's answer to `POST /v1/jobs`, or the output of `nomad job run -detach`.
    #[arg(long, value_name = "FILE", requires = "wait")]
    submitted: Option<PathBuf>,
    /// The outcome of `--wait`.
    #[arg(skip)]
    gate: Option<GateVerdict>,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    metrics: MetricsFlags,
}

fn time_limit(text: &str) -> Result<Duration, &'static str> {
    const ADVICE: &str = "give a time with its unit, such as 90s or 10m";
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    let limit: jiff::SignedDuration = text.parse().map_err(|_| ADVICE)?;
    limit.try_into().map_err(|_| ADVICE)
}

impl DoctorCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.selection.filter.take_objects();
        self.selection.takes_ids = !self.follow;
        self.selection.add_options(&self.ask);
        let request =
            SourceRequest::new(invocation, &self.replay, &self.ask.operands, OperandForm::Name).without_origin_note();
        let source = if let Some(limit) = self.wait {
            if self.output.wants_metrics {
                return Err(CommandError::usage("--wait cannot print metrics; leave out --format prometheus"));
            }
            let options = GateOptions { limit, submitted: self.submitted.as_deref() };
            let (source, verdict) = request.wait_for_deploy(options, &mut self.selection, reporter)?;
            self.gate = Some(verdict);
            source
        } else {
            request.or_cluster(&self.live, LiveNeed::Diagnosis).resolve(&mut self.selection, reporter)?
        };
        self.warn_of_unused_options(&source, reporter);
        if self.follow {
            source.look_up_name(&self.selection, reporter)?;
            return self.follow_log(source.path(), reporter);
        }
        let verdict = if let Some(file) = source.ledger() {
            let span = &ledger::asked_span(file, &self.selection, &self.replay, reporter)?;
            let stored = DiagnosisSource::Ledger { ledger: file, span, has_ended_too: self.all };
            let diagnosis = diagnose(stored, &self.question(&source), reporter)?;
            self.print(diagnosis, LiveDetails::default(), reporter)?
        } else {
            self.answer_from_replay(&source, reporter)?
        };
        Ok(source.exit(verdict))
    }

    /// Prints the diagnosis of a log, a backup or a running cluster.
    fn answer_from_replay(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let path = source.path();
        let mut live = LiveDetails { origin: source.cluster().and_then(LiveAnswer::origin), earlier_failure: None };
        let replay = source.start_replay(&self.selection, ReplayRequest::HISTORY, reporter);
        let Some(mut replay) = replay.inspect_err(|_| live.note_origin(reporter))? else {
            return self.print(self.without_evidence(path), live, reporter);
        };
        let everything = Filter::default();
        let request = AuditRequest::new(&everything, &self.selection.types);
        let mut diagnosis = diagnose(
            DiagnosisSource::Log { replay: &mut replay, request, companion: None },
            &self.question(source),
            reporter,
        )?;
        diagnosis.report.answer.gate = self.gate.clone();
        if self.task_logs
            && !self.output.wants_metrics
            && let Some(cluster) = source.cluster()
        {
            live.earlier_failure =
                cluster.quote_output(&mut diagnosis.report, &replay, self.output.secret_values(), reporter)?;
        }
        if !diagnosis.report.has_failing_snapshots()
            && let Some(warning) = replay.evidence.failed_snapshots_warning()
        {
            reporter.warn(warning);
        }
        for reason in replay.reached.reasons() {
            reporter.warn(reason);
        }
        if self.all {
            note_problems_before_base(&replay, reporter);
        }
        let verdict = self.print(diagnosis, live, reporter);
        if self.output.style.format == Format::Table && matches!(verdict, Ok(Verdict::Findings)) {
            pipe::explain_suggestions(path, reporter);
        }
        // Freeing a large state takes a while, and the program is about to end.
        std::mem::forget(replay);
        verdict
    }

    fn warn_of_unused_options(&self, source: &EvidenceSource, reporter: &Reporter) {
        let invocation = source.invocation();
        if self.output.wants_metrics {
            invocation.warn_of_unused(&[OptionId::All, OptionId::TaskLogs], "with --format prometheus", reporter);
        }
        if !self.output.wants_metrics && !invocation.has(OptionId::MetricsListen) {
            invocation.warn_of_unused(
                &[OptionId::MetricsLimit],
                "without --format prometheus or --metrics-listen",
                reporter,
            );
        } else if source.ledger().is_none() {
            invocation.warn_of_unused(
                &[OptionId::UnsafeShowSecrets],
                "with metrics, which never hold a secret",
                reporter,
            );
        }
    }

    fn without_evidence(&self, path: &Path) -> ClusterDiagnosis {
        let mut report = DoctorReport::new(Vec::new(), &[], Mark::default(), false, path);
        report.answer.gate = self.gate.clone();
        let metrics = self.output.wants_metrics.then(|| Observation::of_nothing(report.clone()));
        ClusterDiagnosis {
            report,
            unlisted: 0,
            since: None,
            doubts: Vec::new(),
            audit: None,
            metrics,
            unmatched_id: None,
        }
    }

    /// The operand NAME must already have been resolved into the selection.
    fn question<'q>(&'q self, source: &'q EvidenceSource) -> DiagnosisQuestion<'q> {
        let selection = &self.selection;
        let wants_metrics = self.output.wants_metrics;
        DiagnosisQuestion {
            filter: &selection.filter,
            path: source.path(),
            wants_stops: false,
            secret_values: self.output.secret_values(),
            wants_summary: !wants_metrics,
            wants_metrics,
            id: selection.id.get().map(|id| &id.prefix),
            wants_earlier_pages: self.all,
            checks: source.checks(),
        }
    }

    /// Always succeeds, because a failure would keep cron from publishing the metrics just when they matter.
    fn print_metrics(&self, observation: &Observation) -> Result<Verdict, CommandError> {
        let limit = self.metrics.limit().min(self.selection.max_rows());
        self.output.ready_text(&metrics::text(observation, limit)?)?;
        Ok(Verdict::Clean)
    }

    fn print(
        &self,
        diagnosis: ClusterDiagnosis,
        live: LiveDetails<'_>,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let id = self.selection.id.get();
        if let Some(id) = id
            && diagnosis.unmatched_id == Some(UnmatchedId::Unknown)
        {
            live.note_origin(reporter);
            return Err(id.refusal());
        }
        let states_limits =
            matches!(self.output.style.format, Format::Table | Format::Json) && !self.output.wants_metrics;
        if !states_limits
            && let Some(limits) = &diagnosis.report.coverage
            && !limits.short_text.is_empty()
        {
            reporter.warn(limits.short_text.as_str());
        }
        if let Some(observation) = &diagnosis.metrics {
            live.note_origin(reporter);
            return self.print_metrics(observation);
        }
        let listing = ProblemListing { all: self.all || id.is_some(), limit: self.selection.limit, live };
        match (listing.print(diagnosis, &self.output, reporter), &self.gate) {
            // `halt` in a jq expression must not turn a failed deploy into a success.
            (Err(CommandError { cause: Error::Halt(0), .. }), Some(gate)) => Ok(verdict_of_gate(gate)),
            (printed, _) => printed,
        }
    }
}

fn note_problems_before_base(replay: &Replay, reporter: &Reporter) {
    let base = replay.base.index();
    if base == Index(0) {
        return;
    }
    let has_earlier_entries = replay.holdings.bounds.is_some_and(|(first, _)| first < base);
    let hint = if has_earlier_entries { "; an older backup with --backup FILE can show more" } else { "" };
    reporter.note(format!("most problems that ended before entry {base} are not listed{hint}"));
}
