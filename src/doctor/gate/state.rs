//! The states of the gate: what it waits for, and why a deploy has passed or failed. `words.rs` has a sentence for each.

use super::moment::{CheckFacts, DeploymentProgress};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateState {
    Waiting(GateWait),
    /// Nothing is left to wait for, but a task can crash soon after its start.
    Watching {
        /// True if a restart or a placement has begun the watch again.
        is_repeated: bool,
    },
    /// The rows of one moment are read one after another, so only the next moment can confirm the failure that they show.
    Confirming,
    Passed(GateCaveats),
    Failed(GateFailure),
    /// The job runs, but nothing shows whether it passes its health checks.
    Unknown(CheckFacts),
    /// Nothing that is left has failed, but a failed deploy would leave the same traces after a garbage collection.
    Ambiguous,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateWait {
    /// An evaluation is blocked, because no node can take an allocation.
    Room,
    /// The deployment is paused.
    Resumption,
    Promotion,
    Template,
    /// A task has crashed since the deploy, and has yet to run steadily.
    Recovery,
    /// A task crashed before the deploy, and has yet to run for as long as it had then.
    EarlierCrash,
    /// Garbage collection has removed an allocation that failed, and its replacement has yet to run steadily.
    CollectedCrash,
    Deployment,
    Scheduler,
    Replacement,
    Start,
    /// Allocations of an older version are still stopping.
    Stop,
    /// A health check is pending or fails.
    Checks,
    /// The results of health checks could not be read.
    CheckResults,
    /// A client has stopped answering.
    Client,
    /// Consul does not list a health check that the job declares.
    UnlistedCheck,
    /// A group has fewer allocations than it wants.
    Allocations,
    EndOfProblem,
    EndOfBatch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateFailure {
    Stopped,
    /// Every group has a count of 0.
    WithoutCount,
    /// The job was purged and registered again.
    Replaced,
    /// The receipt fits no version of the job.
    UnknownSubmission,
    /// This version has taken the place of the deploy.
    Superseded(u64),
    Deployment {
        version: u64,
        progress: DeploymentProgress,
    },
    /// The deployment failed before the file was submitted again, and Nomad does not resume it.
    NotResumed,
    /// The file was submitted again after a failed deployment, and the results of its checks cannot be read.
    UncheckedRetry,
    /// An allocation has failed, and Nomad will not replace it.
    GivenUp,
    /// The batch job has ended without success.
    Batch,
    /// Runs of the parent's current version have failed.
    Runs,
    RunsNowhere,
    /// One group runs only older versions.
    GroupNotDeployed,
    /// The watch had to begin again after the time limit.
    Unsteady,
    OutOfTime(GateWait),
}

/// What somebody should know of a deploy that has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GateCaveats {
    /// The job is a parent, and no finished run of its current version is known.
    pub is_untried: bool,
    /// The batch job still runs at the time limit.
    pub is_unfinished: bool,
    /// How many allocations Nomad leaves at an older version.
    pub outdated_allocs: usize,
    pub has_unread_checks: bool,
    pub has_unknown_nodes: bool,
    pub successor: Option<LaterVersion>,
}

/// The version that has passed in place of the deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LaterVersion {
    Scaled(u64),
    Updated(u64),
}
