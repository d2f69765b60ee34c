//! An allocation failed, and its group's reschedule policy allows no further replacement.

use super::*;
use crate::doctor::job_view::AllocView;

pub struct ReschedulesExhausted;

impl Check for ReschedulesExhausted {
    fn name(&self) -> &'static str {
        "reschedules_exhausted"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let (alloc, attempts) = job.allocs.iter().find_map(|alloc| Some((*alloc, attempts(job, *alloc)?)))?;
        symptom(move || {
            let failing = alloc.failures().next();
            let failure = failing.map(|failing| format!(": {failing}")).unwrap_or_default();
            let text = match attempts {
                0 => format!("failed, and its policy allows no rescheduling{failure}"),
                _ => format!("failed, and has exhausted its {}{failure}", counted(attempts, "reschedule")),
            };
            Diagnosis::error(alloc.tracked.changed, text)
                .because(move || causes::tasks::of_failure(job, failing?))
                .in_allocs([alloc.row])
                .next_why(&alloc.row.id)
        })
    }
}

/// How often the allocation was rescheduled, if this check applies to it.
pub fn attempts<'e>(job: &JobView<'e>, alloc: AllocView<'e>) -> Option<i64> {
    if job.is_child() || job.is_on_every_node() || !job.is_left_failed(alloc) {
        return None;
    }
    // Without attempts, a batch job has simply failed, and a deployment is about to.
    let deployment = job.cluster.state.deployment(&alloc.row.deployment_id);
    let is_deploying = deployment.is_some_and(|deployment| deployment.is_active() || deployment.status == "failed");
    let is_worth_saying = |attempts: &i64| *attempts > 0 || (job.is_service() && !is_deploying);
    job.spent_reschedules(alloc).filter(is_worth_saying)
}
