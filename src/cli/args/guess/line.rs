//! Splits a command line into its command, options and operands, even if it has unknown words.

use std::ffi::OsString;

use clap::{Arg, Command, FromArgMatches};
use raftscope::replay::range::LogMoment;
use raftscope::types::suggest;

use super::words::{self, counterpart};
use crate::cli::Cli;
use crate::cli::args::source::live::{self, is_url};
use crate::cli::args::source::options;

#[derive(Clone)]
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

#[derive(Clone, Default)]
pub struct TypedLine {
    /// This is `None` unless the first word that is not an option is a command of raftscope.
    pub command: Option<String>,
    pub command_position: Option<usize>,
    pub options: Vec<TypedOption>,
    pub operands: Vec<String>,
    /// The variable for a credential that was given as an argument. The line keeps neither its name nor its value.
    pub credential: Option<&'static str>,
}

impl TypedLine {
    pub fn split(args: &[OsString], program: &Command) -> Self {
        let mut line = TypedLine::default();
        let own = args.iter().take_while(|word| *word != "--").map(|word| word.to_string_lossy().into_owned());
        let mut words = own.enumerate().skip(1).peekable();
        while let Some((position, word)) = words.next() {
            if let Some(TypedCredential { variable, has_value }) = TypedCredential::of(&word) {
                line.credential = Some(variable);
                if !has_value {
                    while words.next_if(|(_, next)| next.trim_matches(SEPARATORS).is_empty()).is_some() {}
                    words.next_if(|(_, next)| as_option(next).is_none());
                }
                continue;
            }
            let Some(mut option) = as_option(&word) else {
                if line.command.is_none() && line.operands.is_empty() && program.find_subcommand(&word).is_some() {
                    line.command = Some(word);
                    line.command_position = Some(position);
                } else {
                    line.operands.push(word);
                }
                continue;
            };
            if option.value.is_none() && line.takes_value(&option.name, program) {
                option.value = words
                    .next_if(|(_, next)| as_option(next).is_none() && TypedCredential::of(next).is_none())
                    .map(|(_, value)| value);
            }
            line.options.push(option);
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

    /// Returns true for `why 1609`, which only a log can answer. Eight digits can also be a short ID.
    pub fn asks_about_entry(&self) -> bool {
        self.command.as_deref() == Some("why")
            && self.operands.first().is_some_and(|what| what.parse::<LogMoment>().is_ok() && !is_short_id(what))
    }

    pub fn has_invalid_time(&self) -> bool {
        let mut times = self.options.iter().filter(|option| ["since", "until"].contains(&option.name.as_str()));
        times.any(|option| option.value.as_ref().is_none_or(|time| time.parse::<LogMoment>().is_err()))
    }

    /// Returns true if the operands begin with a needless word, as in `doctor live` and `doctor job web`.
    pub fn has_needless_word(&self) -> bool {
        let [first, names @ ..] = self.operands.as_slice() else { return false };
        first == "live" || (!names.is_empty() && words::NOUNS.contains(&first.as_str()))
    }

    fn takes_value(&self, name: &str, program: &Command) -> bool {
        let name = counterpart(&words::OPTION_SYNONYMS, name).unwrap_or(name);
        let own = self.command.as_ref().and_then(|command| program.find_subcommand(command));
        let mut commands = own.into_iter().chain([program]).chain(program.get_subcommands());
        if let Some(known) = commands.find_map(|command| declared(command, name)) {
            return known.get_action().takes_values();
        }
        words::SELECTORS.contains(&name)
            || words::MOMENT_OPTIONS.contains(&name)
            || words::WITH_VALUE.contains(&name)
            || (counterpart(&words::TLS_SETTINGS, name).is_some() && name != "tls-skip-verify")
            || own.and_then(|command| misspelt(command, name)).is_some_and(|meant| meant.get_action().takes_values())
    }
}

pub fn is_short_id(word: &str) -> bool {
    word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns true if raftscope can parse this command line, which begins with the program's name.
pub fn is_accepted(words: &[String], program: &Command) -> bool {
    let matches = program.clone().try_get_matches_from(words).and_then(options::check_line);
    matches.and_then(|matches| Cli::from_arg_matches(&matches)).is_ok()
}

/// The characters that people put between the name of a credential and its value.
const SEPARATORS: [char; 3] = ['=', ':', ' '];

/// A word such as `-token`, `-token:SECRET` or `NOMAD_TOKEN=SECRET`.
struct TypedCredential {
    variable: &'static str,
    has_value: bool,
}

impl TypedCredential {
    fn of(word: &str) -> Option<Self> {
        let (name, value) = match word.strip_prefix('-') {
            Some(option) => option.split_once(SEPARATORS).unwrap_or((option, "")),
            // The operand `token:ci` is the name of a token.
            None => word.split_once('=')?,
        };
        let is_typed = |known: &str| known.eq_ignore_ascii_case(name.trim_start_matches('-'));
        let (_, variable) =
            words::CREDENTIALS.into_iter().find(|(option, variable)| is_typed(option) || is_typed(variable))?;
        Some(TypedCredential { variable, has_value: !value.trim_matches(SEPARATORS).is_empty() })
    }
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
