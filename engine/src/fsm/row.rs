//! The rows of the state. What decides statuses, counts and lookups is here as typed values; everything else stays in
//! the log or snapshot, and the row keeps the [`Origin`] of its JSON.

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
    /// In bytes, from the start of the entry's payload or of the snapshot's stream.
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
    /// A job in the same namespace, or empty. Nomad never derives it from the ID (docs/nomad/fsm.md 2.1).
    pub parent_id: Arc<str>,
    /// `service`, `batch`, `system`, `sysbatch`.
    pub kind: Word,
    pub stop: bool,
    /// An instance of a parameterized job.
    pub dispatched: bool,
    /// Whether the periodic block is enabled; `None` without one.
    pub periodic: Option<bool>,
    pub parameterized_block: bool,
    /// `pending`, `running`, `dead`; anything else only in an entry that is refused.
    pub status: Word,
    pub stable: bool,
    pub version: u64,
    /// Since 1.9.
    pub tag: Option<Tag>,
    pub node_pool: Arc<str>,
    /// A digest, because the idempotency token of a dispatch is a secret.
    pub dispatch_token: Digest,
    pub groups: Arc<[TaskGroup]>,
    pub indexes: Indexes,
    /// The last entry that changed the specification.
    pub job_modify_index: Index,
    /// Unix nanoseconds if a stop set it; otherwise the body's.
    pub submit_time: Option<i64>,
    /// The job whose task resources it took over (PreserveResources, since 1.11.0).
    pub resources_from: Option<Arc<Job>>,
    pub origin: Origin,
    /// The defaults that the state machine filled in, as it does for registers and snapshots, not for deployments.
    pub defaults: Option<JobDefaults>,
}

/// The defaults of a job that not all versions fill in (docs/nomad/state-rows.md 7.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct JobDefaults {
    /// Each task gets the identity `default`.
    pub identity: bool,
    /// The groups of a system job get a Count of 1 for 0.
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

    /// Also if the block is disabled.
    pub(crate) fn is_periodic(&self) -> bool {
        self.periodic.is_some()
    }

    pub(crate) fn is_periodic_active(&self) -> bool {
        self.periodic == Some(true) && !self.stop && !self.is_parameterized()
    }

    /// Whether its summary counts children.
    pub fn is_parent(&self) -> bool {
        self.is_parameterized() || self.is_periodic()
    }

    pub fn parent(&self) -> Option<JobKey> {
        (!self.parent_id.is_empty()).then(|| JobKey::new(self.key.namespace.clone(), self.parent_id.clone()))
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
    /// Failed allocations can be replaced: the policy is unlimited or has attempts.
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
    /// Empty in the community edition.
    pub task: Arc<str>,
    pub policy: Digest,
    pub min: i64,
    pub max: i64,
    pub enabled: bool,
    /// In a job's copy these can be the ones that the entry carried.
    pub indexes: Indexes,
    pub origin: Origin,
}

impl Scaling {
    /// Equal but for IDs and indexes.
    pub(crate) fn says_the_same(&self, other: &Scaling) -> bool {
        let settings = |s: &Scaling| (s.min, s.max, s.enabled, s.policy);
        settings(self) == settings(other) && self.has_target_of(other)
    }

    pub(crate) fn has_target_of(&self, other: &Scaling) -> bool {
        self.kind == other.kind && self.job == other.job && self.group == other.group && self.task == other.task
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Sorted by name.
    pub groups: Vec<(Arc<str>, GroupSummary)>,
    /// `None` after a reconcile of a job that is no parent (docs/nomad/fsm.md 2.12).
    pub children: Option<Children>,
    pub indexes: Indexes,
}

impl Summary {
    pub fn group(&self, name: &str) -> Option<&GroupSummary> {
        // The state machine keeps the groups sorted, but a user of the library can give them any order.
        let sorted = self.groups.binary_search_by(|(own, _)| (**own).cmp(name)).ok();
        let position = sorted.or_else(|| self.groups.iter().position(|(own, _)| **own == *name))?;
        self.groups.get(position).map(|(_, group)| group)
    }

    pub(crate) fn group_mut(&mut self, name: &str) -> Option<&mut GroupSummary> {
        self.groups.iter_mut().find(|(n, _)| &**n == name).map(|(_, g)| g)
    }

    /// Adds a group of zeros if it is missing; returns whether it was.
    pub(crate) fn ensure_group(&mut self, name: &Arc<str>) -> bool {
        let place = self.groups.binary_search_by(|(n, _)| n.cmp(name));
        if let Err(at) = place {
            self.groups.insert(at, (name.clone(), GroupSummary::default()));
        }
        place.is_err()
    }
}

impl Children {
    /// `None` if the word is not a job status.
    pub(crate) fn counter_mut(&mut self, status: &Word) -> Option<&mut i64> {
        match status.as_str() {
            "pending" => Some(&mut self.pending),
            "running" => Some(&mut self.running),
            "dead" => Some(&mut self.dead),
            _ => None,
        }
    }

    /// `[pending, running, dead]`.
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
    /// The namespace exactly as the entry has it: an empty one stays empty.
    pub job: JobKey,
    pub kind: Word,
    pub triggered_by: Word,
    pub status: Word,
    pub priority: i64,
    pub node_id: Id,
    pub deployment_id: Id,
    /// If the state machine wrote one; otherwise the body's. So too the next two.
    pub description: Option<Arc<str>>,
    pub job_modify_index: Option<Index>,
    /// Unix nanoseconds.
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
    /// The job as the scheduler saw it; `None` only in rows of old snapshots.
    pub job: Option<AllocJob>,
    pub eval_id: Id,
    pub node_id: Id,
    pub task_group: Arc<str>,
    /// `run`, `stop`, `evict`.
    pub desired_status: Word,
    pub desired_description: Arc<str>,
    pub transition: Transition,
    /// `pending`, `running`, `complete`, `failed`, `lost`, `unknown`.
    pub client_status: Word,
    pub client_description: Arc<str>,
    pub deployment_id: Id,
    pub health: Option<Health>,
    pub previous: Id,
    pub next: Id,
    pub followup_eval: Id,
    pub preempted_by: Id,
    /// Of its job, if a snapshot's restore filled them in.
    pub job_defaults: Option<JobDefaults>,
    /// `AllocStates`.
    pub states: Option<Origin>,
    /// The last client status in `AllocStates` is `unknown`.
    pub disconnected: bool,
    /// The allocation value whose `TaskStates` it has; `None` until a client reports.
    pub task_states: Option<Origin>,
    /// The allocation value whose `NetworkStatus` it has.
    pub network_status: Origin,
    pub indexes: Indexes,
    /// The last change by a server; client updates do not count.
    pub alloc_modify_index: Index,
    /// Unix nanoseconds, by the clock of the server or client that wrote the entry.
    pub modify_time: i64,
    pub origin: Origin,
}

impl Alloc {
    pub fn is_server_terminal(&self) -> bool {
        matches!(self.desired_status.as_str(), "stop" | "evict")
    }

    /// `unknown` is not terminal: the client may come back.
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

    /// Its task group, if that runs CSI plugins or asks for host volumes.
    pub(crate) fn group_with_volumes(&self) -> Option<&TaskGroup> {
        self.job.as_ref()?.groups.iter().find(|group| group.name == self.task_group)
    }
}

/// The copy of the job inside an allocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllocJob {
    /// Ties the allocation to a job summary.
    pub create_index: Index,
    pub version: u64,
    pub origin: Origin,
    pub system: bool,
    pub dead: bool,
    /// The job has no group of the allocation's name: Nomad crashes where it looks for it (docs/nomad/fsm.md 8).
    pub lacks_own_group: bool,
    /// Only the groups that run CSI plugins or ask for host volumes, as few do.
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
    /// Sorted by name.
    pub groups: Vec<(Arc<str>, DeploymentGroup)>,
    /// Unix nanoseconds.
    pub modify_time: i64,
    pub indexes: Indexes,
    pub origin: Origin,
}

impl Deployment {
    pub fn is_terminal(&self) -> bool {
        matches!(self.status.as_str(), "cancelled" | "failed" | "successful")
    }

    /// Not the opposite of terminal: a status that Nomad does not know is neither.
    pub fn is_active(&self) -> bool {
        matches!(self.status.as_str(), "running" | "paused" | "blocked" | "unblocking" | "initializing" | "pending")
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct DeploymentGroup {
    /// Nanoseconds without progress until it fails; 0 for never.
    pub progress_deadline: i64,
    /// `None` if the server took it from its own clock (docs/nomad/state-rows.md 9).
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
    /// Since 1.1.0.
    pub last_drain: Option<LastDrain>,
    /// Unix seconds, but nanoseconds if a plan wrote it (docs/nomad/state-rows.md 5.6).
    pub status_updated_at: i64,
    pub identity_signing_key_id: Arc<str>,
    /// The last ten.
    pub events: Vec<NodeEvent>,
    pub last_missed_heartbeat_index: u64,
    pub last_alloc_update_index: u64,
    pub csi_controllers: Arc<[Arc<Info>]>,
    pub csi_nodes: Arc<[Arc<Info>]>,
    /// Name and, for a dynamic volume, ID; sorted by name.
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
    /// `draining`, `complete`, `canceled`.
    pub status: Word,
    pub accessor_id: Arc<str>,
    pub meta: Option<Origin>,
}

/// Carried by an entry, or made by the state machine: without a timestamp if the server took its own clock's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeEvent {
    Carried { origin: Origin, create_index: Index },
    Made { message: Word, subsystem: Word, timestamp: Option<GoTime>, create_index: Index },
}
