//! What `raftscope doctor --format json` says, as far as the judge reads it.

use std::path::Path;
use std::process::Command;

use jiff::Timestamp;
use serde::Deserialize;

use super::record::JobKey;
use super::timeline::Window;
use crate::seeds::judged_program;

#[derive(Deserialize)]
pub struct Answer {
    pub at: Mark,
    pub problems: Vec<Problem>,
    #[serde(default)]
    pub incidents: Vec<Incident>,
    pub condition: Option<Condition>,
    pub healthy_since: Option<Mark>,
    pub summary: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    Healthy,
    RolledBack,
    Deploying,
    Starting,
    Finished,
    Idle,
    Warning,
    Error,
    Untried,
}

#[derive(Deserialize)]
pub struct Mark {
    pub index: u64,
    /// Every entry of these logs has a time.
    time: Timestamp,
    #[serde(default)]
    pub or_earlier: bool,
}

impl Mark {
    pub fn nanos(&self) -> i64 {
        self.time.as_nanosecond() as i64
    }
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
    pub until: Option<Mark>,
    pub seconds: Option<i64>,
    pub shortfall: Option<Shortfall>,
    #[serde(default)]
    pub stages: Vec<Stage>,
    pub text: String,
    pub evidence: Evidence,
}

/// The fewest allocations that worked, and for how long in all.
#[derive(Deserialize)]
pub struct Shortfall {
    pub working: usize,
    pub wanted: usize,
    pub seconds: i64,
}

#[derive(Deserialize)]
pub struct Stage {
    pub check: String,
    pub until: Option<Mark>,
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
    /// Asks about one job, or about the whole cluster.
    pub fn ask(raft: &Path, index: u64, job: Option<&JobKey>) -> Result<Self, String> {
        let mut command = Command::new(judged_program());
        command.args(["doctor", "--all", "--format", "json", "--until", &index.to_string()]);
        let output = command.args(job.map(JobKey::to_string)).arg(raft).output().unwrap();
        if !matches!(output.status.code(), Some(0 | 1)) {
            return Err(format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr)));
        }
        let answer: Answer = serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())?;
        if answer.at.index == index { Ok(answer) } else { Err(format!("the answer is for entry {}", answer.at.index)) }
    }

    pub fn open_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.open)
    }

    pub fn problems_of(&self, job: &JobKey) -> Vec<&Problem> {
        self.problems.iter().filter(|problem| problem.job().as_ref() == Some(job)).collect()
    }

    pub fn open_problems_of(&self, job: &JobKey) -> Vec<&Problem> {
        self.open_problems().filter(|problem| problem.job().as_ref() == Some(job)).collect()
    }
}

impl Problem {
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }

    pub fn first_check(&self) -> &str {
        self.stages.first().map_or(&self.check, |stage| &stage.check)
    }

    pub fn has_had(&self, check: &str) -> bool {
        self.check == check || self.stages.iter().any(|stage| stage.check == check)
    }

    pub fn span(&self, now: i64) -> Window {
        Window { from: self.since.nanos(), to: self.until.as_ref().map_or(now, Mark::nanos) }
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
