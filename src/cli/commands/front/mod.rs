//! Prints the front page, which `raftscope PATH` shows when no command is given.
//!
//! The page says what the path holds, what is wrong now, what people changed last, and where to look next.
//! `front/ledger.rs` prints the page for a ledger, and `front/changes.rs` the last changes.

mod changes;
mod ledger;

use clap::Args;
use raftscope::audit::answer::json::AnswerJson;
use raftscope::audit::report::{AuditVerdict, FailOn};
use raftscope::cluster::words::{counted, times};
use raftscope::doctor::Problem;
use raftscope::query::history::{ActHistory, Wanted};
use raftscope::render::Format;
use raftscope::replay::clock::EntryTime;
use raftscope::rows::LogBodies;
use raftscope::run::auditor::{AuditAnswer, AuditRequest};
use raftscope::run::diagnosis::{DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::run::replaying;
use raftscope::support::shell;
use serde::Serialize;

use super::audit::text;
use super::doctor::text::ProblemText;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::invocation::OptionId;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::paths::PathArg;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::{ReplayRequest, SourceRequest, pipe};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// What this is, and what is wrong now.
#[derive(Args, Debug)]
pub struct FrontPage {
    #[command(flatten)]
    path: PathArg,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

#[derive(Serialize)]
struct FrontDocument<'d, I> {
    #[serde(flatten)]
    answer: AnswerJson<'d>,
    problems: &'d [Problem],
    incidents: I,
}

impl FrontPage {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let path = self.path.one("raftscope")?;
        let request = SourceRequest::new(invocation, &self.replay, std::slice::from_ref(&path), OperandForm::Path);
        let source = request.resolve(&mut self.selection, reporter)?;
        invocation.warn_of_unused(&[OptionId::Limit], "without a command; `raftscope doctor` takes it", reporter);
        if self.output.style.format == Format::Csv {
            reporter.warn("--format csv prints JSON without a command; `raftscope doctor` prints CSV");
        }
        if let Some(ledger) = source.ledger() {
            return Ok(source.exit(self.of_ledger(ledger, &path, reporter)?));
        }
        invocation.warn_of_unused(
            &[OptionId::UnsafeShowSecrets],
            "without a command; `raftscope history` takes it",
            reporter,
        );
        let shown = pipe::heading(&path);
        let Some(mut replay) = source.start_replay(&self.selection, ReplayRequest::HISTORY, &reporter.quieter())?
        else {
            let answer = AuditAnswer::of_nothing(&path)?;
            match self.output.style.format {
                Format::Table => {
                    self.output.ready_text(&text::report(&answer, FailOn::default(), false, &self.output.style))?;
                }
                _ => self.output.document(&AnswerJson::new(&answer))?,
            }
            return Ok(source.exit(answer.report().verdict));
        };
        let rows = &self.selection;
        let request = AuditRequest::new(&rows.filter, &rows.types);
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut history = ActHistory::answering(&Wanted::default(), &replay, &bodies);
        let quieter = &reporter.quieter();
        let log = DiagnosisSource::Log { replay: &mut replay, request, companion: Some(&mut history) };
        let diagnosis = diagnose(log, &DiagnosisQuestion::about_problems(&rows.filter, &path), quieter)?;
        replaying::describe_end(&replay, reporter);
        let mut found = diagnosis.report;
        let answer = diagnosis.audit.map_or_else(|| AuditAnswer::of_nothing(&path), Ok)?;
        let report = answer.report();
        found.problems.retain(|problem| problem.open);
        if self.output.style.format != Format::Table {
            self.output.document(&FrontDocument {
                answer: AnswerJson::new(&answer),
                problems: &found.problems,
                incidents: found.listed_incidents(),
            })?;
        } else if !(reporter.is_quiet() && report.verdict == AuditVerdict::Clean) {
            let end = replay.range.1;
            let time = EntryTime::at(&*replay.evidence.log, end)?.map(|at| format!(", {}", times::of_entry(at)));
            let what = match (report.evidence.first_index, &found.coverage) {
                (Some(_), _) => "the raft log",
                (None, Some(_)) => "the printed state",
                (None, None) => "a snapshot of the state",
            };
            self.output.text(&format!(
                "{shown}: {what} of a Nomad server, up to entry {end}{}\n\n",
                time.unwrap_or_default()
            ))?;
            // The audit explains wrong counts in full.
            found.problems.retain(|problem| problem.check != Problem::WRONG_COUNT);
            let mut words = ProblemText::new(&found, &self.output.style);
            words.headlines(&found.incidents(true), "`raftscope doctor`");
            let overview =
                text::overview(&answer, found.totals().open_words_with_incidents().as_deref(), &self.output.style);
            self.output.ready_text(&(words.text + &overview))?;
            // The overview has counted the wrong counts outside the filter.
            let unlisted = diagnosis.unlisted.saturating_sub(report.wrong_outside_filter.len());
            if unlisted > 0 {
                self.output.text(&format!("Not listed: {}.", counted(unlisted, "open problem")))?;
            }
            self.print_changes_of_log(history, &replay)?;
            let shown = shell::quote(&path.to_string_lossy()).into_owned() + &shell::backup_options(&evidence);
            let guilty = report.faults.iter().find(|fault| fault.wrong_now).map(|fault| fault.since.at.index);
            let why = guilty.map(|index| format!("  raftscope why {index} {shown}\n")).unwrap_or_default();
            self.output.ready_text(&format!(
                "\nNext:\n{why}  raftscope doctor {shown}\n  raftscope history {shown}\n  raftscope report -o report.html {shown}\n  raftscope --help\n"
            ))?;
            pipe::explain_suggestions(&path, reporter);
        }
        Ok(source.exit(report.verdict))
    }
}
