//! Splits the program's arguments, once, into a command, its options and its operands.
//!
//! clap cannot do that alone. People write options with one dash, as in Nomad, and `-15m` as an operand. The time zone
//! must be known before clap parses a time, and a line that clap refuses still needs a correction. So this module
//! decides which words are values, and everything else uses its result.

use std::ffi::OsString;
use std::iter::Peekable;
use std::path::{Path, PathBuf};
use std::vec::IntoIter;

use clap::{Arg, Command};
use raftscope::ledger::LedgerFile;
use raftscope::replay;
use raftscope::replay::range::LogMoment;

use super::guess::words;
use super::line::{TypedLine, TypedOption, declared, misspelt};
use super::source::{is_log_or_ledger, live};
use crate::cli::legacy;

/// These commands were added after `raftscope PATH`, so a script may run `raftscope record` to read a log named
/// `record`. Such a line still reads that log.
const NEWER_COMMANDS: [&str; 3] = ["record", "_state", "_logs"];

pub struct Arguments {
    /// The words to pass to clap. The first is the program's name.
    pub words: Vec<OsString>,
    /// The command, the options and the operands before `--`. The words after it may belong to another program.
    pub line: TypedLine,
    /// The value of the last `--tz`.
    pub zone: Option<String>,
    /// The position of the command in `words`.
    command_position: Option<usize>,
    /// The first operand, exactly as it was typed. `line` holds only UTF-8, and a path need not be valid UTF-8.
    first_operand: Option<PathBuf>,
}

type Remaining = Peekable<IntoIter<OsString>>;

impl Arguments {
    pub fn split(args: Vec<OsString>, program: &Command) -> Self {
        let mut remaining = args.into_iter().peekable();
        let mut arguments = Arguments {
            words: remaining.next().into_iter().collect(),
            line: TypedLine::default(),
            zone: None,
            command_position: None,
            first_operand: None,
        };
        while let Some(word) = remaining.next_if(|word| word != "--") {
            let text = word.to_string_lossy().into_owned();
            if let Some(credential) = TypedCredential::of(&text) {
                arguments.line.credential = Some(credential.variable);
                if !credential.has_value {
                    skip_secret(&mut remaining);
                }
            } else if let Some(option) = TypedOption::parse(&text) {
                arguments.add_option(word, option, &mut remaining, program);
            } else {
                arguments.add_command_or_operand(word, text, program);
            }
        }
        let separator = arguments.words.len();
        arguments.words.extend(remaining);
        if arguments.first_operand.is_none() {
            arguments.first_operand = arguments.words.get(separator + 1).map(PathBuf::from);
        }
        arguments
    }

    fn add_option(&mut self, word: OsString, mut option: TypedOption, remaining: &mut Remaining, program: &Command) {
        let word = with_two_dashes(word);
        let is_zone = option.name == "tz" && word.to_string_lossy().starts_with("--tz");
        self.words.push(word);
        if option.value.is_none() {
            let kind = ValueKind::of(&option.name, self.command(program), program);
            if let Some(value) = remaining.next_if(|next| kind.accepts(&next.to_string_lossy())) {
                option.value = Some(value.to_string_lossy().into_owned());
                self.words.push(value);
            }
        }
        if is_zone && option.value.is_some() {
            self.zone.clone_from(&option.value);
        }
        self.line.options.push(option);
    }

    fn add_command_or_operand(&mut self, word: OsString, text: String, program: &Command) {
        let is_first = self.line.command.is_none() && self.line.operands.is_empty();
        if is_first && let Some(command) = program.find_subcommand(&text) {
            self.line.command = Some(command.get_name().to_owned());
            self.command_position = Some(self.words.len());
            self.words.push(word);
            return;
        }
        self.first_operand.get_or_insert_with(|| word.clone().into());
        // clap would read `-15m` as short options. `15m` means the same moment, so the dash is dropped.
        if self.line.command.is_some()
            && let Some(duration) = text.strip_prefix('-')
            && !duration.starts_with('-')
            && matches!(duration.parse(), Ok(LogMoment::Ago(_)))
        {
            self.words.push(duration.into());
            self.line.operands.push(duration.to_owned());
        } else {
            self.words.push(word);
            self.line.operands.push(text);
        }
    }

    /// Returns the command that was typed.
    pub fn command<'p>(&self, program: &'p Command) -> Option<&'p Command> {
        program.find_subcommand(self.line.command.as_ref()?)
    }

    /// Rewrites the lines that clap would refuse or misread, but that can mean only one thing:
    ///
    /// - `_logs` gets `--json`, unless an option chooses the format.
    /// - With `--live`, the command moves in front of the options, and a missing command becomes `doctor`.
    /// - `raftscope version` becomes `raftscope --version`.
    /// - A request for the help or the version loses its `--live`.
    pub fn complete_guesses(&mut self, program: &Command) {
        let is_live = self.line.has("live");
        if let Some(position) = self.command_position {
            // Nomad's `_logs` printed a JSON array.
            let has_format = ["format", "json", "follow"].iter().any(|option| self.line.has(option));
            if self.words.get(position).is_some_and(|word| word == "_logs") && !has_format && !self.asks_front_page() {
                self.words.insert(position + 1, "--json".into());
            }
            if is_live {
                let command = self.words.remove(position);
                self.words.insert(1, command);
                self.command_position = Some(1);
            }
            return;
        }
        let operands = self.line.operands.as_slice();
        if operands == ["version"] && !is_log_or_ledger(Path::new("version")) {
            self.words.truncate(1);
            self.words.push("--version".into());
        } else if self.asks_help_command() || (operands.is_empty() && self.asks_version()) {
            self.words.retain(|word| word != live::OPTION);
        } else if is_live
            && words::NomadAction::of(operands).is_none()
            && words::meant_command(operands, program).is_none()
        {
            self.words.insert(1, "doctor".into());
            self.line.command = Some("doctor".to_owned());
            self.command_position = Some(1);
        }
    }

    /// Returns true for `raftscope help` and `raftscope help COMMAND`.
    pub fn asks_help_command(&self) -> bool {
        self.line.command.is_none() && self.line.operands.first().is_some_and(|word| word == "help")
    }

    fn asks_version(&self) -> bool {
        self.line.has("version") || self.line.has("V")
    }

    /// Returns true for `raftscope PATH`, and for `raftscope` in a directory that has a log. A folder that is too large
    /// to search counts too, so that the user gets the error that lists its logs.
    pub fn asks_front_page(&self) -> bool {
        let asks_about_program = self.line.has("help") || self.line.has("h") || self.asks_version();
        let command_word = self.command_position.and_then(|position| self.words.get(position));
        let path = match (command_word, &self.first_operand) {
            (None, Some(path)) if !self.asks_help_command() => path,
            (None, None) if !asks_about_program => Path::new("."),
            (Some(word), None) if !asks_about_program && NEWER_COMMANDS.iter().any(|name| word == name) => {
                Path::new(word)
            }
            _ => return false,
        };
        match replay::open(path) {
            Ok(_) => true,
            Err(error) => error.is_search_cut_short() || !matches!(LedgerFile::open(path), Ok(None)),
        }
    }
}

/// The kind of value that an option takes, which decides whether the next word belongs to the option.
#[derive(Clone, Copy)]
enum ValueKind {
    /// The option is a switch.
    None,
    /// The next word is the value, unless it looks like an option.
    Plain,
    /// The next word is the value only if it is a number. People type both `--tail 5` and Nomad's switch `-tail`.
    Number,
    /// The value may begin with a dash, as in `--jq -length`.
    Any,
}

impl ValueKind {
    /// Returns the kind of value that the option `name` takes. The option may be misspelt, or belong to another command
    /// or another tool. Its value must still not be taken for an operand, or the suggested correction would be wrong.
    fn of(name: &str, command: Option<&Command>, program: &Command) -> Self {
        let name = words::counterpart(&words::OPTION_SYNONYMS, name).unwrap_or(name);
        if name == "tail" {
            return ValueKind::Number;
        }
        let mut commands = command.into_iter().chain([program]).chain(program.get_subcommands());
        if let Some(option) = commands.find_map(|command| declared(command, name)) {
            return ValueKind::of_declared(option);
        }
        let is_misspelt_with_value =
            command.and_then(|command| misspelt(command, name)).is_some_and(|meant| meant.get_action().takes_values());
        if words::takes_value(name) || is_misspelt_with_value { ValueKind::Plain } else { ValueKind::None }
    }

    fn of_declared(option: &Arg) -> Self {
        if !option.get_action().takes_values() {
            ValueKind::None
        } else if option.is_allow_hyphen_values_set() {
            ValueKind::Any
        } else {
            ValueKind::Plain
        }
    }

    fn accepts(self, word: &str) -> bool {
        // A credential is never taken as a value, because clap's error about an invalid value would print it.
        if word == "--" || TypedCredential::of(word).is_some() {
            return false;
        }
        match self {
            ValueKind::None => false,
            ValueKind::Plain => TypedOption::parse(word).is_none(),
            ValueKind::Number => word.parse::<u64>().is_ok(),
            ValueKind::Any => true,
        }
    }
}

/// Adds a second dash to a long option in Nomad's style, such as `-last-index=5` or `-json`.
///
/// A name of four letters or more is too long for a group of short options. A name that begins with `o` is left alone,
/// because `-ofile` means `-o file`. `legacy::ONE_DASH` lists the long options that these two rules would miss.
fn with_two_dashes(word: OsString) -> OsString {
    let name = word.to_str().and_then(|text| text.strip_prefix('-')).unwrap_or_default();
    let is_word = name.bytes().take(4).all(|c| c.is_ascii_lowercase() || c == b'-');
    let is_long = name.len() > 3 && is_word && !name.starts_with(['-', 'o']);
    let is_listed = name.split('=').next().is_some_and(|name| legacy::ONE_DASH.contains(&name));
    if is_long || is_listed { format!("--{name}").into() } else { word }
}

/// The characters that people put between the name of a credential and its value.
const SEPARATORS: [char; 3] = ['=', ':', ' '];

/// An argument that names a credential, such as `-token`, `-token:SECRET` or `NOMAD_TOKEN=SECRET`.
struct TypedCredential {
    /// The environment variable in which the credential belongs.
    variable: &'static str,
    /// True if the secret is in the same word. Otherwise it may be the next word.
    has_value: bool,
}

impl TypedCredential {
    fn of(word: &str) -> Option<Self> {
        let (name, value) = match word.strip_prefix('-') {
            Some(option) => option.split_once(SEPARATORS).unwrap_or((option, "")),
            // Without a dash, only `=` marks a credential, because an operand such as `token:ci` names an ACL token.
            None => word.split_once('=')?,
        };
        let is_typed = |known: &str| known.eq_ignore_ascii_case(name.trim_start_matches('-'));
        let (_, variable) =
            words::CREDENTIALS.into_iter().find(|(option, variable)| is_typed(option) || is_typed(variable))?;
        Some(TypedCredential { variable, has_value: !value.trim_matches(SEPARATORS).is_empty() })
    }
}

/// Drops the secret that follows the name of a credential, with any separators before it.
fn skip_secret(remaining: &mut Remaining) {
    while remaining.next_if(|word| word.to_string_lossy().trim_matches(SEPARATORS).is_empty()).is_some() {}
    remaining.next_if(|word| word != "--" && TypedOption::parse(&word.to_string_lossy()).is_none());
}
