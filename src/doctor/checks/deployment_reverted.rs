//! A deployment failed, and the servers are putting the last stable version back.

use super::deployment_failed::FailedDeployment;
use super::*;
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::fsm::row::Deployment;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeploymentReverted {
    /// The version that the servers put back.
    stable: u64,
    deployment: FailedDeployment,
    /// The allocations that still run the failed version, if any do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    remaining: Option<NameList>,
}

/// Returns the failed deployment whose automatic rollback made the job's current version.
pub fn rolled_back<'e>(job: &CheckedJob<'e>) -> Option<&'e Deployment> {
    let is_just_before = |version: u64| version.checked_add(1) == Some(job.row.version);
    let mut deployments = job.deployments().into_iter();
    deployments.rfind(|failed| is_just_before(failed.job_version) && rollback_target(failed).is_some())
}

impl DeploymentReverted {
    pub fn of(job: &CheckedJob<'_>, failed: &Deployment) -> Self {
        let stable = rollback_target(failed).unwrap_or_default();
        DeploymentReverted { stable, deployment: FailedDeployment::of(job, failed), remaining: None }
    }
}

impl Check for DeploymentReverted {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::Deployment,
        rank: CheckRank::Result,
        noun: Some("rollback"),
        is_restated_by: |act| matches!(act, ActChange::MarkedFailed),
        ..CheckInfo::new("deployment_reverted")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let failed = rolled_back(job)?;
        let deployments = job.deployments();
        let is_under_way = match deployments.iter().find(|deployment| deployment.job_version == job.row.version) {
            Some(deployment) => deployment.is_active(),
            None => job.pending_evals().any(|eval| eval.deployment_id == failed.id),
        };
        // A rollback that has repaired an outage was reported with it, and now only waits for its health checks.
        let is_reported = || job.open.rollback_in_outage.is_some_and(|start| job.deployment_failure() == Some(start));
        if !is_under_way || (is_reported() && !job.has_failed_deployment_in_outage()) {
            return None;
        }
        found(move || {
            let outdated = job.tracked.allocs.outdated.iter().filter_map(|id| job.cluster.alloc(id));
            let running = outdated.filter(|alloc| {
                alloc.version() == failed.job_version
                    && alloc.row.client_status() == ClientStatus::Running
                    && !alloc.row.is_terminal()
            });
            let ids = NameList::of(running.map(|alloc| short(&alloc.row.id)));
            let remaining = (!ids.is_empty()).then_some(ids);
            let symptom = DeploymentReverted { remaining, ..DeploymentReverted::of(job, failed) };
            deployment_failed::diagnose(job, failed, symptom)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let verb = tense.pick("is being", "was");
        format!("{verb} reverted to version {} after the failed deployment {}", self.stable, self.deployment)
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let mut clauses: Vec<_> = self.deployment.reason(wording).into_iter().collect();
        if let (Some(ids), Tense::Present) = (&self.remaining, wording.tense) {
            let verb = if ids.len() == 1 { "runs" } else { "run" };
            let allocs = counted(ids.len(), "allocation");
            clauses.push(format!("{allocs} still {verb} version {} ({ids})", self.deployment.version));
        }
        (!clauses.is_empty()).then(|| clauses.join("; "))
    }

    fn note_stage_of_outage(open: &mut OpenProblems, start: Index) {
        open.rollback_in_outage.get_or_insert(start);
    }
}
