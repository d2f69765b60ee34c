//! The table of the options that a kind of source cannot honour.
//!
//! A command line that a release has accepted keeps its exit code, so such an option gets a warning. Only a line
//! that no release has answered can be refused.

use clap::ArgMatches;

use super::SourceKind::{self, Cluster, Ledger, Log, State};
use super::{json_log, live};
use crate::cli::args::invocation::OptionId::*;
use crate::cli::args::invocation::{Invocation, OptionId};
use crate::cli::args::traits::{
    AUDIT, CommandTraits, DOCTOR, EXPORT, FRONT_PAGE, HISTORY, INFO, REPORT, SPEC, TIMELINE, WHY,
};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reaction {
    Refuse,
    /// The option is ignored.
    Warn,
    /// The filter applies, but the rows lack the value that a reader would expect it to compare.
    Caution,
}

/// Says what happens when one of some options is given for one kind of source.
struct OptionRule {
    source: SourceKind,
    reaction: Reaction,
    options: &'static [OptionId],
    /// The rule applies to these commands, or to all if the list is empty.
    commands: &'static [CommandTraits],
    /// This clause follows the message, and gives the reason or the remedy.
    advice: &'static str,
}

const fn refuse(source: SourceKind, options: &'static [OptionId], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Refuse, options, commands: &[], advice }
}

const fn warn(source: SourceKind, options: &'static [OptionId], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Warn, options, commands: &[], advice }
}

const fn caution(source: SourceKind, options: &'static [OptionId], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Caution, options, commands: &[], advice }
}

const COUNT_COMMANDS: &[CommandTraits] = &[AUDIT, TIMELINE];
const PROBLEM_COMMANDS: &[CommandTraits] = &[DOCTOR, REPORT, FRONT_PAGE];

const STORED_KEYS: &str = "use job, parent, namespace, status, type, term or index";
const UNKNOWN_VALUE: &str = "only a log shows that value for a problem";
const STATUS_OF_CAUSE: &str = "a wrong count is selected by the status that its cause gave a child";
const GIVE_LOG: &str = "give a server's data directory";
const GIVE_JSON: &str = "give a filtered or hand-written log in JSON";
const NEEDS_REPLAY: &str = "it needs a log to replay";
const TYPES_VIEW: &str = "a ledger has the view v_entry_types";
const EXPORTED_WHOLE: &str = "a ledger is exported whole";

/// A refusal takes precedence over a warning.
const RULES: &[OptionRule] = &[
    refuse(Cluster, &[Since, Until, LastIndex, FromIndex], GIVE_LOG),
    refuse(Cluster, &[Backup, Skip, Patch, Append, CommittedOnly, Salvage], GIVE_LOG),
    refuse(Cluster, &[Follow, Db, Prove, MinRunning, FailOn], GIVE_LOG),
    refuse(Cluster, &[IgnoreGaps], GIVE_JSON),
    refuse(State, &[IgnoreGaps], GIVE_JSON),
    refuse(Ledger, &[IgnoreGaps], "leave it out, because the ledger of an excerpt remembers it"),
    warn(Cluster, &[MessageType], NEEDS_REPLAY),
    refuse(Ledger, &[Backup], "to extend a ledger, run `raftscope audit --db LEDGER --backup FILE LOG`"),
    refuse(Ledger, &[Follow], GIVE_LOG),
    refuse(Ledger, &[Db, MinRunning], GIVE_LOG).only(COUNT_COMMANDS),
    refuse(Ledger, &[FilterBy, FilterNode, FilterAlloc], STORED_KEYS).only(COUNT_COMMANDS),
    refuse(Ledger, &[FilterEval, FilterDeployment], STORED_KEYS).only(COUNT_COMMANDS),
    refuse(Ledger, &[Prove], GIVE_LOG).only(&[REPORT]),
    refuse(Ledger, &[All], "a ledger gives one job at a time").only(&[SPEC]),
    refuse(Ledger, &[Types, Salvage], TYPES_VIEW).only(&[INFO]),
    refuse(Ledger, &[FilterType], TYPES_VIEW).only(&[HISTORY]),
    refuse(Ledger, &[Until, LastIndex], EXPORTED_WHOLE).only(&[EXPORT]),
    warn(Ledger, &[Rules, Skip, Patch, Append, Salvage, MessageType], NEEDS_REPLAY),
    warn(Ledger, &[Db, Prove, PreviewReconcile], NEEDS_REPLAY),
    warn(Ledger, &[Job, All], "only the report of a log has charts").only(&[REPORT]),
    warn(Ledger, &[CommittedOnly], EXPORTED_WHOLE).only(&[EXPORT]),
    warn(Ledger, &[CommittedOnly], "`raftscope history` takes it").only(&[WHY]),
    warn(Ledger, &[UnsafeShowSecrets], "the secrets were hidden when the ledger was written"),
    warn(State, &[Prove, MessageType], NEEDS_REPLAY),
    warn(State, &[MinRunning], "only a log shows restarts"),
    caution(Ledger, &[FilterType, FilterTerm, FilterStatus], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(State, &[FilterType, FilterTerm], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(Cluster, &[FilterType, FilterTerm], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(Log, &[FilterStatus], STATUS_OF_CAUSE).only(&[REPORT, FRONT_PAGE]),
    caution(State, &[FilterStatus], STATUS_OF_CAUSE).only(&[REPORT, FRONT_PAGE]),
    caution(Cluster, &[FilterStatus], STATUS_OF_CAUSE).only(&[REPORT]),
];

impl OptionRule {
    const fn only(self, commands: &'static [CommandTraits]) -> Self {
        OptionRule { commands, ..self }
    }

    fn applies_to(&self, command: CommandTraits, source: SourceKind) -> bool {
        self.source == source && (self.commands.is_empty() || self.commands.contains(&command))
    }

    fn message(&self, option: OptionId) -> String {
        match self.reaction {
            Reaction::Refuse => format!("{}; {}", lack_of_log(option, self.source), self.advice),
            Reaction::Caution => format!("{option} can select the wrong rows of {}; {}", self.source, self.advice),
            Reaction::Warn => format!("{option} has no effect on {}; {}", self.source, self.advice),
        }
    }
}

/// Says that an option needs a log, which this kind of source lacks.
pub fn lack_of_log(option: OptionId, source: SourceKind) -> String {
    match source {
        Cluster => format!("{option} needs a log, and {} has only the present state", live::OPTION),
        _ => format!("{option} needs a log, but PATH is {source}"),
    }
}

/// True if this option is refused for a running cluster.
pub fn needs_log(option: OptionId) -> bool {
    RULES
        .iter()
        .any(|rule| rule.source == Cluster && rule.reaction == Reaction::Refuse && rule.options.contains(&option))
}

impl Invocation {
    /// Refuses the options that the source cannot honour, or warns of them.
    pub(super) fn check(&self, source: SourceKind, reporter: &Reporter) -> Result<(), CommandError> {
        self.refuse_options(source)?;
        for reaction in [Reaction::Warn, Reaction::Caution] {
            for warning in self.messages(source, reaction) {
                reporter.warn(warning);
            }
        }
        Ok(())
    }

    fn refuse_options(&self, source: SourceKind) -> Result<(), CommandError> {
        match self.messages(source, Reaction::Refuse).into_iter().next() {
            Some(refusal) => Err(CommandError::usage(refusal)),
            None => Ok(()),
        }
    }

    fn messages(&self, source: SourceKind, reaction: Reaction) -> Vec<String> {
        let mut messages = Vec::new();
        for rule in RULES.iter().filter(|rule| rule.reaction == reaction && rule.applies_to(self.command, source)) {
            for &option in rule.options {
                if self.has(option) {
                    messages.push(rule.message(option));
                }
            }
        }
        messages
    }
}

/// Refuses the options that cannot go together, whatever the evidence is. `matches` are those of the command itself.
pub fn check_line(invocation: &Invocation, matches: &ArgMatches) -> Result<(), CommandError> {
    // clap cannot declare a conflict with an option that only some of the commands have.
    if invocation.has(Salvage) && (invocation.has(Db) || invocation.follows()) {
        let other = if invocation.has(Db) { Db } else { Follow };
        return Err(CommandError::usage(format!(
            "--salvage and {other} exclude each other: a carved entry may never have been committed"
        )));
    }
    if !invocation.has(Live) {
        return json_log::check_conflicts(invocation);
    }
    invocation.refuse_options(Cluster)?;
    live::refuse_path(matches)
}
