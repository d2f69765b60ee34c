//! Defines the rows of the state. A row holds only the values that decide statuses, counts and lookups. Everything else
//! stays in the log or the snapshot, and the row keeps the [`Origin`] from which it can be read.

use std::sync::Arc;

use super::csi::{Info, PluginTask};
use super::id::{Id, Word};
pub use crate::entry::body::alloc::{Health, Transition};
pub use crate::entry::body::snapshot::{Children, GroupSummary};
use crate::entry::content::Digest;
use crate::evidence::time::GoTime;
use crate::types::{Index, JobKey};

/// The position of the msgpack value that a row, or a part of one, was made from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    pub source: Source,
    /// The offset in bytes from the start of the entry's payload, or of the snapshot's stream.
    pub offset: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Source {
    Entry(Index),
    Snapshot(Index),
}

/// CreateIndex and ModifyIndex, which nearly every row has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Indexes {
    pub create: Index,
    pub modify: Index,
}

/// A job, or one version of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Job {
    pub key: JobKey,
    /// The ID of a job in the same namespace, or empty. Nomad never derives it from the job's ID (docs/nomad/fsm.md
    /// 2.1).
    pub parent_id: Arc<str>,
    /// `service`, `batch`, `system` or `sysbatch`.
    pub kind: Word,
    pub stop: bool,
    /// True for a job that was dispatched from a parameterized job.
    pub dispatched: bool,
    /// Whether the periodic block is enabled, or `None` if the job has no such block.
    pub periodic: Option<bool>,
    pub parameterized_block: bool,
    /// `pending`, `running` or `dead`. Any other status occurs only in an entry that is refused.
    pub status: Word,
    pub stable: bool,
    pub version: u64,
    /// Versions can have tags since 1.9.
    pub tag: Option<Tag>,
    pub node_pool: Arc<str>,
    /// A digest, because the idempotency token of a dispatch is a secret.
    pub dispatch_token: Digest,
    pub groups: Arc<[TaskGroup]>,
    pub indexes: Indexes,
    /// The last entry that changed the specification.
    pub job_modify_index: Index,
    /// The time in Unix nanoseconds if a stop has set it. `None` means that the time in the job's body applies.
    pub submit_time: Option<i64>,
    /// The earlier version whose task resources this one took over (PreserveResources, since 1.11.0).
    pub resources_from: Option<Arc<Job>>,
    pub origin: Origin,
    /// The defaults that the state machine filled in. It does so for registrations and snapshots, but not for a job
    /// that a deployment's message carries.
    pub defaults: Option<JobDefaults>,
}

/// The defaults of a job that not all versions fill in (docs/nomad/state-rows.md 7.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct JobDefaults {
    /// Each task gets the identity `default`.
    pub identity: bool,
    /// A group of a system job gets a Count of 1 in place of 0.
    pub system_count: bool,
}

/// Returns true if a job of this type runs on every node that fits it.
#[doc(hidden)]
pub fn is_on_every_node(job_type: &str) -> bool {
    matches!(job_type, "system" | "sysbatch")
}

impl Job {
    pub(crate) fn is_parameterized(&self) -> bool {
        self.parameterized_block && !self.dispatched
    }

    /// Returns true if the job has a periodic block, even a disabled one.
    pub(crate) fn is_periodic(&self) -> bool {
        self.periodic.is_some()
    }

    pub(crate) fn is_periodic_active(&self) -> bool {
        self.periodic == Some(true) && !self.stop && !self.is_parameterized()
    }

    /// Returns true if the job launches children, which its summary counts.
    pub fn is_parent(&self) -> bool {
        self.is_parameterized() || self.is_periodic()
    }

    pub fn parent(&self) -> Option<JobKey> {
        if self.parent_id.is_empty() {
            return None;
        }
        Some(JobKey::new(self.key.namespace.clone(), self.parent_id.clone()))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tag {
    pub name: Arc<str>,
    pub origin: Origin,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskGroup {
    pub name: Arc<str>,
    pub count: i64,
    /// True if failed allocations can be replaced, because the reschedule policy is unlimited or has attempts.
    pub reschedules: bool,
    pub scaling: Option<Arc<Scaling>>,
    pub csi_tasks: Vec<PluginTask>,
    pub host_volumes: Vec<VolumeRequest>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeRequest {
    /// The volume's name on the node.
    pub source: Arc<str>,
    /// An allocation gets the same volume as the one it replaces (since 1.10).
    pub sticky: bool,
}

/// A scaling policy (docs/nomad/state-rows.md 6.2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scaling {
    pub id: Arc<str>,
    pub kind: Arc<str>,
    pub job: JobKey,
    pub group: Arc<str>,
    /// The task is always empty in the community edition.
    pub task: Arc<str>,
    pub policy: Digest,
    pub min: i64,
    pub max: i64,
    pub enabled: bool,
    /// In a job's copy of the policy, these can still be the indexes that the entry carried.
    pub indexes: Indexes,
    pub origin: Origin,
}

impl Scaling {
    /// Returns true if two policies are equal apart from their IDs and indexes.
    pub(crate) fn has_same_settings(&self, other: &Scaling) -> bool {
        let settings = |scaling: &Scaling| (scaling.min, scaling.max, scaling.enabled, scaling.policy);
        settings(self) == settings(other) && self.has_target_of(other)
    }

    pub(crate) fn has_target_of(&self, other: &Scaling) -> bool {
        self.kind == other.kind && self.job == other.job && self.group == other.group && self.task == other.task
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The counts of each task group, sorted by the group's name.
    pub groups: Vec<(Arc<str>, GroupSummary)>,
    /// This is `None` after a reconcile, unless the job is a parent (docs/nomad/fsm.md 2.12).
    pub children: Option<Children>,
    pub indexes: Indexes,
}

impl Summary {
    pub fn group(&self, name: &str) -> Option<&GroupSummary> {
        // The state machine keeps the groups sorted, but a user of the library can give them any order.
        let position = match self.groups.binary_search_by(|(group_name, _)| (**group_name).cmp(name)) {
            Ok(position) => position,
            Err(_) => self.groups.iter().position(|(group_name, _)| **group_name == *name)?,
        };
        self.groups.get(position).map(|(_, group)| group)
    }

    pub(crate) fn group_mut(&mut self, name: &str) -> Option<&mut GroupSummary> {
        self.groups.iter_mut().find(|(group_name, _)| &**group_name == name).map(|(_, group)| group)
    }

    /// Adds a group with counts of zero unless it exists. Returns true if it was added.
    pub(crate) fn ensure_group(&mut self, name: &Arc<str>) -> bool {
        let position = self.groups.binary_search_by(|(group_name, _)| group_name.cmp(name));
        if let Err(at) = position {
            self.groups.insert(at, (name.clone(), GroupSummary::default()));
        }
        position.is_err()
    }
}

impl Children {
    /// Returns the counter for a status, or `None` if the word is not a job's status.
    pub(crate) fn counter_mut(&mut self, status: &Word) -> Option<&mut i64> {
        match status.as_str() {
            "pending" => Some(&mut self.pending),
            "running" => Some(&mut self.running),
            "dead" => Some(&mut self.dead),
            _ => None,
        }
    }

    /// Returns `[pending, running, dead]`.
    pub fn as_array(self) -> [i64; 3] {
        [self.pending, self.running, self.dead]
    }
}

impl Default for GroupSummary {
    fn default() -> Self {
        GroupSummary { queued: Some(0), complete: 0, failed: 0, running: 0, starting: 0, lost: 0, unknown: 0 }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Eval {
    pub id: Id,
    /// The job's key has the namespace exactly as the entry has it, so an empty one stays empty.
    pub job: JobKey,
    pub kind: Word,
    pub triggered_by: Word,
    pub status: Word,
    pub priority: i64,
    pub node_id: Id,
    pub deployment_id: Id,
    /// The description, if the state machine wrote one. `None` means that the one in the evaluation's body applies.
    pub description: Option<Arc<str>>,
    /// The JobModifyIndex, if the state machine set it. `None` means that the one in the body applies.
    pub job_modify_index: Option<Index>,
    /// The time in Unix nanoseconds, if the state machine set it. `None` means that the one in the body applies.
    pub modify_time: Option<i64>,
    pub indexes: Indexes,
    pub origin: Origin,
}

impl Eval {
    pub fn is_terminal(&self) -> bool {
        matches!(self.status.as_str(), "complete" | "failed" | "canceled")
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Alloc {
    pub id: Id,
    pub job_key: JobKey,
    /// The job as the scheduler saw it. It is `None` only in the rows of old snapshots.
    pub job: Option<AllocJob>,
    pub eval_id: Id,
    pub node_id: Id,
    pub task_group: Arc<str>,
    /// `run`, `stop` or `evict`.
    pub desired_status: Word,
    pub desired_description: Arc<str>,
    pub transition: Transition,
    /// `pending`, `running`, `complete`, `failed`, `lost` or `unknown`.
    pub client_status: Word,
    pub client_description: Arc<str>,
    pub deployment_id: Id,
    pub health: Option<Health>,
    pub previous: Id,
    pub next: Id,
    pub followup_eval: Id,
    pub preempted_by: Id,
    /// The defaults of the allocation's job, if they were filled in when a snapshot was restored.
    pub job_defaults: Option<JobDefaults>,
    /// The origin of the list `AllocStates`.
    pub states: Option<Origin>,
    /// True if the last client status in `AllocStates` is `unknown`.
    pub disconnected: bool,
    /// The origin of the allocation body that has the current `TaskStates`. It is `None` until a client reports.
    pub task_states: Option<Origin>,
    /// The origin of the allocation body that has the current `NetworkStatus`.
    pub network_status: Origin,
    pub indexes: Indexes,
    /// The index of the last change by a server. Client updates do not count.
    pub alloc_modify_index: Index,
    /// The time in Unix nanoseconds, by the clock of the server or client that wrote the entry.
    pub modify_time: i64,
    pub origin: Origin,
}

impl Alloc {
    pub fn is_server_terminal(&self) -> bool {
        matches!(self.desired_status.as_str(), "stop" | "evict")
    }

    /// Returns true if the allocation has ended on its client. `unknown` does not count, because the client may come
    /// back.
    pub fn is_client_terminal(&self) -> bool {
        Alloc::is_terminal_client_status(self.client_status.as_str())
    }

    #[doc(hidden)]
    pub fn is_terminal_client_status(status: &str) -> bool {
        matches!(status, "complete" | "failed" | "lost")
    }

    pub fn is_terminal(&self) -> bool {
        self.is_server_terminal() || self.is_client_terminal()
    }

    /// Returns the allocation's task group, but only if that group runs CSI plugins or asks for host volumes.
    pub(crate) fn group_with_volumes(&self) -> Option<&TaskGroup> {
        self.job.as_ref()?.groups.iter().find(|group| group.name == self.task_group)
    }
}

/// The copy of the job inside an allocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllocJob {
    /// The allocation is counted only in a summary that has this CreateIndex.
    pub create_index: Index,
    pub version: u64,
    pub origin: Origin,
    /// True if the job's type is `system`.
    pub system: bool,
    /// True if this copy of the job has the status `dead`.
    pub dead: bool,
    /// True if the job lacks the allocation's group. Nomad crashes when it looks for that group (docs/nomad/fsm.md 8).
    pub lacks_own_group: bool,
    /// Only the few groups that run CSI plugins or ask for host volumes are kept.
    pub groups: Vec<TaskGroup>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Deployment {
    pub id: Id,
    pub job: JobKey,
    pub job_version: u64,
    pub job_create_index: u64,
    pub job_modify_index: u64,
    pub job_spec_modify_index: u64,
    pub status: Word,
    pub description: Arc<str>,
    /// The groups are sorted by name.
    pub groups: Vec<(Arc<str>, DeploymentGroup)>,
    /// The time in Unix nanoseconds.
    pub modify_time: i64,
    pub indexes: Indexes,
    pub origin: Origin,
}

impl Deployment {
    pub fn is_terminal(&self) -> bool {
        matches!(self.status.as_str(), "cancelled" | "failed" | "successful")
    }

    /// Returns true if the deployment has not ended. A status that Nomad does not know is neither active nor terminal.
    pub fn is_active(&self) -> bool {
        matches!(self.status.as_str(), "running" | "paused" | "blocked" | "unblocking" | "initializing" | "pending")
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct DeploymentGroup {
    /// The nanoseconds without progress after which the deployment fails, or 0 if there is no limit.
    pub progress_deadline: i64,
    /// The current deadline, or `None` if the server took it from its own clock (docs/nomad/state-rows.md 9).
    pub require_progress_by: Option<GoTime>,
    pub promoted: bool,
    /// `None` prints as null, an empty list as `[]`.
    pub placed_canaries: Option<Vec<Id>>,
    pub desired_canaries: i64,
    pub placed: i64,
    pub healthy: i64,
    pub unhealthy: i64,
    pub origin: Origin,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    pub id: Id,
    pub node_pool: Arc<str>,
    pub status: Word,
    /// `eligible` or `ineligible`.
    pub eligibility: Word,
    pub drain: Option<Drain>,
    /// Nomad keeps the last drain since 1.1.0.
    pub last_drain: Option<LastDrain>,
    /// The time in Unix seconds, but in nanoseconds if a plan wrote it (docs/nomad/state-rows.md 5.6).
    pub status_updated_at: i64,
    pub identity_signing_key_id: Arc<str>,
    /// The last ten events, oldest first.
    pub events: Vec<NodeEvent>,
    pub last_missed_heartbeat_index: u64,
    pub last_alloc_update_index: u64,
    pub csi_controllers: Arc<[Arc<Info>]>,
    pub csi_nodes: Arc<[Arc<Info>]>,
    /// The name and the ID of each host volume, sorted by name. Only a dynamic volume has an ID.
    pub host_volumes: Arc<[(Arc<str>, Arc<str>)]>,
    pub indexes: Indexes,
    pub origin: Origin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drain {
    pub started_at: GoTime,
    pub origin: Origin,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastDrain {
    pub started_at: GoTime,
    pub updated_at: GoTime,
    /// `draining`, `complete` or `canceled`.
    pub status: Word,
    pub accessor_id: Arc<str>,
    pub meta: Option<Origin>,
}

/// An event that an entry carried, or that the state machine made. The latter has no timestamp if the server took the
/// time from its own clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvent {
    Carried { origin: Origin, create_index: Index },
    Made { message: Word, subsystem: Word, timestamp: Option<GoTime>, create_index: Index },
}
