//! The `why` command explains one entry, or why an allocation or evaluation was created and why it ended.
//!
//! `card.rs` fills in the card of an entry, `ledger.rs` answers from a ledger, `incident.rs` looks up the ID of an
//! incident, and `panic.rs` explains a pasted Go panic.

mod card;
mod incident;
mod ledger;
mod panic;

use clap::Args;
use raftscope::entry::message::Message;
use raftscope::fsm::id::Id;
use raftscope::query::filter::Filter;
use raftscope::query::history::chain::ChainTracer;
use raftscope::query::history::focus::JobFocus;
use raftscope::query::history::panic::PanicClue;
use raftscope::query::history::subject::{self, Haystack, Subject};
use raftscope::query::history::why::{EntryProbe, Explanation};
use raftscope::query::history::{ActHistory, Event, Scope, Wanted};
use raftscope::render::Format;
use raftscope::render::card::Card;
use raftscope::replay::Replay;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::rows::LogBodies;
use raftscope::run::auditor::{AuditRequest, Auditor};
use raftscope::run::replaying;
use raftscope::support::shell;
use raftscope::types::{Index, JobKey};

use super::history::EventLines;
use crate::cli::args::ask::{ActFilterFlag, AskFlags};
use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::live::LiveFlag;
use crate::cli::args::source::live_past::{PastQuestion, judge_past};
use crate::cli::args::source::partial;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest, SourceRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::keys::WhyDocument;
use crate::cli::output::changes;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::Output;
use crate::cli::output::terminal::Reporter;

/// The length to which Nomad shortens an ID.
const SHORT_ID: usize = 8;

const NOTHING_SELECTED: &str = "--filter or --by leaves out every event of this answer";

const WHAT: &str = "WHAT is an entry, a job, a node, the ID of an allocation, evaluation or incident, an error as the \
                    server logs it, or a Go panic. PATH is a log or a ledger; it defaults to the current directory";

/// Explain an entry, an allocation, an error or a panic.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope why [OPTIONS] WHAT [PATH]",
    mut_arg("operands", |operands| operands.value_name("WHAT PATH").help(WHAT)),
    before_help = "Examples:
  # Show what an entry did, and who sent it.
  raftscope why 1609 server/raft
  # Trace an allocation from start to end.
  raftscope why 34b015a4 server/raft
  # Trace the allocation that best explains the job web, on a running cluster.
  raftscope why --live web
  # List the requests that ended with this error.
  raftscope why 'max claims reached' server/raft"
)]
pub struct WhyCommand {
    #[command(flatten)]
    ask: AskFlags,
    #[command(flatten)]
    filter_flag: ActFilterFlag,
    #[arg(skip)]
    selection: Selection,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    live: LiveFlag,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    output: Output,
}

impl WhyCommand {
    pub fn run(mut self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        self.selection =
            Selection::for_history(self.filter_flag.parse(&self.types.0)?, Range::default(), &self.types.0);
        self.selection.add_options(&self.ask);
        self.selection.narrow_to_sender();
        let need = PastQuestion::ObjectHistory.need();
        let request = SourceRequest::new(invocation, &self.replay, &self.ask.operands, OperandForm::RequiredText);
        let source = request.or_cluster(&self.live, need).resolve(&mut self.selection, reporter)?;
        let verdict = self.answer(&source, reporter)?;
        Ok(source.exit(verdict))
    }

    /// Prints the answer, and returns its verdict.
    fn answer(&self, source: &EvidenceSource, reporter: &Reporter) -> Result<Verdict, CommandError> {
        let what = self.selection.name_text().unwrap_or_default();
        let panic = PanicClue::read(what);
        if panic.is_some() {
            warn_of_selection(source, reporter);
        }
        if let Some(ledger) = source.ledger() {
            return match &panic {
                Some(clue) => self.panic_in_ledger(clue, ledger, reporter),
                None => self.of_ledger(what, ledger, source, reporter),
            };
        }
        let replay = source.start_replay(&self.selection, ReplayRequest::WHOLE_LOG, reporter)?;
        let replay = replay.ok_or_else(|| CommandError::out_of_evidence("there is no entry to explain"))?;
        self.of_replay(what, panic, replay, source, reporter)
    }

    fn of_replay(
        &self,
        what: &str,
        panic: Option<PanicClue>,
        mut replay: Replay,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        if let Some(evidence) = partial::name_without_log(&replay.evidence)
            && (panic.is_some() || PanicClue::is_about_missing_entry(what))
        {
            reporter.warn(format!("{evidence} has no log entries; use the log of the server that panicked"));
            return Ok(Verdict::Findings);
        }
        if PanicClue::is_about_missing_entry(what) {
            return self.missing_entries(&replay, reporter);
        }
        if let Some(clue) = &panic {
            return self.panic_in_log(clue, replay, reporter);
        }
        let question = Question::of(what, self.selection.namespace(), &replay, reporter);
        let is_unknown = matches!(question, Err(_) | Ok(Question::Error { .. }));
        if is_unknown && self.incident_in_log(what, &mut replay, source.path(), reporter)? {
            return Ok(verdict::of_replay(replay, reporter));
        }
        match question? {
            Question::Entry(at) if replay.evidence.restored_at(at) => {
                // A restore can change thousands of allocations and evaluations. Their own histories show that.
                let is_listed = move |event: &Event| event.index == at && event.scope < Scope::Object;
                let wanted = Wanted { only: Some(Box::new(is_listed)), ..Wanted::default() };
                self.print(wanted, None, &mut replay, reporter)?;
            }
            Question::Entry(_) if !self.selection.filter.is_empty() => {
                return Err(CommandError::usage("why: --by and --filter choose among several entries; leave them out"));
            }
            Question::Entry(at) => {
                warn_of_selection(source, reporter);
                self.explain(at, &mut replay, reporter)?;
            }
            Question::Subject(subject) => {
                note_id_in_place_of_entry(what, &subject, reporter);
                self.trace(subject.clone(), &mut replay, source, reporter)?;
                if source.is_cluster() {
                    return Ok(judge_past(replay, Some(&subject), reporter));
                }
            }
            Question::Error { lookup_error } => {
                if !self.print_refusals(what, &mut replay, reporter)? {
                    if let Some(error) = lookup_error {
                        return Err(error);
                    }
                    reporter.warn(no_such_error(self.request_noun(), &replay));
                    return Ok(Verdict::Findings);
                }
            }
        }
        Ok(verdict::of_replay(replay, reporter))
    }

    /// Returns the noun for the requests that were searched, so that a selection does not pass for the whole evidence.
    fn request_noun(&self) -> &'static str {
        if self.selection.filter.is_empty() && self.selection.one_namespace().is_none() {
            "request"
        } else {
            "selected request"
        }
    }

    /// Prints the events of a subject. For an allocation or an evaluation, a first replay finds the chain of causes
    /// that led to it. For a job, it traces the allocation or evaluation that best explains the job.
    fn trace(
        &self,
        mut subject: Subject,
        replay: &mut Replay,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let mut wanted = Wanted::default();
        let mut traced = None;
        if matches!(subject, Subject::Alloc(_) | Subject::Eval(_) | Subject::Job(_)) {
            let mut tracer = ChainTracer::default();
            replaying::run(replay, &mut [&mut tracer], reporter)?;
            traced = match &subject {
                Subject::Alloc(id) | Subject::Eval(id) => Some(id.clone()),
                Subject::Job(job) => self.focus_of(job, replay, source, reporter),
                _ => None,
            };
            replay.rewind()?;
            // What happened to an object before the log is read from the snapshot only if it is the subject.
            match &traced {
                Some(id) if replay.state().alloc(id).is_some() => subject = Subject::Alloc(id.clone()),
                Some(id) if replay.state().eval(id).is_some() => subject = Subject::Eval(id.clone()),
                _ => {}
            }
            if let Some(id) = &traced {
                let chain = tracer.chain(id);
                wanted.only = Some(Box::new(move |event| chain.takes(event)));
            }
        }
        self.print(Wanted { subject: Some(subject), ..wanted }, traced.as_ref(), replay, reporter)?;
        if let Some(id) = &traced
            && let Some(alloc) = replay.state().alloc(id)
            && alloc.is_server_terminal()
            && alloc.client_status == "running"
        {
            self.say_still_runs(&alloc.id, reporter)?;
        }
        Ok(())
    }

    /// Chooses the allocation or evaluation that best explains a job, and notes the choice.
    fn focus_of(&self, job: &JobKey, replay: &Replay, source: &EvidenceSource, reporter: &Reporter) -> Option<Id> {
        let JobFocus { id, role } = JobFocus::of(job, replay.state(), &LogBodies::of(&replay.evidence))?;
        let command = if source.is_cluster() { "raftscope history --live" } else { "raftscope history" };
        reporter.note(format!("this is {role}; `{command} {}` shows the whole job", shell::quote(&job.to_string())));
        Some(id)
    }

    fn say_still_runs(&self, alloc: &Id, reporter: &Reporter) -> Result<(), CommandError> {
        let text =
            format!("{:.8} was told to stop, but still runs, according to its client's last report", alloc.to_string());
        if self.output.style.format == Format::Table {
            return Ok(self
                .output
                .cards(&[Card::blank_line(), Card::of_sentences([format!("Allocation {text}.")])])?);
        }
        reporter.note(format!("allocation {text}"));
        Ok(())
    }

    /// `--namespace`, `--by` and `--filter` choose among the lines of an answer.
    fn lines(&self, wanted: Wanted) -> EventLines<'_> {
        let spans_namespaces = wanted.subject.is_none();
        let mut lines = EventLines::new(wanted, &self.output);
        if spans_namespaces {
            lines.namespace = self.selection.one_namespace().map(Into::into);
        }
        lines.filter = self.selection.filter.clone();
        lines
    }

    fn print(
        &self,
        wanted: Wanted,
        traced: Option<&Id>,
        replay: &mut Replay,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let history = ActHistory::answering(&wanted, replay, &bodies);
        let mut lines = self.lines(wanted);
        lines.traced = traced.map(Id::to_string);
        if lines.print_replay(history, replay, reporter)? {
            return Ok(());
        }
        if !self.selection.filter.is_empty() {
            reporter.note(NOTHING_SELECTED);
        } else if let Some(evidence) = partial::name_without_log(&evidence) {
            reporter.note(format!("{evidence} shows no event of it"));
        } else {
            reporter.note("the log mentions it, but no entry changed it");
        }
        Ok(())
    }

    /// Prints the requests that ended with an error. Returns false if there are none.
    fn print_refusals(&self, error: &str, replay: &mut Replay, reporter: &Reporter) -> Result<bool, CommandError> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let history = ActHistory::of_error(error, replay, &bodies);
        let wanted = Wanted { only: Some(Box::new(|_| true)), ..Wanted::default() };
        Ok(self.lines(wanted).print_replay(history, replay, reporter)?)
    }

    /// Prints what one entry did, with the rows that it changed and the counts that it broke.
    fn explain(&self, at: Index, replay: &mut Replay, reporter: &Reporter) -> Result<(), CommandError> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut probe = EntryProbe::in_log(at, replay, &bodies);
        let everything = Filter::default();
        let mut auditor = Auditor::start(AuditRequest::new(&everything, &self.types.0), replay, &bodies, None)?;
        if shows_effect_later(at, replay) {
            // The auditor needs the whole range, so it gets a replay of its own.
            replaying::run_to(
                &mut replay.fork(),
                replay.range.1,
                &mut auditor.subscribers(&mut []),
                &reporter.muted(),
            )?;
            // A replay that ended before the required base would be unsure because of a harmless gap.
            let last = if is_after_gap(at, replay) { at.max(replay.required_base) } else { at };
            replaying::run_to(replay, last, &mut [&mut probe], reporter)?;
        } else {
            replaying::run_to(replay, at, &mut auditor.subscribers(&mut [&mut probe]), reporter)?;
        }
        let broken = auditor.counts_broken_by(at, replay.state());
        replaying::describe_end(replay, reporter);
        let Some(entry) = &probe.entry else {
            if evidence.log.facts().excerpt.is_some() && replay.reached.is_sure() {
                return Err(CommandError::out_of_evidence(format!(
                    "the excerpt has no entry {at}; `raftscope logs` lists its entries"
                )));
            }
            let why =
                replay.reached.stopped_by.as_ref().map(|damage| format!(": {}", damage.detail)).unwrap_or_default();
            return Err(CommandError::out_of_evidence(format!("the replay does not come to entry {at}{why}")));
        };
        let mut redactor = self.output.redactor_for(&[replay]);
        let mut explanation = Explanation::new(entry, &bodies, &self.types.0, &mut redactor, &replay.altered)?;
        let style = &self.output.style;
        if style.format == Format::Json {
            return Ok(self.output.document(&WhyDocument::new(explanation, broken, &*evidence.log, at)?)?);
        }
        if style.format == Format::Table {
            explanation.changes.retain(|line| !line.is_index_only());
            let card = card::of_entry(&explanation.words(), &broken);
            if explanation.changes.is_empty() {
                return Ok(self.output.cards(&[card])?);
            }
            self.output.caption(card)?;
        }
        Ok(self.output.rows(changes::FIELDS).write_all(&explanation.changes)?)
    }
}

/// Returns true if only later entries show what this entry broke. The removal of a job breaks a count only when the job
/// returns, and the counts after a gap come from a later snapshot.
fn shows_effect_later(at: Index, replay: &Replay) -> bool {
    let data = replay.evidence.log.data(at).ok().flatten().unwrap_or_default();
    matches!(Message::read(&data), Some(Ok(Message::JobDeregister(_) | Message::JobBatchDeregister(_))))
        || is_after_gap(at, replay)
}

fn is_after_gap(at: Index, replay: &Replay) -> bool {
    at > replay.base.index() && replay.reconstruction().covers(at)
}

/// Returns true if a number is more likely the beginning of an ID than an index. One short ID in forty has only digits.
fn is_too_high_for_index(what: &str, last: Index) -> bool {
    const SHORTEST_PREFIX: usize = 4;
    what.len() >= SHORTEST_PREFIX && what.parse().is_ok_and(|number| Index(number) > last)
}

fn note_id_in_place_of_entry(what: &str, subject: &Subject, reporter: &Reporter) {
    if what.len() < SHORT_ID && what.parse::<u64>().is_ok() {
        reporter.note(format!("there is no entry {what}, so this is about {subject}"));
    }
}

fn warn_of_selection(source: &EvidenceSource, reporter: &Reporter) {
    source.invocation().warn_of_unused(
        &[OptionId::By, OptionId::Filter, OptionId::Namespace],
        "on the explanation of one entry",
        reporter,
    );
}

/// What the operand WHAT means in one log.
enum Question {
    Entry(Index),
    Subject(Subject),
    /// The operand is taken for the text of an error.
    Error {
        /// If the operand is a single word, this says why it is not a name.
        lookup_error: Option<CommandError>,
    },
}

impl Question {
    fn of(what: &str, namespace: Option<&str>, replay: &Replay, reporter: &Reporter) -> Result<Self, CommandError> {
        let subject = || subject::find(what, namespace, Haystack::Log(replay)).map(Question::Subject);
        let Ok(moment) = what.parse::<LogMoment>() else {
            // A name has no spaces.
            return Ok(if what.contains(' ') {
                Question::Error { lookup_error: None }
            } else {
                subject().unwrap_or_else(|error| Question::Error { lookup_error: Some(error.into()) })
            });
        };
        let entry = moment.resolve_with_notes(&*replay.evidence.log, replay.range.0, replay.last(), reporter);
        let entry = match partial::name_without_log(&replay.evidence) {
            Some(evidence) if replay.evidence.coverage().is_some() => {
                let text = format!("{evidence} has no log entries; to explain one, give a server's log");
                let is_misuse = entry.is_err_and(|error| Exit::from(&CommandError::from(error)) == Exit::Failure);
                Err(if is_misuse { CommandError::usage(text) } else { CommandError::out_of_evidence(text) })
            }
            _ => entry.map(Question::Entry).map_err(CommandError::from),
        };
        // A number can also be the prefix of an ID. If an object has that ID, the object wins.
        let can_be_id = what.len() >= SHORT_ID && (entry.is_err() || what.starts_with('0'));
        if can_be_id || is_too_high_for_index(what, replay.last()) { subject().or(entry) } else { entry }
    }
}

fn no_such_error(request: &str, replay: &Replay) -> String {
    if let Some(evidence) = partial::name_without_log(&replay.evidence) {
        return format!("{evidence} does not show which requests were refused; give a server's log");
    }
    if let Some(index) = replay.state().first_doubtful_outcome() {
        return format!(
            "no {request} is known to have ended with such an error, but the outcome of entry {index} is in doubt"
        );
    }
    match replay.base.index() {
        base if replay.range.0 < base => {
            format!("no {request} after entry {base} ended with such an error; how earlier ones ended is unknown")
        }
        _ => format!("no {request} in this log ended with such an error"),
    }
}
