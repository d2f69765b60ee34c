//! Handles a command line that somebody has guessed from the habits of `nomad` and other tools.
//!
//! A guess with only one meaning runs: [`in_usual_order`] rearranges it. Any other guess about a running cluster fails
//! with the command that works. That command is never run unasked, because only `--live` allows a request.
//!
//! `line.rs` splits a command line that clap refuses, `rules.rs` corrects it, and `words.rs` has the other tools' words.
//! `files.rs` corrects the guesses that are about a log or a backup.

pub mod files;
mod line;
mod rules;
pub mod words;

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::Path;

use clap::Command;
use raftscope::error::Error;
use raftscope::evidence::EvidenceError;
use raftscope::query::history::subject::MisspeltName;
use raftscope::types::suggest;

use super::ask;
use crate::cli::args::source::live;
use line::TypedLine;
use rules::CorrectedLine;

/// Lets `--live` and the other options of a command come before it. `raftscope --live` is `raftscope doctor --live`.
pub fn in_usual_order(mut args: Vec<OsString>, program: &Command) -> Vec<OsString> {
    let line = TypedLine::split(&args, program);
    match (line.command_position, line.operands.as_slice()) {
        (Some(position), _) if line.has("live") => {
            let command = args.remove(position);
            args.insert(1, command);
        }
        (None, [word]) if word == "version" && !crate::cli::args::source::is_log_or_ledger(Path::new(word)) => {
            args.truncate(1);
            args.push("--version".into());
        }
        (None, []) if line.has("live") && (line.has("version") || line.has("V")) => {
            args.retain(|word| word != live::OPTION);
        }
        (None, [word, ..]) if word == "help" => args.retain(|word| word != live::OPTION),
        (None, operands) if words::NomadAction::of(operands).is_some() => {}
        (None, operands) if line.has("live") && words::meant_command(operands, program).is_none() => {
            args.insert(1, "doctor".into());
        }
        _ => {}
    }
    args
}

/// Refuses a credential among the arguments before clap, or a suggested command, can repeat it.
pub fn refuse_credentials(args: &[OsString], program: &Command) -> Result<(), Error> {
    let line = TypedLine::split(args, program);
    let Some(variable) = line.credential else { return Ok(()) };
    let correction = if line.has("live") || !line.has_path() { CorrectedLine::of(line, program) } else { None };
    let advice = correction.map_or("leave the argument out".to_owned(), |correction| correction.advice());
    let advice = if variable == words::UNUSED_CREDENTIAL { advice } else { format!("set {variable}, and {advice}") };
    Err(Error::Usage(format!(
        "a credential cannot be an argument, because other users can see a command line; {advice}"
    )))
}

/// Returns the error for a command line that cannot be parsed, if a correction is known.
pub fn correct_usage(args: &[OsString], program: &Command) -> Option<Error> {
    let line = TypedLine::split(args, program);
    if let Some(complaint) = files::correct_command(&line, program) {
        return Some(Error::Usage(complaint));
    }
    let has_only_cluster = || has_address() && !crate::cli::args::source::is_log_or_ledger(Path::new("."));
    let is_about_cluster = line.has("live") || (!line.has_path() && (line.names_cluster() || has_only_cluster()));
    if !is_about_cluster || (line.has_invalid_time() && !line.has("live")) {
        return None;
    }
    if line.command.is_none()
        && let Some(action) = words::NomadAction::of(&line.operands)
    {
        return Some(Error::Usage(action.complaint()));
    }
    let correction = CorrectedLine::of(line, program)?;
    Some(Error::Usage(format!("{}; {}", correction.reason.as_ref()?, correction.advice())))
}

/// Adds the corrected command to the error for a misspelt name, and restores the exit code of that error.
pub fn correct_name(error: Error, args: &[OsString], program: &Command) -> Error {
    let Error::Room(cause) = error else { return error };
    let MisspeltName { mut error, meant } = match cause.downcast() {
        Ok(name) => *name,
        Err(other) => return Error::Room(other),
    };
    let line = TypedLine { operands: vec![meant.clone()], ..TypedLine::split(args, program) };
    // Any further correction would change the question.
    if let Some(correction) = CorrectedLine::of(line, program).filter(|correction| correction.reason.is_none())
        && let Error::Usage(text) | Error::OutOfEvidence(text) = &mut error
    {
        let link = if text.ends_with('?') { " If so,".to_owned() } else { format!("; for `{meant}`,") };
        *text = format!("{text}{link} {}", correction.advice());
    }
    error
}

/// Suggests `--live` to somebody who has no log, and who gave an address or a name, or has set NOMAD_ADDR.
pub fn suggest_cluster(error: Error, args: &[OsString], program: &Command) -> Error {
    let mut line = TypedLine::split(args, program);
    let text = error.to_string();
    // The error is not repeated, because an address can have a password.
    let with_user = args.iter().filter_map(|word| word.to_str()).filter(|word| word.contains('@'));
    let mut addresses = line.operands.iter().map(String::as_str).chain(with_user.map(without_option_name));
    if addresses.any(|word| live::is_url(word) && text.contains(word)) && !line.has("live") {
        let plain = "PATH cannot be an address; set NOMAD_ADDR, and run `raftscope doctor --live`";
        return correct_usage(args, program).unwrap_or_else(|| Error::Usage(plain.into()));
    }
    let Error::Room(cause) = &error else { return error };
    let Some(EvidenceError::NotEvidence { path, .. }) = cause.downcast_ref() else { return error };
    // In `doctor web data`, the second operand is meant as PATH.
    let has_one_operand = line.operands.len() == 1 || line.has_needless_word();
    let is_name = has_one_operand && line.operands.contains(path) && !line.has("backup") && !line.has_path();
    let is_lone_name = is_name && line.operands.len() == 1;
    if line.asks_about_entry() || (!is_lone_name && !has_address()) {
        return error;
    }
    line.operands.retain(|operand| is_name || !Path::new(path).starts_with(operand));
    let cluster = if has_address() { "the cluster at NOMAD_ADDR" } else { "a running cluster" };
    match CorrectedLine::of(line, program) {
        Some(correction) => Error::Usage(format!("{text}; to ask {cluster}, {}", correction.advice())),
        None if has_address() => Error::Usage(format!("{text}; {}", live::BACKUP_ADVICE)),
        None => error,
    }
}

fn without_option_name(word: &str) -> &str {
    word.split_once('=').filter(|(name, _)| name.starts_with('-')).map_or(word, |(_, value)| value)
}

fn has_address() -> bool {
    std::env::var_os("NOMAD_ADDR").is_some_and(|address| !address.is_empty())
}

/// Returns true if an operand is more likely a name than a path, even a mistyped one.
fn can_be_name(operand: &str) -> bool {
    const EXTENSIONS: [&str; 13] =
        ["snap", "db", "sqlite", "json", "tar", "gz", "tgz", "xz", "zst", "zip", "bin", "bak", "wal"];
    let path = Path::new(operand);
    let is_like_file =
        operand.rsplit_once('.').is_some_and(|(_, extension)| suggest::nearest(extension, EXTENSIONS).is_some());
    let may_exist = path.try_exists().unwrap_or_else(|error| error.kind() == ErrorKind::PermissionDenied);
    !may_exist && !is_like_file && !ask::is_spelled_as_path(path) && !path.ends_with("raft")
}
