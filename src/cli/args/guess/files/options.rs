//! Corrects an option that the typed command lacks, or a filter that it cannot apply.

use clap::{Arg, Command};
use raftscope::replay::range::LogMoment;
use raftscope::support::shell::quote;

use super::suggestion::{advice, as_command, command_line};
use crate::cli::args::guess::{can_be_name, words};
use crate::cli::args::line::{TypedLine, TypedOption, declared};
use crate::cli::error::CommandError;

/// These options select a range of the log.
pub(super) const RANGE_OPTIONS: [&str; 4] = ["since", "until", "from-index", "last-index"];

/// These commands list what happened at each entry. The others answer for the moment at which their range ends.
const LISTING_COMMANDS: [&str; 3] = ["logs", "timeline", "history"];

/// The first operands of these commands are moments or expressions, and not names.
pub(super) const COMMANDS_WITH_OWN_OPERANDS: [&str; 5] = ["why", "at", "diff", "find", "blame"];

/// Returns the error for a filter such as `type=purge`, whose value is an act and not a type of entries.
pub fn correct_filter(line: &TypedLine, program: &Command) -> Option<CommandError> {
    if line.command.is_none() || line.has("message-type") {
        return None;
    }
    for (position, option) in line.options.iter().enumerate() {
        let Some(typed) = option.value.as_ref().and_then(|value| value.strip_prefix("type=")) else { continue };
        let is_typed = |act: &&words::ActWord| act.word.eq_ignore_ascii_case(typed.trim_end_matches('s'));
        let Some(act) = words::ACT_WORDS.iter().find(is_typed) else { continue };
        if option.name != "filter" {
            continue;
        }
        let mut options = vec![TypedOption::new("filter", Some(act.filter))];
        if let Some(jq) = act.jq {
            options.extend([TypedOption::new("json", None), TypedOption::new("jq", Some(jq))]);
        }
        let mut other_options = line.options.clone();
        other_options.remove(position);
        options.extend(other_options);
        let meant = advice(&as_command("logs", &line.operands, options, program), program)?;
        let error = CommandError::usage(format!("--filter type={typed}: there is no type `{typed}`"));
        return Some(error.with_hint(format!("for the entry of each {}, {meant}", act.word)));
    }
    None
}

/// Returns the advice to add `--db` to a line, unless another of its options excludes a ledger.
pub fn suggest_ledger(line: &TypedLine, program: &Command) -> Option<String> {
    let mut line = line.clone();
    line.options.push(TypedOption::new("db", Some("ledger.db")));
    Some(format!("add it, as in `{}`", command_line(&line, program)?))
}

/// Returns the advice for options of other tools that the typed command has under another name, such as `-n prod`,
/// `--tail 5`, `--junit` and `-o report.xml`.
pub fn correct_options(line: &TypedLine, program: &Command) -> Option<String> {
    let command = program.find_subcommand(line.command.as_ref()?)?;
    let mut meant = TypedLine { options: Vec::new(), ..line.clone() };
    let mut purpose = String::new();
    let mut output_file = None;
    for option in &line.options {
        let name = option.name.as_str();
        let value = option.value.as_deref();
        if declared(command, name).or(declared(program, name)).is_some() {
            meant.options.push(option.clone());
        } else if let ("tail" | "n", Some(Ok(count @ 1..))) = (name, value.map(str::parse::<u64>)) {
            purpose =
                if count == 1 { "for the last entry, ".into() } else { format!("for the last {count} entries, ") };
            meant.options.push(TypedOption::new("since", Some(&format!("-{count}"))));
        } else if let Some(synonym) = words::counterpart(&words::OPTION_SYNONYMS, name) {
            meant.options.push(TypedOption::new(synonym, value));
        } else if value.is_none() && has_format(command, name) {
            meant.options.push(TypedOption::new("format", Some(name)));
        } else if let ("o" | "output", Some(value)) = (name, value) {
            if has_format(command, value) {
                meant.options.push(TypedOption::new("format", Some(value)));
            } else {
                output_file = Some(value);
            }
        } else {
            return None;
        }
    }
    let mut redirection = String::new();
    if let Some(file) = output_file {
        // An address is never repeated, because it can have a password.
        if file.contains("://") {
            return None;
        }
        if !meant.has("format")
            && !meant.has("json")
            && let Some(format) = format_of_file(file, command)
        {
            meant.options.push(TypedOption::new("format", Some(format)));
        }
        redirection = format!(" > {}", quote(file));
    }
    Some(format!("{purpose}run `{}{redirection}`", command_line(&meant, program)?))
}

fn has_format(command: &Command, format: &str) -> bool {
    let formats = declared(command, "format").map(Arg::get_possible_values).unwrap_or_default();
    formats.iter().any(|offered| offered.matches(format, false))
}

/// Returns the format that the extension of a file stands for, if the command has it.
fn format_of_file<'f>(file: &'f str, command: &Command) -> Option<&'f str> {
    let (_, extension) = file.rsplit_once('.')?;
    let format = words::counterpart(&words::FORMAT_EXTENSIONS, extension).unwrap_or(extension);
    has_format(command, format).then_some(format)
}

/// Returns the advice for an option such as `--index 1609`, which the typed command lacks.
pub fn correct_moment_option(option: &str, line: &TypedLine, program: &Command) -> Option<String> {
    let name = option.strip_prefix("--").filter(|name| words::MOMENT_OPTIONS.contains(name))?;
    let mut line = line.clone();
    let command = program.find_subcommand(line.command.as_ref()?)?;
    let typed = line.options.remove(line.options.iter().position(|option| option.name == name)?);
    let mut moment = typed.value.unwrap_or_default();
    if name == "last-index"
        && let Ok(back @ ..=0) = moment.parse::<i64>()
    {
        // Nomad calls the last entry 0, and --until calls it -1.
        moment = back.saturating_sub(1).to_string();
    }
    if moment.parse::<LogMoment>().is_err() {
        let is_about_one_moment = !LISTING_COMMANDS.contains(&command.get_name());
        return (is_about_one_moment && declared(command, "until").is_some()).then(|| "use `--until INDEX`".to_owned());
    }
    match command.get_name() {
        "why" if !line.operands.iter().any(|operand| can_be_name(operand)) => line.operands.insert(0, moment),
        name if COMMANDS_WITH_OWN_OPERANDS.contains(&name) => return None,
        name => line.options.push(option_for_moment(name, &moment)),
    }
    advice(&line, program)
}

/// Returns the option with which `command` answers for one moment.
pub(super) fn option_for_moment(command: &str, moment: &str) -> TypedOption {
    if !LISTING_COMMANDS.contains(&command) {
        return TypedOption::new("until", Some(moment));
    }
    match moment.parse() {
        Ok(LogMoment::At(index)) => TypedOption::new("filter", Some(&format!("index={index}"))),
        _ => TypedOption::new("since", Some(moment)),
    }
}
