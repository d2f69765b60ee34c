//! A deployment failed, and the servers are putting the last stable version back.

use super::deployment_failed::FailedDeployment;
use super::*;
use crate::fsm::row::Deployment;
use crate::health::rollouts::rollback_target;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeploymentReverted {
    stable: u64,
    deployment: FailedDeployment,
}

/// The failed deployment whose automatic rollback made the job's current version.
pub fn rolled_back<'e>(job: &CheckedJob<'e>) -> Option<&'e Deployment> {
    let is_just_before = |version: u64| version.checked_add(1) == Some(job.row.version);
    let mut deployments = job.deployments().into_iter();
    deployments.rfind(|failed| is_just_before(failed.job_version) && rollback_target(failed).is_some())
}

impl DeploymentReverted {
    pub fn of(job: &CheckedJob<'_>, failed: &Deployment) -> Self {
        let stable = rollback_target(failed).unwrap_or_default();
        DeploymentReverted { stable, deployment: FailedDeployment::of(job, failed) }
    }
}

impl Check for DeploymentReverted {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::Deployment,
        rank: CheckRank::Result,
        ..CheckInfo::new("deployment_reverted", "an automatic rollback, until it is done")
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let (failed, deployments) = (rolled_back(job)?, job.deployments());
        let is_under_way = match deployments.iter().find(|deployment| deployment.job_version == job.row.version) {
            Some(deployment) => deployment.is_active(),
            None => job.pending_evals().any(|eval| eval.deployment_id == failed.id),
        };
        // The rollback repaired an outage, and only waits for its health checks.
        let is_reported = || job.open.rollback_in_outage.is_some_and(|since| Some(since) == job.deployment_failure());
        if !is_under_way || (is_reported() && !job.has_failed_deployment_in_outage()) {
            return None;
        }
        found(move || deployment_failed::diagnose(job, failed, DeploymentReverted::of(job, failed)))
    }

    fn words(&self, _: Tense) -> String {
        format!("was reverted to version {} after the failed deployment {}", self.stable, self.deployment)
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        self.deployment.reason(wording)
    }
}
