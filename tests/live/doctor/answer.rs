//! What `raftscope doctor --format json` says, as far as the judge reads it.

use std::path::Path;
use std::process::Command;

use serde::Deserialize;

use super::record::JobKey;

#[derive(Deserialize)]
pub struct Answer {
    pub at: Mark,
    pub problems: Vec<Problem>,
    #[serde(default)]
    pub incidents: Vec<Incident>,
}

#[derive(Deserialize)]
pub struct Mark {
    pub index: u64,
}

#[derive(Deserialize)]
pub struct Problem {
    pub id: Option<String>,
    pub incident: Option<String>,
    pub check: String,
    pub severity: String,
    pub open: bool,
    pub namespace: Option<String>,
    pub object: String,
    pub object_kind: String,
    pub since: Mark,
    pub text: String,
    pub evidence: Evidence,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Evidence {
    pub allocations: Vec<String>,
    pub deployments: Vec<String>,
}

#[derive(Deserialize)]
pub struct Incident {
    pub id: String,
    pub problems: Vec<String>,
}

impl Answer {
    pub fn ask(raft: &Path, index: u64) -> Result<Self, String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        let output =
            command.args(["doctor", "--format", "json", "--until", &index.to_string()]).arg(raft).output().unwrap();
        if !matches!(output.status.code(), Some(0 | 1)) {
            return Err(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr)));
        }
        let answer: Answer = serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())?;
        if answer.at.index == index { Ok(answer) } else { Err(format!("the answer is for entry {}", answer.at.index)) }
    }

    pub fn open_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.open)
    }

    pub fn open_problems_of(&self, job: &JobKey) -> Vec<&Problem> {
        self.open_problems().filter(|problem| problem.job().as_ref() == Some(job)).collect()
    }
}

impl Problem {
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }

    pub fn job(&self) -> Option<JobKey> {
        let namespace = self.namespace.clone().filter(|_| self.object_kind == "job")?;
        Some(JobKey { namespace, id: self.object.clone() })
    }

    pub fn subject(&self) -> String {
        let name = self.job().map_or_else(|| self.object.clone(), |job| job.to_string());
        format!("{} {name} ({})", self.object_kind, self.check)
    }
}
