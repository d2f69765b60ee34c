//! Turns the operands of a command into its [`EvidenceSource`], which is at a path or in a running cluster.

use std::path::{Path, PathBuf};

use raftscope::doctor::GateVerdict;
use raftscope::evidence::Evidence;
use raftscope::replay;
use raftscope::run::input::{self, Input};

use super::flags::ReplayFlags;
use super::live::{self, GateOptions, LiveAnswer, LiveFlag, LiveNeed};
use super::{EvidenceSource, SourceKind, ledger, pipe};
use crate::cli::args::invocation::Invocation;
use crate::cli::args::operands::OperandForm;
use crate::cli::args::selection::Selection;
use crate::cli::args::traits::{self, CommandTraits};
use crate::cli::error::{CommandError, Mistake, OperandError};
use crate::cli::output::terminal::Reporter;
use crate::cli::program::Commands;

/// The part of a command line that says where the evidence is.
pub struct SourceRequest<'r> {
    invocation: &'r Invocation,
    flags: &'r ReplayFlags,
    operands: &'r [PathBuf],
    form: OperandForm,
    /// What to read from a running cluster. This is `None` without `--live`.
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
            let (evidence, answer) = LiveAnswer::read(need, selection, reporter)?;
            return self.of_cluster(evidence, answer, reporter);
        }
        let operands = self.form.split(self.invocation.command.name, self.operands)?;
        selection.name = operands.name;
        let source = EvidenceSource::at_paths(self.invocation, self.flags, operands.paths, reporter)?;
        if let Some(file) = source.ledger() {
            ledger::check_filter(file, selection, self.flags, reporter)?;
            selection.look_up_in_ledger(file)?;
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
        let (evidence, answer, verdict) = LiveAnswer::wait_for_deploy(options, selection, reporter)?;
        Ok((self.of_cluster(evidence, answer, reporter)?, verdict))
    }

    fn of_cluster(
        &self,
        evidence: Evidence,
        answer: LiveAnswer,
        reporter: &Reporter,
    ) -> Result<EvidenceSource, CommandError> {
        if self.notes_origin
            && let Some(origin) = answer.origin()
        {
            origin.note(reporter);
        }
        let input = Input::of_cluster(live::OPTION, evidence);
        let source =
            EvidenceSource { cluster: Some(answer), ..EvidenceSource::new(self.invocation, self.flags, input) };
        source.check_options(SourceKind::Cluster, reporter)?;
        Ok(source)
    }
}

impl EvidenceSource {
    /// Finds the source for a command that takes no name.
    pub fn at(
        invocation: &Invocation,
        flags: &ReplayFlags,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<Self, CommandError> {
        Self::at_paths(invocation, flags, vec![path.to_owned()], reporter)
    }

    /// Finds the source at one or more paths. Several paths are the logs of several servers.
    pub fn at_paths(
        invocation: &Invocation,
        flags: &ReplayFlags,
        paths: Vec<PathBuf>,
        reporter: &Reporter,
    ) -> Result<Self, CommandError> {
        let command = invocation.command;
        let input = Input::at(paths, command.reads_ledger)?;
        refuse_misplaced_ledger(&input, command)?;
        pipe::note_if_ignored(input.paths(), invocation, reporter);
        let source = EvidenceSource::new(invocation, flags, input);
        if let Some(ledger) = source.ledger() {
            source.check_options(SourceKind::Ledger, reporter)?;
            if let Some(excerpt) = ledger.excerpt()
                && !command.states_assumptions
            {
                input::warn_of_assumptions(excerpt, reporter);
            }
        } else if invocation.follows()
            && source.path().is_dir()
            && let Ok(evidence) = replay::open(source.path())
        {
            // A follower opens the log by itself, and does so many times. The directory is therefore checked once,
            // here.
            source.identity_checks().run(&evidence, reporter);
        }
        Ok(source)
    }
}

/// Fails if a path is a ledger, unless it is the only path of a command that reads one.
fn refuse_misplaced_ledger(input: &Input, command: CommandTraits) -> Result<(), CommandError> {
    let Some(path) = input.ledger_path() else { return Ok(()) };
    if command == traits::RECORD {
        let advice = "PATH is the server's data directory; write `raftscope record LEDGER PATH`";
        return Err(CommandError::usage(format!("record: {} is a ledger, but {advice}", path.display())));
    }
    if !command.reads_ledger {
        return Err(refusal_of_ledger(path));
    }
    if input.paths().len() > 1 {
        return Err(CommandError::usage(format!("{}: this is a ledger; give it as the only PATH", path.display())));
    }
    Ok(())
}

fn refusal_of_ledger(path: &Path) -> CommandError {
    let readers = Commands::TRAITS.iter().filter(|command| command.reads_ledger && **command != traits::FRONT_PAGE);
    let mut others: Vec<_> = readers.map(|command| command.name).collect();
    let last = others.pop().unwrap_or_default();
    CommandError::from(OperandError {
        mistake: Mistake::Ledger,
        message: format!("{}: this is a ledger, but this command needs a raft log or a backup", path.display()),
        hint: Some(format!("to read a ledger, use `{}` or `{last}`", others.join("`, `"))),
    })
}
