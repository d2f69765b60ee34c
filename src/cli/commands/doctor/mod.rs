//! The `doctor` command reports what is wrong with jobs, nodes and the cluster, since when, and what led to it.
//!
//! The library makes the diagnosis, from a log or a ledger. `text.rs` writes its incidents as text, and `follow.rs`
//! implements `--follow`.

mod follow;
mod node_tables;
mod retries;
pub(super) mod tally;
pub(super) mod text;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raftscope::cluster::words::counted;
use raftscope::doctor::{DoctorReport, GateOutcome, GateVerdict, Mark, Problem};
use raftscope::error::Error;
use raftscope::query::filter::Filter;
use raftscope::render::metrics::{self, Observation};
use raftscope::render::{Format, Style};
use raftscope::replay::Replay;
use raftscope::run::auditor::AuditRequest;
use raftscope::run::diagnosis::{ClusterDiagnosis, DiagnosisQuestion, DiagnosisSource, UnmatchedId, diagnose};
use raftscope::types::Index;
use serde::Serialize;

use super::follow::metrics::MetricsFlags;
use crate::cli::args::ask::AskFlags;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::live::{EarlierFailure, GateOptions, LiveAnswer, LiveFlag, LiveNeed, LiveOrigin};
use crate::cli::args::source::verdict::Verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest, ledger, pipe};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::{Output, formats_and_metrics};
use crate::cli::output::terminal::Reporter;
use tally::ProblemTally;
use text::ProblemText;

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

fn verdict_of_report(report: &DoctorReport) -> Verdict {
    match &report.answer.gate {
        Some(gate) => verdict_of_gate(gate),
        None if report.problems.iter().any(Problem::is_open_error) => Verdict::Findings,
        None if report.is_answered() && report.is_examined => Verdict::Clean,
        None => Verdict::Inconclusive,
    }
}

fn verdict_of_gate(gate: &GateVerdict) -> Verdict {
    match gate.outcome {
        GateOutcome::Passed => Verdict::Clean,
        GateOutcome::Failed => Verdict::Findings,
        GateOutcome::Unknown => Verdict::Inconclusive,
    }
}

/// Prints the outcome of `--wait`: before the table, or on stderr for the other formats.
fn print_gate(gate: &GateVerdict, output: &Output, reporter: &Reporter) -> Result<(), Error> {
    let has_passed = verdict_of_gate(gate) == Verdict::Clean;
    if has_passed && reporter.is_quiet() {
        return Ok(());
    }
    if output.style.format == Format::Table {
        output.text(&format!("{}\n\n", gate.text))?;
    } else if has_passed {
        reporter.note(gate.text.as_str());
    } else {
        reporter.warn(gate.text.as_str());
    }
    Ok(())
}

/// What a running cluster adds to a diagnosis.
#[derive(Default)]
pub(super) struct LiveDetails<'l> {
    origin: Option<LiveOrigin<'l>>,
    earlier_failure: Option<EarlierFailure>,
}

impl LiveDetails<'_> {
    /// Names the cluster on stderr, for an answer that has no line of totals.
    fn note_origin(&self, reporter: &Reporter) {
        if let Some(origin) = self.origin {
            origin.note(reporter);
        }
    }
}

#[derive(Serialize)]
struct DoctorDocument<'d> {
    #[serde(flatten)]
    report: &'d DoctorReport,
    #[serde(skip_serializing_if = "Option::is_none")]
    earlier_failure: Option<&'d EarlierFailure>,
}

/// Prints a diagnosis, with the problems that `--all` and `--limit` choose.
#[derive(Default)]
pub(super) struct ProblemListing<'l> {
    /// True to list the problems that ended too, and every problem of an incident.
    pub all: bool,
    pub limit: Option<usize>,
    pub live: LiveDetails<'l>,
}

impl ProblemListing<'_> {
    /// Prints the diagnosis, and returns its verdict.
    pub fn print(
        &self,
        diagnosis: ClusterDiagnosis,
        output: &Output,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let ClusterDiagnosis { mut report, unlisted, since, unmatched_id, .. } = diagnosis;
        if let Some(UnmatchedId::PageOf(object)) = unmatched_id {
            reporter.warn(format!("that page is named after {object}, but the evidence shows no problem of it"));
        }
        let is_table = output.style.format == Format::Table;
        let is_empty = report.at.index == Index(0) && report.problems.is_empty();
        if !is_table || !report.is_examined || is_empty {
            self.live.note_origin(reporter);
        }
        let earlier_failure = self.live.earlier_failure.as_ref();
        if earlier_failure.is_some() && !is_table && output.style.format != Format::Json {
            reporter.note("this format has only problems; use --json to see the output of the earlier failure");
        }
        let verdict = verdict_of_report(&report);
        if let Some(gate) = &report.answer.gate {
            print_gate(gate, output, reporter)?;
        }
        if let Some(summary) = &report.answer.summary
            && !is_table
        {
            reporter.note(summary);
        }
        // A table keeps the ended problems even without --all, because its totals count them.
        let is_in_range = |problem: &Problem| match (problem.until, since) {
            (Some(until), Some(since)) => until.index >= since,
            _ => true,
        };
        report.problems.retain(|problem| problem.open || ((self.all || is_table) && is_in_range(problem)));
        let limit = self.limit.unwrap_or(usize::MAX);
        let mut tally = ProblemTally::new(&report, unlisted, limit, self.all);
        tally.origin = self.live.origin.map(LiveOrigin::sentence);
        if !is_table && report.problems.len() > limit {
            reporter.note(format!("--limit leaves out {}", counted(report.problems.len() - limit, "problem")));
        }
        report.problems.truncate(limit);
        if reporter.is_verbose() {
            for problem in &mut report.problems {
                problem.add_reasoning();
            }
        }
        match output.style.format {
            Format::Table if reporter.is_quiet() && (!report.is_examined || verdict == Verdict::Clean) => {}
            Format::Table if !report.is_examined => {
                let mut page = ProblemText::new(&report, &output.style);
                page.summary();
                output.ready_text(&page.text)?;
            }
            Format::Table if is_empty => {
                output.text("There are no entries to examine, so there is no diagnosis.\n")?;
            }
            Format::Table => {
                output.ready_text(&self.text(&report, &tally, &output.style, reporter)?)?;
                // After a rollback, no error is open, and the totals alone would read as a success.
                if let Some(gate) = &report.answer.gate
                    && verdict != Verdict::Clean
                    && !report.problems.iter().any(Problem::is_open_error)
                {
                    output.text(&format!("\n{}", gate.text))?;
                }
            }
            Format::Json => output.document(&DoctorDocument { report: &report, earlier_failure })?,
            _ => output.records(COLUMNS, &report.problems)?,
        }
        Ok(verdict)
    }

    fn text(
        &self,
        report: &DoctorReport,
        tally: &ProblemTally,
        style: &Style,
        reporter: &Reporter,
    ) -> Result<String, Error> {
        let earlier_failure = self.live.earlier_failure.as_ref();
        let mut page = ProblemText::new(report, style);
        if reporter.is_verbose() {
            page.set_verbose();
        } else {
            page.fold_repeats();
        }
        if !reporter.is_quiet() {
            page.summary();
        }
        page.earlier_output(earlier_failure);
        page.open_incidents(self.all);
        if self.all {
            page.ended_incidents();
        }
        if reporter.is_verbose() {
            page.text += &node_tables::text(&report.problems, style)?;
            page.last_lines(earlier_failure);
            page.reasoning(self.all);
        }
        page.totals(tally);
        Ok(page.text)
    }
}
