//! The JOB operand of `state`, `logs`, `audit`, `timeline`, `find` and `diff`.
//!
//! These commands first took only paths. So an operand is JOB only where it cannot be a path that they would have read.
//! Where it can be a mistyped path, only a job's whole name counts, so that a typo never passes for an answer.

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::error::Error;

use super::ask::{self, AskedName};
use crate::cli::args::paths::{all_different, one_path};
use crate::cli::args::selection::Selection;

#[derive(Args, Debug)]
pub struct JobOperands {
    /// JOB selects one job and its children, as in `web` or `shop/web`. PATH is a server's data directory, a copy of
    /// its log, a backup or a printed state; it defaults to the current directory.
    #[arg(value_name = "JOB PATH", allow_negative_numbers = true)]
    pub operands: Vec<PathBuf>,
}

impl Selection {
    /// Takes `[JOB] [PATH]`, and returns the path. The job is looked up when the log is opened.
    pub fn take_job(&mut self, command: &str, operands: &[PathBuf]) -> Result<PathBuf, Error> {
        if let [only] = operands
            && only.exists()
        {
            return Ok(only.clone());
        }
        let (name, path) = ask::name_and_path(command, operands, None)?;
        if let Some(name) = name {
            let mistake = if let [only] = operands { Some(neither_path_nor_job(only)) } else { None };
            self.require_job(name, mistake);
        }
        Ok(path)
    }

    /// Takes `[JOB] [PATH]...`, and returns the paths. An operand that exists is always a path.
    pub fn take_job_of_servers(&mut self, command: &str, operands: &[PathBuf]) -> Result<Vec<PathBuf>, Error> {
        let can_be_job = |operand: &Path| !operand.exists() && !ask::is_spelled_as_path(operand);
        let paths = match operands {
            [] | [_] => return Ok(vec![self.take_job(command, operands)?]),
            [job, paths @ ..] | [paths @ .., job] if can_be_job(job) => {
                let mut mistake = neither_path_nor_job(job);
                if let Some(path) = paths.first().filter(|_| ask::is_misplaced_option(job))
                    && let Err(advice) = one_path(command, &[job.clone(), path.clone()])
                {
                    mistake = advice.to_string();
                }
                self.require_job(AskedName::new(command, job, None)?, Some(mistake));
                paths
            }
            paths => paths,
        };
        all_different(command, paths)?;
        Ok(paths.to_vec())
    }

    /// `mistake` is the error for a name that is not the whole name of a job.
    pub fn require_job(&mut self, name: AskedName, mistake: Option<String>) {
        self.name = Some(name.of_job(self.filter.one_namespace(), mistake));
    }
}

fn neither_path_nor_job(operand: &Path) -> String {
    format!("{}: no such file or directory, and it is not the whole name of exactly one job", operand.display())
}
