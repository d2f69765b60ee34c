//! `spec --all` writes every job into a folder, and prints the commands that run them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftscope::fsm::table::{TableName, global};
use raftscope::query::questions::spec::{RunnableJob, runnable_jobs, write_jobs};
use raftscope::rows::LogBodies;
use raftscope::run::replaying;
use raftscope::support::shell::quote;
use serde_json::json;

use super::{SpecCommand, SpecFormat};
use crate::cli::args::source::live_past::judge_past;
use crate::cli::args::source::verdict::{self, Verdict};
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

impl SpecCommand {
    pub(super) fn check_all(&self) -> Result<(), CommandError> {
        let mistake = if self.operands.len() > 1 {
            "takes one PATH and no JOB"
        } else if self.hcl || self.format == Some(SpecFormat::Hcl) {
            "writes HCL only where it gives the same job again; leave the format out"
        } else {
            return Ok(());
        };
        Err(CommandError::usage(format!("spec --all {mistake}")))
    }

    pub(super) fn write_all(
        &self,
        folder: &Path,
        source: &EvidenceSource,
        reporter: &Reporter,
    ) -> Result<Verdict, CommandError> {
        let replay = source.start_replay(&self.selection, ReplayRequest::STATE, reporter)?;
        let why_empty = if source.is_cluster() { "the cluster shows no job" } else { "the log is empty" };
        let mut replay = replay.ok_or_else(|| CommandError::out_of_evidence(why_empty))?;
        if source.is_cluster() {
            for job in replay.state().jobs() {
                super::require_specification(&job.key, &replay)?;
            }
        }
        replaying::run(&mut replay, &mut [], reporter)?;
        let always_json = self.json || self.format == Some(SpecFormat::Json);
        let mut jobs = runnable_jobs(replay.state(), &LogBodies::of(&replay.evidence), always_json)?;
        if let Some(namespace) = self.selection.one_namespace() {
            jobs.retain(|runnable| *runnable.job.key.namespace == *namespace);
            if jobs.is_empty() && replay.state().row(TableName::Namespaces, &global(namespace)).is_none() {
                return Err(CommandError::usage(format!("there is no namespace {namespace:?} here")));
            }
        }
        let paths = write_jobs(&jobs, folder)?;
        crate::cli::print_paged(commands(&jobs, &paths).as_bytes())?;
        let noun = if jobs.len() == 1 { "job" } else { "jobs" };
        reporter.note(format!(
            "wrote {} {noun} as of entry {} to {}",
            jobs.len(),
            replay.reached.index,
            folder.display()
        ));
        if jobs.iter().any(|job| job.has_secrets) {
            reporter.note("the files hold arguments, environment variables and the like, with any secrets in them");
        }
        if source.is_cluster() {
            return Ok(judge_past(replay, None, reporter));
        }
        Ok(verdict::needing_tables(replay, &[TableName::Jobs], reporter))
    }
}

/// Returns a shell script that runs the jobs on an empty cluster. It first creates their namespaces and node pools.
fn commands(jobs: &[RunnableJob], paths: &[PathBuf]) -> String {
    let mut prerequisites = BTreeSet::new();
    let mut runs = Vec::new();
    for (RunnableJob { job, is_json, .. }, path) in jobs.iter().zip(paths) {
        if &*job.key.namespace != "default" {
            prerequisites.insert(format!("nomad namespace apply {}\n", quote(&job.key.namespace)));
        }
        if !["", "default", "all"].contains(&&*job.node_pool) {
            let pool = json!({"Name": job.node_pool}).to_string();
            prerequisites.insert(format!("echo {} | nomad node pool apply -json -\n", quote(&pool)));
        }
        let flag = if *is_json { " -json" } else { "" };
        let remark = match job.kind.as_str() {
            _ if job.stop => "  # stays stopped",
            "batch" | "sysbatch" if job.status == "dead" => "  # had finished, and will run again",
            _ => "",
        };
        runs.push(format!("nomad job run -detach{flag} {}{remark}\n", quote(&path.to_string_lossy())));
    }
    prerequisites.into_iter().chain(runs).collect()
}
