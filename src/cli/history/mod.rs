//! `history`: who did what, and when.

mod follow;
mod lines;

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::error::Error;
use raftscope::evidence;
use raftscope::history::subject::{self, Haystack, Subject};
use raftscope::history::{ActHistory, Wanted};
use raftscope::ledger::LedgerFile;
use raftscope::rows::LogBodies;

use super::exit::Exit;
use super::flags::{Output, RangeFlags, ReplayFlags, TypeNames, one_path};
use super::ledger::{judge, unless_in_gap};
use super::terminal::Reporter;
pub use lines::EventLines;

/// Who did what, and when: to the cluster, or to one job, allocation, node, policy or variable.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope history [OPTIONS] [WHAT] [PATH]",
    mut_arg("since", |since| since.value_parser(follow::since)),
    before_help = "Examples:
  raftscope history server/raft                  what people and tools did to the cluster
  raftscope history web server/raft              the life of the job `web`
  raftscope history 34b015a4 server/raft         the life of an allocation, node, deployment or evaluation
  raftscope history --by 'Bootstrap Token' server/raft   what this token did"
)]
pub struct HistoryCommand {
    /// The name or ID of a job, allocation, evaluation, deployment, node, token, policy, variable, key, service or
    /// volume; then the log, `.` by default. A prefix settles a shared name, as in `service:web`.
    #[arg(value_name = "WHAT PATH", allow_negative_numbers = true)]
    operands: Vec<PathBuf>,
    /// Look only in this namespace.
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    /// Print only what this token did: its name or accessor, `job:NAME` for a job's workload identities, `server`
    /// or `client`.
    #[arg(long, value_name = "NAME")]
    by: Option<String>,
    /// Also print what servers and clients do by themselves.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    follow: follow::FollowFlag,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    replay: ReplayFlags,
    #[command(flatten)]
    range: RangeFlags,
    #[command(flatten)]
    output: Output,
}

impl HistoryCommand {
    pub fn run(self, reporter: &Reporter) -> Result<Exit, Error> {
        let (what, path) = what_and_path("history", &self.operands)?;
        if self.follow.is_set {
            return self.follow(what.as_deref(), &path, reporter);
        }
        if let Some(ledger) = LedgerFile::open(&path)? {
            return self.of_ledger(what.as_deref(), ledger, reporter);
        }
        let Some(mut replay) = self.replay.open_whole_log(&path, self.range.get(), &self.types.0, reporter)? else {
            self.lines(Wanted::default()).finish()?;
            return Ok(Exit::Success);
        };
        let wanted = self.wanted(what.as_deref(), Haystack::Log(&replay))?;
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let history = ActHistory::answering(&wanted, &replay, &bodies);
        if !self.lines(wanted).of_replay(history, &mut replay, reporter)? {
            let hint = if self.by.is_some() { "; some entries do not say who sent them" } else { "" };
            reporter.note(format!("there is no such event{hint}"));
        }
        Ok(self.replay.judge(replay, reporter))
    }

    fn lines(&self, wanted: Wanted) -> EventLines<'_> {
        let spans_namespaces = matches!(wanted.subject, None | Some(Subject::Token(..)));
        let mut lines = EventLines::new(wanted, &self.output);
        lines.namespace = self.namespace.clone().filter(|namespace| spans_namespaces && namespace != "*");
        lines
    }

    /// `--by`, unless it names a sender that needs no lookup.
    fn by_token(&self) -> Option<&str> {
        self.by.as_deref().filter(|by| !["server", "client", "unknown token"].contains(by))
    }

    fn wanted(&self, what: Option<&str>, haystack: Haystack<'_>) -> Result<Wanted, Error> {
        let subject = what.map(|what| subject::find(what, self.namespace.as_deref(), haystack)).transpose()?;
        let by = match self.by_token() {
            Some(token) => Some(subject::find_token(token, haystack)?),
            None => self.by.clone(),
        };
        Ok(Wanted { subject, by, all: self.all, only: None })
    }

    /// A ledger has what people did and the lives of jobs, for as long as it was kept.
    fn of_ledger(&self, what: Option<&str>, ledger: LedgerFile, reporter: &Reporter) -> Result<Exit, Error> {
        let span = ledger.event_span(&self.range.get(), reporter)?;
        if let Some(warning) = ledger.unrecorded_events()? {
            reporter.warn(warning);
            if ledger.first_event()?.is_none() {
                self.lines(Wanted::default()).finish()?;
                return Ok(judge(&span.gaps, &self.replay, reporter));
            }
        }
        let mut events = what.map_or(Ok(Vec::new()), |what| ledger.haystack(what, self.namespace.as_deref()))?;
        if let Some(by) = self.by_token() {
            events.extend(ledger.haystack(by, None)?);
        }
        let wanted = self.wanted(what, Haystack::Ledger(&events));
        let wanted = wanted.map_err(|error| unless_in_gap(error, &span.gaps, &self.replay, reporter))?;
        let (subject, namesakes) = (wanted.subject.clone(), ledger.namesakes(&span)?);
        let mut lines = self.lines(wanted);
        if span.entries.is_some() {
            lines.begin(ledger.began()?, "ledger")?;
        }
        ledger.acts(subject.as_ref(), &span, |events| lines.print(events, &namesakes))?;
        lines.finish()?;
        Ok(judge(&span.gaps, &self.replay, reporter))
    }
}

/// Prints the last events of a history that has heard its replay.
pub fn print_last(mut history: ActHistory<'_>, output: &Output) -> Result<(), Error> {
    const SHOWN: usize = 5;
    let mut events = history.finish();
    if events.is_empty() {
        return Ok(());
    }
    output.text("\nLast changes:\n")?;
    let mut lines = EventLines::new(Wanted::default(), output);
    lines.print(events.split_off(events.len().saturating_sub(SHOWN)), history.namesakes())?;
    lines.finish().map(drop)
}

/// What is asked for, and where the log or ledger is. A lone operand is the path if it is a file or holds a log.
pub fn what_and_path(command: &str, operands: &[PathBuf]) -> Result<(Option<String>, PathBuf), Error> {
    let text = |operand: &Path| match operand.to_str() {
        Some(text) => Ok(text.to_owned()),
        None => Err(Error::Usage(format!("{command}: {} is not text", operand.display()))),
    };
    match operands {
        [] => Ok((None, PathBuf::from("."))),
        [only]
            if (only.exists() && !only.is_dir()) || only.as_os_str() == "-" || evidence::last_entry(only).is_ok() =>
        {
            Ok((None, only.clone()))
        }
        [only] => Ok((Some(text(only)?), PathBuf::from("."))),
        [what, path @ ..] => Ok((Some(text(what)?), one_path(command, path)?)),
    }
}
