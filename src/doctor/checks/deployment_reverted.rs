//! A deployment failed, and the servers are putting the last stable version back.

use super::*;

pub struct DeploymentReverted;

impl Check for DeploymentReverted {
    fn name(&self) -> &'static str {
        "deployment_reverted"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Result
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let deployments = job.deployments();
        let is_just_before = |version: u64| version.checked_add(1) == Some(job.row.version);
        let failed = *deployments.iter().rfind(|d| d.status == "failed" && is_just_before(d.job_version))?;
        let (_, stable) = failed.description.split_once(" - rolling back to job ")?;
        let is_under_way = match deployments.iter().find(|deployment| deployment.job_version == job.row.version) {
            Some(rollback) => rollback.is_active(),
            None => job.pending_evals().any(|eval| eval.deployment_id == failed.id),
        };
        if !is_under_way {
            return None;
        }
        symptom(move || {
            let lead = move |_| format!("was reverted to {stable} after the failed deployment");
            deployment_failed::diagnose(job, failed, lead).warning_if(true)
        })
    }
}
