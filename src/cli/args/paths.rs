//! The PATH operands of a command, and the errors for too many of them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, CommandFactory};
use raftscope::entry::message_type::number_of;
use raftscope::evidence;
use raftscope::replay::range::LogMoment;
use raftscope::support::shell::quote;

use crate::cli::Cli;
use crate::cli::error::{CommandError, Mistake, OperandError};

#[derive(Args, Debug)]
pub struct PathArg {
    /// PATH is a server's data directory, a copy of its log, a log in JSON, a backup or a printed state. It defaults to the current directory.
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
}

impl PathArg {
    /// Corrects the help for a command that also reads a ledger.
    pub fn with_ledger(arg: clap::Arg) -> clap::Arg {
        arg.help(
            "PATH is a server's data directory, a copy of its log, a log in JSON, a backup, a printed state or a ledger. It defaults to \
             the current directory",
        )
    }

    /// Returns the only path, as [`one_path`] does.
    pub fn one(&self, command: &str) -> Result<PathBuf, CommandError> {
        Ok(one_path(command, &self.paths)?)
    }
}

/// Returns the only path, or `.` if there is none. Fails if there are several.
pub fn one_path(command: &str, paths: &[PathBuf]) -> Result<PathBuf, OperandError> {
    match paths {
        [] => Ok(PathBuf::from(".")),
        [only] => Ok(only.clone()),
        [first, second, ..] => Err(surplus_operand(command, first, second)),
    }
}

/// Returns the error for two operands in place of one PATH. If the first is the value of an option, the hint says so.
fn surplus_operand(command: &str, first: &Path, second: &Path) -> OperandError {
    let error = |takes: &str, hint: Option<String>| OperandError {
        mistake: Mistake::SurplusOperand,
        message: format!("{command} takes {takes}"),
        hint,
    };
    let first_word = quoted(first);
    let second_word = quoted(second);
    if is_moment(first) && is_moment(second) && has_option(command, "since") {
        return error("no moments before the path", Some(format!("write --since {first_word} --until {second_word}")));
    }
    if is_moment(first) && has_option(command, "until") {
        return error("no moment before the path", Some(format!("write --until {first_word} {second_word}")));
    }
    if let Some((key, value)) = first.to_str().and_then(|text| text.split_once('='))
        && !first.exists()
        && has_option(command, "filter")
    {
        let hint = format!("to filter, write --filter {}={} {second_word}", quote(key), quote(value));
        return error("one PATH", Some(hint));
    }
    if let Some(missing) = [first, second].into_iter().find(|path| !path.exists() && path.as_os_str() != "-") {
        return error(&format!("one PATH, and `{}` is not a file or directory", quoted(missing)), None);
    }
    error(&format!("one PATH, but `{first_word}` and `{second_word}` are given"), Some("run it once for each".into()))
}

fn quoted(operand: &Path) -> String {
    quote(&operand.to_string_lossy()).into_owned()
}

fn is_moment(operand: &Path) -> bool {
    !operand.exists() && operand.to_str().is_some_and(|text| text.parse::<LogMoment>().is_ok())
}

/// Returns true if the command has the option `--long`. `command` is a name, which options may follow.
fn has_option(command: &str, long: &str) -> bool {
    let name = command.split(' ').next().unwrap_or(command);
    match Cli::command().find_subcommand(name) {
        Some(subcommand) => subcommand.get_arguments().any(|arg| arg.get_long() == Some(long)),
        // `raftscope PATH` has no subcommand, and takes every option that a hint can name.
        None => true,
    }
}

/// Returns one path for each server. If the only path is a folder with several logs, those are the paths of its logs.
pub fn expand_folder_of_servers(paths: &[PathBuf]) -> Result<Vec<PathBuf>, CommandError> {
    if let [folder] = paths
        && folder.is_dir()
    {
        let logs = evidence::logs_in(folder, number_of)?;
        if logs.len() > 1 {
            return Ok(logs);
        }
    }
    Ok(paths.to_vec())
}

/// Fails if two of the paths lead to the same file or folder.
pub fn all_different(command: &str, paths: &[PathBuf]) -> Result<(), CommandError> {
    let mut seen = BTreeSet::new();
    for path in paths {
        let canonical = path.canonicalize().unwrap_or_else(|_| path.clone());
        if !seen.insert(canonical) {
            let path = path.display();
            return Err(CommandError::usage(format!(
                "{path} is given twice; {command} takes one PATH for each server"
            )));
        }
    }
    Ok(())
}
