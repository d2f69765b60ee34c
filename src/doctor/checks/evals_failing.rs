//! The scheduler gave up the job's last evaluations, mostly because the leader rejected their plans.

use super::*;
use crate::acts::message;
use crate::entry::body::details::EvalDetails;

/// Schedulers that run side by side can get in each other's way once or twice.
const TOLERATED: usize = 2;

pub struct EvalsFailing;

impl Check for EvalsFailing {
    fn name(&self) -> &'static str {
        "evals_failing"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "evaluations that the scheduler gave up, mostly after rejected plans",
            severity: ManualSeverity::WarningIf("it has lasted for less than 5 minutes, or at most two failed"),
        }
    }

    fn rank(&self) -> CheckRank {
        CheckRank::SideEffect
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("have failed evaluations", "had failed evaluations"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let failed = job.tracked.failed_evals.as_deref().filter(|_| !job.row.stop)?;
        let eval = job.cluster.state.eval(&failed.latest)?;
        symptom(move || {
            let value = job.cluster.stored.value(eval.origin);
            let reason = message(eval.description.as_deref().unwrap_or(&value.read::<EvalDetails<'_>>().description));
            let error = reason.as_ref().map(|reason| SharedError::telling(reason, &[&job.row.key.id]));
            let rejected = reason
                .as_ref()
                .filter(|reason| reason.starts_with("maximum attempts"))
                .map(|_| ", as after rejected plans");
            let reason = reason.map(|reason| format!(": {reason}{}", rejected.unwrap_or_default())).unwrap_or_default();
            Diagnosis::error(failed.since, move |t| {
                format!("{} {}{reason}", t.has(), counted(failed.count, "failed evaluation"))
            })
            .warning_if(failed.count <= TOLERATED || !job.cluster.has_passed(TO_FAIL, failed.since))
            .extent(failed.count)
            .with_error(error)
            .in_eval(&eval.id)
            .next_why(&eval.id)
        })
    }
}
