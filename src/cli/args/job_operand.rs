//! The JOB operand of `state`, `logs`, `audit`, `timeline`, `find` and `diff`.
//!
//! An operand that exists is a path, unless it is a folder without evidence that is named after a job, such as
//! `report/periodic-123`. An operand that could be a mistyped path must be the whole name of a job, so that a typo
//! never gets an answer about some other job.

use std::path::{Path, PathBuf};

use clap::Args;

use super::ask::{self, AskedName};
use super::operands::Operands;
use super::paths::{all_different, one_path};
use crate::cli::error::{CommandError, Mistake, OperandError};

#[derive(Args, Debug)]
pub struct JobOperands {
    /// JOB selects one job and its children, as in `web` or `shop/web`. PATH is a server's data directory, a copy of
    /// its log, a log in JSON, a backup or a printed state; it defaults to the current directory.
    #[arg(value_name = "JOB PATH", allow_negative_numbers = true)]
    pub operands: Vec<PathBuf>,
}

/// Splits `[JOB] [PATH]`.
pub(super) fn job_and_path(command: &str, operands: &[PathBuf]) -> Result<Operands, CommandError> {
    let mistake = match operands {
        [only] if only.exists() && !ask::is_folder_named_after_job(only, Path::new(".")) => {
            return Ok(Operands::new(None, only.clone()));
        }
        [only] => Some(neither_path_nor_job(only)),
        _ => None,
    };
    let Operands { name, paths } = ask::name_and_path(command, operands)?;
    Ok(Operands { name: name.map(|name| name.of_job(mistake)), paths })
}

/// Splits `[JOB] [PATH]...`, where JOB may also come last.
pub(super) fn job_and_servers(command: &str, operands: &[PathBuf]) -> Result<Operands, CommandError> {
    let (name, paths) = match operands {
        [] | [_] => return job_and_path(command, operands),
        [job, paths @ ..] | [paths @ .., job] if can_be_job(job, paths) => {
            let mistake = mistake_unless_job(command, job, paths);
            (Some(AskedName::new(command, job)?.of_job(Some(mistake))), paths)
        }
        paths => (None, paths),
    };
    all_different(command, paths)?;
    Ok(Operands { name, paths: paths.to_vec() })
}

fn can_be_job(operand: &Path, paths: &[PathBuf]) -> bool {
    if operand.exists() {
        paths.iter().any(|path| ask::is_folder_named_after_job(operand, path))
    } else {
        !ask::is_spelled_as_path(operand)
    }
}

/// Returns the error to report if no job has the name `operand`.
fn mistake_unless_job(command: &str, operand: &Path, paths: &[PathBuf]) -> OperandError {
    // For a moment or a filter, the error of `one_path` names the option that takes it.
    if ask::is_misplaced_option(operand)
        && let Some(path) = paths.first()
        && let Err(surplus) = one_path(command, &[operand.to_path_buf(), path.clone()])
    {
        return surplus;
    }
    neither_path_nor_job(operand)
}

fn neither_path_nor_job(operand: &Path) -> OperandError {
    let reason = if ask::is_in_closed_dir(operand) { "permission denied" } else { "no such file or directory" };
    let operand = operand.display().to_string();
    let message = format!("{operand}: {reason}, and it is not the whole name of exactly one job");
    OperandError { mistake: Mistake::UnknownOperand(operand), message, hint: None }
}
