//! An allocation failed, and its group's reschedule policy allows no further replacement.

use super::*;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReschedulesExhausted {
    /// How often the allocation was rescheduled.
    attempts: i64,
    failure: Option<FailedTaskFacts>,
}

impl Check for ReschedulesExhausted {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        rank: CheckRank::Stage,
        noun: Some("final failure"),
        ..CheckInfo::new("reschedules_exhausted")
    };
    const GATE: GateRole = GateRole::Shortfall;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(UNRELATED_FAILURES),
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let (alloc, attempts) = job.unsettled().iter().find_map(|alloc| Some((*alloc, attempts(job, *alloc)?)))?;
        found(move || {
            let failing = alloc.failures().next();
            Diagnosis::new(
                alloc.tracked.changed,
                ReschedulesExhausted { attempts, failure: failing.map(|failing| failing.facts()) },
            )
            .effect(SymptomEffect::Stuck)
            .decided_by(job.setting_of(alloc, NomadReaction::DoesNotReplace))
            .with_error(failing.map(|failing| job.error_of(failing)))
            .with_client_error(failing.and_then(|failing| failing.error(job.cluster)))
            .about(job, failing.map(JobCauseQuery::TaskFailure))
            .in_allocs([alloc.row])
            .next_why(&alloc.row.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        match self.attempts {
            0 => format!("failed, and its policy {} no rescheduling", tense.pick("allows", "allowed")),
            attempts => format!("failed, and {} exhausted its {}", tense.has(), counted(attempts, "reschedule")),
        }
    }

    fn failure(&self) -> Option<&FailedTaskFacts> {
        self.failure.as_ref()
    }
}

/// Returns how often the allocation was rescheduled, if this check applies to it.
pub fn attempts<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<i64> {
    if job.is_child() || job.is_on_every_node() || !job.is_left_failed(alloc) {
        return None;
    }
    // If the policy allows no attempt at all, a batch job has simply failed, and a deployment is about to fail. Other
    // checks report those.
    let deployment = job.cluster.state.deployment(&alloc.row.deployment_id);
    let is_deploying =
        deployment.is_some_and(|deployment| deployment.is_active() || deployment.status() == DeploymentStatus::Failed);
    let is_worth_saying = |attempts: &i64| *attempts > 0 || (job.is_service() && !is_deploying);
    job.spent_reschedules(alloc).filter(is_worth_saying)
}
