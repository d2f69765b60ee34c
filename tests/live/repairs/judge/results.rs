//! What a run writes down about each situation. The verdict follows from these records alone.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::situation::Situation;

const FILE: &str = "situations.json";

#[derive(Serialize, Deserialize)]
pub struct Outcome {
    pub job: String,
    pub namespace: String,
    pub nodes: Vec<String>,
    pub situation: Situation,
    pub rounds: Vec<Round>,
}

/// One diagnosis, and the effect of its repairs.
#[derive(Default, Serialize, Deserialize)]
pub struct Round {
    /// The name of the log or backup in the recording's folder.
    pub evidence: String,
    pub printed: Vec<Repair>,
    pub executions: Vec<Execution>,
    pub before: Observation,
    pub after: Observation,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Repair {
    /// The job or node whose problem has the repair.
    pub object: String,
    pub kind: String,
    pub command: String,
}

#[derive(Serialize, Deserialize)]
pub struct Execution {
    pub command: String,
    /// A command that was still monitoring when the job had settled has no exit code.
    pub exit_code: Option<i32>,
    pub output: String,
}

/// A pool as Nomad's API shows it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Observation {
    /// The keys have the form `job.group`.
    pub groups: BTreeMap<String, GroupCounts>,
    pub deployment: DeploymentState,
    /// The nodes that are under maintenance and ineligible.
    pub maintenance: BTreeSet<String>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct GroupCounts {
    pub wanted: u64,
    pub working: u64,
    /// The working allocations that have the job's current version.
    pub up_to_date: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum DeploymentState {
    /// The current version's deployment has succeeded, or Nomad has none.
    #[default]
    Done,
    Running,
    Unpromoted,
    Paused,
    Failed,
}

impl DeploymentState {
    pub fn is_active(self) -> bool {
        !matches!(self, Self::Done | Self::Failed)
    }

    pub fn awaits_operator(self) -> bool {
        matches!(self, Self::Unpromoted | Self::Paused)
    }
}

pub fn write(dir: &Path, outcomes: &[Outcome]) {
    fs::write(dir.join(FILE), serde_json::to_vec_pretty(outcomes).unwrap()).unwrap();
}

pub fn read(dir: &Path) -> Vec<Outcome> {
    let path = dir.join(FILE);
    serde_json::from_slice(&fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))).unwrap()
}
