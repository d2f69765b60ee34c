//! One moment of a job, as it relates to the deploy that the gate judges.

use super::GateClock;
use crate::cluster::health::traces::GroupPast;
use crate::doctor::gate::moment::{
    AllocFacts, AllocProgress, CheckFacts, DeployMoment, DeploymentProgress, JobShape, SchedulingProgress, TaskCrashes,
    VersionOrigin,
};
use crate::doctor::gate::state::{GateFailure, GateState, GateWait, LaterVersion};
use crate::doctor::gate::submission::JobSubmission;

pub(super) struct DeployView<'m> {
    pub moment: &'m DeployMoment,
    pub deploy: JobSubmission,
    /// The newest version that counts as part of the deploy.
    pub judged_through: u64,
    pub clock: GateClock,
}

impl DeployView<'_> {
    /// Returns true if the time limit has been reached.
    pub(super) fn is_late(&self) -> bool {
        self.clock.elapsed >= self.clock.limit
    }

    pub(super) fn is_judged(&self, version: u64) -> bool {
        (self.deploy.version..=self.judged_through).contains(&version)
    }

    /// Returns the current version if it is newer than the deploy.
    pub(super) fn successor(&self) -> Option<LaterVersion> {
        let current = self.moment.version;
        if self.moment.versions_after(self.deploy.version).any(|version| version.origin != VersionOrigin::Scaling) {
            return Some(LaterVersion::Updated(current));
        }
        (current > self.deploy.version).then_some(LaterVersion::Scaled(current))
    }

    /// Returns the state of waiting, or the verdict that takes its place at the time limit.
    pub(super) fn wait_for(&self, wait: GateWait) -> GateState {
        match wait {
            _ if !self.is_late() => GateState::Waiting(wait),
            GateWait::CollectedCrash => GateState::Ambiguous,
            GateWait::Client => GateState::Unknown(CheckFacts::Unread),
            _ => GateState::Failed(GateFailure::OutOfTime(wait)),
        }
    }

    pub(super) fn has_finished(&self) -> bool {
        matches!(self.moment.shape, JobShape::SucceededBatch | JobShape::CollectedBatch)
            && self.moment.scheduling == SchedulingProgress::Done
    }

    pub(super) fn has_group(&self, past: &GroupPast) -> bool {
        self.moment.groups.iter().any(|group| group.past == *past)
    }

    /// Returns true if the deploy is the submission of an unchanged file.
    pub(super) fn is_resubmission(&self) -> bool {
        self.moment.versions.last().is_some_and(|current| current.index < self.deploy.index)
    }

    /// Returns the allocations of the current version.
    pub(super) fn allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.moment.allocs.iter().filter(|alloc| alloc.version >= self.moment.version)
    }

    pub(super) fn has_alloc(&self, progress: AllocProgress) -> bool {
        self.allocs().any(|alloc| alloc.progress == progress)
    }

    pub(super) fn live_allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.allocs().filter(|alloc| alloc.progress.is_live())
    }

    pub(super) fn older_allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.moment.allocs.iter().filter(|alloc| alloc.version < self.moment.version)
    }

    pub(super) fn outdated_allocs(&self) -> usize {
        self.older_allocs().filter(|alloc| alloc.progress.is_live()).count()
    }

    /// Returns the progress of the last deployment of the current version.
    pub(super) fn deployment(&self) -> Option<DeploymentProgress> {
        let of_version = self.moment.deployments.iter().filter(|deployment| deployment.version == self.moment.version);
        of_version.max_by_key(|deployment| deployment.changed).map(|deployment| deployment.progress)
    }

    /// Returns true if the deployment of this version had already failed when the deploy was submitted. One that has
    /// failed since is a certain failure, so no later step sees it.
    pub(super) fn is_retry(&self) -> bool {
        self.deployment().is_some_and(DeploymentProgress::is_failure)
    }

    /// Returns as much of a series of crashes as counts against the deploy.
    pub(super) fn since_deploy(&self, crashes: Option<TaskCrashes>) -> Option<TaskCrashes> {
        let crashes =
            crashes.filter(|series| series.version >= self.deploy.version && series.last >= self.deploy.time)?;
        Some(TaskCrashes {
            longest_run: crashes.longest_run.min(crashes.last.duration_since(self.deploy.time)),
            ..crashes
        })
    }
}
