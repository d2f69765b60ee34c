//! `why`: one entry explained, or why an allocation or evaluation exists and ended.

use std::path::PathBuf;

use clap::Args;
use raftscope::error::Error;
use raftscope::history::chain::ChainTracer;
use raftscope::history::subject::{self, Haystack, Subject};
use raftscope::history::why::{EntryProbe, Explanation};
use raftscope::history::{ActHistory, Wanted};
use raftscope::render::Format;
use raftscope::replay::Replay;
use raftscope::replay::range::{LogMoment, Range};
use raftscope::rows::LogBodies;
use raftscope::shell;
use raftscope::types::Index;

use super::changes;
use super::exit::Exit;
use super::flags::{Output, ReplayFlags, TypeNames};
use super::history::{self, EventLines};
use super::legacy::keys::WhyDocument;
use super::terminal::Reporter;

/// What an entry did, or why an allocation or evaluation exists, ended or was replaced.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope why [OPTIONS] WHAT [PATH]",
    before_help = "Examples:
  raftscope why 1609 server/raft                   what an entry did, and who sent it
  raftscope why 34b015a4 server/raft               from the request to the allocation, and to its end
  raftscope why 'max claims reached' server/raft   the requests that ended with this error"
)]
pub struct WhyCommand {
    /// An entry, the ID of an allocation or evaluation, or an error as the server logs it; then the log, `.` by default.
    #[arg(value_name = "WHAT PATH", allow_negative_numbers = true)]
    operands: Vec<PathBuf>,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    output: Output,
}

impl WhyCommand {
    pub fn run(self, reporter: &Reporter) -> Result<Exit, Error> {
        let (Some(what), path) = history::what_and_path("why", &self.operands)? else {
            return Err(Error::Usage("why: WHAT is missing; write `raftscope why WHAT [PATH]`".into()));
        };
        let replay = self.replay.open_whole_log(&path, Range::default(), &self.types.0, reporter)?;
        let mut replay = replay.ok_or_else(|| Error::OutOfEvidence("there is no entry to explain".into()))?;
        match Question::of(&what, &replay)? {
            Question::Entry(at) if replay.evidence.restored_at(at) => {
                let wanted = Wanted { only: Some(Box::new(move |event| event.index == at)), ..Wanted::default() };
                self.print(wanted, &mut replay, reporter)?;
            }
            Question::Entry(at) => self.explain(at, &mut replay, reporter)?,
            Question::Subject(subject) => self.trace(subject, &what, &mut replay, reporter)?,
            Question::Error { not_a_name } => {
                if !self.refusals(&what, &mut replay, reporter)? {
                    not_a_name.map_or(Ok(()), Err)?;
                    reporter.warn(no_such_error(&replay));
                    return Ok(Exit::Findings);
                }
            }
        }
        Ok(self.replay.judge(replay, reporter))
    }

    fn trace(&self, subject: Subject, what: &str, replay: &mut Replay, reporter: &Reporter) -> Result<(), Error> {
        let mut wanted = Wanted::default();
        match &subject {
            Subject::Alloc(id) | Subject::Eval(id) => {
                let mut tracer = ChainTracer::default();
                reporter.run(replay, &mut [&mut tracer])?;
                replay.rewind()?;
                let chain = tracer.chain(id);
                wanted.only = Some(Box::new(move |event| chain.takes(event)));
            }
            Subject::Object(_) => {}
            _ => {
                let what = shell::quote(what);
                return Err(Error::Usage(format!("`raftscope history {what}` shows what happened to it")));
            }
        }
        self.print(Wanted { subject: Some(subject), ..wanted }, replay, reporter)
    }

    fn print(&self, wanted: Wanted, replay: &mut Replay, reporter: &Reporter) -> Result<(), Error> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let history = ActHistory::answering(&wanted, replay, &bodies);
        if !EventLines::new(wanted, &self.output).of_replay(history, replay, reporter)? {
            reporter.note("the log mentions it, but no entry changed it");
        }
        Ok(())
    }

    /// Prints the requests that ended with an error; false if there are none.
    fn refusals(&self, error: &str, replay: &mut Replay, reporter: &Reporter) -> Result<bool, Error> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let history = ActHistory::of_error(error, replay, &bodies);
        let wanted = Wanted { only: Some(Box::new(|_| true)), ..Wanted::default() };
        EventLines::new(wanted, &self.output).of_replay(history, replay, reporter)
    }

    fn explain(&self, at: Index, replay: &mut Replay, reporter: &Reporter) -> Result<(), Error> {
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut probe = EntryProbe::in_log(at, replay, &bodies);
        reporter.run_to(replay, at, &mut [&mut probe])?;
        let Some(entry) = &probe.entry else {
            let why = replay.reached.stopped_by.iter().map(|damage| format!(": {}", damage.detail)).collect::<String>();
            return Err(Error::OutOfEvidence(format!("the replay does not come to entry {at}{why}")));
        };
        let mut redactor = self.output.redactor();
        let mut explanation = Explanation::new(entry, &bodies, &self.types.0, &mut redactor, &replay.altered)?;
        let style = &self.output.style;
        if style.format == Format::Json {
            return self.output.document(&WhyDocument::new(explanation, &*evidence.log, at)?);
        }
        if style.format == Format::Table {
            explanation.changes.retain(|line| !line.is_index_only());
            self.output.text(&(explanation.lines().join("\n") + "\n\n"))?;
            if explanation.changes.is_empty() {
                return Ok(());
            }
        }
        self.output.rows(changes::FIELDS).write_all(&explanation.changes)
    }
}

/// What WHAT means in one log.
enum Question {
    Entry(Index),
    Subject(Subject),
    /// With the reason why a single word names nothing.
    Error {
        not_a_name: Option<Error>,
    },
}

impl Question {
    fn of(what: &str, replay: &Replay) -> Result<Self, Error> {
        const SHORT_ID: usize = 8;
        let subject = || subject::find(what, None, Haystack::Log(replay)).map(Question::Subject);
        let Ok(moment) = what.parse::<LogMoment>() else {
            // Several words are no name.
            return Ok(match what.contains(' ') {
                true => Question::Error { not_a_name: None },
                false => subject().unwrap_or_else(|error| Question::Error { not_a_name: Some(error) }),
            });
        };
        let entry = moment.resolve(&*replay.evidence.log, replay.range.0, replay.last()).map(Question::Entry);
        // One short ID in forty has only digits.
        let can_be_id = what.len() >= SHORT_ID && (entry.is_err() || what.starts_with('0'));
        if can_be_id { subject().or(entry) } else { entry }
    }
}

fn no_such_error(replay: &Replay) -> String {
    match replay.base.index() {
        base if replay.range.0 < base => {
            format!("no request after entry {base} ended with such an error; how earlier ones ended is unknown")
        }
        _ => "no request in this log ended with such an error".to_owned(),
    }
}
