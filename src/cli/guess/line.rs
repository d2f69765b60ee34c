//! Splits a command line into its command, options and operands, even if it has unknown words.

use std::ffi::OsString;

use clap::{Arg, Command};
use raftscope::types::suggest;

use super::words::{self, counterpart};
use crate::cli::live::{self, is_url};

pub struct TypedOption {
    /// The name without its dashes.
    pub name: String,
    pub value: Option<String>,
}

impl TypedOption {
    pub fn new(name: &str, value: Option<&str>) -> Self {
        TypedOption { name: name.to_owned(), value: value.map(str::to_owned) }
    }

    pub fn spelling(&self) -> String {
        format!("{}{}", if self.name.len() == 1 { "-" } else { "--" }, self.name)
    }

    pub fn words(&self) -> Vec<String> {
        match &self.value {
            Some(value) if value.starts_with('-') && value != "-" => vec![format!("{}={value}", self.spelling())],
            value => [self.spelling()].into_iter().chain(value.clone()).collect(),
        }
    }
}

#[derive(Default)]
pub struct TypedLine {
    /// This is `None` unless the first word that is not an option is a command of raftscope.
    pub command: Option<String>,
    pub command_position: Option<usize>,
    pub options: Vec<TypedOption>,
    pub operands: Vec<String>,
    /// The variable for a credential that was given as an option. The line keeps neither that option nor its value.
    pub credential: Option<&'static str>,
}

impl TypedLine {
    pub fn split(args: &[OsString], program: &Command) -> Self {
        let mut line = TypedLine::default();
        let own = args.iter().take_while(|word| *word != "--").map(|word| word.to_string_lossy().into_owned());
        let mut words = own.enumerate().skip(1).peekable();
        while let Some((position, word)) = words.next() {
            let Some(mut option) = as_option(&word) else {
                if line.command.is_none() && line.operands.is_empty() && program.find_subcommand(&word).is_some() {
                    (line.command, line.command_position) = (Some(word), Some(position));
                } else {
                    line.operands.push(word);
                }
                continue;
            };
            if option.value.is_none() && line.takes_value(&option.name, program) {
                option.value = words.next_if(|(_, next)| as_option(next).is_none()).map(|(_, value)| value);
            }
            match credential_variable(&option.name) {
                Some(variable) => line.credential = Some(variable),
                None => line.options.push(option),
            }
        }
        line
    }

    pub fn has(&self, name: &str) -> bool {
        self.options.iter().any(|option| option.name == name)
    }

    pub fn has_path(&self) -> bool {
        self.operands.iter().any(|operand| !is_url(operand) && !super::can_be_name(operand))
    }

    /// Returns true if the line has a word that makes sense only for a running cluster.
    pub fn names_cluster(&self) -> bool {
        live::NEEDING_CLUSTER.iter().any(|name| self.has(name))
            || words::TLS_SETTINGS.iter().any(|(name, _)| self.has(name))
            || self.operands.iter().any(|operand| is_url(operand))
    }

    fn takes_value(&self, name: &str, program: &Command) -> bool {
        let name = counterpart(&words::OPTION_SYNONYMS, name).unwrap_or(name);
        let own = self.command.as_ref().and_then(|command| program.find_subcommand(command));
        let mut commands = own.into_iter().chain([program]).chain(program.get_subcommands());
        if let Some(known) = commands.find_map(|command| declared(command, name)) {
            return known.get_action().takes_values();
        }
        credential_variable(name).is_some()
            || words::SELECTORS.contains(&name)
            || words::WITH_VALUE.contains(&name)
            || (counterpart(&words::TLS_SETTINGS, name).is_some() && name != "tls-skip-verify")
            || own.and_then(|command| misspelt(command, name)).is_some_and(|meant| meant.get_action().takes_values())
    }
}

fn credential_variable(option: &str) -> Option<&'static str> {
    counterpart(&words::CREDENTIALS, &option.to_lowercase())
}

/// Returns `None` for an operand, including `-` and a moment such as `-3`.
fn as_option(word: &str) -> Option<TypedOption> {
    let text = word.strip_prefix('-')?.trim_start_matches('-');
    text.starts_with(char::is_alphabetic).then(|| match text.split_once('=') {
        Some((name, value)) => TypedOption::new(name, Some(value)),
        None => TypedOption::new(text, None),
    })
}

/// Returns the option of `command` that has this long or short name.
pub fn declared<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    let is_short = |arg: &Arg| arg.get_short().is_some_and(|short| name.chars().eq([short]));
    command.get_arguments().find(|arg| arg.get_long() == Some(name) || is_short(arg))
}

/// Returns the option of `command` from which `name` differs by a slip of the finger.
pub fn misspelt<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    let names = command.get_arguments().filter_map(Arg::get_long);
    declared(command, suggest::nearest(name, names.filter(|long| long.len().abs_diff(name.len()) <= 1))?)
}
