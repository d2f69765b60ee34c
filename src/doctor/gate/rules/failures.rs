//! The rules by which a deploy fails before the time limit.

use super::view::DeployView;
use crate::cluster::health::traces::GroupPast;
use crate::doctor::gate::moment::{
    AllocFacts, AllocProgress, DeploymentFacts, DeploymentProgress, GateTopic, JobShape, SchedulingProgress,
    VersionOrigin,
};
use crate::doctor::gate::state::GateFailure;

impl DeployView<'_> {
    /// Returns a failure that one row is enough to show.
    pub(super) fn certain_failure(&self) -> Option<GateFailure> {
        let moment = self.moment;
        if moment.shape == JobShape::Stopped {
            return Some(GateFailure::Stopped);
        }
        if moment.job_created != self.deploy.job_created {
            return Some(GateFailure::Replaced);
        }
        // A cancelled deployment has not failed. The stop or the newer version that cancelled it decides the verdict.
        let failed = moment.deployments.iter().filter(|deployment| {
            deployment.changed >= self.deploy.index
                && self.is_judged(deployment.version)
                && deployment.progress.is_failure()
        });
        if let Some(&DeploymentFacts { version, progress, .. }) = failed.min_by_key(|deployment| deployment.changed) {
            return Some(GateFailure::Deployment { version, progress });
        }
        if moment.shape == JobShape::WithoutCount {
            return Some(GateFailure::WithoutCount);
        }
        let next = moment.versions_after(self.judged_through).next()?;
        if next.origin == VersionOrigin::Rollback {
            return Some(GateFailure::Deployment {
                version: next.number - 1,
                progress: DeploymentProgress::RolledBack,
            });
        }
        Some(GateFailure::Superseded(next.number))
    }

    /// Returns the reason why the job cannot recover. It follows from several rows, so the next moment must confirm it.
    pub(super) fn apparent_failure(&self) -> Option<GateFailure> {
        let moment = self.moment;
        if moment.scheduling == SchedulingProgress::Pending {
            return None;
        }
        if moment.shape == JobShape::FailedBatch {
            return Some(GateFailure::Batch);
        }
        if moment.groups.iter().any(|group| matches!(group.past, GroupPast::Failed(_))) {
            return Some(GateFailure::GivenUp);
        }
        if matches!(moment.shape, JobShape::SucceededBatch | JobShape::CollectedBatch) {
            return None;
        }
        let stays_short = moment.lacks_allocs && !self.has_alloc(AllocProgress::AwaitingReplacement);
        if self.is_retry() && (self.outdated_allocs() > 0 || moment.has_manual_health || stays_short) {
            return Some(GateFailure::NotResumed);
        }
        let is_given_up = |alloc: &AllocFacts| {
            alloc.progress == AllocProgress::GivenUp && (alloc.changed >= self.deploy.index || moment.lacks_allocs)
        };
        if self.allocs().any(is_given_up) {
            return Some(GateFailure::GivenUp);
        }
        moment.problems.iter().any(|problem| problem.topic == GateTopic::FailedRuns).then_some(GateFailure::Runs)
    }
}
