//! What the API showed during a run. The rows keep Nomad's own field names.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::tasks::TaskState;

/// Times and durations are in nanoseconds, as in the API.
pub const SECOND: i64 = 1_000_000_000;

#[derive(Serialize, Deserialize)]
pub struct Record {
    /// No fault is aimed at these jobs, and they run only on the server's own node.
    pub controls: Vec<JobKey>,
    /// What the test did, for whoever reads a failed run. The judge ignores it.
    pub acts: Vec<String>,
    pub samples: Vec<Sample>,
}

impl Record {
    pub fn write(&self, dir: &Path) {
        fs::write(dir.join("api.json"), serde_json::to_vec(self).unwrap()).unwrap();
    }

    pub fn read(dir: &Path) -> Self {
        let path = dir.join("api.json");
        serde_json::from_slice(&fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))).unwrap()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobKey {
    pub namespace: String,
    pub id: String,
}

impl fmt::Display for JobKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.id)
    }
}

/// The cluster right after one write of the clock variable.
#[derive(Default, Serialize, Deserialize)]
pub struct Sample {
    pub index: u64,
    pub time: i64,
    /// When the last table had been read. An inexact sample shows states between `time` and this.
    pub read_until: i64,
    /// No table had changed after `index` when it was read.
    pub is_exact: bool,
    pub is_scheduler_paused: bool,
    pub jobs: Vec<Job>,
    pub allocations: Vec<Allocation>,
    pub nodes: Vec<Node>,
    pub deployments: Vec<Deployment>,
    /// Without those that are complete.
    pub evaluations: Vec<Evaluation>,
    pub services: Vec<Registration>,
}

impl Sample {
    /// The latest time whose state the sample can show.
    pub fn last_time(&self) -> i64 {
        if self.is_exact { self.time } else { self.read_until }
    }

    pub fn job(&self, key: &JobKey) -> Option<&Job> {
        self.jobs.iter().find(|job| job.is(&key.namespace, &key.id))
    }

    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    /// The job and its children.
    pub fn family(&self, key: &JobKey) -> Vec<&Job> {
        self.jobs
            .iter()
            .filter(|job| job.namespace == key.namespace && [&job.id, &job.parent].contains(&&key.id))
            .collect()
    }

    pub fn allocations_of<'s>(&'s self, job: &'s Job) -> impl Iterator<Item = &'s Allocation> {
        self.allocations.iter().filter(|allocation| job.is(&allocation.namespace, &allocation.job))
    }

    pub fn has_evaluation(&self, job: &Job, status: &str) -> bool {
        self.evaluations.iter().any(|row| job.is(&row.namespace, &row.job) && row.status == status)
    }

    /// The newest deployment of the job's current version.
    pub fn deployment_of(&self, job: &Job) -> Option<&Deployment> {
        let is_current = |row: &&Deployment| {
            job.is(&row.namespace, &row.job)
                && row.job_create_index == job.create_index
                && row.job_version == job.version
        };
        self.deployments.iter().filter(is_current).max_by_key(|row| row.create_index)
    }

    /// The nodes on which a system job should run.
    pub fn nodes_for<'s>(&'s self, job: &'s Job) -> impl Iterator<Item = &'s Node> {
        self.nodes.iter().filter(|node| node.is_ready() && node.is_eligible() && job.allows(node))
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Job {
    #[serde(rename = "ID")]
    pub id: String,
    pub namespace: String,
    #[serde(rename = "ParentID")]
    pub parent: String,
    #[serde(rename = "Type")]
    pub kind: String,
    pub status: String,
    pub stop: bool,
    pub version: u64,
    pub submit_time: i64,
    pub create_index: u64,
    pub job_modify_index: u64,
    pub periodic: Option<Periodic>,
    pub datacenters: Vec<String>,
    pub node_pool: String,
    pub constraints: Vec<Constraint>,
    pub task_groups: Vec<Group>,
    pub job_summary: Summary,
}

impl Job {
    pub fn is(&self, namespace: &str, id: &str) -> bool {
        self.namespace == namespace && self.id == id
    }

    pub fn is_idle(&self) -> bool {
        self.stop || self.task_groups.iter().all(|group| group.count == 0)
    }

    /// A parent stands for its children.
    pub fn family_key(&self) -> JobKey {
        let id = if self.parent.is_empty() { &self.id } else { &self.parent };
        JobKey { namespace: self.namespace.clone(), id: id.clone() }
    }

    /// Knows only the constraints that the test's own jobs use.
    pub fn allows(&self, node: &Node) -> bool {
        let holds = |constraint: &Constraint| match constraint.l_target.strip_prefix("${meta.") {
            Some(key) => node.meta.get(key.trim_end_matches('}')) == Some(&constraint.r_target),
            None if constraint.l_target == "${node.class}" => node.node_class == constraint.r_target,
            None => panic!("unknown constraint on {}", constraint.l_target),
        };
        self.datacenters.iter().any(|name| name == "*" || *name == node.datacenter)
            && (self.node_pool == "all" || self.node_pool == node.node_pool)
            && self.constraints.iter().all(holds)
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Periodic {
    pub prohibit_overlap: bool,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Constraint {
    pub l_target: String,
    pub r_target: String,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Group {
    pub name: String,
    pub count: usize,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Summary {
    pub summary: BTreeMap<String, Tally>,
    pub children: Tally,
}

/// The allocations of a group, or the children of a job.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Tally {
    /// Only in the summary of a group.
    pub unknown: Option<i64>,
    #[serde(alias = "Starting")]
    pub pending: i64,
    pub running: i64,
    /// Only for children. It includes those that were collected.
    pub dead: Option<i64>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Allocation {
    #[serde(rename = "ID")]
    pub id: String,
    pub name: String,
    pub namespace: String,
    #[serde(rename = "JobID")]
    pub job: String,
    pub job_version: u64,
    pub task_group: String,
    #[serde(rename = "NodeID")]
    pub node: String,
    pub client_status: String,
    pub desired_status: String,
    pub client_description: String,
    pub desired_description: String,
    pub next_allocation: String,
    #[serde(rename = "FollowupEvalID")]
    pub followup_evaluation: String,
    pub deployment_status: Health,
    pub create_index: u64,
    pub create_time: i64,
    pub modify_index: u64,
    /// When the server last changed the allocation, or heard of a change.
    pub modify_time: i64,
    pub task_states: BTreeMap<String, TaskState>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Health {
    pub healthy: Option<bool>,
    pub canary: bool,
}

impl Allocation {
    pub fn has_ended(&self) -> bool {
        ["complete", "failed", "lost"].contains(&self.client_status.as_str())
    }

    pub fn is_live(&self) -> bool {
        self.desired_status == "run" && !self.has_ended()
    }

    /// Nomad also calls an allocation running if only its prestart task or sidecar runs.
    pub fn is_running(&self) -> bool {
        self.client_status == "running" && self.desired_status == "run"
    }

    /// None of the test's jobs has a poststop task, which would be pending all the time.
    pub fn is_working(&self) -> bool {
        self.is_running() && self.task_states.values().all(|task| task.state != "pending")
    }

    /// Whether its client has acted on a failed check. The API does not show for how long its running task did not work.
    pub fn has_failed_check(&self) -> bool {
        let mut events = self.task_states.values().flat_map(|task| &task.events);
        let has_missed_deadline = self.deployment_status.healthy == Some(false)
            && self.task_states.values().all(|task| task.failures().is_empty());
        has_missed_deadline || events.any(|event| event.display_message.starts_with("healthcheck"))
    }

    pub fn failed_at(&self, time: i64) -> bool {
        self.task_states.values().any(|task| task.failures().contains(&time))
    }

    /// Whether the allocation has failed for good, or one of its tasks waits to be restarted after a failure.
    pub fn is_down_after_failure(&self, sample: &Sample) -> bool {
        let waits =
            |task: &TaskState| task.failures().last().is_some_and(|last| task.first_start_after(*last).is_none());
        self.is_failed_and_unreplaced(sample) || (self.is_live() && self.task_states.values().any(waits))
    }

    pub fn is_failed_and_unreplaced(&self, sample: &Sample) -> bool {
        self.client_status == "failed" && (self.next_allocation.is_empty() || self.has_outlived_replacements(sample))
    }

    /// Nomad keeps the link to a replacement that it stops when the original returns from a disconnect.
    fn has_outlived_replacements(&self, sample: &Sample) -> bool {
        let namesakes =
            sample.allocations.iter().filter(|row| row.namespace == self.namespace && row.name == self.name);
        let later: Vec<_> = namesakes.filter(|row| row.create_index > self.create_index).collect();
        if later.is_empty() {
            return self.task_states.values().flat_map(|task| &task.events).any(|event| event.kind == "Reconnected");
        }
        later.iter().all(|row| row.desired_description.contains("disconnected client reconnect"))
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Node {
    #[serde(rename = "ID")]
    pub id: String,
    pub name: String,
    pub status: String,
    pub scheduling_eligibility: String,
    pub datacenter: String,
    pub node_class: String,
    pub node_pool: String,
    pub meta: BTreeMap<String, String>,
    pub events: Vec<NodeEvent>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct NodeEvent {
    pub message: String,
    pub timestamp: String,
}

impl Node {
    pub fn is_ready(&self) -> bool {
        self.status == "ready"
    }

    pub fn is_eligible(&self) -> bool {
        self.scheduling_eligibility == "eligible"
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Deployment {
    #[serde(rename = "ID")]
    pub id: String,
    pub namespace: String,
    #[serde(rename = "JobID")]
    pub job: String,
    pub job_version: u64,
    pub job_create_index: u64,
    pub create_index: u64,
    pub create_time: i64,
    pub modify_time: i64,
    pub status: String,
    pub status_description: String,
    pub task_groups: BTreeMap<String, DeployedGroup>,
}

impl Deployment {
    pub fn is_active(&self) -> bool {
        !["successful", "failed", "cancelled"].contains(&self.status.as_str())
    }

    pub fn was_reverted(&self) -> bool {
        self.status_description.contains(" - rolling back to ")
    }

    pub fn unhealthy_group(&self) -> Option<(&String, &DeployedGroup)> {
        self.task_groups.iter().find(|(_, group)| group.healthy_allocs < group.wanted())
    }

    pub fn healthy(&self) -> usize {
        self.task_groups.values().map(|group| group.healthy_allocs).sum()
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct DeployedGroup {
    pub desired_canaries: usize,
    pub desired_total: usize,
    pub promoted: bool,
    pub placed_allocs: usize,
    pub healthy_allocs: usize,
}

impl DeployedGroup {
    pub fn wanted(&self) -> usize {
        if self.desired_canaries > 0 && !self.promoted { self.desired_canaries } else { self.desired_total }
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Evaluation {
    pub namespace: String,
    #[serde(rename = "JobID")]
    pub job: String,
    pub status: String,
    pub triggered_by: String,
    pub create_time: i64,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Registration {
    pub service_name: String,
    pub namespace: String,
    #[serde(rename = "JobID")]
    pub job: String,
    #[serde(rename = "AllocID")]
    pub allocation: String,
}
