//! What a check hands on, so that the cause of its symptom can be looked for. The check itself blames nobody.

use crate::cluster::health::Mark;
use crate::cluster::health::parent_runs::FailedRuns;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::tracker::storage::TrackedClaim;
use crate::doctor::cluster::view::CheckedNode;
use crate::fsm::csi::Plugin;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Job};
use crate::fsm::table::RowKey;
use crate::types::Index;

pub enum CauseQuery<'e> {
    /// No act can explain the symptom.
    Nothing,
    /// The symptom is the state that an act has set, such as a pause. The function looks that act up.
    Act(Box<dyn FnOnce() -> Option<KnownAct> + 'e>),
    /// The allocation with this ID has ended, and still claims the volume.
    Claim(&'e RowKey, &'e Id, &'e TrackedClaim),
    /// The CSI plugin is unhealthy.
    Plugin(&'e Plugin),
    Job(&'e CheckedJob<'e>, JobCauseQuery<'e>),
}

pub enum JobCauseQuery<'e> {
    TaskFailure(FailingTask<'e>),
    /// The runs of a periodic or parameterized job fail.
    FailedRuns(&'e FailedRuns),
    /// The allocation does not start or does not become healthy, although none of its tasks fails.
    Delay(CheckedAlloc<'e>),
    /// A template restarts the task again and again, most recently at `last`.
    TemplateRestarts {
        alloc: CheckedAlloc<'e>,
        task: &'e str,
        last: Mark,
    },
    /// The job's last evaluation could not place everything.
    Placement,
    /// A group of a system job fits no node, and no evaluation says so.
    NoNode {
        group: &'e str,
    },
    /// The group lacks an allocation, although no evaluation has failed. A system job lacks it on `node`.
    MissingAlloc {
        group: &'e str,
        node: Option<CheckedNode<'e>>,
    },
    /// The allocations had been taken off their nodes by this entry.
    Displacement(Vec<CheckedAlloc<'e>>, Index),
    /// The scheduler stopped working allocations of `version`, for the one that was current at `entry`.
    Replacement {
        version: u64,
        entry: Index,
    },
    /// The allocation runs on a node that its job excludes.
    Misplacement(&'e Alloc),
    /// The deployment failed, although none of its tasks did.
    FailedDeployment(&'e Deployment),
    /// The deployment's canaries wait for a person.
    Promotion(&'e Deployment),
    /// The symptom appeared during this deployment.
    Rollout(&'e Deployment),
    /// This run of a periodic job does not end.
    BlockingRun(&'e Job),
}
