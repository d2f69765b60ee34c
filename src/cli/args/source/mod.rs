//! Decides whether the evidence is a log, a state, a ledger or a running cluster, and opens it.
//!
//! A command turns its operands into an [`EvidenceSource`] with a [`SourceRequest`], which also gives the
//! [`Selection`] its name. `options.rs` has the table of the options that a kind of source cannot honour.

pub mod backup;
mod commitment;
pub mod flags;
mod identity;
pub mod json_log;
pub mod ledger;
pub mod live;
pub mod live_past;
pub mod options;
pub mod partial;
pub mod pipe;
pub mod retry;
pub mod salvage;

use std::cell::{Cell, OnceCell};
use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftscope::audit::report::AuditVerdict;
use raftscope::doctor::{GateVerdict, LiveChecks};
use raftscope::entry::message_type::{MessageTypes, number_of};
use raftscope::error::Error;
use raftscope::evidence::salvage::Carver;
use raftscope::evidence::{self, Evidence};
use raftscope::ledger::LedgerFile;
use raftscope::query::compare::ServerLog;
use raftscope::replay::{self, Purpose, Replay, ReplayPlan, ReplaySource, StartOptions};
use raftscope::types::Index;

use super::invocation::Invocation;
use super::operands::OperandForm;
use super::selection::Selection;
use super::traits;
use super::traits::COMMANDS;
use crate::cli::args::invocation::OptionId;
use crate::cli::error::CommandError;
use crate::cli::error::{Mistake, OperandError};
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;
use flags::ReplayFlags;
use live::{GateOptions, LiveAnswer, LiveFlag, LiveNeed};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    Log,
    /// A backup, a printed state or a debug bundle.
    State,
    Ledger,
    Cluster,
}

impl fmt::Display for SourceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            SourceKind::Log => "a log",
            SourceKind::State => "a state without log entries",
            SourceKind::Ledger => "a ledger",
            SourceKind::Cluster => "a running cluster",
        })
    }
}

/// The part of a command line that says where the evidence is.
pub struct SourceRequest<'r> {
    invocation: &'r Invocation,
    flags: &'r ReplayFlags,
    operands: &'r [PathBuf],
    form: OperandForm,
    /// This is `None` without `--live`.
    cluster: Option<LiveNeed>,
    notes_origin: bool,
}

impl<'r> SourceRequest<'r> {
    pub fn new(invocation: &'r Invocation, flags: &'r ReplayFlags, operands: &'r [PathBuf], form: OperandForm) -> Self {
        SourceRequest { invocation, flags, operands, form, cluster: None, notes_origin: true }
    }

    /// Reads a running cluster in place of PATH if `--live` is given.
    pub fn or_cluster(self, live: &LiveFlag, need: LiveNeed) -> Self {
        SourceRequest { cluster: live.is_set.then_some(need), ..self }
    }

    /// Leaves it to the command to say which cluster was read.
    pub fn without_origin_note(self) -> Self {
        SourceRequest { notes_origin: false, ..self }
    }

    /// Finds the source, and gives the selection the name among the operands.
    pub fn resolve(self, selection: &mut Selection, reporter: &Reporter) -> Result<EvidenceSource, CommandError> {
        if let Some(need) = &self.cluster {
            selection.name = self.form.name_in_cluster(self.invocation.command.name, self.operands)?;
            return self.with_answer(LiveAnswer::read(need, selection, reporter)?, reporter);
        }
        let operands = self.form.split(self.invocation.command.name, self.operands)?;
        selection.name = operands.name;
        let source = EvidenceSource::at_paths(self.invocation, self.flags, operands.paths, reporter)?;
        if let Some(ledger) = source.ledger() {
            selection.look_up_in_ledger(ledger)?;
        }
        Ok(source)
    }

    /// Waits until the deploy of the named job works or has failed. The source is the reading that showed it.
    pub fn wait_for_deploy(
        self,
        options: GateOptions<'_>,
        selection: &mut Selection,
        reporter: &Reporter,
    ) -> Result<(EvidenceSource, GateVerdict), CommandError> {
        selection.name = self.form.name_in_cluster(self.invocation.command.name, self.operands)?;
        let (answer, verdict) = LiveAnswer::wait_for_deploy(options, selection, reporter)?;
        Ok((self.with_answer(answer, reporter)?, verdict))
    }

    fn with_answer(&self, answer: LiveAnswer, reporter: &Reporter) -> Result<EvidenceSource, CommandError> {
        if self.notes_origin
            && let Some(origin) = answer.origin()
        {
            origin.note(reporter);
        }
        let source = EvidenceSource::new(
            self.invocation,
            self.flags,
            vec![live::OPTION.into()],
            Content::Cluster(answer.into()),
        );
        source.check_options(SourceKind::Cluster, reporter)?;
        Ok(source)
    }
}

enum Content {
    /// The files of a log or a state are read when the command asks for them, because `--follow` can wait for them.
    Files,
    Ledger(Box<LedgerFile>),
    Cluster(Box<LiveAnswer>),
}

/// The evidence that a command answers from.
pub struct EvidenceSource {
    invocation: Invocation,
    flags: ReplayFlags,
    paths: Vec<PathBuf>,
    content: Content,
    are_options_checked: Cell<bool>,
    /// True if the files that were opened for a replay have neither an entry nor a state.
    are_files_empty: Cell<bool>,
    /// What to try if the log that was opened is in JSON, and lacks entries.
    advice_on_gaps: OnceCell<Option<String>>,
}

impl EvidenceSource {
    fn new(invocation: &Invocation, flags: &ReplayFlags, paths: Vec<PathBuf>, content: Content) -> Self {
        EvidenceSource {
            invocation: invocation.clone(),
            flags: flags.clone(),
            paths,
            content,
            are_options_checked: Cell::new(false),
            are_files_empty: Cell::new(false),
            advice_on_gaps: OnceCell::new(),
        }
    }

    /// Finds the source for a command that takes no name.
    pub fn at(
        invocation: &Invocation,
        flags: &ReplayFlags,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<Self, CommandError> {
        Self::at_paths(invocation, flags, vec![path.to_owned()], reporter)
    }

    /// Several paths are the logs of several servers.
    pub fn at_paths(
        invocation: &Invocation,
        flags: &ReplayFlags,
        paths: Vec<PathBuf>,
        reporter: &Reporter,
    ) -> Result<Self, CommandError> {
        let takes_ledger = invocation.command.reads_ledger;
        let mut content = Content::Files;
        for path in &paths {
            match LedgerFile::open(path) {
                Ok(Some(_)) if invocation.command == traits::RECORD => {
                    let advice = "PATH is the server's data directory; write `raftscope record LEDGER PATH`";
                    return Err(CommandError::usage(format!("record: {} is a ledger, but {advice}", path.display())));
                }
                Ok(Some(_)) if !takes_ledger => return Err(refusal_of_ledger(path)),
                Ok(Some(_)) if paths.len() > 1 => {
                    return Err(CommandError::usage(format!(
                        "{}: this is a ledger; give it as the only PATH",
                        path.display()
                    )));
                }
                Ok(Some(ledger)) => content = Content::Ledger(Box::new(ledger)),
                // The reader of logs gives better advice about a file that cannot be opened at all.
                Err(error) if takes_ledger && File::open(path).is_ok() => return Err(error.into()),
                Ok(None) | Err(_) => {}
            }
        }
        let source = EvidenceSource::new(invocation, flags, paths, content);
        pipe::note_if_ignored(source.paths(), invocation, reporter);
        if let Some(ledger) = source.ledger() {
            source.check_options(SourceKind::Ledger, reporter)?;
            if let Some(excerpt) = ledger.excerpt() {
                json_log::state_assumptions(excerpt, invocation, reporter);
                // The health of a job depends on far more than the entries that count its children.
                if invocation.command.judges_health && !flags.allow_incomplete {
                    reporter.make_unsure();
                }
            }
        } else if invocation.follows() {
            identity::warn_before_following(source.path(), invocation, reporter);
        }
        Ok(source)
    }

    /// The first path, as suggested commands repeat it. For a cluster, it is `--live`.
    pub fn path(&self) -> &Path {
        self.paths.first().map_or(Path::new("."), PathBuf::as_path)
    }

    pub fn invocation(&self) -> &Invocation {
        &self.invocation
    }

    pub fn paths(&self) -> &[PathBuf] {
        &self.paths
    }

    pub fn ledger(&self) -> Option<&LedgerFile> {
        if let Content::Ledger(ledger) = &self.content { Some(ledger) } else { None }
    }

    /// Moves the ledger out of the source, for an export, which consumes it.
    pub fn take_ledger(&mut self) -> Option<LedgerFile> {
        match std::mem::replace(&mut self.content, Content::Files) {
            Content::Ledger(ledger) => Some(*ledger),
            other => {
                self.content = other;
                None
            }
        }
    }

    pub fn cluster(&self) -> Option<&LiveAnswer> {
        if let Content::Cluster(answer) = &self.content { Some(answer) } else { None }
    }

    pub fn is_cluster(&self) -> bool {
        self.cluster().is_some()
    }

    /// Returns the exit code for a verdict on this evidence. `--allow-incomplete` accepts that a part of the evidence is
    /// missing, but not that all of it is.
    pub fn exit(&self, verdict: AuditVerdict) -> Exit {
        match verdict {
            AuditVerdict::Findings => Exit::Findings,
            AuditVerdict::Inconclusive if self.is_empty() || !self.flags.allow_incomplete => Exit::Incomplete,
            AuditVerdict::Inconclusive | AuditVerdict::Clean => Exit::Success,
        }
    }

    /// Returns the exit code of a listing that had no entry to read. It is `of_empty_range` unless the evidence is empty.
    pub fn exit_without_entries(&self, of_empty_range: Exit, reporter: &Reporter) -> Exit {
        if !self.is_empty() {
            return of_empty_range;
        }
        reporter.warn("the answer is empty, because the evidence has neither an entry nor a state");
        Exit::Incomplete
    }

    fn is_empty(&self) -> bool {
        self.are_files_empty.get() || self.ledger().is_some_and(LedgerFile::is_empty)
    }

    /// The results of health checks, which only a running cluster has.
    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        self.cluster()?.checks()
    }

    /// Brings a replay to its base, and looks up the names in the selection. Returns `None` for an empty range, which a
    /// note explains.
    pub fn replay(
        &self,
        selection: &Selection,
        purpose: Purpose,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, CommandError> {
        self.prepare(selection, reporter, |opened| Ok(opened.replay(&self.flags.plan(selection, purpose)?, reporter)?))
    }

    /// Does what [`EvidenceSource::replay`] does, with a range that can reach the entries with reconstructed counts.
    pub fn replay_counts(&self, selection: &Selection, reporter: &Reporter) -> Result<Option<Replay>, CommandError> {
        let plan = self.flags.plan(selection, Purpose::History)?;
        self.prepare(selection, reporter, |opened| Ok(opened.replay_counts(&plan, reporter)?))
    }

    /// Does what [`EvidenceSource::replay`] does, with a plan and options of the caller's.
    pub fn start_replay(
        &self,
        selection: &Selection,
        plan: &ReplayPlan,
        options: StartOptions<'_>,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, CommandError> {
        self.prepare(selection, reporter, |opened| Ok(opened.start(plan, options, reporter)?))
    }

    /// Replays to the end of the range, for an answer that shows only the rows of that state and not the version.
    pub fn replay_to_state(&self, selection: &Selection, reporter: &Reporter) -> Result<Option<Replay>, CommandError> {
        let options = StartOptions { infers_lazily: true, ..StartOptions::default() };
        let start =
            |opened: ReplaySource| Ok(opened.start(&self.flags.plan(selection, Purpose::State)?, options, reporter)?);
        let Some(mut replay) = self.prepare(selection, reporter, start)? else { return Ok(None) };
        // Without subscribers, a refuted trial leaves nothing to discard.
        reporter.try_rules(&mut replay, &mut [])?;
        reporter.run(&mut replay, &mut [])?;
        Ok(Some(replay))
    }

    fn prepare(
        &self,
        selection: &Selection,
        reporter: &Reporter,
        start: impl FnOnce(ReplaySource) -> Result<Option<Replay>, CommandError>,
    ) -> Result<Option<Replay>, CommandError> {
        let opened = self.open(&selection.types, reporter)?;
        selection.filter.check(&opened.evidence)?;
        let mut replay = self.advise_on_gaps(start(opened), reporter)?;
        if let Some(replay) = &mut replay {
            selection.look_up_name(replay)?;
        }
        Ok(replay)
    }

    /// Adds the advice for a JSON log with gaps to the error of starting its replay, or else gives it as a warning.
    pub fn advise_on_gaps<T>(&self, started: Result<T, CommandError>, reporter: &Reporter) -> Result<T, CommandError> {
        let Some(Some(advice)) = self.advice_on_gaps.get() else { return started };
        match started {
            Err(error) if matches!(error.cause, Error::OutOfEvidence(_)) => Err(error.with_hint(advice)),
            Err(error) => Err(error),
            Ok(value) => {
                reporter.warn_always(&format!("the log lacks entries; {advice}"));
                Ok(value)
            }
        }
    }

    /// Prepares a replay that also reads the entries before its base, and checks the filter. The caller looks up a name.
    pub fn replay_whole_log(&self, selection: &Selection, reporter: &Reporter) -> Result<Option<Replay>, CommandError> {
        let plan = self.flags.plan(selection, Purpose::History)?;
        let opened = self.open(&selection.types, reporter)?;
        let replay =
            if self.is_cluster() { opened.replay(&plan, reporter) } else { opened.replay_whole_log(&plan, reporter) };
        let replay = self.advise_on_gaps(Ok(replay?), reporter)?;
        match &replay {
            Some(replay) => selection.filter.check(&replay.evidence)?,
            None if self.is_cluster() => return Err(CommandError::out_of_evidence("the cluster shows no job")),
            None => {}
        }
        Ok(replay)
    }

    /// Looks up the name in the selection for `--follow`, which opens the log by itself.
    pub fn look_up_name(&self, selection: &Selection, reporter: &Reporter) -> Result<(), CommandError> {
        if selection.name.is_some() {
            self.replay(selection, Purpose::History, &reporter.muted())?;
        }
        Ok(())
    }

    /// Opens the evidence for a replay, as the options alter it. Of several servers, it takes the most up-to-date log.
    pub fn open(&self, types: &MessageTypes, reporter: &Reporter) -> Result<ReplaySource, CommandError> {
        if let Some(answer) = self.cluster() {
            return Ok(ReplaySource { evidence: answer.take_evidence()?, proven: Index(0), altered: Vec::new() });
        }
        let flags = &self.flags;
        let alterations = flags.alterations()?;
        let mut opened = match &self.paths[..] {
            [path] if flags.salvage => salvage::open(path, reporter)?,
            [path] if alterations.is_empty() && flags.appended.append.is_empty() => {
                ReplaySource::open_unverified(path, reporter)?
            }
            // An alteration drops the later snapshots, which still prove that entries were committed.
            [path] => ReplaySource::open(path, reporter)?,
            _ if flags.salvage => return Err(CommandError::usage("--salvage takes one PATH")),
            _ if self.invocation.has(OptionId::IgnoreGaps) => {
                return Err(CommandError::usage("--ignore-gaps takes one PATH"));
            }
            paths => commitment::most_up_to_date(paths, reporter)?,
        };
        self.accept(&opened.evidence, reporter)?;
        if flags.salvage && !flags.allow_incomplete {
            reporter.make_unsure();
        }
        opened.add_backups(&flags.backups.paths, reporter)?;
        self.advice_on_gaps.get_or_init(|| json_log::advice_on_gaps(&opened.evidence, self.path(), &self.invocation));
        if flags.committed_only {
            opened.leave_out_uncommitted(reporter)?;
        }
        opened.altered.extend(flags.appended.apply(&mut opened.evidence, types, reporter)?);
        if self.invocation.has(OptionId::IgnoreGaps) {
            opened.ignore_gaps(reporter)?;
        }
        if let Some(excerpt) = opened.evidence.log.facts().excerpt {
            json_log::state_assumptions(excerpt, &self.invocation, reporter);
        }
        opened.altered.extend(alterations.apply(&mut opened.evidence, reporter)?);
        self.are_files_empty.set(opened.evidence.log.bounds().is_none() && opened.evidence.snapshots.is_empty());
        Ok(opened)
    }

    /// Opens the files as they are.
    pub fn open_unaltered(&self, reporter: &Reporter) -> Result<Evidence, CommandError> {
        let evidence = replay::open(self.path())?;
        self.accept(&evidence, reporter)?;
        self.advice_on_gaps.get_or_init(|| json_log::advice_on_gaps(&evidence, self.path(), &self.invocation));
        for note in &evidence.window.notes {
            reporter.note(note.as_str());
        }
        Ok(evidence)
    }

    /// Opens the files as they are, with a carver for the entries that the log has dropped.
    pub fn open_to_carve(&self, reporter: &Reporter) -> Result<(Evidence, Option<Carver>), CommandError> {
        let (evidence, carver) = evidence::salvage::open(self.path(), number_of)?;
        for note in &evidence.window.notes {
            reporter.note(note.as_str());
        }
        identity::warn(&evidence, &self.invocation, reporter);
        Ok((evidence, carver))
    }

    /// Opens the log of each server.
    pub fn open_servers(&self, reporter: &Reporter) -> Result<Vec<ServerLog>, CommandError> {
        let servers = commitment::open(&self.paths, reporter)?;
        servers.iter().try_for_each(|server| self.accept(&server.evidence, reporter))?;
        Ok(servers)
    }

    /// Checks that the command and its options suit the files that were opened, and warns of a change of identity.
    fn accept(&self, evidence: &Evidence, reporter: &Reporter) -> Result<(), CommandError> {
        if !self.invocation.command.reads_bundle {
            partial::require_specifications(evidence)?;
        }
        if !self.invocation.has(OptionId::Follow) {
            identity::warn(evidence, &self.invocation, reporter);
        }
        json_log::note_losses(evidence, reporter);
        let has_entries = evidence.log.bounds().is_some() || !self.flags.appended.append.is_empty();
        let is_state = !has_entries && !evidence.snapshots.is_empty();
        self.check_options(if is_state { SourceKind::State } else { SourceKind::Log }, reporter)
    }

    fn check_options(&self, kind: SourceKind, reporter: &Reporter) -> Result<(), CommandError> {
        if self.are_options_checked.replace(true) {
            return Ok(());
        }
        self.invocation.check(kind, reporter)
    }
}

fn refusal_of_ledger(path: &Path) -> CommandError {
    let readers = COMMANDS.iter().filter(|command| command.reads_ledger);
    let mut others: Vec<_> = readers.map(|command| command.name).collect();
    let last = others.pop().unwrap_or_default();
    CommandError::from(OperandError {
        mistake: Mistake::Ledger,
        message: format!("{}: this is a ledger, but this command needs a raft log or a backup", path.display()),
        hint: Some(format!("to read a ledger, use `{}` or `{last}`", others.join("`, `"))),
    })
}

/// A ledger that cannot be opened counts as one, so that it gets its own error.
pub fn is_log_or_ledger(path: &Path) -> bool {
    replay::open(path).is_ok() || !matches!(LedgerFile::open(path), Ok(None))
}
