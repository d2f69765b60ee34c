//! The JOB operand of `state`, `logs`, `audit`, `timeline`, `find` and `diff`.
//!
//! These commands first took only paths. So an operand is JOB only where it cannot be a path that they would have read.
//! Where it can be a mistyped path, only a job's whole name counts, so that a typo never passes for an answer.

use std::path::{Path, PathBuf};

use clap::Args;

use super::ask::{self, AskedName};
use super::operands::Operands;
use crate::cli::args::paths::{all_different, one_path};
use crate::cli::error::CommandError;
use crate::cli::error::{Mistake, OperandError};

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
        [only] if only.exists() => return Ok(Operands::new(None, only.clone())),
        [only] => Some(neither_path_nor_job(only)),
        _ => None,
    };
    let Operands { name, paths } = ask::name_and_path(command, operands)?;
    Ok(Operands { name: name.map(|name| name.of_job(mistake)), paths })
}

/// Splits `[JOB] [PATH]...`. An operand that exists is always a path.
pub(super) fn job_and_servers(command: &str, operands: &[PathBuf]) -> Result<Operands, CommandError> {
    let can_be_job = |operand: &Path| !operand.exists() && !ask::is_spelled_as_path(operand);
    let (name, paths) = match operands {
        [] | [_] => return job_and_path(command, operands),
        [job, paths @ ..] | [paths @ .., job] if can_be_job(job) => {
            let mut mistake = neither_path_nor_job(job);
            if ask::is_misplaced_option(job)
                && let Some(path) = paths.first()
                && let Err(surplus) = one_path(command, &[job.clone(), path.clone()])
            {
                mistake = surplus;
            }
            (Some(AskedName::new(command, job)?.of_job(Some(mistake))), paths)
        }
        paths => (None, paths),
    };
    all_different(command, paths)?;
    Ok(Operands { name, paths: paths.to_vec() })
}

fn neither_path_nor_job(operand: &Path) -> OperandError {
    let reason = if ask::is_in_closed_dir(operand) { "permission denied" } else { "no such file or directory" };
    let operand = operand.display().to_string();
    let complaint = format!("{operand}: {reason}, and it is not the whole name of exactly one job");
    OperandError { mistake: Mistake::UnknownOperand(operand), message: complaint, hint: None }
}
