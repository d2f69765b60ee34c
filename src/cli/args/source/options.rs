//! The table of the options that a kind of source cannot honour.
//!
//! A command line that a release has accepted keeps its exit code, so such an option gets a warning. Only a line
//! that no release has answered can be refused.

use std::collections::BTreeSet;

use clap::ArgMatches;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use raftscope::audit::report::FailOn;
use raftscope::error::Error;

use super::SourceKind::{self, Cluster, Ledger, Log, State};
use super::abilities::Ability;
use super::{FRONT_PAGE, json_log, live};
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
    /// The long names of the options. `filter KEY=` stands for a filter with that key.
    options: &'static [&'static str],
    /// The rule applies to these commands, or to all if the list is empty.
    commands: &'static [&'static str],
    /// This clause follows the message, and gives the reason or the remedy.
    advice: &'static str,
}

const fn refuse(source: SourceKind, options: &'static [&'static str], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Refuse, options, commands: &[], advice }
}

const fn warn(source: SourceKind, options: &'static [&'static str], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Warn, options, commands: &[], advice }
}

const fn caution(source: SourceKind, options: &'static [&'static str], advice: &'static str) -> OptionRule {
    OptionRule { source, reaction: Reaction::Caution, options, commands: &[], advice }
}

const COUNT_COMMANDS: &[&str] = &["audit", "timeline"];
const PROBLEM_COMMANDS: &[&str] = &["doctor", "report", FRONT_PAGE];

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
    refuse(Cluster, &["since", "until", "last-index", "from-index"], GIVE_LOG),
    refuse(Cluster, &["backup", "skip", "patch", "append", "committed-only", "salvage"], GIVE_LOG),
    refuse(Cluster, &["follow", "db", "prove", "min-running", "fail-on"], GIVE_LOG),
    refuse(Cluster, &[json_log::OPTION], GIVE_JSON),
    refuse(State, &[json_log::OPTION], GIVE_JSON),
    refuse(Ledger, &[json_log::OPTION], "leave it out, because the ledger of an excerpt remembers it"),
    warn(Cluster, &["message-type"], NEEDS_REPLAY),
    refuse(Ledger, &["backup"], "to extend a ledger, run `raftscope audit --db LEDGER --backup FILE LOG`"),
    refuse(Ledger, &["follow"], GIVE_LOG),
    refuse(Ledger, &["db", "min-running"], GIVE_LOG).only(COUNT_COMMANDS),
    refuse(Ledger, &["filter by=", "filter node=", "filter alloc="], STORED_KEYS).only(COUNT_COMMANDS),
    refuse(Ledger, &["filter eval=", "filter deployment="], STORED_KEYS).only(COUNT_COMMANDS),
    refuse(Ledger, &["prove"], GIVE_LOG).only(&["report"]),
    refuse(Ledger, &["all"], "a ledger gives one job at a time").only(&["spec"]),
    refuse(Ledger, &["types", "salvage"], TYPES_VIEW).only(&["info"]),
    refuse(Ledger, &["filter type="], TYPES_VIEW).only(&["history"]),
    refuse(Ledger, &["until", "last-index"], EXPORTED_WHOLE).only(&["export"]),
    warn(Ledger, &["rules", "skip", "patch", "append", "salvage", "message-type"], NEEDS_REPLAY),
    warn(Ledger, &["db", "prove", "preview-reconcile"], NEEDS_REPLAY),
    warn(Ledger, &["job", "all"], "only the report of a log has charts").only(&["report"]),
    warn(Ledger, &["committed-only"], EXPORTED_WHOLE).only(&["export"]),
    warn(Ledger, &["committed-only"], "`raftscope history` takes it").only(&["why"]),
    warn(Ledger, &["unsafe-show-secrets"], "the secrets were hidden when the ledger was written"),
    warn(State, &["prove", "message-type"], NEEDS_REPLAY),
    warn(State, &["min-running"], "only a log shows restarts"),
    caution(Ledger, &["filter type=", "filter term=", "filter status="], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(State, &["filter type=", "filter term="], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(Cluster, &["filter type=", "filter term="], UNKNOWN_VALUE).only(PROBLEM_COMMANDS),
    caution(Log, &["filter status="], STATUS_OF_CAUSE).only(&["report", FRONT_PAGE]),
    caution(State, &["filter status="], STATUS_OF_CAUSE).only(&["report", FRONT_PAGE]),
    caution(Cluster, &["filter status="], STATUS_OF_CAUSE).only(&["report"]),
];

impl OptionRule {
    const fn only(self, commands: &'static [&'static str]) -> Self {
        OptionRule { commands, ..self }
    }

    fn applies_to(&self, command: &str, source: SourceKind) -> bool {
        self.source == source && (self.commands.is_empty() || self.commands.contains(&command))
    }

    fn message(&self, option: &str) -> String {
        match self.reaction {
            Reaction::Refuse => format!("{}; {}", lack_of_log(option, self.source), self.advice),
            Reaction::Caution => format!("--{option} can select the wrong rows of {}; {}", self.source, self.advice),
            Reaction::Warn => format!("--{option} has no effect on {}; {}", self.source, self.advice),
        }
    }
}

pub fn lack_of_log(option: &str, source: SourceKind) -> String {
    match source {
        Cluster => format!("--{option} needs a log, and {} has only the present state", live::OPTION),
        _ => format!("--{option} needs a log, but PATH is {source}"),
    }
}

/// True if this option is refused for a running cluster.
pub fn needs_log(option: &str) -> bool {
    RULES
        .iter()
        .any(|rule| rule.source == Cluster && rule.reaction == Reaction::Refuse && rule.options.contains(&option))
}

/// The command that was typed, and the long names of its options.
#[derive(Clone, Debug, Default)]
pub struct CommandLine {
    pub(super) command: String,
    options: BTreeSet<String>,
    /// True if `.` was typed, so that the current directory is not just the default.
    pub(super) names_current_dir: bool,
}

impl CommandLine {
    pub fn new(matches: &ArgMatches) -> Self {
        let (command, matches) = matches.subcommand().unwrap_or((FRONT_PAGE, matches));
        let typed = matches.ids().filter(|id| matches.value_source(id.as_str()) == Some(ValueSource::CommandLine));
        let mut names: BTreeSet<_> = typed.map(|id| id.as_str().replace('_', "-")).collect();
        // Every source can honour `--fail-on now`.
        if matches.try_get_one::<FailOn>("fail_on").ok().flatten() == Some(&FailOn::default()) {
            names.remove("fail-on");
        }
        for filter in matches.try_get_many::<String>("filter").ok().flatten().into_iter().flatten() {
            if let Some((key, _)) = filter.split_once(['!', '=']) {
                names.insert(format!("filter {}=", key.trim().to_ascii_lowercase()));
            }
        }
        // A filter can use the name of a type on every source.
        if names.contains("filter type=") {
            names.remove("message-type");
        }
        let mut values = matches.ids().filter_map(|id| matches.try_get_raw(id.as_str()).ok().flatten()).flatten();
        let names_current_dir = values.any(|value| value == ".");
        CommandLine { command: command.to_owned(), options: names, names_current_dir }
    }

    /// Names one form of the command, for the errors about its operands.
    pub fn in_form(&self, form: &str) -> Self {
        CommandLine { command: form.to_owned(), ..self.clone() }
    }

    pub fn has(&self, option: &str) -> bool {
        self.options.contains(option)
    }

    pub(super) fn has_ability(&self, ability: Ability) -> bool {
        ability.commands().any(|command| command == self.command)
    }

    /// Refuses the options that the source cannot honour, or warns of them.
    pub(super) fn check(&self, source: SourceKind, reporter: &Reporter) -> Result<(), Error> {
        if let Some(refusal) = self.messages(source, Reaction::Refuse).into_iter().next() {
            return Err(Error::Usage(refusal));
        }
        for warning in
            [Reaction::Warn, Reaction::Caution].into_iter().flat_map(|reaction| self.messages(source, reaction))
        {
            reporter.warn(warning);
        }
        Ok(())
    }

    fn messages(&self, source: SourceKind, reaction: Reaction) -> Vec<String> {
        let mut messages = Vec::new();
        for rule in RULES.iter().filter(|rule| rule.reaction == reaction && rule.applies_to(&self.command, source)) {
            messages.extend(rule.options.iter().filter(|option| self.has(option)).map(|option| rule.message(option)));
        }
        messages
    }

    /// Warns of the options that one form of a command ignores. `circumstance` follows "has no effect".
    pub fn warn_of_unused(&self, options: &[&str], circumstance: &str, reporter: &Reporter) {
        for option in options.iter().filter(|option| self.has(option)) {
            reporter.warn(format!("--{option} has no effect {circumstance}"));
        }
    }
}

/// Makes the refusals that need no look at the evidence. They count as errors of parsing, which get suggestions.
pub fn check_line(matches: ArgMatches) -> Result<ArgMatches, clap::Error> {
    match refusal(&matches) {
        Some(text) => Err(clap::Error::raw(ErrorKind::ValueValidation, text)),
        None => Ok(matches),
    }
}

fn refusal(matches: &ArgMatches) -> Option<String> {
    let line = CommandLine::new(matches);
    // clap cannot declare a conflict with an option that only some of the commands have.
    if line.has("salvage") && (line.has("db") || line.has("follow") || line.command == "watch") {
        let other = if line.has("db") { "db" } else { "follow" };
        return Some(format!(
            "--salvage and --{other} exclude each other: a carved entry may never have been committed"
        ));
    }
    if !line.has("live") {
        return json_log::conflict(&line);
    }
    line.messages(Cluster, Reaction::Refuse)
        .into_iter()
        .next()
        .or_else(|| live::misplaced_path(matches.subcommand()?.1))
}
