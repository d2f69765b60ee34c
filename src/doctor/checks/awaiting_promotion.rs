//! The canaries are healthy, and only a person can promote them.

use super::*;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::fsm::row::Deployment;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AwaitingPromotion {
    version: u64,
    canaries: usize,
}

/// Returns true if all canaries of a deployment are healthy, and somebody has to promote them.
pub fn awaits_promotion(deployment: &Deployment) -> bool {
    let groups = deployment.groups.iter().map(|(_, group)| group);
    let mut waiting = groups.filter(|group| group.desired_canaries > 0 && !group.promoted).peekable();
    deployment.status() == DeploymentStatus::Running
        && waiting.peek().is_some()
        && waiting.all(|group| group.healthy >= group.desired_canaries)
        && !deployment.description.contains("automatic promotion")
}

impl Check for AwaitingPromotion {
    const INFO: CheckInfo =
        CheckInfo { family: CheckFamily::WaitingDeployment, ..CheckInfo::new("awaiting_promotion") };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let deployment = job.deployments().pop().filter(|deployment| awaits_promotion(deployment))?;
        found(move || {
            let is_live_canary = |alloc: &&CheckedAlloc<'_>| {
                alloc.row.deployment_id == deployment.id && !alloc.row.is_terminal() && alloc.is_canary()
            };
            let canaries: Vec<_> = job.unsettled().iter().filter(is_live_canary).collect();
            // The wait began when the last canary became healthy.
            let since = canaries.iter().filter_map(|alloc| alloc.tracked.healthy).max_by_key(|at| at.index);
            let symptom = AwaitingPromotion { version: deployment.job_version, canaries: canaries.len() };
            Diagnosis::new(since.unwrap_or(job.cluster.by_now()), symptom)
                .decided_by(canaries.iter().find_map(|alloc| job.setting_of(**alloc, NomadReaction::AwaitsPromotion)))
                .about(job, JobCauseQuery::Promotion(deployment))
                .in_allocs(canaries.iter().map(|alloc| alloc.row))
                .in_deployment(deployment)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} for promotion", tense.pick("waits", "waited"))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(format!(
            "version {} {} {}",
            self.version,
            tense.has(),
            counted(self.canaries, "healthy canary allocation")
        ))
    }
}
