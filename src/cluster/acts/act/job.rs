//! The actions of acts on a job, and on its evaluations and deployments. Ledgers store these types, so their names must
//! stay.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Changes, NodeTarget, ReportedIssue, Rollback, StatusRollback};
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::placement::UnplacedGroup;
use crate::fsm::id::{Id, Word};
use crate::types::JobKey;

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
pub(crate) struct GroupCount {
    pub name: String,
    pub count: i64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobAction {
    Registered(Vec<GroupCount>),
    /// Nothing shows whether the job existed before.
    RegisteredOrUpdated(Vec<GroupCount>),
    Changed(JobEdit, Changes<JobChange>),
    /// The job was scaled to these counts, and its earlier counts are unknown.
    ScaledTo(Vec<GroupCount>),
    /// The sender of a scaling described it in a separate entry.
    ScalingEvent(ScalingReport),
    /// The job was submitted again without a change.
    Resubmitted,
    /// Somebody asked for an evaluation of the job.
    Evaluated,
    Launched,
    LaunchForced,
    /// The leader launched the periodic job this many seconds after its schedule was last due.
    LaunchedLate {
        seconds: i64,
    },
    /// The leader repeated a launch that a restore had made it forget.
    LaunchedAgain,
    Dispatched,
    /// An allocation of a periodic or dispatched job ended. `nanos` is how long it ran.
    RunEnded {
        ending: RunEnding,
        nanos: Option<i64>,
        /// What stopped a run that was killed. A run that ended by itself has a cause only if its node had been lost.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cause: Option<StopCause>,
    },
    Stopped,
    Purged,
    /// Garbage collection removed the job.
    Collected,
    Stability {
        version: u64,
        is_stable: bool,
    },
    /// A version of the job got a tag. If `version` is `None`, it was the latest version.
    Tagged {
        version: Option<u64>,
        name: String,
    },
    Untagged(String),
    /// A restore brought back the unfinished state of a batch job that had ended.
    Revived,
    Restored {
        how: Rollback,
        version: Option<u64>,
    },
    /// A snapshot has this version of the job, and the log lacks the entry that made it.
    Version {
        number: u64,
        made_by: VersionSource,
        changes: Changes<JobChange>,
        tag: Option<String>,
    },
    /// The job lost allocations because of their node. The node is `None` if the evidence has neither the placement nor
    /// the rows of the allocations.
    LostAllocs {
        node: Option<NodeTarget>,
        how: NodeLoss,
        allocs: Vec<Id>,
        /// The job is a system job, so no other node makes up for the allocations.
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
    /// The node is down or was purged.
    Down,
    Disconnected,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ScalingReport {
    pub group: String,
    /// This is `None` if the sender only reports something, and sets no count.
    pub count: Option<i64>,
    /// This is `None` if there is no message, or only the fixed text of `nomad job scale`.
    pub message: Option<String>,
    pub is_error: bool,
}

/// How an allocation of a batch job ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunEnding {
    Succeeded,
    /// The allocation is complete, but the client reported no exit of a task.
    Completed,
    Failed(Option<ReportedIssue>),
    /// The allocation exceeded `max_run_duration`.
    TimedOut,
    /// The client killed the allocation before its work was done.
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

/// What made a version of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum VersionSource {
    Submission,
    Stop,
    Unknown,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct EvalAction {
    /// The reason for the evaluation. It is set only if the evaluation is new.
    pub trigger: Option<Word>,
    pub status: Word,
    pub unplaced: Vec<UnplacedGroup>,
    /// Why the evaluation failed, in the scheduler's words.
    pub error: Option<String>,
    /// This is set if a restore changed the evaluation. The other fields are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<StatusRollback>,
    /// This is set if the act describes the result of the request that made the evaluation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Box<SchedulerAnswer>>,
    /// The scheduler leaves this pending evaluation alone until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_until: Option<Timestamp>,
    /// This is set if the evaluation was removed from the state. The other fields are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<PartRemoval>,
}

/// How an evaluation or a deployment left the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PartRemoval {
    Collected,
    /// The job of the evaluation or deployment was purged.
    Purged,
    /// Somebody asked to delete the evaluation.
    Deleted,
}

/// What the scheduler did about a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SchedulerAnswer {
    pub request: SchedulerRequest,
    pub placed: Vec<Id>,
    pub stopped: Vec<Id>,
    pub reason: Option<NoPlacementReason>,
}

/// A request that does not change what a job specifies, and has only the effect that the scheduler gives it.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SchedulerRequest {
    SameJob,
    Evaluation,
    Reschedule,
    AllocStop,
}

/// Why the scheduler placed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NoPlacementReason {
    JobStopped,
    DeploymentFailed,
    HasRun { version: u64 },
    StillRuns { version: u64 },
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
    Removed(PartRemoval),
}
