//! Turns a guessed command line about a log or a backup into one that works.

use std::path::Path;

use clap::{Arg, Command};
use raftscope::replay::range::LogMoment;
use raftscope::support::shell::quote;

use super::{can_be_name, words};
use crate::cli::args::ask::is_misplaced_option;
use crate::cli::args::line::{TypedLine, TypedOption, declared, is_short_id};
use crate::cli::args::parse::is_accepted;
use crate::cli::args::source::is_log_or_ledger;
use crate::cli::args::source::live::is_url;
use crate::cli::error::{CommandError, Mistake};

/// These commands list what happened at each entry. The others answer for the moment at which their range ends.
const LISTING_COMMANDS: [&str; 3] = ["logs", "timeline", "history"];

/// The first operands of these commands are moments or expressions, and not names.
const COMMANDS_WITH_OWN_OPERANDS: [&str; 5] = ["why", "at", "diff", "find", "blame"];

/// Returns the error for a command of `nomad` that raftscope or nomad-restart replaces.
pub(super) fn correct_command(line: &TypedLine, program: &Command) -> Option<CommandError> {
    if line.command.is_some() {
        return None;
    }
    let start = line.operands.iter().position(|word| !["nomad", "operator", "job"].contains(&word.as_str()))?;
    let (word_count, command) = match line.operands.get(start..)? {
        [verb, ..] if verb == "restart" => (1, "restarts"),
        // Old releases of Nomad hid these commands behind an underscore.
        [noun, verb, ..] => {
            (2, words::counterpart(&words::OPERATOR_COMMANDS, &format!("{noun} {}", verb.trim_start_matches('_')))?)
        }
        _ => return None,
    };
    let (typed, operands) = line.operands.split_at_checked(start + word_count)?;
    let meant = as_command(command, operands, line.options.clone(), program);
    let error = CommandError::usage(format!("there is no command `{}`", typed.join(" ")));
    let advice = advice(&meant, program)?;
    if command != "restarts" {
        return Some(error.with_hint(advice));
    }
    // Without its namespace or its options, the command could restart another job.
    let job = match meant.operands.first() {
        Some(job) if line.options.is_empty() && can_be_name(job) && !job.contains(['/', '@']) => quote(job),
        _ => "JOB".into(),
    };
    let error = error.with_hint(format!("to restart a job, use `nomad-restart {job}`"));
    Some(error.with_hint(format!("to list past restarts, {advice}")))
}

/// Returns a line for another command, with those of the options that it accepts.
fn as_command(command: &str, operands: &[String], options: Vec<TypedOption>, program: &Command) -> TypedLine {
    let mut line = TypedLine { command: Some(command.to_owned()), operands: operands.to_vec(), ..TypedLine::default() };
    let option_count = options.len();
    for option in options {
        line.options.push(option);
        if !is_accepted(&words_of(&line), program) {
            line.options.pop();
        }
    }
    if line.options.len() < option_count {
        // The value of an unknown option looks like a name, and can be a secret.
        line.operands.retain(|operand| !can_be_name(operand));
    }
    line
}

/// Returns the error for a word such as `stats`, which an option of some command answers.
pub(super) fn correct_question(line: &TypedLine, program: &Command) -> Option<CommandError> {
    let (word, operands) = line.operands.split_first()?;
    let question = words::QUESTION_WORDS.iter().find(|question| question.word == word)?;
    if line.command.is_some() || operands.iter().any(|operand| can_be_name(operand)) {
        return None;
    }
    let mut options = vec![TypedOption::new(question.option, question.value)];
    options.extend(line.options.iter().cloned());
    let hint = advice(&as_command(question.command, operands, options, program), program)?;
    Some(CommandError::usage(format!("there is no command `{word}`")).with_hint(hint))
}

/// Returns the error for a filter such as `type=purge`, whose value is an act and not a type of entries.
pub(super) fn correct_filter(line: &TypedLine, program: &Command) -> Option<CommandError> {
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

fn option_for_moment(command: &str, moment: &str) -> TypedOption {
    if !LISTING_COMMANDS.contains(&command) {
        return TypedOption::new("until", Some(moment));
    }
    match moment.parse() {
        Ok(LogMoment::At(index)) => TypedOption::new("filter", Some(&format!("index={index}"))),
        _ => TypedOption::new("since", Some(moment)),
    }
}

/// Adds the command that works to an error about an operand that is a moment, a filter or a part of a job's name.
pub(super) fn correct_operand(
    error: &CommandError,
    mistake: &Mistake,
    line: &TypedLine,
    program: &Command,
) -> Option<CommandError> {
    if line.has("live") {
        return None;
    }
    let line = line.clone();
    // The whole command takes the place of the error's own hint.
    let message = error.cause.to_string();
    let (message, hint) = match mistake {
        Mistake::MisspeltJob { typed, meant } => (error.to_string(), with_whole_name(typed, meant, line, program)?),
        Mistake::Ledger => (message, format!("for the counts, {}", as_timeline(line, program)?)),
        Mistake::SurplusOperand => (message, with_options(line, program)?),
        Mistake::UnknownOperand(operand) if is_misplaced(operand) => (message, with_options(line, program)?),
        // A lone operand is taken for PATH, so a mistake in it shows only when it is opened.
        Mistake::NotEvidence { path } if is_misplaced(path) => {
            (format!("{path}: no such file or directory"), with_options(line, program)?)
        }
        _ => return None,
    };
    Some(CommandError::usage(message).with_hint(hint))
}

/// Turns a question about counts into one for `timeline`, which can answer it from a ledger.
fn as_timeline(mut line: TypedLine, program: &Command) -> Option<String> {
    const RANGE_OPTIONS: [&str; 4] = ["since", "until", "from-index", "last-index"];
    let command = line.command.replace("timeline".to_owned())?;
    for option in std::mem::take(&mut line.options) {
        let value = option.value.as_deref().unwrap_or_default();
        let filter = match (option.name.as_str(), value.split_once('=')) {
            // In `timeline`, the counts of children are in the rows of the parent itself.
            ("filter", Some(("parent" | "job", job))) => format!("job={job}"),
            ("filter", Some(("namespace" | "index" | "term", _))) => value.to_owned(),
            ("namespace", _) => format!("namespace={value}"),
            (name, _) if RANGE_OPTIONS.contains(&name) => {
                line.options.push(option);
                continue;
            }
            _ => continue,
        };
        line.options.push(TypedOption::new("filter", Some(&filter)));
    }
    let is_selective = line.has("filter") || line.operands.len() > 1;
    if command == "state" || (command == "logs" && is_selective) { advice(&line, program) } else { None }
}

fn is_misplaced(operand: &str) -> bool {
    can_be_name(operand) && is_misplaced_option(Path::new(operand))
}

fn with_whole_name(typed: &str, meant: &str, mut line: TypedLine, program: &Command) -> Option<String> {
    meant.clone_into(line.operands.iter_mut().find(|operand| *operand == typed)?);
    advice(&line, program)
}

fn with_options(mut line: TypedLine, program: &Command) -> Option<String> {
    let command = line.command.clone().filter(|command| !COMMANDS_WITH_OWN_OPERANDS.contains(&command.as_str()))?;
    let misplaced: Vec<_> = line.operands.extract_if(.., |operand| is_misplaced(operand)).collect();
    if misplaced.is_empty() {
        return None;
    }
    // Without a log, eight digits are more likely the ID of an object in a running cluster.
    if misplaced.iter().any(|operand| is_short_id(operand)) && lacks_evidence(&line) {
        return None;
    }
    let (filters, moments): (Vec<_>, Vec<_>) = misplaced.iter().partition(|operand| operand.contains('='));
    line.options.extend(filters.iter().map(|filter| TypedOption::new("filter", Some(filter))));
    match moments[..] {
        [] => {}
        [moment] => line.options.push(option_for_moment(&command, moment)),
        [since, until] => {
            line.options.extend([TypedOption::new("since", Some(since)), TypedOption::new("until", Some(until))]);
        }
        _ => return None,
    }
    let purpose = if moments.is_empty() { "to filter" } else { "for that part of the log" };
    Some(format!("{purpose}, {}", advice(&line, program)?))
}

fn lacks_evidence(line: &TypedLine) -> bool {
    !line.has_path() && !line.has("live") && !is_log_or_ledger(Path::new("."))
}

fn words_of(line: &TypedLine) -> Vec<String> {
    let mut words = vec!["raftscope".to_owned()];
    words.extend(line.command.clone());
    words.extend(line.options.iter().flat_map(TypedOption::words));
    let has_name = line.operands.len() > 1 || line.operands.iter().any(|operand| can_be_name(operand));
    if line.command.as_deref() == Some("spec") && !has_name && !line.has("all") {
        words.push("JOB".to_owned());
    }
    words.extend(line.operands.iter().cloned());
    words
}

/// Returns a clause such as ``run `raftscope state --until 1609 raft` ``, or `None` if raftscope would refuse the line.
fn advice(line: &TypedLine, program: &Command) -> Option<String> {
    Some(format!("run `{}`", command_line(line, program)?))
}

/// Returns the line as a shell reads it, or `None` if raftscope would refuse it.
fn command_line(line: &TypedLine, program: &Command) -> Option<String> {
    let mut words = words_of(line);
    // An address is never repeated, because it can have a password.
    if words.iter().any(|word| is_url(word)) || line.has("address") || !is_accepted(&words, program) {
        return None;
    }
    if lacks_evidence(line) {
        words.push("PATH".to_owned());
    }
    Some(words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "))
}

/// Quotes a word for a shell, but leaves a plain `KEY=VALUE` as people type it.
fn quoted(word: &str) -> String {
    match word.split_once('=') {
        Some((key, value)) => format!("{}={}", quote(key), quote(value)),
        None => quote(word).into_owned(),
    }
}
