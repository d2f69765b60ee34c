//! An allocation failed, and its group's reschedule policy allows no further replacement.

use super::*;

pub struct ReschedulesExhausted;

impl Check for ReschedulesExhausted {
    fn name(&self) -> &'static str {
        "reschedules_exhausted"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a failed allocation that its policy does not replace", severity: ManualSeverity::Error }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Stage
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let (alloc, attempts) = job.unsettled.iter().find_map(|alloc| Some((*alloc, attempts(job, *alloc)?)))?;
        symptom(move || {
            let failing = alloc.failures().next();
            let failure = failing.map(|failing| format!(": {failing}")).unwrap_or_default();
            let text = move |t: Tense| match attempts {
                0 => format!("failed, and its policy {} no rescheduling{failure}", t.pick("allows", "allowed")),
                _ => format!("failed, and {} exhausted its {}{failure}", t.has(), counted(attempts, "reschedule")),
            };
            Diagnosis::error(alloc.tracked.changed, text)
                .with_error(failing.map(|failing| job.error_of(failing)))
                .because(move || causes::tasks::of_failure(job, failing?))
                .in_allocs([alloc.row])
                .next_why(&alloc.row.id)
        })
    }
}

/// How often the allocation was rescheduled, if this check applies to it.
pub fn attempts<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<i64> {
    if job.is_child() || job.is_on_every_node() || !job.is_left_failed(alloc) {
        return None;
    }
    // Without attempts, a batch job has simply failed, and a deployment is about to.
    let deployment = job.cluster.state.deployment(&alloc.row.deployment_id);
    let is_deploying = deployment.is_some_and(|deployment| deployment.is_active() || deployment.status == "failed");
    let is_worth_saying = |attempts: &i64| *attempts > 0 || (job.is_service() && !is_deploying);
    job.spent_reschedules(alloc).filter(is_worth_saying)
}
