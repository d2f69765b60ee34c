//! Corrects a command that raftscope lacks, such as `operator raft state` or `stats`.

use clap::Command;
use raftscope::support::shell::quote;

use super::suggestion::{advice, as_command};
use crate::cli::args::guess::{can_be_name, words};
use crate::cli::args::line::{TypedLine, TypedOption};
use crate::cli::error::CommandError;

/// Returns the error for a command of `nomad` that raftscope or nomad-restart replaces.
pub fn correct_command(line: &TypedLine, program: &Command) -> Option<CommandError> {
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

/// Returns the error for a word such as `stats`, which an option of some command answers.
pub fn correct_question(line: &TypedLine, program: &Command) -> Option<CommandError> {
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
