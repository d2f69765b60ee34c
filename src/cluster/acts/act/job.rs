//! What can happen to a job, and to its evaluations and deployments.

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
    /// A restore brought back the unfinished state of a batch job that had ended.
    Revived,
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
    Failed(Option<ReportedIssue>),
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
    /// Set if the act says what came of the request that made the evaluation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Box<SchedulerAnswer>>,
    /// The scheduler leaves this pending evaluation alone until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_until: Option<Timestamp>,
    /// Set if the evaluation left the state. The other fields are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<PartRemoval>,
}

/// How an evaluation or a deployment left the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PartRemoval {
    Collected,
    /// Its job was purged.
    Purged,
    /// Somebody asked to delete it.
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
