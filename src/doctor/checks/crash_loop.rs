//! A task fails again and again, whether its client restarts it or the scheduler replaces it.

use super::*;
use crate::doctor::failures::FailingTask;

pub struct CrashLoop;

impl Check for CrashLoop {
    fn name(&self) -> &'static str {
        "crash_loop"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a task that failed twice or more in a row, across restarts and reschedules",
            severity: ManualSeverity::Error,
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("are crash-looping", "were crash-looping"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let tasks =
            Vec::from_iter(job.failing_tasks().iter().copied().filter(|failing| !failing.run.failure.is_at_start()));
        let first = *tasks.iter().find(|failing| is_looping(job, failing))?;
        symptom(move || {
            let often = match first.task.restarts {
                restarts if restarts.saturating_add(1) >= first.run.count as u64 => counted(restarts, "restart"),
                _ => format!("{} failures in a row", first.run.count),
            };
            job.diagnose_failures(first, &tasks, move |t| format!("{} crash-looping: {first}, {often}", t.is()))
                .extent(first.run.count)
        })
    }
}

pub fn is_looping<'e>(job: &CheckedJob<'e>, failing: &FailingTask<'e>) -> bool {
    failing.run.count > 1 && !failing.run.failure.is_at_start() && job.will_retry(failing.alloc)
}
