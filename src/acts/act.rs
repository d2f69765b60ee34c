//! An act: what happened, to which object, by which sender. Ledgers store these types, so the names of
//! their variants and fields must stay, and a new field needs a default.

use serde::{Deserialize, Serialize};

use super::hidden_values::RepeatedValue;
use super::job_changes::JobChange;
use super::node_changes::NodeChange;
use super::node_facts::NodeFacts;
use super::object::{ClusterObject, ObjectKind};
use super::object_changes::ObjectChange;
use super::placement::UnplacedGroup;
use super::released::ReleasedEvent;
use super::senders::Sender;
use super::storage::{ClaimState, PluginHealth, PluginRole};
use super::tasks::RestartReason;
use super::trouble::{FailedTask, TaskEventFacts, Trouble};
use super::{ActSummary, ObjectRef};
use crate::fsm::id::{Id, Word};
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey, Term};

#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    pub(crate) at: Stamp,
    pub(crate) sender: Sender,
    pub(crate) action: Action,
    pub(crate) effect: Effect,
    pub(crate) standing: ActStanding,
    /// Other things whose history includes it.
    pub(crate) related: Vec<ObjectRef>,
    /// The facts about the node, if the act is a request about a node that the evidence has.
    pub(crate) node: Option<Box<NodeFacts>>,
    /// The hidden values that this update of a job has in common with earlier updates.
    pub(crate) repeated_values: Vec<RepeatedValue>,
}

/// Who has to ask for an event to see it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// Everybody: a person or a tool did it, or the servers of the cluster changed.
    #[default]
    Cluster,
    /// Somebody who looks at one job: a launch, the end of a deployment.
    Job,
    /// Somebody who looks at one allocation, evaluation, deployment or node.
    Object,
}

/// Whether an act is part of the cluster's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActStanding {
    Current,
    /// A later leader may have overwritten its entry.
    Unproven,
    /// The cluster was rebuilt from an earlier backup, and reused the index.
    Undone,
    /// The cluster reused the index for an unknown reason.
    Replaced,
}

/// When an act happened.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Stamp {
    pub index: Index,
    /// 0 if the entry is not in the log.
    pub term: Term,
    pub time: Option<EntryTime>,
}

/// What the evidence says about the outcome of an act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Effect {
    Applied,
    Nothing,
    /// The outcome depends on a state that is not in the evidence.
    Unknown,
    /// Only a snapshot shows the act; its entry is older than the log.
    BeforeLog,
    /// Only a snapshot shows the act; its entry is in a gap of the log.
    InGap,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Cluster(ClusterAction),
    Job(JobTarget, JobAction),
    Alloc(JobPart, AllocAction),
    Eval(JobPart, EvalAction),
    Deployment(JobPart, DeploymentAction),
    Node(NodeTarget, NodeAction),
    Object(ClusterObject, ObjectAction),
    Refused(RefusedRequest),
    Summary(JobKey, ActSummary),
    Released(ReleasedEvent),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct JobTarget {
    pub key: JobKey,
    pub parent: Option<JobKey>,
}

/// An allocation, evaluation or deployment, with its job if that is known.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct JobPart {
    pub id: Id,
    pub job: Option<JobKey>,
}

impl JobPart {
    pub fn of(id: &Id, job: &JobKey) -> Self {
        JobPart { id: id.clone(), job: Some(job.clone()) }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeTarget {
    pub id: Id,
    /// The short ID if the name is unknown.
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RefusedRequest {
    pub error: String,
    pub job: Option<JobKey>,
    pub object: Option<ClusterObject>,
    pub is_by_user: bool,
    /// A scaling that carried an outdated copy of its job.
    pub is_stale_scaling: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClusterAction {
    Elected,
    /// The addresses of all servers.
    Servers(Vec<String>),
    ServersChanged {
        added: Vec<String>,
        removed: Vec<String>,
    },
    Recovered(Vec<String>),
    Restored {
        backup: Option<Index>,
        undone: Vec<Undone>,
    },
    /// The state before or after a restore is not in the evidence.
    RestoreUnexplained,
    /// After an election in the gap, the cluster may have discarded the last entries before it.
    Missing {
        first: Index,
        spans_election: bool,
    },
    Reconciled,
    EvalsDeleted,
}

/// A job, node or object that a restore changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Undone {
    pub what: UndoneItem,
    pub how: Rollback,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum UndoneItem {
    Job(JobKey),
    Object(ClusterObject),
    Node(NodeTarget),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rollback {
    BroughtBack,
    Removed,
    RolledBack,
}

/// What a restore did to a node, allocation, evaluation or deployment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StatusRollback {
    pub how: Rollback,
    /// The status in the backup; for an allocation, its client status. `None` if the restore removed the object.
    pub status: Option<Word>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct GroupCount {
    pub name: String,
    pub count: i64,
}

/// `None` if the earlier version is not in the evidence.
pub(crate) type Changes<C> = Option<Vec<C>>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobAction {
    Registered(Vec<GroupCount>),
    /// Nothing shows whether the job existed before.
    RegisteredOrUpdated(Vec<GroupCount>),
    Changed(JobEdit, Changes<JobChange>),
    /// The earlier counts are unknown.
    ScaledTo(Vec<GroupCount>),
    /// What the sender of a scaling says about it, in an entry of its own.
    ScalingEvent(ScalingReport),
    Resubmitted,
    Evaluated,
    Launched,
    LaunchForced,
    /// The leader launched it so many seconds after the schedule was last due.
    LaunchedLate {
        seconds: i64,
    },
    Dispatched,
    /// An allocation of a periodic or dispatched job ended. `nanos` is how long it ran.
    RunEnded {
        ending: RunEnding,
        nanos: Option<i64>,
        /// What stopped a run that was killed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cause: Option<StopCause>,
    },
    Stopped,
    Purged,
    Collected,
    Stability {
        version: u64,
        is_stable: bool,
    },
    /// Without a version, the latest one.
    Tagged {
        version: Option<u64>,
        name: String,
    },
    Untagged(String),
    Restored {
        how: Rollback,
        version: Option<u64>,
    },
    /// A version in a snapshot.
    Version {
        number: u64,
        made_by: VersionSource,
        changes: Changes<JobChange>,
        tag: Option<String>,
    },
    /// The node is `None` if the evidence has neither the allocations' placement nor their rows.
    LostAllocs {
        node: Option<NodeTarget>,
        how: NodeLoss,
        allocs: Vec<Id>,
        /// It is a system job, so no other node makes up for them.
        is_absent: bool,
    },
    /// A system job got an allocation on a node from which it was absent.
    BackOnNode {
        node: NodeTarget,
        alloc: Id,
    },
}

/// What happened to the node of an allocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeLoss {
    Drained,
    /// It is down or was purged.
    Down,
    Disconnected,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ScalingReport {
    pub group: String,
    /// `None` if the sender only reports something.
    pub count: Option<i64>,
    /// `None` also for the fixed text of `nomad job scale`.
    pub message: Option<String>,
    pub is_error: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunEnding {
    Succeeded,
    /// The client reported no exit.
    Completed,
    Failed(Option<TaskTrouble>),
    /// It exceeded `max_run_duration`.
    TimedOut,
    /// The client killed it before its work was done.
    Stopped,
    Lost,
}

/// Why the servers told an allocation to stop.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StopCause {
    Drain(NodeTarget),
    /// Somebody stopped this one allocation.
    Request,
    /// A drain or a request moved the allocation; the evidence does not show which.
    Migration,
    JobStop,
    /// The job was updated, scaled or stopped; the evidence does not show which.
    JobChange,
    /// The scheduler made room for this other allocation.
    Preemption(Id),
    LostNode,
}

/// A client's decision to start a task again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskRestart {
    pub task: String,
    /// `None` if the event with the reason has dropped out of the client's list.
    pub reason: Option<RestartReason>,
    /// The failure behind a crash or a failed check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Trouble>,
    /// A write, shortly before a template's restart, of a variable that the template reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<VariableWrite>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct VariableWrite {
    pub path: String,
    /// The name of the sender, if the entry has one.
    pub by: Option<String>,
    pub index: u64,
    pub is_deletion: bool,
}

/// What a client says about a task. The message is `None` if the job, and so its secrets, are unknown.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskMessage {
    pub task: String,
    pub message: Option<String>,
}

/// A task failed, or waits for a template.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskTrouble {
    pub task: String,
    pub what: Trouble,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobEdit {
    Updated,
    Scaled,
    Stopped,
    Started,
    Reverted { to: u64 },
    RevertedByScaling { to: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum VersionSource {
    Submission,
    Stop,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AllocAction {
    Placed {
        name: String,
        node: String,
        trigger: Option<Word>,
        replaces: Id,
    },
    Stopped,
    Rescheduled,
    Restarted,
    ToldToStop {
        reason: String,
    },
    Replaced {
        by: Id,
    },
    Status {
        status: Word,
        failure: Option<FailedTask>,
    },
    /// The allocation has this status, and its earlier status is unknown.
    Reported {
        status: Word,
        failure: Option<FailedTask>,
    },
    Health {
        is_healthy: bool,
    },
    TaskTrouble(TaskTrouble),
    /// It exceeded `max_run_duration`.
    TimedOut,
    /// An allocation of a batch job without a parent ended. `nanos` is how long it ran.
    Ended {
        ending: RunEnding,
        nanos: Option<i64>,
        cause: Option<StopCause>,
    },
    TaskRestart(TaskRestart),
    /// The client began to stop a task that had not ended.
    TaskKill(TaskMessage),
    /// The client's reason for calling the allocation unhealthy.
    Unhealthy(TaskMessage),
    TaskEvent {
        task: String,
        event: TaskEventFacts,
    },
    Collected,
    Purged,
    Restored(StatusRollback),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct EvalAction {
    /// Set for a new evaluation.
    pub trigger: Option<Word>,
    pub status: Word,
    pub unplaced: Vec<UnplacedGroup>,
    /// Why it failed, in the scheduler's words.
    pub error: Option<String>,
    /// Set if a restore changed the evaluation. The other fields are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<StatusRollback>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DeploymentAction {
    Started { version: u64 },
    Ended { status: Word, description: String },
    Paused,
    Resumed,
    MarkedFailed,
    Promoted,
    AutoPromoted,
    Health { healthy: usize, unhealthy: usize },
    Reverted { to: u64 },
    Restored(StatusRollback),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeAction {
    Joined,
    Rejoined {
        changes: Vec<NodeChange>,
        /// It is ready, after it was down or disconnected.
        is_back: bool,
    },
    /// One of those two.
    Registered,
    Status(Word),
    /// It is ready, after it was down or disconnected.
    Back,
    DrainStarted {
        message: Option<String>,
    },
    DrainDisabled {
        is_eligible: bool,
        message: Option<String>,
    },
    DrainFinished,
    Eligibility(Word),
    /// The leader made it ineligible, after rejecting too many plans for it.
    PlansRejected,
    Purged,
    Collected,
    Restored(StatusRollback),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ObjectAction {
    Created,
    /// A token or role was created, and grants these.
    CreatedWith(Grants),
    /// A node registered in a pool that did not exist.
    CreatedForNode(NodeTarget),
    Changed(Changes<ObjectChange>),
    /// One of those two.
    Written,
    Deleted,
    DeletedWithNode,
    /// The leader deleted a token that had expired.
    Expired,
    /// A write or deletion that had no effect, with the reason if it is known.
    Unchanged(Option<String>),
    /// The servers copied the action from the authoritative region.
    Replicated(Box<ObjectAction>),
    Locked {
        is_new: bool,
    },
    Unlocked,
    LoggedIn,
    Rotated {
        is_full: bool,
        is_prepublished: bool,
    },
    /// The activation of the key `by` made this one `inactive` or `rekeying`.
    Superseded {
        by: String,
        state: Word,
    },
    /// With the paths of the variables that are still encrypted with the key.
    KeyRemoved {
        unreadable: Vec<String>,
    },
    Serving {
        alloc: JobPart,
        address: String,
    },
    NotServing {
        alloc: JobPart,
    },
    Claimed {
        alloc: JobPart,
        is_release: bool,
        #[serde(default)]
        node: Option<NodeTarget>,
    },
    /// A step between the two. The leader writes it again each time that it retries the next step.
    Releasing {
        alloc: JobPart,
        node: Option<NodeTarget>,
        state: ClaimState,
    },
    /// A node reports another health of a CSI plugin.
    PluginReported {
        node: NodeTarget,
        role: PluginRole,
        health: PluginHealth,
    },
    Restored(Rollback),
}

/// The names of policies and roles.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grants {
    pub policies: Vec<String>,
    pub roles: Vec<String>,
}

impl Act {
    pub(crate) fn new(at: Stamp, sender: Sender, action: Action) -> Self {
        Act {
            at,
            sender,
            action,
            effect: Effect::Applied,
            standing: ActStanding::Current,
            related: Vec::new(),
            node: None,
            repeated_values: Vec::new(),
        }
    }

    pub fn index(&self) -> Index {
        self.at.index
    }

    pub fn standing(&self) -> ActStanding {
        self.standing
    }

    /// Empty for what has no namespace.
    pub fn namespace(&self) -> String {
        self.target().namespace
    }

    /// The ID of a streamed act depends on this, so an act keeps its scope from release to release.
    pub fn scope(&self) -> Scope {
        use {AllocAction as A, DeploymentAction as D, JobAction as J, NodeAction as N, ObjectAction as O};
        match &self.action {
            // The blocked evaluation repeats the reasons of the completed one, but outlives it in a snapshot.
            Action::Eval(_, eval)
                if !eval.unplaced.is_empty() && (eval.status == "complete" || self.effect == Effect::BeforeLog) =>
            {
                Scope::Job
            }
            Action::Released(event) => event.scope,
            Action::Summary(_, ActSummary::Restarted(_)) => Scope::Cluster,
            // Such an event adds nothing to the scaling before it.
            Action::Job(_, J::ScalingEvent(ScalingReport { message: None, is_error: false, .. })) => Scope::Object,
            // The request has an act of its own.
            Action::Alloc(_, A::TaskRestart(TaskRestart { reason: Some(RestartReason::Request), .. })) => Scope::Object,
            Action::Summary(_, ActSummary::Shortfall(_))
            | Action::Job(_, J::LaunchedLate { .. })
            | Action::Job(_, J::Launched | J::LaunchForced | J::RunEnded { .. } | J::ScalingEvent(_))
            | Action::Job(_, J::Collected | J::Restored { .. } | J::LostAllocs { .. } | J::BackOnNode { .. })
            | Action::Alloc(_, A::TaskTrouble(_) | A::TimedOut | A::Ended { .. })
            | Action::Alloc(_, A::TaskRestart(_) | A::Unhealthy(_))
            | Action::Deployment(_, D::Ended { .. } | D::AutoPromoted)
            | Action::Node(_, N::Restored(_))
            | Action::Object(_, O::Restored(_)) => Scope::Job,
            Action::Deployment(_, D::Started { .. } | D::Restored(_))
            | Action::Object(_, O::Serving { .. } | O::Superseded { .. })
            | Action::Object(_, O::Claimed { .. } | O::Releasing { .. }) => Scope::Object,
            Action::Object(object, action) if self.is_housekeeping(object.kind, action) => Scope::Object,
            Action::Cluster(_)
            | Action::Job(..)
            | Action::Deployment(..)
            | Action::Object(..)
            | Action::Alloc(_, A::Stopped | A::Rescheduled | A::Restarted)
            | Action::Node(_, N::DrainStarted { .. } | N::DrainDisabled { .. } | N::Eligibility(_))
            | Action::Node(_, N::PlansRejected | N::Purged)
            | Action::Refused(RefusedRequest { is_by_user: true, .. }) => Scope::Cluster,
            Action::Alloc(..) | Action::Eval(..) | Action::Node(..) | Action::Refused(_) => Scope::Object,
        }
    }

    /// The narrowest history that lists it.
    pub(crate) fn listed_in(&self) -> Scope {
        match &self.action {
            Action::Node(_, NodeAction::Status(status)) if is_lost(status.as_str()) => Scope::Cluster,
            Action::Node(_, NodeAction::Rejoined { changes, .. }) if changes.iter().any(NodeChange::is_configured) => {
                Scope::Cluster
            }
            Action::Node(_, NodeAction::Back | NodeAction::Rejoined { is_back: true, .. })
            | Action::Job(_, JobAction::LaunchForced) => Scope::Cluster,
            Action::Eval(_, eval) if eval.status == "failed" => Scope::Job,
            _ => self.scope(),
        }
    }

    /// Anything can have happened there.
    pub fn is_gap(&self) -> bool {
        match &self.action {
            Action::Cluster(ClusterAction::Missing { .. } | ClusterAction::RestoreUnexplained) => true,
            Action::Released(event) => event.kind == "gap",
            _ => false,
        }
    }

    /// Servers write the first settings and look after the keyring, and clients keep services and plugins up to date.
    fn is_housekeeping(&self, kind: ObjectKind, action: &ObjectAction) -> bool {
        let is_server = self.sender == Sender::Server;
        match kind {
            ObjectKind::SchedulerConfig | ObjectKind::AutopilotConfig => is_server,
            ObjectKind::RootKey => {
                is_server && !matches!(action, ObjectAction::Rotated { .. } | ObjectAction::KeyRemoved { .. })
            }
            ObjectKind::CsiPlugin => true,
            ObjectKind::Service => !self.sender.is_user(),
            _ => false,
        }
    }
}

/// Whether a node with this status has missed its heartbeats.
pub(super) fn is_lost(status: &str) -> bool {
    matches!(status, "down" | "disconnected")
}
