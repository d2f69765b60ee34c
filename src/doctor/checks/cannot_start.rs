//! The client cannot start a task: its driver, an artifact or a template fails.

use super::*;

pub struct CannotStart;

impl Check for CannotStart {
    fn name(&self) -> &'static str {
        "cannot_start"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let mut tasks = job.failing_tasks();
        tasks.retain(|failing| failing.run.failure.is_at_start());
        let first = *tasks.first()?;
        symptom(move || {
            let nodes = listed(tasks.iter().map(|failing| job.cluster.host_of(failing.alloc.row)));
            job.diagnose_failure(first, format!("fails on {nodes}: {first}"))
                .in_allocs(tasks.iter().map(|failing| failing.alloc.row))
        })
    }
}
