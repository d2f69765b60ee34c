//! clap's errors in one line that says what to type instead.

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

/// The line for a usage error. `command` is the whole program.
pub fn message(error: &clap::Error, command: &clap::Command, arguments: &Arguments) -> String {
    let subcommand = arguments.command(command);
    let name = subcommand.map_or(command.get_name(), clap::Command::get_name);
    match error.kind() {
        ErrorKind::InvalidSubcommand => no_such_command(&invalid(error, ContextKind::InvalidSubcommand), command),
        ErrorKind::UnknownArgument => {
            no_such_option(&invalid(error, ContextKind::InvalidArg), command, subcommand, arguments)
        }
        ErrorKind::InvalidValue => bad_value(error),
        ErrorKind::ValueValidation => {
            let argument = invalid(error, ContextKind::InvalidArg);
            match std::error::Error::source(error) {
                None => first_line(error),
                Some(source) if argument.starts_with('-') => format!("{}: {source}", option_name(&argument)),
                Some(source) => format!("{name}: {}: {source}", argument.trim_matches(['[', ']', '<', '>', '.'])),
            }
        }
        ErrorKind::ArgumentConflict => {
            let one = invalid(error, ContextKind::InvalidArg);
            let other = invalid(error, ContextKind::PriorArg);
            let one = option_name(&one);
            let other = option_name(&other);
            if one == other {
                format!("{one} is given twice; give it once")
            } else {
                format!("{one} and {other} exclude each other; give one of them")
            }
        }
        ErrorKind::MissingRequiredArgument => {
            let called = called(command, subcommand);
            let missing = invalid(error, ContextKind::InvalidArg).replace("...", "");
            let subject = match missing.rsplit_once(", ") {
                Some((others, last)) => format!("{others} and {last} are"),
                None => format!("{missing} is"),
            };
            // In `restarts`, --job is an option of --plan.
            if missing == "--plan"
                && let Some(line) = subcommand.and_then(|own| with_selection("--job", own, &arguments.words))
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
    (3..=6).rev().flat_map(|length| words.windows(length)).find_map(|window| {
        let (option, parts) =
            window.split_first().filter(|(option, _)| *option == "--since" || *option == "--until")?;
        let time = parts.join(" ");
        let is_time = time.parse::<LogMoment>().is_ok() && !parts.iter().any(|part| Path::new(&**part).exists());
        is_time.then(|| format!("a time with spaces needs quotes; write {option} {}", quote(&time)))
    })
}

/// `raftscope logs`.
fn called(command: &clap::Command, subcommand: Option<&clap::Command>) -> String {
    let subcommand = subcommand.map(|sub| format!(" {}", sub.get_name()));
    format!("{}{}", command.get_name(), subcommand.unwrap_or_default())
}

/// The text of one piece of context; several are joined.
fn invalid(error: &clap::Error, kind: ContextKind) -> String {
    error.get(kind).map(ToString::to_string).unwrap_or_default()
}

/// `--format` of `--format <FORMAT>`.
fn option_name(arg: &str) -> String {
    arg.split(" <").next().unwrap_or(arg).split(" [").next().unwrap_or(arg).to_owned()
}

fn first_line(error: &clap::Error) -> String {
    let text = error.render().to_string();
    let line = text.lines().next().unwrap_or_default();
    line.strip_prefix("error: ").unwrap_or(line).to_owned()
}

/// The commands of the first release still work, but no message recommends them.
pub fn is_current(command: &clap::Command) -> bool {
    !["watch", "blame"].contains(&command.get_name())
}

fn no_such_command(typed: &str, command: &clap::Command) -> String {
    let names = || command.get_subcommands().filter(|one| is_current(one)).map(clap::Command::get_name);
    let hint = match words::synonym(typed) {
        Some(name) => format!("; did you mean `{name}`?"),
        None => suggest::hint(typed, names()),
    };
    let path = Path::new(typed);
    if (path.exists() || typed == "-" || hint.is_empty() && typed.contains(['/', '.']))
        && let Err(error) = replay::open(path)
    {
        return if path.is_file() { error.to_string() } else { format!("{error}{hint}") };
    }
    let list = names().filter(|n| *n != "help").collect::<Vec<_>>().join(", ");
    format!("there is no command `{typed}`{}", if hint.is_empty() { format!("; there are {list}") } else { hint })
}

/// Rewrites a command line in which `option` is a key of `--filter`, as in `--parent web`, so that it works.
fn with_selection(option: &str, subcommand: &clap::Command, line: &[OsString]) -> Option<String> {
    let key = option.strip_prefix("--")?;
    let words: Vec<_> = line.iter().skip(1).map(|word| word.to_string_lossy()).collect();
    let at = words.iter().position(|word| word.split('=').next() == Some(option))?;
    let (value, end) = match words.get(at)?.split_once('=') {
        Some((_, value)) => (value, at + 1),
        None => (&**words.get(at + 1).filter(|value| !value.starts_with('-'))?, at + 2),
    };
    let mut quoted: Vec<_> = words.iter().map(|word| quote(word).into_owned()).collect();
    quoted.drain(at..end);
    let operands = subcommand.get_positionals().next().and_then(|operands| operands.get_value_names()?.first());
    let has_filter = subcommand.get_arguments().any(|arg| arg.get_long() == Some("filter"));
    if key == "job" && operands.is_some_and(|names| names.starts_with("JOB") || names.starts_with("NAME")) {
        quoted.insert(quoted.iter().position(|word| word == subcommand.get_name())? + 1, quote(value).into_owned());
    } else if has_filter && Filter::parse([&*format!("{key}={value}")], &MessageTypes::new()).is_ok() {
        quoted.insert(at, format!("--filter {key}={}", quote(value)));
    } else {
        return None;
    }
    Some(format!("raftscope {}", quoted.join(" ")))
}

fn no_such_option(
    typed: &str,
    command: &clap::Command,
    subcommand: Option<&clap::Command>,
    arguments: &Arguments,
) -> String {
    let longs = |c: &clap::Command| -> Vec<String> {
        c.get_arguments().filter_map(|a| a.get_long()).map(|long| format!("--{long}")).collect()
    };
    let typed = typed.split('=').next().unwrap_or(typed);
    let own = [longs(subcommand.unwrap_or(command)), longs(command), vec!["--help".to_owned()]].concat();
    let mut hint = suggest::hint(typed, own.iter().map(String::as_str));
    let others = command.get_subcommands().filter(|c| is_current(c) && longs(c).iter().any(|long| long == typed));
    let others = others.map(clap::Command::get_name).collect::<Vec<_>>().join(", ");
    let called = called(command, subcommand);
    if typed == "--live" {
        return format!("--live is an option of {others}, and {called} needs a log or a backup; {BACKUP_ADVICE}");
    } else if let Some(advice) = files::correct_moment_option(typed, &arguments.line, command) {
        hint = format!("; {advice}");
    } else if let Some(working) = subcommand.and_then(|own| with_selection(typed, own, &arguments.words)) {
        hint = format!("; run `{working}`");
    } else if let Some(advice) = files::correct_options(&arguments.line, command) {
        hint = format!("; {advice}");
    } else if !others.is_empty() {
        hint = format!("; it is an option of {others}");
    } else if hint.is_empty() {
        hint = format!("; see `{called} --help`");
    }
    format!("{called} has no option `{typed}`{hint}")
}

fn bad_value(error: &clap::Error) -> String {
    let option = option_name(&invalid(error, ContextKind::InvalidArg));
    let [typed, list] = [ContextKind::InvalidValue, ContextKind::ValidValue].map(|kind| invalid(error, kind));
    let hint = if list.is_empty() { String::new() } else { suggest::hint(&typed, list.split(", ")) };
    match (&*typed, &*list, &*hint) {
        ("", "", _) => format!("{option} needs a value"),
        ("", ..) => format!("{option} needs a value: {list}"),
        (_, "", _) => format!("{option} cannot be `{typed}`"),
        (_, _, "") => format!("{option} cannot be `{typed}`; it can be {list}"),
        _ => format!("{option} cannot be `{typed}`{hint}"),
    }
}
