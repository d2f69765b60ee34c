//! Rewrites each of clap's errors as one line that says what to type instead.

use std::ffi::OsString;
use std::path::Path;

use clap::error::{ContextKind, ErrorKind};
use raftscope::entry::message_type::MessageTypes;
use raftscope::query::filter::Filter;
use raftscope::replay;
use raftscope::replay::range::LogMoment;
use raftscope::support::shell::quote;
use raftscope::types::suggest;

use super::arguments::Arguments;
use super::guess::{files, words};
use crate::cli::args::source::live::BACKUP_ADVICE;

/// Returns the line for a usage error.
pub fn message(error: &clap::Error, program: &clap::Command, arguments: &Arguments) -> String {
    let subcommand = arguments.command(program);
    let name = subcommand.unwrap_or(program).get_name();
    match error.kind() {
        ErrorKind::InvalidSubcommand => no_such_command(&context(error, ContextKind::InvalidSubcommand), program),
        ErrorKind::UnknownArgument => {
            no_such_option(&context(error, ContextKind::InvalidArg), program, subcommand, arguments)
        }
        ErrorKind::InvalidValue => bad_value(error),
        ErrorKind::ValueValidation => {
            let argument = context(error, ContextKind::InvalidArg);
            match std::error::Error::source(error) {
                None => first_line(error),
                Some(source) if argument.starts_with('-') => format!("{}: {source}", option_name(&argument)),
                Some(source) => format!("{name}: {}: {source}", argument.trim_matches(['[', ']', '<', '>', '.'])),
            }
        }
        ErrorKind::ArgumentConflict => {
            let option = option_name(&context(error, ContextKind::InvalidArg));
            let earlier_option = option_name(&context(error, ContextKind::PriorArg));
            if option == earlier_option {
                format!("{option} is given twice; give it once")
            } else {
                format!("{option} and {earlier_option} exclude each other; give one of them")
            }
        }
        ErrorKind::MissingRequiredArgument => {
            let called = full_name(program, subcommand);
            let missing = context(error, ContextKind::InvalidArg).replace("...", "");
            let subject = match missing.rsplit_once(", ") {
                Some((others, last)) => format!("{others} and {last} are"),
                None => format!("{missing} is"),
            };
            // In `restarts`, --job is an option of --plan.
            if missing == "--plan"
                && let Some(subcommand) = subcommand
                && let Some(line) = with_selection("--job", subcommand, &arguments.words)
            {
                format!("{subject} missing; to select a job, run `{line}`")
            } else {
                format!("{subject} missing; see `{called} --help`")
            }
        }
        _ => first_line(error),
    }
}

/// Explains a command that failed because the shell split a time, as in `--since 10 minutes ago`.
pub fn unquoted_time(typed: &[OsString]) -> Option<String> {
    let words: Vec<_> = typed.iter().map(|word| word.to_string_lossy()).collect();
    // The longest time wins. Each window has the option and the parts of its value.
    for window in (3..=6).rev().flat_map(|length| words.windows(length)) {
        let [option, parts @ ..] = window else { continue };
        if option != "--since" && option != "--until" {
            continue;
        }
        let time = parts.join(" ");
        if time.parse::<LogMoment>().is_ok() && !parts.iter().any(|part| Path::new(&**part).exists()) {
            return Some(format!("a time with spaces needs quotes; write {option} {}", quote(&time)));
        }
    }
    None
}

/// Returns a name such as `raftscope logs`.
fn full_name(program: &clap::Command, subcommand: Option<&clap::Command>) -> String {
    let subcommand = subcommand.map(|subcommand| format!(" {}", subcommand.get_name()));
    format!("{}{}", program.get_name(), subcommand.unwrap_or_default())
}

/// Returns one piece of the context of clap's error as text. Several values are joined with commas.
fn context(error: &clap::Error, kind: ContextKind) -> String {
    error.get(kind).map(ToString::to_string).unwrap_or_default()
}

/// Returns `--format` for `--format <FORMAT>`.
fn option_name(arg: &str) -> String {
    arg.split(" <").next().unwrap_or(arg).split(" [").next().unwrap_or(arg).to_owned()
}

fn first_line(error: &clap::Error) -> String {
    let text = error.render().to_string();
    let line = text.lines().next().unwrap_or_default();
    line.strip_prefix("error: ").unwrap_or(line).to_owned()
}

/// Returns false for the legacy commands, which still work but which no message recommends.
pub fn is_current(command: &clap::Command) -> bool {
    !["watch", "blame"].contains(&command.get_name())
}

fn no_such_command(typed: &str, program: &clap::Command) -> String {
    let names = || program.get_subcommands().filter(|command| is_current(command)).map(clap::Command::get_name);
    let hint = match words::synonym(typed) {
        Some(name) => format!("; did you mean `{name}`?"),
        None => suggest::hint(typed, names()),
    };
    let path = Path::new(typed);
    // `raftscope PATH` has no command, so the word may be a path without evidence.
    let is_path = path.exists() || typed == "-" || (hint.is_empty() && typed.contains(['/', '.']));
    if is_path && let Err(error) = replay::open(path) {
        return if path.is_file() { error.to_string() } else { format!("{error}{hint}") };
    }
    let list = names().filter(|name| *name != "help").collect::<Vec<_>>().join(", ");
    format!("there is no command `{typed}`{}", if hint.is_empty() { format!("; there are {list}") } else { hint })
}

/// Rewrites a command line in which `option` is a key of `--filter`, as in `--parent web`, so that it works.
fn with_selection(option: &str, subcommand: &clap::Command, line: &[OsString]) -> Option<String> {
    let key = option.strip_prefix("--")?;
    let words: Vec<_> = line.iter().skip(1).map(|word| word.to_string_lossy()).collect();
    let position = words.iter().position(|word| word.split('=').next() == Some(option))?;
    let (value, end) = match words.get(position)?.split_once('=') {
        Some((_, value)) => (value, position + 1),
        None => (&**words.get(position + 1).filter(|value| !value.starts_with('-'))?, position + 2),
    };
    let mut quoted: Vec<_> = words.iter().map(|word| quote(word).into_owned()).collect();
    quoted.drain(position..end);
    let operands = subcommand.get_positionals().next().and_then(|operands| operands.get_value_names()?.first());
    let has_filter = subcommand.get_arguments().any(|arg| arg.get_long() == Some("filter"));
    if key == "job" && operands.is_some_and(|names| names.starts_with("JOB") || names.starts_with("NAME")) {
        quoted.insert(quoted.iter().position(|word| word == subcommand.get_name())? + 1, quote(value).into_owned());
    } else if has_filter && Filter::parse([&*format!("{key}={value}")], &MessageTypes::new()).is_ok() {
        quoted.insert(position, format!("--filter {key}={}", quote(value)));
    } else {
        return None;
    }
    Some(format!("raftscope {}", quoted.join(" ")))
}

fn long_options(command: &clap::Command) -> Vec<String> {
    command.get_arguments().filter_map(clap::Arg::get_long).map(|long| format!("--{long}")).collect()
}

fn no_such_option(
    typed: &str,
    program: &clap::Command,
    subcommand: Option<&clap::Command>,
    arguments: &Arguments,
) -> String {
    let typed = typed.split('=').next().unwrap_or(typed);
    let accepted =
        [long_options(subcommand.unwrap_or(program)), long_options(program), vec!["--help".to_owned()]].concat();
    let spelling_hint = suggest::hint(typed, accepted.iter().map(String::as_str));
    let has_option =
        |command: &&clap::Command| is_current(command) && long_options(command).iter().any(|long| long == typed);
    let owners =
        program.get_subcommands().filter(has_option).map(clap::Command::get_name).collect::<Vec<_>>().join(", ");
    let called = full_name(program, subcommand);
    if typed == "--live" {
        return format!("--live is an option of {owners}, and {called} needs a log or a backup; {BACKUP_ADVICE}");
    }
    let hint = if let Some(advice) = files::correct_moment_option(typed, &arguments.line, program) {
        format!("; {advice}")
    } else if let Some(line) = subcommand.and_then(|command| with_selection(typed, command, &arguments.words)) {
        format!("; run `{line}`")
    } else if let Some(advice) = files::correct_options(&arguments.line, program) {
        format!("; {advice}")
    } else if !owners.is_empty() {
        format!("; it is an option of {owners}")
    } else if spelling_hint.is_empty() {
        format!("; see `{called} --help`")
    } else {
        spelling_hint
    };
    format!("{called} has no option `{typed}`{hint}")
}

fn bad_value(error: &clap::Error) -> String {
    let option = option_name(&context(error, ContextKind::InvalidArg));
    let typed = context(error, ContextKind::InvalidValue);
    let valid_values = context(error, ContextKind::ValidValue);
    match (typed.is_empty(), valid_values.is_empty()) {
        (true, true) => format!("{option} needs a value"),
        (true, false) => format!("{option} needs a value: {valid_values}"),
        (false, true) => format!("{option} cannot be `{typed}`"),
        (false, false) => {
            let hint = suggest::hint(&typed, valid_values.split(", "));
            if hint.is_empty() {
                format!("{option} cannot be `{typed}`; it can be {valid_values}")
            } else {
                format!("{option} cannot be `{typed}`{hint}")
            }
        }
    }
}
