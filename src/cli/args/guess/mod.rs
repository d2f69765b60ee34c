//! Corrects a command line that somebody has guessed from the habits of `nomad` and other tools.
//!
//! Such a line fails, and its error gives the command that works. A command that asks a running cluster is never run
//! unasked, because only `--live` allows a request.
//!
//! `rules.rs` corrects the guesses about a running cluster, and `files/` those about a log or a backup. `words.rs`
//! has the other tools' words.

pub mod files;
mod rules;
pub mod words;

use std::io::ErrorKind;
use std::path::Path;

use clap::Command;
use raftscope::error::Error;
use raftscope::types::suggest;

use super::arguments::Arguments;
use super::line::TypedLine;
use super::source::{is_log_or_ledger, live};
use super::{ask, usage};
use crate::cli::error::{CommandError, Mistake};
use rules::CorrectedLine;

/// Refuses a credential among the arguments before clap, or a suggested command, can repeat it.
pub fn refuse_credentials(line: &TypedLine, program: &Command) -> Result<(), CommandError> {
    let Some(variable) = line.credential else { return Ok(()) };
    let correction = if line.has("live") || !line.has_path() { CorrectedLine::of(line.clone(), program) } else { None };
    let mut hint = match correction {
        Some(correction) => correction.advice(),
        None => "leave the argument out".to_owned(),
    };
    if variable != words::UNUSED_CREDENTIAL {
        hint = format!("set {variable}, and {hint}");
    }
    let error = CommandError::usage("a credential cannot be an argument, because other users can see a command line");
    Err(error.with_hint(hint))
}

/// Adds the command that works to the error of a line that cannot be parsed, if a correction is known.
pub fn explain_refusal(error: CommandError, arguments: &Arguments, program: &Command) -> CommandError {
    let line = &arguments.line;
    correct_usage(line, program).or_else(|| refuse_address(&error, arguments, program)).unwrap_or(error)
}

/// Adds the command that works to the error of a command that has run, if a correction is known.
pub fn explain_failure(error: CommandError, arguments: &Arguments, program: &Command) -> CommandError {
    let line = &arguments.line;
    if matches!(error.cause, Error::Usage(_) | Error::Room(_))
        && let Some(message) = usage::unquoted_time(&arguments.words)
    {
        return CommandError::usage(message);
    }
    if let Some(refusal) = refuse_address(&error, arguments, program) {
        return refusal;
    }
    if let Some(refusal) = files::correct_filter(line, program) {
        return refusal;
    }
    // `diff` takes a range such as `1608..1609` for a path or a job, or counts too few operands.
    if (matches!(error.cause, Error::Usage(_)) || error.mistake.is_some())
        && let Some(refusal) = files::correct_range(line, program)
    {
        return refusal;
    }
    let Some(mistake) = error.mistake.clone() else { return error };
    if let Some(corrected) = files::correct_operand(&error, &mistake, line, program) {
        return corrected;
    }
    let hint = match mistake {
        Mistake::MisspeltInCluster { meant } => suggest_name(&error, &meant, line, program),
        Mistake::NotEvidence { path } => suggest_cluster(&path, line, program),
        Mistake::MissingLedger => files::suggest_ledger(line, program),
        _ => None,
    };
    match hint {
        Some(hint) => error.with_hint(hint),
        None => error,
    }
}

/// Returns a better error for a line that cannot be parsed, if a correction is known.
fn correct_usage(line: &TypedLine, program: &Command) -> Option<CommandError> {
    if let Some(error) = files::correct_command(line, program) {
        return Some(error);
    }
    if let Some(error) = files::correct_range(line, program) {
        return Some(error);
    }
    if !is_about_cluster(line) {
        return files::correct_question(line, program).or_else(|| files::correct_filter(line, program));
    }
    if line.command.is_none()
        && let Some(action) = words::NomadAction::of(&line.operands)
    {
        return Some(CommandError::usage(action.complaint()));
    }
    let correction = CorrectedLine::of(line.clone(), program)?;
    Some(CommandError::usage(correction.reason.as_ref()?).with_hint(correction.advice()))
}

/// Returns true if the line is probably a question for a running cluster, even if it lacks `--live`.
fn is_about_cluster(line: &TypedLine) -> bool {
    if line.has("live") {
        return true;
    }
    if line.has_path() || line.has_invalid_time() {
        return false;
    }
    line.names_cluster() || (has_address() && !is_log_or_ledger(Path::new(".")))
}

/// Replaces an error that repeats an address, because an address can have a password.
fn refuse_address(error: &CommandError, arguments: &Arguments, program: &Command) -> Option<CommandError> {
    let line = &arguments.line;
    let message = error.to_string();
    let with_login = arguments.words.iter().filter_map(|word| word.to_str()).filter(|word| word.contains('@'));
    let mut candidates = line.operands.iter().map(String::as_str).chain(with_login.map(without_option_name));
    if line.has("live") || !candidates.any(|word| live::is_url(word) && message.contains(word)) {
        return None;
    }
    correct_usage(line, program).or_else(|| {
        let error = CommandError::usage("PATH cannot be an address");
        Some(error.with_hint("set NOMAD_ADDR, and run `raftscope doctor --live`"))
    })
}

/// Returns the hint that repeats a question to a cluster with the name that was probably meant.
fn suggest_name(error: &CommandError, meant: &str, line: &TypedLine, program: &Command) -> Option<String> {
    let line = TypedLine { operands: vec![meant.to_owned()], ..line.clone() };
    let correction = CorrectedLine::of(line, program)?;
    // Any further correction would change the question.
    if correction.reason.is_some() {
        return None;
    }
    let advice = correction.advice();
    Some(if error.ends_with_question() { advice } else { format!("for `{meant}`, {advice}") })
}

/// Returns the hint for somebody who has no log at `path`, and who gave a name or has set NOMAD_ADDR.
fn suggest_cluster(path: &str, line: &TypedLine, program: &Command) -> Option<String> {
    // In `doctor web data`, the second operand is meant as PATH.
    let has_one_operand = line.operands.len() == 1 || line.has_needless_word();
    let is_operand = line.operands.iter().any(|operand| operand == path);
    let is_name = has_one_operand && is_operand && !line.has("backup") && !line.has_path();
    let is_lone_name = is_name && line.operands.len() == 1;
    if line.asks_about_entry() || (!is_lone_name && !has_address()) {
        return None;
    }
    let mut line = line.clone();
    line.operands.retain(|operand| is_name || !Path::new(path).starts_with(operand));
    let cluster = if has_address() { "the cluster at NOMAD_ADDR" } else { "a running cluster" };
    match CorrectedLine::of(line, program) {
        Some(correction) => Some(format!("to ask {cluster}, {}", correction.advice())),
        None if has_address() => Some(live::BACKUP_ADVICE.to_owned()),
        None => None,
    }
}

/// Returns `VALUE` for `--name=VALUE`, and any other word as it is.
fn without_option_name(word: &str) -> &str {
    match word.split_once('=') {
        Some((name, value)) if name.starts_with('-') => value,
        _ => word,
    }
}

fn has_address() -> bool {
    std::env::var_os("NOMAD_ADDR").is_some_and(|address| !address.is_empty())
}

/// Returns true if an operand is more likely a name than a path, even a mistyped one.
pub fn can_be_name(operand: &str) -> bool {
    const EXTENSIONS: [&str; 13] =
        ["snap", "db", "sqlite", "json", "tar", "gz", "tgz", "xz", "zst", "zip", "bin", "bak", "wal"];
    let path = Path::new(operand);
    let is_like_file =
        operand.rsplit_once('.').is_some_and(|(_, extension)| suggest::nearest(extension, EXTENSIONS).is_some());
    let may_exist = path.try_exists().unwrap_or_else(|error| error.kind() == ErrorKind::PermissionDenied);
    !may_exist && !is_like_file && !ask::is_spelled_as_path(path) && !path.ends_with("raft")
}
