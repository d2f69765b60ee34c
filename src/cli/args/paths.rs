//! The PATH operands.

use std::path::PathBuf;

use clap::{Args, CommandFactory};
use raftscope::replay::range::LogMoment;
use raftscope::support::shell::quote;

use crate::cli::error::CommandError;
use crate::cli::error::{Mistake, OperandError};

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

    /// The one path that `command` takes.
    pub fn one(&self, command: &str) -> Result<PathBuf, CommandError> {
        Ok(one_path(command, &self.paths)?)
    }
}

/// The one path that `command` takes; `.` where none is given.
pub fn one_path(command: &str, paths: &[PathBuf]) -> Result<PathBuf, OperandError> {
    let [first, second, ..] = paths else {
        return Ok(paths.first().cloned().unwrap_or_else(|| PathBuf::from(".")));
    };
    let [a, b] = [first, second].map(|path| quote(&path.to_string_lossy()).into_owned());
    let is_index = |path: &PathBuf| !path.exists() && path.to_str().is_some_and(|t| t.parse::<LogMoment>().is_ok());
    // `command` may include options after its name. `raftscope PATH` has no subcommand, and takes every option named here.
    let has_option = |long: &str| {
        let name = command.split(' ').next().unwrap_or(command);
        let all = crate::cli::Cli::command();
        all.find_subcommand(name).is_none_or(|own| own.get_arguments().any(|arg| arg.get_long() == Some(long)))
    };
    let filter = first.to_str().and_then(|text| text.split_once('='));
    let missing = [first, second].into_iter().find(|path| !path.exists() && path.as_os_str() != "-");
    let (takes, advice) = if is_index(first) && is_index(second) && has_option("since") {
        ("no moments before the path".to_owned(), Some(format!("write --since {a} --until {b}")))
    } else if is_index(first) && has_option("until") {
        ("no moment before the path".to_owned(), Some(format!("write --until {a} {b}")))
    } else if let Some((key, value)) = filter
        && !first.exists()
        && has_option("filter")
    {
        ("one PATH".to_owned(), Some(format!("to filter, write --filter {}={} {b}", quote(key), quote(value))))
    } else if let Some(missing) = missing {
        (format!("one PATH, and `{}` is not a file or directory", quote(&missing.to_string_lossy())), None)
    } else {
        (format!("one PATH, but `{a}` and `{b}` are given"), Some("run it once for each".to_owned()))
    };
    Err(OperandError { mistake: Mistake::SurplusOperand, message: format!("{command} takes {takes}"), hint: advice })
}

/// Checks that no path of several is another one once more.
pub fn all_different(command: &str, paths: &[PathBuf]) -> Result<(), CommandError> {
    let mut known = std::collections::BTreeSet::new();
    match paths.iter().find(|path| !known.insert(path.canonicalize().unwrap_or_else(|_| (*path).clone()))) {
        Some(path) => Err(CommandError::usage(format!(
            "{} is given twice; {command} takes one PATH for each server",
            path.display()
        ))),
        None => Ok(()),
    }
}
