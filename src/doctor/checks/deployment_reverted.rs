//! A deployment failed, and the servers are putting the last stable version back.

use super::*;
use crate::fsm::row::Deployment;

pub struct DeploymentReverted;

#[derive(Clone, Copy)]
pub struct RevertedDeployment<'e> {
    failed: &'e Deployment,
    /// `version 2`.
    stable: &'e str,
}

impl<'e> RevertedDeployment<'e> {
    pub fn diagnose(self, job: &'e CheckedJob<'e>) -> Diagnosis<'e> {
        let lead = move |_| format!("was reverted to {} after the failed deployment", self.stable);
        deployment_failed::diagnose(job, self.failed, lead).warning_if(true)
    }
}

/// The automatic rollback that made the job's current version.
pub fn rollback<'e>(job: &CheckedJob<'e>) -> Option<RevertedDeployment<'e>> {
    let is_just_before = |version: u64| version.checked_add(1) == Some(job.row.version);
    let failed = job.deployments().into_iter().rfind(|d| d.status == "failed" && is_just_before(d.job_version))?;
    Some(RevertedDeployment { failed, stable: failed.description.split_once(" - rolling back to job ")?.1 })
}

impl Check for DeploymentReverted {
    fn name(&self) -> &'static str {
        "deployment_reverted"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "an automatic rollback, until it is done", severity: ManualSeverity::Warning }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Result
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let (rollback, deployments) = (rollback(job)?, job.deployments());
        let is_under_way = match deployments.iter().find(|deployment| deployment.job_version == job.row.version) {
            Some(deployment) => deployment.is_active(),
            None => job.pending_evals().any(|eval| eval.deployment_id == rollback.failed.id),
        };
        if !is_under_way {
            return None;
        }
        symptom(move || rollback.diagnose(job))
    }
}
