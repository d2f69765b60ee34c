//! A task failed for the first time, or for good, as in a batch or system job.

use super::*;
use crate::doctor::failures::FailingTask;

pub struct TaskFailed;

impl Check for TaskFailed {
    fn name(&self) -> &'static str {
        "task_failed"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a failed task that no other check explains",
            severity: ManualSeverity::WarningIf("it will be tried again"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Stage
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let is_down = |failing: &FailingTask<'e>| {
            let has_own_check = || {
                job.is_in_failed_deployment(failing.alloc)
                    || reschedules_exhausted::attempts(job, failing.alloc).is_some()
            };
            failing.task.running_since.is_none()
                && !failing.run.failure.is_at_start()
                && !job.is_child()
                && !has_own_check()
        };
        if job.failing_tasks().iter().any(|failing| crash_loop::is_looping(job, failing)) {
            return None;
        }
        let tasks = Vec::from_iter(job.failing_tasks().iter().copied().filter(is_down));
        let first = *tasks.iter().min_by_key(|failing| job.will_retry(failing.alloc))?;
        symptom(move || {
            let will_retry = job.will_retry(first.alloc);
            let outlook =
                move |t: Tense| if will_retry { String::new() } else { format!(", and {} not restarted", t.is()) };
            job.diagnose_failures(first, &tasks, move |t| format!("failed: {first}{}", outlook(t)))
                .warning_if(will_retry)
        })
    }
}
