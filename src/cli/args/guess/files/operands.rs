//! Corrects an operand that is a moment, a filter, a part of a job's name, or a ledger that the command cannot read.

use std::path::Path;

use clap::Command;

use super::diff;
use super::options::{COMMANDS_WITH_OWN_OPERANDS, RANGE_OPTIONS, option_for_moment};
use super::suggestion::{advice, lacks_evidence};
use crate::cli::args::ask::is_misplaced_option;
use crate::cli::args::guess::can_be_name;
use crate::cli::args::line::{TypedLine, TypedOption, is_short_id};
use crate::cli::error::{CommandError, Mistake};

/// Adds the command that works to an error about an operand. Returns `None` if no correction is known.
pub fn correct_operand(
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
        Mistake::NotEvidence { path } if diff::is_diff(&line) => {
            (format!("{path}: no such file or directory"), diff::as_history(path, &line, program)?)
        }
        _ => return None,
    };
    Some(CommandError::usage(message).with_hint(hint))
}

/// Turns a question about counts into one for `timeline`, which can answer it from a ledger.
fn as_timeline(mut line: TypedLine, program: &Command) -> Option<String> {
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

/// Returns true if the operand is not a path, and looks like the value of `--filter` or `--until`.
fn is_misplaced(operand: &str) -> bool {
    can_be_name(operand) && is_misplaced_option(Path::new(operand))
}

/// Returns the advice to repeat the line with the whole name of the job.
fn with_whole_name(typed: &str, meant: &str, mut line: TypedLine, program: &Command) -> Option<String> {
    meant.clone_into(line.operands.iter_mut().find(|operand| *operand == typed)?);
    advice(&line, program)
}

/// Returns the advice to repeat the line with options in place of its misplaced filters and moments.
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
