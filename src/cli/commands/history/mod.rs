//! The `history` command lists who did what, and when.
//!
//! This file declares the options and collects the events. `lines.rs` prints one line for each event, and `follow.rs`
//! implements `--follow`.

mod follow;
mod lines;

use clap::Args;
use raftscope::ledger::LedgerFile;
use raftscope::query::history::subject::{self, Haystack, Subject};
use raftscope::query::history::{ActHistory, ActValidity, OperationList, Wanted};
use raftscope::replay::Replay;
use raftscope::replay::notes::{Level, Notes};
use raftscope::replay::range::LogMoment;
use raftscope::rows::LogBodies;
use raftscope::types::Index;

use crate::cli::args::ask::{ActFilterFlag, AskFlags};
use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::range::RangeFlags;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::ledger::{committed, judge, unless_in_gap};
use crate::cli::args::source::live::LiveFlag;
use crate::cli::args::source::live_past::{PastQuestion, judge_past};
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;
pub use lines::EventLines;

/// Show who did what to the cluster, a job, a node or another object.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope history [OPTIONS] [NAME] [PATH]",
    mut_arg("since", |since| since.value_parser(follow::since)),
    before_help = "Examples:
  # Show what people and tools did to the cluster.
  raftscope history server/raft
  # Show what happened to the job web.
  raftscope history web server/raft
  # Show what a running cluster still knows of that job.
  raftscope history --live web
  # Show what happened to an allocation, or to another object with this ID.
  raftscope history 34b015a4 server/raft
  # Show what one token did.
  raftscope history --by 'Bootstrap Token' server/raft"
)]
pub struct HistoryCommand {
    #[command(flatten)]
    ask: AskFlags,
    #[command(flatten)]
    filter_flag: ActFilterFlag,
    #[arg(skip)]
    selection: Selection,
    /// Also print what servers and clients do by themselves.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    follow: follow::FollowFlag,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    range: RangeFlags,
    #[command(flatten)]
    output: Output,
}

impl HistoryCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.selection =
            Selection::for_history(self.filter_flag.parse(&self.types.0)?, self.range.get(), &self.types.0);
        self.selection.add_options(&self.ask);
        let operands = &self.ask.operands;
        let question = if operands.is_empty() { PastQuestion::ClusterHistory } else { PastQuestion::ObjectHistory };
        let request = SourceRequest::new(invocation, &self.replay, operands, self.follow.operand_form(operands));
        let source = request.or_cluster(&self.live, question.need()).resolve(&mut self.selection, reporter)?;
        if self.follow.is_set {
            return self.follow(source.path(), reporter);
        }
        let verdict = self.answer(&source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        if let Some(ledger) = source.ledger() {
            return self.of_ledger(ledger, reporter);
        }
        let Some(mut replay) = source.start_replay(&self.selection, ReplayRequest::WHOLE_LOG, reporter)? else {
            self.lines(Wanted::default()).finish()?;
            return Ok(source.verdict_without_entries(Verdict::Clean, reporter));
        };
        let wanted = self.wanted_in_log(&replay)?;
        let subject = wanted.subject.clone();
        if self.all && subject.is_none() && replay.evidence.log.bounds().is_none() {
            reporter.note(
                "without a log, --all lists only the versions of jobs; give a job to see its failures and runs too",
            );
        }
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut history = ActHistory::answering_with(&wanted, &replay, &bodies, self.output.secret_values());
        history.operations = Some(OperationList::default());
        if !self.lines(wanted).print_replay(history, &mut replay, reporter)? {
            let hint = if self.selection.sender.is_some() { "; some entries do not say who sent them" } else { "" };
            reporter.note(format!("there is no such event{hint}"));
        }
        if source.is_cluster() {
            return Ok(judge_past(replay, subject.as_ref(), reporter));
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    /// `--namespace` narrows the acts of the cluster or of a token. For any other subject, it only helps to find it.
    fn namespace_of_acts(&self, wanted: &Wanted) -> Option<String> {
        match wanted.subject {
            None | Some(Subject::Token(..)) => self.selection.one_namespace().map(str::to_owned),
            Some(_) => None,
        }
    }

    fn lines(&self, wanted: Wanted) -> EventLines<'_> {
        let namespace = self.namespace_of_acts(&wanted);
        let mut lines = EventLines::new(wanted, &self.output);
        lines.namespace = namespace;
        if let Some(LogMoment::At(index)) = self.selection.range.since {
            lines.asked_entry = Some(Index(index));
        }
        lines.filter = self.selection.filter.clone();
        lines
    }

    fn wanted_in_log(&self, replay: &Replay) -> Result<Wanted, CommandError> {
        let selection = &self.selection;
        let subject =
            selection.name_text().map(|name| subject::find(name, selection.namespace(), Haystack::Log(replay)));
        let token = selection.token().map(|token| subject::find_token(token, Haystack::Log(replay)));
        Ok(self.wanted(subject.transpose()?, token.transpose()?))
    }

    fn wanted_in_ledger(&self, ledger: &LedgerFile) -> Result<Wanted, CommandError> {
        let subject = self.selection.name_text().map(|name| ledger.find(name, self.selection.namespace()));
        let token = self.selection.token().map(|token| ledger.find_token(token));
        Ok(self.wanted(subject.transpose()?, token.transpose()?))
    }

    fn wanted(&self, subject: Option<Subject>, token: Option<String>) -> Wanted {
        Wanted { subject, by: token.or(self.selection.sender.clone()), all: self.all, only: None }
    }

    /// Prints the history from a ledger, which has the acts of people and the lives of jobs for as long as it was kept.
    fn of_ledger(&self, ledger: &LedgerFile, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let range = committed(ledger, self.selection.range, &self.replay, reporter)?;
        let mut range_notes = HeldNotes::default();
        let span = ledger.event_span(&range, &mut range_notes)?;
        // A range without current entries can still have undone acts, and is then not empty.
        if span.entries.is_some() {
            range_notes.report(reporter);
        }
        if let Some(warning) = ledger.unrecorded_events()? {
            reporter.warn(warning);
            if ledger.first_event()?.is_none() {
                self.lines(Wanted::default()).finish()?;
                return Ok(judge(&span, reporter));
            }
        }
        let wanted =
            self.wanted_in_ledger(ledger).map_err(|error| unless_in_gap(error, &span, &self.replay, reporter))?;
        if let Some(note) = ledger.unrecorded_acts(&wanted)? {
            reporter.note(note);
        }
        // The lines take `wanted`, which cannot be cloned because `only` is a closure.
        let asked = Wanted { subject: wanted.subject.clone(), by: wanted.by.clone(), only: None, ..wanted };
        let namesakes = ledger.namesakes(&span)?;
        let mut lines = self.lines(wanted);
        let operations = ledger.operations(asked.subject.as_ref(), &span)?;
        if let Some((first, last)) = span.entries {
            lines.print_heading(ledger.began()?, "ledger")?;
            lines.fold_operations(&operations, &(first..=last), &namesakes);
        }
        ledger.acts(&asked, &span, &mut |mut acts| {
            acts.retain(|act| {
                !self.replay.committed_only || matches!(act.validity(), ActValidity::Current | ActValidity::Undone)
            });
            lines.learn_entries(&acts, ledger)?;
            lines.print_with(acts, &operations, &namesakes)
        })?;
        lines.print_operations(Index(u64::MAX), &namesakes)?;
        if !lines.finish()? {
            range_notes.report(reporter);
        }
        Ok(judge(&span, reporter))
    }
}

/// Keeps notes until it is known whether they apply.
#[derive(Default)]
struct HeldNotes(Vec<(Level, String)>);

impl HeldNotes {
    fn report(&mut self, mut reporter: &Reporter) {
        for (level, text) in self.0.drain(..) {
            reporter.add(level, text);
        }
    }
}

impl Notes for HeldNotes {
    fn add(&mut self, level: Level, text: String) {
        self.0.push((level, text));
    }
}
