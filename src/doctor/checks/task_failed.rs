//! A task failed for the first time, or for good, as in a batch or system job.

use super::*;

pub struct TaskFailed;

impl Check for TaskFailed {
    fn name(&self) -> &'static str {
        "task_failed"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let mut tasks = job.failing_tasks();
        tasks.retain(|failing| {
            let is_looping = failing.run.count > 1 && job.will_retry(failing.alloc);
            let is_down = failing.task.running_since.is_none() && !failing.run.failure.is_at_start();
            let has_own_check = || {
                job.is_in_failed_deployment(failing.alloc)
                    || reschedules_exhausted::attempts(job, failing.alloc).is_some()
            };
            is_down && !is_looping && !job.is_child() && !has_own_check()
        });
        let first = *tasks.iter().min_by_key(|failing| job.will_retry(failing.alloc))?;
        symptom(move || {
            let nodes = listed(tasks.iter().map(|failing| job.cluster.host_of(failing.alloc.row)));
            let will_retry = job.will_retry(first.alloc);
            let outlook = if will_retry { "" } else { ", and is not restarted" };
            job.diagnose_failure(first, format!("failed on {nodes}: {first}{outlook}"))
                .warning_if(will_retry)
                .in_allocs(tasks.iter().map(|failing| failing.alloc.row))
        })
    }
}
