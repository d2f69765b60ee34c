//! Somebody paused a deployment.

use super::*;
use crate::doctor::causes::Deed;

pub struct DeploymentPaused;

impl Check for DeploymentPaused {
    fn name(&self) -> &'static str {
        "deployment_paused"
    }

    fn job<'e>(&self, job: &'e JobExam<'e>) -> Option<Symptom<'e>> {
        let paused = job.deployments().pop().filter(|last| last.status == "paused")?;
        symptom(move || {
            let (status, id) = (job.exam.status_change(paused), short(&paused.id));
            let deed = Deed { verb: "paused", object: &format!("deployment {id}"), rest: "" };
            let cause = (!status.at.or_earlier).then(|| job.exam.act(status.at, status.by.as_ref(), deed));
            Diagnosis::warning(status.at, format!("has a paused deployment of version {}", paused.job_version))
                .because(|| cause)
                .in_deployment(paused)
                .next_nomad("deployment resume", &job.row.key.namespace, &id)
        })
    }
}
