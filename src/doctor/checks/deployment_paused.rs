//! Somebody paused a deployment.

use super::*;
use crate::doctor::causes::ActWords;

pub struct DeploymentPaused;

impl Check for DeploymentPaused {
    fn name(&self) -> &'static str {
        "deployment_paused"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a paused deployment", severity: ManualSeverity::Warning }
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let paused = job.deployments().pop().filter(|last| last.status == "paused")?;
        symptom(move || {
            let (status, id) = (job.cluster.status_change(paused), short(&paused.id));
            let words = ActWords { verb: "paused", object: &format!("deployment {id}"), rest: "" };
            let cause = (!status.at.or_earlier).then(|| job.cluster.act(status.at, status.by.as_ref(), words));
            Diagnosis::warning(status.at, |t| {
                format!("{} a paused deployment of version {}", t.has(), paused.job_version)
            })
            .because(|| cause)
            .in_deployment(paused)
            .next_nomad("deployment resume", &job.row.key.namespace, &id)
        })
    }
}
