//! Writes a corrected line as a command that can be pasted into a shell, provided that raftscope accepts it.

use std::path::Path;

use clap::Command;
use raftscope::support::shell::quote;

use crate::cli::args::guess::can_be_name;
use crate::cli::args::line::{TypedLine, TypedOption};
use crate::cli::args::parse::is_accepted;
use crate::cli::args::source::is_log_or_ledger;
use crate::cli::args::source::live::is_url;

/// Returns a clause such as ``run `raftscope state --until 1609 raft` ``, or `None` if raftscope would refuse the line.
pub(super) fn advice(line: &TypedLine, program: &Command) -> Option<String> {
    Some(format!("run `{}`", command_line(line, program)?))
}

/// Returns the line as a shell reads it, or `None` if raftscope would refuse it.
pub(super) fn command_line(line: &TypedLine, program: &Command) -> Option<String> {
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

/// Returns a line for another command, with those of the options that it accepts.
pub(super) fn as_command(
    command: &str,
    operands: &[String],
    options: Vec<TypedOption>,
    program: &Command,
) -> TypedLine {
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

/// Returns true if the line names no evidence, and the current directory has none either.
pub(super) fn lacks_evidence(line: &TypedLine) -> bool {
    !line.has_path() && !line.has("live") && !is_log_or_ledger(Path::new("."))
}

/// Returns the unquoted words of the line. If `spec` lacks its job, the placeholder `JOB` stands for it.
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

/// Quotes a word for a shell, but leaves a plain `KEY=VALUE` as people type it.
fn quoted(word: &str) -> String {
    match word.split_once('=') {
        Some((key, value)) => format!("{}={}", quote(key), quote(value)),
        None => quote(word).into_owned(),
    }
}
