//! Somebody paused a deployment.

use super::*;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeploymentPaused {
    version: u64,
}

impl Check for DeploymentPaused {
    const INFO: CheckInfo = CheckInfo {
        is_restated_by: |act| matches!(act, ActChange::Paused),
        family: CheckFamily::WaitingDeployment,
        ..CheckInfo::new("deployment_paused")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let paused = job.deployments().pop().filter(|last| last.status() == DeploymentStatus::Paused)?;
        found(move || {
            let status = job.cluster.status_change(paused);
            let object = ChangedObject::Deployment { id: paused.id.to_string() };
            // A snapshot has only the last change of the deployment, which can be later than the pause.
            let act = (!status.at.or_earlier)
                .then(|| job.cluster.act(status.at, status.by.as_ref(), object, ActChange::Paused));
            Diagnosis::new(status.at, DeploymentPaused { version: paused.job_version })
                .set_by(|| act)
                .in_deployment(paused)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} a paused deployment of version {}", tense.has(), self.version)
    }
}
