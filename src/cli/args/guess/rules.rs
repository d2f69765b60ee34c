//! Turns a guessed command line into one that asks a running cluster. All rules apply, so that one correction is enough.

use std::mem::take;
use std::path::Path;

use clap::{Arg, Command};
use raftscope::support::shell::quote;

use super::words::{self, counterpart};
use crate::cli::args::ask;
use crate::cli::args::invocation::OptionId;
use crate::cli::args::line::{TypedLine, TypedOption, declared, misspelt};
use crate::cli::args::parse::is_accepted;
use crate::cli::args::source::{SourceKind, live, options};

/// The commands that need a log, each with the one that comes closest on a running cluster.
const SUBSTITUTES: [(&str, &str); 6] = [
    ("logs", "history"),
    ("timeline", "history"),
    ("restarts", "history"),
    ("diff", "history"),
    ("info", "doctor"),
    ("watch", "audit"),
];

/// A command line for a running cluster, made from one that raftscope refuses.
pub struct CorrectedLine {
    /// The first mistake that was found.
    pub reason: Option<String>,
    /// The assignments of environment variables that go before the command, quoted for a shell.
    variables: Vec<String>,
    line: TypedLine,
}

impl CorrectedLine {
    /// Returns `None` unless raftscope accepts the corrected line.
    pub fn of(line: TypedLine, program: &Command) -> Option<Self> {
        if line.asks_about_entry() || (line.command.is_none() && words::NomadAction::of(&line.operands).is_some()) {
            return None;
        }
        let mut correction = CorrectedLine { reason: None, variables: Vec::new(), line };
        correction.move_addresses();
        let command = correction.choose_command(program)?;
        for option in take(&mut correction.line.options) {
            correction.translate(option, command, program)?;
        }
        if correction.line.operands.len() > 1 && correction.line.has_path() {
            return None;
        }
        correction.complete(command);
        correction.commands().iter().all(|words| is_accepted(words, program)).then_some(correction)
    }

    /// Returns a clause such as ``run `raftscope doctor --live web` ``.
    pub fn advice(&self) -> String {
        let mut commands = Vec::new();
        for words in self.commands() {
            let mut quoted = self.variables.clone();
            quoted.extend(words.iter().map(|word| quote(word).into_owned()));
            commands.push(format!("`{}`", quoted.join(" ")));
        }
        format!("run {}", commands.join(" and "))
    }

    /// Returns the words of one command for each name.
    fn commands(&self) -> Vec<Vec<String>> {
        let mut start = vec!["raftscope".to_owned(), self.line.command.clone().unwrap_or_default(), "--live".into()];
        start.extend(self.line.options.iter().flat_map(TypedOption::words));
        if self.line.operands.is_empty() {
            return vec![start];
        }
        self.line.operands.iter().map(|name| start.iter().chain([name]).cloned().collect()).collect()
    }

    /// Records a mistake, unless an earlier one is known.
    fn note(&mut self, reason: impl Into<String>) {
        self.reason.get_or_insert(reason.into());
    }

    /// Adds an option, unless the line already has it with this value.
    fn add(&mut self, name: &str, value: Option<&str>) {
        if !self.line.options.iter().any(|option| option.name == name && option.value.as_deref() == value) {
            self.line.options.push(TypedOption::new(name, value));
        }
    }

    /// Turns each operand that is an address into `--address`. The address of a page in Nomad's web UI also names an
    /// object, as in `/ui/jobs/web@shop`, and that name becomes an operand.
    fn move_addresses(&mut self) {
        for operand in take(&mut self.line.operands) {
            if !live::is_url(&operand) {
                self.line.operands.push(operand);
                continue;
            }
            self.note("PATH cannot be an address");
            let url = operand.split(['?', '#']).next().unwrap_or_default();
            let (address, page) = url.split_once("/ui/").unwrap_or((url, ""));
            self.add("address", Some(address));
            if let Some(name) = page.split('/').nth(1)
                && !name.is_empty()
            {
                self.line.operands.push(name.to_owned());
            }
        }
    }

    /// Sets the command that comes closest to the typed one on a running cluster, and returns its definition.
    fn choose_command<'c>(&mut self, program: &'c Command) -> Option<&'c Command> {
        let mut name = match (self.line.command.take(), words::meant_command(&self.line.operands, program)) {
            (Some(name), _) => name,
            (None, Some(meant)) => {
                let typed = self.line.operands.drain(..meant.word_count).collect::<Vec<_>>().join(" ");
                self.note(format!("there is no command `{typed}`"));
                meant.name.to_owned()
            }
            (None, None) if self.line.operands.len() <= 1 => {
                let typed = self.line.operands.first().map(|word| format!("there is no command `{word}`"));
                self.note(typed.unwrap_or("the command is missing".to_owned()));
                "doctor".to_owned()
            }
            (None, None) => return None,
        };
        if self.line.has_needless_word() {
            let word = self.line.operands.remove(0);
            self.note(format!("the word `{word}` is not needed"));
        }
        let has_name = !self.line.operands.is_empty() || words::SELECTORS.iter().any(|option| self.line.has(option));
        if name == "logs" && has_name {
            self.note("`logs` prints the entries of a raft log, and `doctor` quotes the output of failing tasks");
            // In `nomad alloc logs`, a task follows the allocation, and -n with a number counts lines.
            self.line.operands.truncate(1);
            let is_name = |value: &String| value.parse::<i64>().is_err();
            self.line.options.retain(|option| option.name != "n" || option.value.as_ref().is_some_and(is_name));
            self.add("task-logs", None);
            name = "doctor".to_owned();
        } else if let Some(substitute) = counterpart(&SUBSTITUTES, &name) {
            self.note(format!("`{name}` cannot read a running cluster"));
            self.line.operands.retain(|operand| !ask::is_misplaced_option(Path::new(operand)));
            name = substitute.to_owned();
        }
        program.find_subcommand(self.line.command.insert(name))
    }

    /// Adds what corresponds to a typed option. It returns `None` if the option is unknown and may have had a value,
    /// which can be a secret and must not be repeated as a name.
    fn translate(&mut self, option: TypedOption, command: &Command, program: &Command) -> Option<()> {
        let name = option.name.as_str();
        let value = option.value.as_deref();
        if let Some(declared_option) = declared(command, name).or(declared(program, name)) {
            self.keep(declared_option, value);
            return Some(());
        }
        self.note(format!("raftscope {} has no option `{}`", command.get_name(), option.spelling()));
        let name = counterpart(&words::OPTION_SYNONYMS, name).unwrap_or(name);
        let is_of_other_command = program.get_subcommands().any(|other| declared(other, name).is_some());
        if let Some(variable) = counterpart(&words::TLS_SETTINGS, name) {
            self.variables.push(format!("{variable}={}", quote(value.unwrap_or("true"))));
        } else if words::SELECTORS.contains(&name) {
            if let Some(object) = option.value {
                self.line.operands.push(object);
            }
        } else if let Some(meant) = declared(command, name) {
            self.keep(meant, value);
        } else if name == "namespace" {
            self.variables.push(format!("NOMAD_NAMESPACE={}", quote(value?)));
        } else if name == "no-color" {
            self.add("color", Some("never"));
        } else if ["o", "output"].contains(&name) && value == Some("json") {
            self.add("json", None);
        } else if !is_of_other_command && !words::WITH_VALUE.contains(&name) && !words::SWITCHES.contains(&name) {
            self.keep(misspelt(command, name)?, value);
        }
        Some(())
    }

    /// Adds an option of raftscope to the line, unless a running cluster cannot honour it.
    fn keep(&mut self, option: &Arg, value: Option<&str>) {
        let name = option.get_long().unwrap_or_default();
        if name == "follow" {
            self.note("--follow needs a log, but the program `watch` can repeat a question to a cluster");
            return;
        }
        if let Some(id) = OptionId::named(name)
            && options::needs_log(id)
        {
            self.note(options::lack_of_log(id, SourceKind::Cluster));
            return;
        }
        match value {
            Some(address) if name == "address" && address.contains('@') => {
                self.reason = Some("an address with a login belongs in NOMAD_ADDR".to_owned());
            }
            // Go programs take `-json=true`.
            Some(switch) if !option.get_action().takes_values() => {
                self.note(format!("--{name} takes no value"));
                if switch != "false" {
                    self.add(name, None);
                }
                match switch {
                    "true" | "false" => {}
                    _ if !live::is_url(switch) => self.line.operands.push(switch.to_owned()),
                    _ if !switch.contains('@') => self.add("address", value),
                    _ => {}
                }
            }
            _ => self.add(name, value),
        }
    }

    /// Adds what the command requires.
    fn complete(&mut self, command: &Command) {
        if !self.line.has("live")
            && let Some(option) = live::NEEDING_CLUSTER.iter().find(|option| self.line.has(option))
        {
            self.note(format!("--{option} needs --live"));
        }
        self.line.options.retain(|option| option.name != "live");
        match command.get_name() {
            "report" if !self.line.has("output") && !self.line.has("format") => {
                self.note("--output <FILE> is missing");
                self.add("output", Some("report.html"));
            }
            "why" | "spec" if self.line.operands.is_empty() && !self.line.has("all") => {
                self.line.operands.push("JOB".to_owned());
            }
            _ => {}
        }
        if self.line.operands.len() > 1 {
            self.note(format!("{} takes one name", command.get_name()));
        }
    }
}
