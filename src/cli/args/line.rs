//! A command line as a command, options and operands, even if it has unknown words. A correction edits a copy of it.

use clap::{Arg, Command};
use raftscope::replay::range::LogMoment;
use raftscope::types::suggest;

use super::guess::{can_be_name, words};
use super::source::live::{self, is_url};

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

    /// Returns `None` for an operand, including `-` and a moment such as `-3`.
    pub fn parse(word: &str) -> Option<Self> {
        let text = word.strip_prefix('-')?.trim_start_matches('-');
        if !text.starts_with(char::is_alphabetic) {
            return None;
        }
        Some(match text.split_once('=') {
            Some((name, value)) => TypedOption::new(name, Some(value)),
            None => TypedOption::new(text, None),
        })
    }

    pub fn spelling(&self) -> String {
        format!("{}{}", if self.name.len() == 1 { "-" } else { "--" }, self.name)
    }

    /// Returns the option as arguments. A value that begins with a dash is attached, so that it is not taken for an
    /// option.
    pub fn words(&self) -> Vec<String> {
        match &self.value {
            Some(value) if value.starts_with('-') && value != "-" => vec![format!("{}={value}", self.spelling())],
            Some(value) => vec![self.spelling(), value.clone()],
            None => vec![self.spelling()],
        }
    }
}

#[derive(Clone, Default)]
pub struct TypedLine {
    /// This is `None` unless the first word that is not an option is a command of raftscope.
    pub command: Option<String>,
    pub options: Vec<TypedOption>,
    pub operands: Vec<String>,
    /// The variable for a credential that was given as an argument. The line keeps neither its name nor its value.
    pub credential: Option<&'static str>,
}

impl TypedLine {
    pub fn has(&self, name: &str) -> bool {
        self.options.iter().any(|option| option.name == name)
    }

    pub fn has_path(&self) -> bool {
        self.operands.iter().any(|operand| !is_url(operand) && !can_be_name(operand))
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
}

pub fn is_short_id(word: &str) -> bool {
    word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns the option of `command` that has this long or short name.
pub fn declared<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    let is_short = |arg: &Arg| arg.get_short().is_some_and(|short| name.chars().eq([short]));
    command.get_arguments().find(|arg| arg.get_long() == Some(name) || is_short(arg))
}

/// Returns the option of `command` that `name` is probably a typo for.
pub fn misspelt<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    let names = command.get_arguments().filter_map(Arg::get_long);
    declared(command, suggest::nearest(name, names.filter(|long| long.len().abs_diff(name.len()) <= 1))?)
}
