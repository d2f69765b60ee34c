//! Prints the front page, which `raftscope PATH` shows when no command is given.
//!
//! The page says what the path holds, what is wrong now, what people changed last, and where to look next.
//! `front/ledger.rs` prints the page for a ledger, and `front/changes.rs` the last changes.

mod changes;
mod ledger;

use std::path::Path;

use clap::Args;
use raftscope::audit::answer::json::AnswerJson;
use raftscope::audit::report::AuditVerdict;
use raftscope::cluster::words::{counted, times};
use raftscope::doctor::{DoctorReport, Problem};
use raftscope::error::Error;
use raftscope::query::history::{ActHistory, Wanted};
use raftscope::render::Format;
use raftscope::render::card::{Card, Value};
use raftscope::replay::Replay;
use raftscope::replay::clock::EntryTime;
use raftscope::rows::LogBodies;
use raftscope::run::auditor::{AuditAnswer, AuditRequest};
use raftscope::run::diagnosis::{DiagnosisQuestion, DiagnosisSource, diagnose};
use raftscope::run::replaying;
use raftscope::support::shell;
use serde::Serialize;

use super::audit::text;
use super::doctor::cards::DiagnosisCards;
use crate::cli::args::invocation::{Invocation, OptionId};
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
        let Some(mut replay) = source.start_replay(&self.selection, ReplayRequest::HISTORY, &reporter.quieter())?
        else {
            let answer = AuditAnswer::of_nothing(&path)?;
            match self.output.style.format {
                Format::Table => {
                    self.output.cards(&text::report(&answer, text::TextOptions::default()))?;
                }
                _ => self.output.document(&AnswerJson::new(&answer))?,
            }
            return Ok(source.exit(answer.report().verdict));
        };
        let selection = &self.selection;
        let request = AuditRequest::new(&selection.filter, &selection.types);
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut history = ActHistory::answering(&Wanted::default(), &replay, &bodies);
        let quieter = &reporter.quieter();
        let log = DiagnosisSource::Log { replay: &mut replay, request, companion: Some(&mut history) };
        let diagnosis = diagnose(log, &DiagnosisQuestion::about_problems(&selection.filter, &path), quieter)?;
        replaying::describe_end(&replay, reporter);
        let mut doctor_report = diagnosis.report;
        doctor_report.problems.retain(|problem| problem.open);
        let answer = match diagnosis.audit {
            Some(answer) => answer,
            None => AuditAnswer::of_nothing(&path)?,
        };
        let verdict = answer.report().verdict;
        if self.output.style.format != Format::Table {
            self.output.document(&FrontDocument {
                answer: AnswerJson::new(&answer),
                problems: &doctor_report.problems,
                incidents: doctor_report.listed_incidents(),
            })?;
        } else if !(reporter.is_quiet() && verdict == AuditVerdict::Clean) {
            let mut cards = vec![heading(&path, &replay, &answer, &doctor_report)?];
            cards.extend(problem_cards(doctor_report, diagnosis.unlisted, &answer, reporter.is_verbose()));
            self.output.cards(&cards)?;
            self.print_changes_of_log(history, &replay)?;
            self.print_next(&next_commands(&path, &replay, &answer))?;
            pipe::explain_suggestions(&path, reporter);
        }
        Ok(source.exit(verdict))
    }

    fn print_next(&self, commands: &[String]) -> Result<(), Error> {
        let mut card = Card::new("Next:");
        for command in commands {
            card.sentences(Value::command(command));
        }
        self.output.cards(&[Card::blank_line(), card])
    }
}

/// Returns the headlines of the open incidents, and then the audit. The filter has removed `unlisted` open problems.
fn problem_cards(mut report: DoctorReport, unlisted: usize, audit: &AuditAnswer, is_verbose: bool) -> Vec<Card> {
    // The audit explains wrong counts in full.
    report.problems.retain(|problem| !problem.is_wrong_count());
    let mut cards = vec![DiagnosisCards::new(&report, false).overview()];
    cards.extend(text::overview(audit, report.totals().open_words().as_deref(), is_verbose));
    // The audit's totals, which are the last card, have counted the wrong counts outside the filter.
    let unlisted = unlisted.saturating_sub(audit.report().wrong_outside_filter.len());
    if unlisted > 0
        && let Some(totals) = cards.last_mut()
    {
        totals.sentences(format!("Not listed: {}.", counted(unlisted, "open problem")));
    }
    cards
}

/// Says what the path holds, and where it ends.
fn heading(path: &Path, replay: &Replay, audit: &AuditAnswer, report: &DoctorReport) -> Result<Card, Error> {
    let shown = pipe::heading(path);
    let end = replay.range.1;
    let time = EntryTime::at(&*replay.evidence.log, end)?.map(|at| format!(", {}", times::of_entry(at)));
    let what = match (audit.report().evidence.first_index, &report.coverage) {
        (Some(_), _) => "the raft log",
        (None, Some(_)) => "the printed state",
        (None, None) => "a snapshot of the state",
    };
    Ok(Card::new(format!("{shown}: {what} of a Nomad server, up to entry {end}{}", time.unwrap_or_default())))
}

fn next_commands(path: &Path, replay: &Replay, audit: &AuditAnswer) -> Vec<String> {
    let shown = shell::quote(&path.to_string_lossy()).into_owned() + &shell::backup_options(&replay.evidence);
    let mut commands = Vec::new();
    if let Some(fault) = audit.report().faults.iter().find(|fault| fault.wrong_now) {
        commands.push(format!("raftscope why {} {shown}", fault.since.at.index));
    }
    commands
        .extend(["doctor", "history", "report -o report.html"].map(|command| format!("raftscope {command} {shown}")));
    commands.push("raftscope --help".to_owned());
    commands
}
