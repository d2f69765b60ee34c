//! Connects the command line with the library's [`Input`], which opens a log, a state, a ledger or a running cluster.
//!
//! `request.rs` turns a command's operands into an [`EvidenceSource`]. This file starts its replay, and adds the hints
//! that name options. `options.rs` has the table of the options that a kind of source cannot honour, and `verdict.rs`
//! turns the command's verdict into its exit code.

pub mod backup;
pub mod flags;
pub mod json_log;
pub mod ledger;
pub mod live;
pub mod live_past;
pub mod options;
pub mod partial;
pub mod pipe;
mod request;
pub mod retry;
pub mod verdict;

use std::cell::{Cell, OnceCell};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftscope::doctor::LiveChecks;
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::evidence::Evidence;
use raftscope::evidence::salvage::Carver;
use raftscope::ledger::LedgerFile;
use raftscope::query::compare::ServerLog;
use raftscope::replay::{self, Lookback, Purpose, Replay, StartOptions};
pub use raftscope::run::input::is_log_or_ledger;
use raftscope::run::input::{self, EvidenceChecks, IdentityChecks, Input, OpenedInput};

use super::invocation::{Invocation, OptionId};
use super::selection::Selection;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;
use flags::ReplayFlags;
use live::LiveAnswer;
pub use request::SourceRequest;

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

/// Says which replay a command needs. The selection and the options of the command line decide the rest.
#[derive(Clone, Copy)]
pub struct ReplayRequest {
    pub purpose: Purpose,
    pub lookback: Lookback,
    /// True if the command calls [`Replay::settle_rules`] before it runs the replay.
    pub infers_lazily: bool,
    /// True if the replay can start from an empty state even without `--allow-incomplete`.
    pub from_nothing: bool,
}

impl ReplayRequest {
    /// Asks for as much of the past as the states show.
    pub const HISTORY: Self = ReplayRequest {
        purpose: Purpose::History,
        lookback: Lookback::States,
        infers_lazily: false,
        from_nothing: false,
    };

    /// Asks only for the state at the end of the range.
    pub const STATE: Self = ReplayRequest { purpose: Purpose::State, ..Self::HISTORY };

    /// Asks for a history that also has the entries whose counts can be reconstructed.
    pub const COUNTS: Self = ReplayRequest { lookback: Lookback::Counts, ..Self::HISTORY };

    /// Asks for a history that also has all entries before the oldest state.
    pub const WHOLE_LOG: Self = ReplayRequest { lookback: Lookback::Entries, ..Self::HISTORY };
}

/// The evidence that a command answers from, with the command line that has named it.
pub struct EvidenceSource {
    invocation: Invocation,
    flags: ReplayFlags,
    input: Input,
    cluster: Option<LiveAnswer>,
    /// True if no answer of this command can be sure, whatever it finds.
    is_doubtful: bool,
    are_options_checked: Cell<bool>,
    /// True if the files that were opened for a replay have neither an entry nor a state.
    are_files_empty: Cell<bool>,
    /// True if the log is in JSON, and lacked entries when it was first opened.
    lacks_json_entries: OnceCell<bool>,
}

impl EvidenceSource {
    fn new(invocation: &Invocation, flags: &ReplayFlags, input: Input) -> Self {
        let is_doubtful = match input.ledger() {
            // The health of a job depends on far more than the entries that count its children.
            Some(ledger) => ledger.excerpt().is_some() && invocation.command.judges_health,
            // A carved entry may never have been committed.
            None => flags.salvage,
        };
        EvidenceSource {
            invocation: invocation.clone(),
            flags: flags.clone(),
            input,
            cluster: None,
            is_doubtful,
            are_options_checked: Cell::new(false),
            are_files_empty: Cell::new(false),
            lacks_json_entries: OnceCell::new(),
        }
    }

    /// Returns the first path, as suggested commands repeat it. For a cluster, it is `--live`.
    pub fn path(&self) -> &Path {
        self.input.path()
    }

    pub fn paths(&self) -> &[PathBuf] {
        self.input.paths()
    }

    pub fn invocation(&self) -> &Invocation {
        &self.invocation
    }

    pub fn ledger(&self) -> Option<&LedgerFile> {
        self.input.ledger()
    }

    /// Moves the ledger out of the source, for an export, which consumes it.
    pub fn take_ledger(&mut self) -> Option<LedgerFile> {
        self.input.take_ledger()
    }

    pub fn cluster(&self) -> Option<&LiveAnswer> {
        self.cluster.as_ref()
    }

    pub fn is_cluster(&self) -> bool {
        self.cluster.is_some()
    }

    /// Returns the results of health checks, which only a running cluster has.
    pub fn checks(&self) -> Option<&Arc<LiveChecks>> {
        self.cluster()?.checks()
    }

    /// Opens the evidence, brings a replay to its base, and looks up the names in the selection. Returns `None` for an
    /// empty range, which a note explains.
    pub fn start_replay(
        &self,
        selection: &Selection,
        request: ReplayRequest,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, CommandError> {
        if request.lookback != Lookback::States {
            // The commands that look further back report a mistake in `--rules` before any remark on the evidence.
            self.flags.single_rules()?;
        }
        let opened = self.open(&selection.types, reporter)?;
        let is_whole_log = request.lookback == Lookback::Entries;
        if !is_whole_log {
            selection.filter.check(&opened.source.evidence)?;
        }

        let mut plan = self.flags.plan(selection, request.purpose)?;
        plan.from_nothing |= request.from_nothing;
        // A cluster has no entries before its state.
        let lookback = if is_whole_log && self.is_cluster() { Lookback::States } else { request.lookback };
        let options = StartOptions { lookback, infers_lazily: request.infers_lazily, preview: None };
        let started = opened.start_replay(&plan, options, reporter).map_err(CommandError::from);

        let Some(mut replay) = self.advise_on_gaps(started, reporter)? else {
            if is_whole_log && self.is_cluster() {
                return Err(CommandError::out_of_evidence("the cluster shows no job"));
            }
            return Ok(None);
        };
        // `--db` refuses `--salvage`.
        replay.suggests_salvage &= !self.invocation.has(OptionId::Db);
        if is_whole_log {
            selection.filter.check(&replay.evidence)?;
        }
        selection.look_up_name(&mut replay)?;
        Ok(Some(replay))
    }

    /// Looks up the name in the selection for `--follow`, which opens the log by itself.
    pub fn look_up_name(&self, selection: &Selection, reporter: &Reporter) -> Result<(), CommandError> {
        if selection.name.is_some() {
            self.start_replay(selection, ReplayRequest::HISTORY, &reporter.muted())?;
        }
        Ok(())
    }

    /// Adds the advice for a JSON log with gaps to the error of starting its replay, or else gives it as a warning.
    pub fn advise_on_gaps<T>(&self, started: Result<T, CommandError>, reporter: &Reporter) -> Result<T, CommandError> {
        let value = started.map_err(|error| self.with_advice_on_gaps(error))?;
        if let Some(advice) = self.advice_on_gaps() {
            reporter.warn_always(&format!("the log lacks entries; {advice}"));
        }
        Ok(value)
    }

    /// Adds the advice for a JSON log with gaps to an error that those gaps can have caused.
    pub fn with_advice_on_gaps(&self, error: CommandError) -> CommandError {
        let (Error::OutOfEvidence(_), Some(advice)) = (&error.cause, self.advice_on_gaps()) else { return error };
        // `--ignore-gaps` must come before `--allow-incomplete`, with which an excerpt seems to have no fault.
        error.with_first_hint(advice)
    }

    fn advice_on_gaps(&self) -> Option<String> {
        if self.lacks_json_entries.get() != Some(&true) {
            return None;
        }
        json_log::advice_on_gaps(self.path(), &self.invocation)
    }

    /// Opens the evidence and alters it, for a command that has to look at the log before it can plan a replay.
    pub fn open(&self, types: &MessageTypes, reporter: &Reporter) -> Result<OpenedInput, CommandError> {
        let mut opened = self.input.open(self.flags.input_options(&self.invocation)?, reporter)?;
        // The options for a cluster have been checked already, and none of them alters it.
        if self.is_cluster() {
            return Ok(opened);
        }
        self.check_files(&opened.source.evidence, reporter)?;
        opened.alter(types, reporter)?;
        let evidence = &opened.source.evidence;
        self.lacks_json_entries.get_or_init(|| opened.lacks_json_entries);
        self.are_files_empty.set(evidence.log.bounds().is_none() && evidence.snapshots.is_empty());
        Ok(opened)
    }

    /// Opens the files as they are, for a command that lists them.
    pub fn open_unaltered(&self, reporter: &Reporter) -> Result<Evidence, CommandError> {
        let evidence = replay::open(self.path())?;
        self.check_files(&evidence, reporter)?;
        self.lacks_json_entries.get_or_init(|| input::lacks_json_entries(&evidence));
        for note in &evidence.window.notes {
            reporter.note(note.as_str());
        }
        Ok(evidence)
    }

    /// Opens the files as they are, with a carver for the entries that the log has dropped.
    pub fn open_to_carve(&self, reporter: &Reporter) -> Result<(Evidence, Option<Carver>), Error> {
        let (evidence, carver) = self.input.open_to_carve(reporter)?;
        self.identity_checks().run(&evidence, reporter);
        Ok((evidence, carver))
    }

    /// Opens the log of each server as it is.
    pub fn open_servers(&self, reporter: &Reporter) -> Result<Vec<ServerLog>, CommandError> {
        let servers = self.input.open_servers(reporter)?;
        for server in &servers {
            self.check_files(&server.evidence, reporter)?;
        }
        Ok(servers)
    }

    /// Checks that the command and its options suit the files that were opened, and warns of a change of identity.
    fn check_files(&self, evidence: &Evidence, reporter: &Reporter) -> Result<(), CommandError> {
        let identity = if self.invocation.has(OptionId::Follow) { None } else { Some(self.identity_checks()) };
        let checks = EvidenceChecks { needs_specifications: !self.invocation.command.reads_bundle, identity };
        checks.run(evidence, reporter)?;
        let has_entries = evidence.log.bounds().is_some() || !self.flags.appended.append.is_empty();
        let is_state = !has_entries && !evidence.snapshots.is_empty();
        self.check_options(if is_state { SourceKind::State } else { SourceKind::Log }, reporter)
    }

    fn identity_checks(&self) -> IdentityChecks {
        let command = self.invocation.command;
        IdentityChecks { cluster_change: command.warns_of_cluster_change, diagnoses_server: command.diagnoses_server }
    }

    /// Refuses the options that this kind of source cannot honour, or warns of them. Only the first call does anything.
    fn check_options(&self, kind: SourceKind, reporter: &Reporter) -> Result<(), CommandError> {
        if self.are_options_checked.replace(true) {
            return Ok(());
        }
        self.invocation.check(kind, reporter)
    }
}
