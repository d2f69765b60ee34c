//! The scheduler gave up the job's last evaluations, mostly because the leader rejected their plans.

use super::*;
use crate::cluster::acts::message;
use crate::entry::body::details::EvalDetails;

/// Schedulers that run side by side can get in each other's way once or twice.
const TOLERATED: usize = 2;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EvalsFailing {
    count: usize,
    /// Nomad's reason for the last failure.
    reason: Option<String>,
}

impl Check for EvalsFailing {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::SideEffect,
        plural: Some(PluralPhrase { present: "have failed evaluations", past: "had failed evaluations" }),
        family: CheckFamily::FailedEvaluations,
        ..CheckInfo::new("evals_failing")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.row.stop {
            return None;
        }
        let failed = job.tracked.failed_evals.as_deref()?;
        let eval = job.cluster.state.eval(&failed.latest)?;
        found(move || {
            let value = job.cluster.stored.value(eval.origin);
            let reason = message(eval.description.as_deref().unwrap_or(&value.read::<EvalDetails<'_>>().description));
            let error = reason
                .as_ref()
                .map(|reason| SharedError::reported(reason, &job.cluster.error(reason), &[&job.row.key.id]));
            Diagnosis::new(failed.since, EvalsFailing { count: failed.count, reason })
                .effect_if(failed.count > TOLERATED, SymptomEffect::delay(failed.since))
                .magnitude(failed.count)
                .with_error(error)
                .in_eval(&eval.id)
                .next_why(&eval.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} {}", tense.has(), counted(self.count, "failed evaluation"))
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let reason = self.reason.as_ref()?;
        let hint = if reason.starts_with("maximum attempts") { ", as after rejected plans" } else { "" };
        Some(format!("{}{hint}", wording.message(reason)))
    }
}
