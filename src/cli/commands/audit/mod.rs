//! The `audit` command reports which counts are wrong now, since when, and which entry caused it.
//!
//! This file declares the options and runs the audit, and `text.rs` writes the report as text. `follow.rs` implements
//! `--follow`, with `continuous.rs` for the case in which one replay can continue as the log grows.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use raftscope::audit::answer::scope::AuditScope;
use raftscope::audit::answer::summary::SummaryTracker;
use raftscope::audit::fault::negative::NegativeTracker;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::{AuditPlan, AuditReport, AuditVerdict, FailOn};
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::error::Error;
use raftscope::history::subject::Subject;
use raftscope::ledger::{LedgerFile, ReportedFindings, Retention, StoredAudit};
use raftscope::record::{AuditOptions, AuditRun, FindingDelivery, LedgerOptions};
use raftscope::render::Format;
use raftscope::replay::range::Range;
use raftscope::replay::{self, Purpose, Replay, ReplayPlan, ReplaySource, Subscriber, TrialOutcome};
use raftscope::report::{junit, sarif};
use raftscope::restarts::threshold::Amount;
use raftscope::rows::LogBodies;
use raftscope::shell::quote;
use raftscope::words::counted;

use super::follow::metrics::MetricsFlags;
use crate::cli::args::ask::NamespaceFlag;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::ledger;
use crate::cli::args::source::live::{LiveFlag, LiveNeed};
use crate::cli::args::source::options::CommandLine;
use crate::cli::args::source::{EvidenceSource, SourceRequest};
use crate::cli::legacy::audit::OldAuditFlags;
use crate::cli::legacy::baseline::{self, Fingerprint};
use crate::cli::legacy::keys::{self, AuditDocument};
use crate::cli::legacy::preview::ReconcilePreview;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::{Output, formats};
use crate::cli::output::terminal::Reporter;
use crate::cli::output::{pager, streams};

mod continuous;
pub mod follow;
mod summary;
pub(super) mod text;

/// The columns of a finding in CSV. The table is in words.
const COLUMNS: &str = "kind severity namespace parent job group counter value min_value stored recount final_value index \
                       term entry until until_entry type ignore_flag partial last_index detail committed leader_change \
                       cause known";

/// Find wrong counts in job summaries, and the entries behind them.
///
/// A summary counts the allocations of each group, and the children of a periodic or parameterized job. `audit` replays
/// the log, and checks those counts after every entry. It also reports entries that crash a server, and snapshots that
/// disagree with the log. With JOB, it explains each count that `nomad job status` shows.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope audit [OPTIONS] [JOB] [PATH]...",
    mut_arg("format", |format| format.value_parser(formats(|_| true))),
    mut_arg("metrics_listen", |address| address.requires("db")),
    before_help = "Examples:
  # Check the counts of every job.
  raftscope audit server/raft
  # Also save the counts at each index to a SQLite file.
  raftscope audit --db ledger.db server/raft
  # Ask that file, even after the server has deleted the entries.
  raftscope audit ledger.db
  # Check the most up-to-date log of three servers.
  raftscope audit s1/raft s2/raft s3/raft
  # Explain all faults of one job, under the rules of Nomad 1.0.4.
  raftscope audit --all --rules 1.0.4 web server/raft
  # Fail a pipeline even for a count that has healed.
  raftscope audit --fail-on ever --format sarif server/raft > audit.sarif
  # Keep checking a running server.
  raftscope audit --follow server/raft"
)]
pub struct AuditCommand {
    /// JOB is the whole name of one job; write `job:web` if a file is also called `web`. PATH is a server's data
    /// directory, a copy of its log, a backup, a printed state, a debug bundle or a ledger; it defaults to the current
    /// directory. Given several servers of a cluster, `audit` checks the most up-to-date log, and takes older entries
    /// and snapshots from the others.
    #[arg(value_name = "JOB PATH")]
    paths: Vec<PathBuf>,
    /// Also explain faults that healed, and list refused entries, orphans and odd summaries.
    #[arg(long)]
    all: bool,
    /// Test each cause by replaying the log without that entry, or with its fault removed.
    #[arg(long)]
    prove: bool,
    /// Also report job restarts that left fewer allocations running than this number, or than this percentage of the
    /// group's count.
    #[arg(long, value_name = "N|P%")]
    min_running: Option<Amount>,
    /// Keep reading a running server's log, and print new faults until Ctrl-C. With --db, this works as `record` does.
    #[arg(long, conflicts_with_all = ["prove", "limit"])]
    follow: bool,
    /// Exit with 0 even if something is wrong.
    #[arg(long)]
    exit_zero: bool,
    /// Exit with 1 if a count is wrong `now`, if one was `ever` wrong, or only if a fault is `new` to the ledger of --db.
    /// A Dead that is only low after a purge is harmless, and does not count.
    #[arg(long, value_name = "WHEN", default_value = "now", requires_if("new", "db"))]
    fail_on: FailOn,
    /// Save the results to this ledger, which is a SQLite file. An existing ledger of the same cluster is extended.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skip", "patch", "append"])]
    db: Option<PathBuf>,
    /// Also save each submitted specification, so that `spec` can give back a job of last month. The file then holds
    /// secrets, and only its owner can read it.
    #[arg(long, requires = "db")]
    keep_specs: bool,
    /// Remove rows from the ledger that are older than this period, such as 90d or 12h. It counts from the last entry.
    #[arg(long, value_name = "PERIOD", requires = "db")]
    retention: Option<Retention>,
    #[command(flatten)]
    namespace: NamespaceFlag,
    #[command(flatten)]
    old: OldAuditFlags,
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

impl AuditCommand {
    /// `audit --follow PATH`.
    pub fn following(old: OldAuditFlags, replay: ReplayFlags, selection: Selection, output: Output) -> Self {
        AuditCommand {
            paths: Vec::new(),
            all: false,
            prove: false,
            min_running: None,
            follow: true,
            exit_zero: false,
            fail_on: FailOn::default(),
            db: None,
            keep_specs: false,
            retention: None,
            old,
            live: LiveFlag::default(),
            namespace: NamespaceFlag::default(),
            replay,
            selection,
            output,
            metrics: MetricsFlags::default(),
        }
    }

    /// Adds `--db` and the options that depend on it.
    pub(super) fn recording(
        self,
        ledger: PathBuf,
        options: LedgerOptions,
        min_running: Option<Amount>,
        metrics: MetricsFlags,
    ) -> Self {
        let LedgerOptions { keep_specs, retention } = options;
        AuditCommand { db: Some(ledger), keep_specs, retention, min_running, metrics, ..self }
    }

    pub fn run(mut self, line: &CommandLine, reporter: &Reporter) -> Result<Exit, Error> {
        self.selection.add_namespace(&self.namespace);
        let request = SourceRequest::new(line, &self.replay, &self.paths, OperandForm::JobAndServers);
        let source = request.or_cluster(&self.live, LiveNeed::Counts).resolve(&mut self.selection, reporter)?;
        self.run_on(&source, reporter)
    }

    pub fn run_on(self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, Error> {
        if self.selection.filter.needs_status() {
            reporter.note(
                "status= matches the status that the guilty entry gave a child, and not a job's present status; \
                 `raftscope timeline` filters by that",
            );
        }
        if !source.line().has("metrics-listen") {
            source.line().warn_of_unused(&["metrics-limit"], "without --metrics-listen", reporter);
        }
        let paths = source.paths();
        match paths {
            _ if !self.follow => {}
            [path] if self.replay.can_continue(self.selection.range) => {
                source.look_up_name(&self.selection, reporter)?;
                return self.follow_log(path, reporter);
            }
            _ if self.db.is_some() => {
                return Err(Error::Usage(
                    "--follow --db records one server's log; give one PATH and no --until".into(),
                ));
            }
            _ => {}
        }
        // The report does not name a gap in the ledger, so even a quiet run warns of it.
        let ledger_reporter = (self.db.is_some() && reporter.is_quiet()).then(|| reporter.immediate());
        if self.follow && paths.iter().any(|path| path.as_os_str() == "-") {
            return Err(Error::Usage("--follow cannot watch standard input; give the server's directory".into()));
        }
        if self.follow {
            let reporter = &if reporter.is_quiet() { reporter.muted() } else { reporter.clone() };
            let audit = |reporter: &Reporter| {
                let mut document = self.audit(source, reporter, reporter)?;
                self.apply_baseline(&mut document.report);
                Ok(document)
            };
            return follow::run(
                self.old.interval.unwrap_or(follow::INTERVAL),
                paths,
                &self.output,
                self.fail_on,
                reporter,
                &audit,
            );
        }
        let is_text = self.output.style.format == Format::Table;
        let reporter = &if is_text { reporter.without_version() } else { reporter.clone() };
        let mut document = self.audit(source, reporter, ledger_reporter.as_ref().unwrap_or(reporter))?;
        let report = &mut document.report;
        if let Some(baseline) = &self.old.baseline {
            baseline.note_stale_lines(report, &self.selection, self.fail_on, reporter);
        }
        self.apply_baseline(report);
        if let Some(path) = &self.old.write_baseline {
            baseline::write(report, path, reporter)?;
        }
        let exit = self.replay.exit(report.verdict);
        self.state_limits(document.verdict(), reporter);
        self.apply_limit(&mut document, reporter);
        let is_wanted = self.output.style.format != Format::Table || document.preview.is_some();
        if is_wanted || exit != Exit::Success || !reporter.is_quiet() {
            self.print(&document, reporter)?;
        }
        self.mark_reported(&document, ledger_reporter.as_ref().unwrap_or(reporter))?;
        Ok(if self.exit_zero { Exit::Success } else { exit })
    }

    /// Says on stderr what the audit has left out, as far as the format has no place for that.
    fn state_limits(&self, verdict: ScopedVerdict<'_>, reporter: &Reporter) {
        let format = self.output.style.format;
        if !matches!(format, Format::Table | Format::Json) {
            for caveat in verdict.caveats() {
                reporter.warn(caveat);
            }
        } else if self.replay.allow_incomplete
            && verdict.scope.coverage.is_none()
            && verdict.missing_evidence().is_some()
        {
            reporter.warn("the evidence is incomplete: a fault could hide where it cannot be read");
        }
        if format != Format::Table {
            for omission in verdict.omissions() {
                reporter.note(omission);
            }
        }
    }

    /// Tells the ledger which faults are no longer new. Those that the filter or the limit left out stay new.
    fn mark_reported(&self, document: &AuditDocument, reporter: &Reporter) -> Result<(), Error> {
        let Some(db) = &self.db else { return Ok(()) };
        pager::finish().map_err(Error::Output)?;
        let findings = match self.output.style.format {
            // With this limit, the user has asked only for the verdict.
            _ if self.selection.limit == Some(0) => document.whole().all_findings(),
            Format::Ndjson | Format::Csv => self.rows(document, &reporter.muted()),
            _ => document.report.all_findings(),
        };
        if !findings.is_empty()
            && !streams::has_lost_output()
            && let Err(error) = (ReportedFindings { findings, last: document.reached }).save(db)
        {
            reporter.warn(format!("the next run will report the same faults as new: {error}"));
        }
        Ok(())
    }

    /// Shortens the lists of a document whose verdict is known.
    fn apply_limit(&self, document: &mut AuditDocument, reporter: &Reporter) {
        let Some(mut limit) = self.selection.limit else { return };
        let format = self.output.style.format;
        if matches!(format, Format::Ndjson | Format::Csv) {
            return;
        }
        let whole = document.report.clone();
        if limit == 0 && matches!(format, Format::Junit | Format::Sarif) && whole.verdict != AuditVerdict::Clean {
            reporter.note("--limit 0 counts as 1 here, because an empty report would look like a success");
            limit = 1;
        }
        document.report.shorten(limit, self.fail_on);
        let lists_all = self.all || !matches!(format, Format::Table | Format::Sarif);
        let findings = whole.findings.iter().filter(|finding| lists_all || self.fail_on.lists(finding)).count();
        for (all, noun) in [(whole.faults.len(), "fault"), (findings, "other finding")] {
            if let left_out @ 1.. = all.saturating_sub(limit) {
                let verb = if left_out == 1 { "is" } else { "are" };
                reporter.note(format!("{} {verb} not listed because of --limit", counted(left_out, noun)));
            }
        }
        document.unlimited = Some(whole);
    }

    /// In NDJSON and CSV, each finding is a row. A limit keeps those that fail the audit before the others.
    fn rows<'d>(&self, document: &'d AuditDocument, reporter: &Reporter) -> Vec<&'d Finding> {
        let mut rows = document.report.all_findings();
        rows.retain(|finding| self.plan().selects_row(finding, document.last));
        let limit = self.selection.max_rows();
        if rows.len() > limit {
            reporter.note(format!("--limit leaves out {}", counted(rows.len() - limit, "finding")));
            let faults = document.report.faults.iter().filter(|fault| self.fail_on.fails_by(fault));
            let new = faults.flat_map(|fault| &fault.findings).filter(|finding| !finding.known);
            let failing = BTreeSet::from_iter(new.map(|finding| (finding.at.index, Fingerprint::of(finding))));
            rows.sort_by_cached_key(|finding| {
                let fails =
                    self.fail_on.fails(finding) || failing.contains(&(finding.at.index, Fingerprint::of(finding)));
                (!fails, Reverse(finding.severity))
            });
            rows.truncate(limit);
            rows.sort_by_key(|finding| finding.at.index);
        }
        rows
    }

    fn print(&self, document: &AuditDocument, reporter: &Reporter) -> Result<(), Error> {
        let (report, output, fail_on) = (&document.report, &self.output, self.fail_on);
        match output.style.format {
            Format::Table => {
                if let Some(preview) = &document.preview {
                    output.exact_text(&preview.text())?;
                }
                if report.has_baseline {
                    output.exact_text(&baseline::comparison(&Vec::from_iter(&document.whole().faults), fail_on))?;
                }
                output.ready_text(&text::report(document, fail_on, self.all, &output.style))
            }
            Format::Json => output.document(&document.with_children()?),
            Format::Ndjson => {
                output.records(COLUMNS, &keys::finding_rows(document, self.rows(document, reporter), !self.all))
            }
            Format::Csv => output.records(COLUMNS, self.rows(document, reporter)),
            Format::Sarif => output.document(&sarif::log_with_verdict(report, document.verdict(), fail_on, self.all)),
            Format::Junit => {
                let mut out = output.stdout();
                let written = junit::write_with_verdict(report, document.verdict(), fail_on, &mut out);
                written.and_then(|()| out.flush()).map_err(Error::Output)
            }
        }
    }

    fn plan(&self) -> AuditPlan<'_> {
        AuditPlan { fail_on: self.fail_on, filter: &self.selection.filter, types: &self.selection.types }
    }

    fn apply_baseline(&self, report: &mut AuditReport) {
        if let Some(baseline) = &self.old.baseline {
            report.apply_baseline(self.fail_on, |finding| baseline.knows(finding));
        }
    }

    fn options(&self) -> AuditOptions<'_> {
        let ledger = LedgerOptions { keep_specs: self.keep_specs, retention: self.retention };
        AuditOptions { prove: self.prove, min_running: self.min_running, db: self.db.as_deref(), ledger }
    }

    fn audit_ledger(&self, file: &LedgerFile, reporter: &Reporter) -> Result<AuditDocument, Error> {
        let Some(counts) = ledger::asked_counts(file, &self.selection, &self.replay, reporter)? else {
            return Ok(file.audit_of_nothing()?.into());
        };
        let StoredAudit { report, negatives, mut scope } = counts.audit(&self.plan(), reporter)?;
        if self.selection.name.is_some() {
            scope
                .omissions
                .push("only a log explains each count of the job's summary; `raftscope timeline` lists them".into());
        }
        let (last, _) = file.last_position()?;
        Ok(AuditDocument { scope, negatives, last, ..report.into() })
    }

    fn audit(
        &self,
        source: &EvidenceSource,
        reporter: &Reporter,
        ledger_reporter: &Reporter,
    ) -> Result<AuditDocument, Error> {
        if let Some(ledger) = source.ledger() {
            return self.audit_ledger(ledger, reporter);
        }
        let replay = match self.db {
            // A ledger stores the version with its first commit, so the inference has to finish before that.
            Some(_) => source.replay_counts(&self.selection, reporter),
            None => source.replay_counts_lazily(&self.selection, reporter),
        };
        let Some(mut replay) = replay.map_err(|error| suggest_state(error, source.paths()))? else {
            return Ok(AuditReport::of_nothing(source.path())?.into());
        };
        replay.check_last_state()?;
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut subscribers = self.subscribers(&replay, &bodies)?;
        if reporter.try_rules(&mut replay, &mut subscribers.all())? == TrialOutcome::Refuted {
            subscribers = self.subscribers(&replay, &bodies)?;
        }
        ledger_reporter.run(&mut replay, &mut subscribers.all())?;
        let AuditSubscribers { audit, mut negatives, summary } = subscribers;
        let mut report = audit.finish(&self.plan(), &mut replay, ledger_reporter)?;
        negatives.add_reconstructed(&replay.reconstruction());
        let mut scope = AuditScope::after_replay(&replay, &report, &self.selection.filter);
        let mut causes = report.faults.iter().flat_map(|fault| &fault.causes);
        if self.prove && causes.any(|cause| scope.reconstructed.contains(cause.first.at.index)) {
            scope
                .omissions
                .push("--prove can test a cause among those entries only with an older backup in --backup".into());
        }
        scope.omissions.extend(self.take_older_origins(&mut report, &replay, source.paths())?);
        let job_summary = summary.and_then(|tracker| tracker.finish(&mut replay));
        if let Some(limits) = &scope.coverage
            && self.old.preview_reconcile
            && !report.complete
        {
            return Err(Error::OutOfEvidence(format!("--preview-reconcile needs every job. {}", limits.text)));
        }
        let last = replay.last();
        let reached = replay.reached.index;
        let preview = self.old.preview_reconcile.then(|| ReconcilePreview::of(&mut replay));
        if !self.follow {
            // To free a large state takes longer than to find what is wrong in it, and the program ends now.
            std::mem::forget(replay);
        }
        Ok(AuditDocument { scope, job_summary, preview, negatives, reached, last, ..report.into() })
    }

    /// The replay must be at its base. A fault that is saved to a ledger stays new until it is marked as reported.
    fn subscribers<'b>(&self, replay: &Replay, bodies: &'b LogBodies<'_>) -> Result<AuditSubscribers<'b>, Error> {
        let audit = AuditRun::new(&self.plan(), replay, bodies, self.options(), FindingDelivery::Confirmed)?;
        let summary = match self.selection.filter.subject() {
            Some(Subject::Job(job)) => Some(SummaryTracker::new(job.clone())),
            _ => None,
        };
        Ok(AuditSubscribers { audit, negatives: NegativeTracker::default(), summary })
    }

    /// Looks for missing causes in the paths that end before the replayed entries begin. Returns a note for each find.
    fn take_older_origins(
        &self,
        report: &mut AuditReport,
        replay: &Replay,
        paths: &[PathBuf],
    ) -> Result<Vec<String>, Error> {
        let mut notes = Vec::new();
        if paths.len() < 2 || !report.faults.iter().any(|fault| fault.wrong_now && fault.since.at.is_state()) {
            return Ok(notes);
        }
        let first = report.evidence.first_index.unwrap_or(replay.base.index());
        let plan = ReplayPlan { range: Range::default(), ..self.replay.plan(&self.selection, Purpose::History)? };
        for path in paths {
            let source = ReplaySource::open_unverified(path, ())?;
            if let Some(last) = source.evidence.window.last_index.filter(|last| *last < first)
                && let Ok(Some(mut older)) = source.replay(&plan, ())
                && report.take_origins(replay.state(), &mut older)?
            {
                notes.push(format!(
                    "the causes up to entry {last} come from {}, which ends with the same errors; any missing entry after \
                     it could have repaired a count and broken it again",
                    path.display()
                ));
            }
        }
        Ok(notes)
    }
}

/// Adds the command that works to the error of several paths, if one of them is a state that answers by itself.
fn suggest_state(error: Error, paths: &[PathBuf]) -> Error {
    let is_state = |path: &&PathBuf| {
        replay::open(path).is_ok_and(|evidence| evidence.log.bounds().is_none() && !evidence.snapshots.is_empty())
    };
    if let Error::OutOfEvidence(text) = &error
        && paths.len() > 1
        && let Some(state) = paths.iter().find(is_state)
    {
        let command = format!("raftscope audit {}", quote(&state.to_string_lossy()));
        return Error::OutOfEvidence(format!("{text}; to check the state alone, run `{command}`"));
    }
    error
}

struct AuditSubscribers<'b> {
    audit: AuditRun<'b>,
    negatives: NegativeTracker,
    /// This is set if the command names a job.
    summary: Option<SummaryTracker>,
}

impl AuditSubscribers<'_> {
    fn all(&mut self) -> Vec<&mut dyn Subscriber> {
        let mut all = self.audit.subscribers();
        all.push(&mut self.negatives);
        if let Some(summary) = &mut self.summary {
            all.push(summary);
        }
        all
    }
}
