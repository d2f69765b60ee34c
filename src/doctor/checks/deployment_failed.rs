//! The deployment of the job's current version failed.

use super::*;
use crate::doctor::causes::ActWords;
use crate::fsm::row::Deployment;

pub struct DeploymentFailed;

impl Check for DeploymentFailed {
    fn name(&self) -> &'static str {
        "deployment_failed"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a failed deployment of the current version", severity: ManualSeverity::Error }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Result
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let last =
            job.deployments().pop().filter(|last| last.status == "failed" && last.job_version == job.row.version)?;
        symptom(move || diagnose(job, last, |t| format!("{} a failed deployment", t.has())).with_counts())
    }
}

/// `lead` is followed by the version and the reason.
pub fn diagnose<'e>(
    job: &'e CheckedJob<'e>,
    failed: &'e Deployment,
    lead: impl Fn(Tense) -> String + 'e,
) -> Diagnosis<'e> {
    let cluster = job.cluster;
    let first = job.tracked.allocs.first_failure.as_ref().filter(|first| first.deployment == failed.id);
    let alloc = first.and_then(|first| {
        Some(CheckedAlloc { row: cluster.state.alloc(&first.alloc)?, tracked: cluster.tracker.alloc(&first.alloc) })
    });
    let failing = alloc.and_then(|alloc| alloc.failures().find(|failing| failing.task.has_failed_here));
    let is_marked = failed.description.starts_with("Deployment marked");
    let reason = failed.description.split(" - ").next().unwrap_or_default();
    let reason = reason.trim_start_matches("Failed due to ").trim_start_matches("Deployment ");
    let failure = failing.map(|failing| format!(": {failing}")).unwrap_or_default();
    let status = cluster.status_change(failed);
    Diagnosis::error(status.at, move |t| format!("{} of version {} ({reason}){failure}", lead(t), failed.job_version))
        .with_error(failing.map(|failing| job.error_of(failing)))
        .because(move || {
            let words =
                ActWords { verb: "marked", object: &format!("deployment {}", short(&failed.id)), rest: " as failed" };
            let marked = is_marked.then(|| cluster.act(status.at, status.by.as_ref(), words));
            let version = || causes::versions::deployed(cluster, failed);
            marked.or_else(|| causes::tasks::of_failure(job, failing?)).or_else(version)
        })
        .in_allocs(failing.map(|failing| failing.alloc.row))
        .in_deployment(failed)
}
