//! Counts the deploys of a job, and those that failed or were reverted.

use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::{Act, Action, DeploymentAction, Effect, JobAction, JobEdit};
use crate::types::JobKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeployStep {
    Submitted,
    /// Somebody put an older version back, which is a deploy too.
    Reverted,
    DeploymentSucceeded,
    DeploymentFailed,
}

#[derive(Debug, Default)]
pub(super) struct DeployCounts {
    pub all: usize,
    pub failed: usize,
    /// The deploys that somebody reverted, although Nomad had not failed them.
    pub reverted: usize,
    /// The latest step of the last deploy.
    last: Option<DeployStep>,
}

impl DeployStep {
    pub fn of(act: &Act) -> Option<(&JobKey, Self)> {
        if act.effect == Effect::Nothing {
            return None;
        }
        match &act.action {
            Action::Job(job, action) => Some((&job.key, Self::of_job(action)?)),
            Action::Deployment(deployment, action) => Some((deployment.job.as_ref()?, Self::of_deployment(action)?)),
            _ => None,
        }
    }

    fn of_job(action: &JobAction) -> Option<Self> {
        let is_count = |change: &JobChange| matches!(change, JobChange::Count { .. });
        match action {
            JobAction::Changed(_, Some(changes)) if changes.iter().all(is_count) => None,
            JobAction::Changed(JobEdit::Reverted { .. }, _) => Some(Self::Reverted),
            JobAction::Registered(_)
            | JobAction::RegisteredOrUpdated(_)
            | JobAction::Changed(JobEdit::Updated | JobEdit::Started, _) => Some(Self::Submitted),
            _ => None,
        }
    }

    fn of_deployment(action: &DeploymentAction) -> Option<Self> {
        match action {
            DeploymentAction::Ended { status, .. } if *status == "successful" => Some(Self::DeploymentSucceeded),
            DeploymentAction::Ended { status, .. } if *status == "failed" => Some(Self::DeploymentFailed),
            DeploymentAction::MarkedFailed => Some(Self::DeploymentFailed),
            _ => None,
        }
    }
}

impl DeployCounts {
    pub fn count(&mut self, step: DeployStep) {
        match step {
            DeployStep::Submitted => self.all += 1,
            DeployStep::Reverted => {
                self.all += 1;
                self.reverted += usize::from(self.last.is_some_and(|last| last != DeployStep::DeploymentFailed));
            }
            // Scalings and automatic rollbacks have deployments too, so only the first deployment that ends after a
            // deploy belongs to it.
            _ if !matches!(self.last, Some(DeployStep::Submitted | DeployStep::Reverted)) => return,
            DeployStep::DeploymentFailed => self.failed += 1,
            DeployStep::DeploymentSucceeded => {}
        }
        self.last = Some(step);
    }
}
