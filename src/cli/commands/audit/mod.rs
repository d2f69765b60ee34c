//! The `audit` command reports which counts are wrong now, since when, and which entry caused it.
//!
//! `options.rs` declares the options, this file asks the library for the answer, and `print.rs` prints it. `follow.rs`
//! implements `--follow`, with `continuous.rs` for the case in which one replay can continue as the log grows.

use std::path::PathBuf;

use jiff::Timestamp;
use raftscope::audit::report::FailOn;
use raftscope::error::Error;
use raftscope::ledger::LedgerFile;
use raftscope::render::Format;
use raftscope::replay::{self, Purpose, StartOptions};
use raftscope::run::auditor::{AuditAnswer, AuditRequest, AuditSource, OtherCopies, audit};
use raftscope::support::shell::quote;

use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::source::live::LiveNeed;
use crate::cli::args::source::verdict::Verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest, ledger};
use crate::cli::error::{CommandError, Mistake};
use crate::cli::legacy::preview::ReconcilePreview;
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

mod continuous;
pub mod follow;
mod options;
mod print;
mod summary;
pub(super) mod text;

pub use options::AuditCommand;

/// The answer, with what `--preview-reconcile` adds to it.
struct AuditOutcome {
    answer: AuditAnswer,
    preview: Option<ReconcilePreview>,
}

impl AuditCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.fail_on == FailOn::New && self.db.is_none() {
            return Err(missing_ledger(&self.paths));
        }
        self.selection.add_namespace(&self.namespace);
        let request = SourceRequest::new(invocation, &self.replay, &self.paths, OperandForm::JobAndServers);
        let source = request.or_cluster(&self.live, LiveNeed::Counts).resolve(&mut self.selection, reporter)?;
        self.run_on(&source, reporter)
    }

    pub fn run_on(self, source: &EvidenceSource, reporter: &Reporter) -> Result<Exit, CommandError> {
        if self.selection.filter.needs_status() {
            reporter.note(
                "status= matches the status that the guilty entry gave a child, and not a job's present status; \
                 `raftscope timeline` filters by that",
            );
        }
        if !source.invocation().has(OptionId::MetricsListen) {
            source.invocation().warn_of_unused(&[OptionId::MetricsLimit], "without --metrics-listen", reporter);
        }
        if self.follow {
            return self.follow(source, reporter);
        }
        let is_text = self.output.style.format == Format::Table;
        let reporter = &if is_text { reporter.without_version() } else { reporter.clone() };

        let AuditOutcome { mut answer, preview } = self.ask(source, reporter)?;
        self.old.use_baselines(&answer, &self.selection, self.fail_on, reporter)?;
        let verdict = answer.report().verdict;
        let passes = source.passes(verdict);

        self.warn_of_omissions(answer.scoped_verdict(), reporter);
        self.apply_limit(&mut answer, reporter);
        if self.is_silent(verdict, preview.is_some(), source, reporter) {
            for warning in answer.faults_between_runs() {
                reporter.warn_always(&warning);
            }
        } else {
            self.print(&answer, preview.as_ref(), reporter)?;
        }
        if let Some(warning) = answer.stalled_log(Timestamp::now()) {
            reporter.warn_always(&warning);
        }
        if reporter.is_quiet() && passes {
            // A quiet success drops its warnings, but must not hide what it has assumed or left out of a log in JSON.
            for sentence in answer.scoped_verdict().json_limits() {
                reporter.immediate().warn(sentence);
            }
        }
        self.mark_reported(&answer, &self.ledger_reporter(reporter))?;
        Ok(source.exit(if self.exit_zero { Verdict::Clean } else { verdict }))
    }

    /// Opens the evidence, and has the library audit it.
    fn ask(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<AuditOutcome, CommandError> {
        if let Some(file) = source.ledger() {
            let answer = match ledger::asked_counts(file, &self.selection, &self.replay, reporter)? {
                Some(counts) => audit(AuditSource::Ledger(&counts), &self.request(), reporter)?,
                None => file.audit_of_nothing()?,
            };
            return Ok(AuditOutcome { answer, preview: None });
        }
        let paths = source.paths();
        let plan = &self.replay.plan(&self.selection, Purpose::History)?;
        let copies = (paths.len() > 1).then_some(OtherCopies { paths, plan });
        let describes_faults = &|verdict| self.describes_faults(verdict, source, reporter);
        let request = AuditRequest { copies, describes_faults, ..self.request() };
        let StartOptions { lookback, infers_lazily, .. } = request.start_options();
        let replay_request = ReplayRequest { lookback, infers_lazily, ..ReplayRequest::HISTORY };
        let replay = source.start_replay(&self.selection, replay_request, reporter);
        let Some(mut replay) = replay.map_err(|error| suggest_state(error, paths))? else {
            return Ok(AuditOutcome { answer: AuditAnswer::of_nothing(source.path())?, preview: None });
        };
        let answer = audit(AuditSource::Replay(&mut replay), &request, &self.ledger_reporter(reporter))?;
        let preview = if self.old.preview_reconcile { Some(ReconcilePreview::of(&mut replay, &answer)?) } else { None };
        if !self.follow {
            // Freeing a large state takes longer than auditing it, and the program is about to end.
            std::mem::forget(replay);
        }
        Ok(AuditOutcome { answer, preview })
    }

    /// Returns true if `--quiet` hides the text of an audit with this verdict. A preview is printed anyway.
    fn is_silent(&self, verdict: Verdict, has_preview: bool, source: &EvidenceSource, reporter: &Reporter) -> bool {
        reporter.is_quiet() && self.output.style.format == Format::Table && source.passes(verdict) && !has_preview
    }

    /// Returns true if an answer with this verdict prints its faults as cards, with their tables of entries.
    fn describes_faults(&self, verdict: Verdict, source: &EvidenceSource, reporter: &Reporter) -> bool {
        self.output.style.format == Format::Table
            && self.selection.limit != Some(0)
            && !self.is_silent(verdict, self.old.preview_reconcile, source, reporter)
    }

    fn ledger_reporter(&self, reporter: &Reporter) -> Reporter {
        if self.db.is_some() { reporter.for_ledger() } else { reporter.clone() }
    }
}

/// Returns the error for `--fail-on new` without `--db`.
fn missing_ledger(operands: &[PathBuf]) -> CommandError {
    let mut error = CommandError::usage(
        "--fail-on new needs --db, because only a ledger remembers which faults earlier runs have reported",
    );
    let is_ledger = |path: &&PathBuf| path.is_file() && matches!(LedgerFile::open(path), Ok(Some(_)));
    if let Some(ledger) = operands.iter().find(is_ledger) {
        let option = format!("--db {}", quote(&ledger.to_string_lossy()));
        return error.with_hint(format!("write `{option}`, and give a server's log as PATH"));
    }
    error.mistake = Some(Mistake::MissingLedger);
    error
}

/// Suggests auditing one path alone, if several paths gave no answer and one of them has a snapshot but no log.
fn suggest_state(error: CommandError, paths: &[PathBuf]) -> CommandError {
    let is_state = |path: &&PathBuf| {
        replay::open(path).is_ok_and(|evidence| evidence.log.bounds().is_none() && !evidence.snapshots.is_empty())
    };
    if matches!(error.cause, Error::OutOfEvidence(_))
        && paths.len() > 1
        && let Some(state) = paths.iter().find(is_state)
    {
        let command = format!("raftscope audit {}", quote(&state.to_string_lossy()));
        return error.with_hint(format!("to check the state alone, run `{command}`"));
    }
    error
}
