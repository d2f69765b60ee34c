//! What the gate knows of a job at one moment. All times are by the servers' clock.

use jiff::{SignedDuration, Timestamp};

use crate::cluster::health::traces::GroupPast;
use crate::fsm::id::Id;
use crate::types::Index;

#[derive(Clone, Debug, Default)]
pub(crate) struct DeployMoment {
    pub now: Timestamp,
    /// The current version.
    pub version: u64,
    /// The entry that created the job. It changes if the job is purged and registered again.
    pub job_created: Index,
    /// The last entry that changed the job's row.
    pub job_changed: Index,
    /// The versions that Nomad still keeps, the oldest first.
    pub versions: Vec<VersionFacts>,
    /// The submissions and scalings whose evaluations Nomad still keeps.
    pub requests: Vec<RequestFacts>,
    pub shape: JobShape,
    pub scheduling: SchedulingProgress,
    pub deployments: Vec<DeploymentFacts>,
    /// True if somebody has to say whether an allocation is healthy.
    pub has_manual_health: bool,
    /// True if a group has fewer allocations, started or not, than it wants.
    pub lacks_allocs: bool,
    pub allocs: Vec<AllocFacts>,
    pub groups: Vec<GroupFacts>,
    /// The open problems of the job and of its runs.
    pub problems: Vec<GateProblem>,
    /// True if the job runs on every node that fits it, and the token may not read the nodes.
    pub has_unknown_nodes: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct GroupFacts {
    pub name: String,
    /// What the rows that garbage collection has left prove about the group.
    pub past: GroupPast,
    /// The failures in the job's summary that no remaining allocation of the current version accounts for.
    pub earlier_failures: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct VersionFacts {
    pub number: u64,
    pub index: Index,
    pub time: Timestamp,
    pub origin: VersionOrigin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VersionOrigin {
    /// A deliberate revert is an update too.
    Update,
    /// The version differs from the one before it at most in its counts.
    Scaling,
    /// The servers made the version, because the deployment of the one before it had failed.
    Rollback,
}

/// A submission or a scaling, as its evaluation shows it.
#[derive(Clone, Debug)]
pub(crate) struct RequestFacts {
    pub eval: Id,
    pub index: Index,
    pub time: Timestamp,
}

/// The kind of the job, and how far a batch job has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum JobShape {
    /// The job is a service or a system job.
    #[default]
    LongRunning,
    UnfinishedBatch,
    SucceededBatch,
    FailedBatch,
    /// The batch job has ended, and the allocations that completed may have had an older version, or been stopped.
    CollectedBatch,
    Parent {
        /// True if the evidence has no finished run of the current version.
        is_untried: bool,
    },
    Stopped,
    /// Every group has a count of 0.
    WithoutCount,
}

/// How far the scheduler has come with the job. Evaluations that wait for a set time, or that are older than the
/// current version, do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SchedulingProgress {
    #[default]
    Done,
    Pending,
    Blocked,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DeploymentFacts {
    pub version: u64,
    pub progress: DeploymentProgress,
    /// The last entry that changed the deployment.
    pub changed: Index,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeploymentProgress {
    Running,
    AwaitingPromotion,
    Paused,
    Successful,
    Failed,
    /// The deployment has failed, and the servers have put an older version back.
    RolledBack,
    Cancelled,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct AllocFacts {
    pub id: Id,
    pub version: u64,
    pub placed: Index,
    pub changed: Index,
    pub progress: AllocProgress,
    pub checks: CheckFacts,
    /// The worst check that does not pass, unless deployments ignore it.
    pub unsound_check: Option<CheckSymptom>,
    pub failure: Option<LastTaskFailure>,
    /// True if the client has called the allocation healthy in a deployment.
    pub was_healthy: bool,
    /// True if the client does not answer for the results of checks.
    pub is_client_silent: bool,
    pub tasks: Vec<TaskFacts>,
}

/// A check and its status, as a clause in each tense.
#[derive(Clone, Debug)]
pub(crate) struct CheckSymptom {
    pub present: String,
    pub past: String,
}

/// The last failure of a task in an allocation.
#[derive(Clone, Debug)]
pub(crate) struct LastTaskFailure {
    pub time: Timestamp,
    /// The failure in words, with its task and its allocation.
    pub clause: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum AllocProgress {
    Starting,
    AwaitingTemplate,
    #[default]
    Running,
    /// A task has exited with 0 by design, and its next run has yet to start or to pass its checks.
    BetweenRuns,
    AwaitingReplacement,
    /// The allocation has failed, and Nomad will not replace it.
    GivenUp,
    Stopping,
    /// The allocation has ended, or its node is disconnected.
    Gone,
}

/// What the health checks of an allocation show.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum CheckFacts {
    /// The allocation passes its health checks, or has none.
    #[default]
    Fine,
    Pending,
    Failing,
    /// The results could not be read this time.
    Unread,
    /// Another attempt would not get the results either.
    Unreadable,
    /// Consul answers, but does not list a check that the job declares.
    Unlisted,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct TaskFacts {
    pub slot: TaskSlot,
    pub running_since: Option<Timestamp>,
    /// When the task last failed or was restarted, other than after an exit with 0 by design.
    pub interrupted: Option<Timestamp>,
    pub crashes: Option<TaskCrashes>,
    /// The last failures of the allocations before this one, if garbage collection has removed one of them.
    pub collected_crashes: Option<TaskCrashes>,
}

/// Identifies a task across the replacements of its allocation.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TaskSlot {
    pub alloc_name: String,
    /// The node is empty unless the job runs on every node, where all allocations of a group have one name.
    pub node: String,
    pub task: String,
}

/// The last series of a task's crashes and restarts by a check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TaskCrashes {
    pub version: u64,
    pub count: usize,
    pub last: Timestamp,
    /// The longest run that ended with one of them.
    pub longest_run: SignedDuration,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct GateProblem {
    pub topic: GateTopic,
    pub is_error: bool,
    pub since: Index,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateTopic {
    /// The problem is about crashes, checks or a deployment. The other facts show whether those still keep the job from
    /// working.
    Allocations,
    Shortfall,
    FailedRuns,
    /// The problem is about the runs of older versions of a parent.
    OlderRuns,
    Other,
}

impl AllocProgress {
    pub(super) fn is_live(self) -> bool {
        use AllocProgress::{AwaitingTemplate, BetweenRuns, Running, Starting};
        matches!(self, Starting | AwaitingTemplate | Running | BetweenRuns)
    }
}

impl CheckFacts {
    pub(super) fn is_unknown(self) -> bool {
        matches!(self, CheckFacts::Unread | CheckFacts::Unreadable | CheckFacts::Unlisted)
    }

    /// Returns true if the results were read, and a check does not pass.
    pub(super) fn is_unsound(self) -> bool {
        matches!(self, CheckFacts::Pending | CheckFacts::Failing)
    }
}

impl DeploymentProgress {
    pub(super) fn is_failure(self) -> bool {
        matches!(self, DeploymentProgress::Failed | DeploymentProgress::RolledBack)
    }
}
