//! A task fails again and again, whether its client restarts it or the scheduler replaces it.

use super::*;

pub struct CrashLoop;

impl Check for CrashLoop {
    fn name(&self) -> &'static str {
        "crash_loop"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let mut tasks = job.failing_tasks();
        tasks.retain(|failing| {
            failing.run.count > 1 && !failing.run.failure.is_at_start() && job.will_retry(failing.alloc)
        });
        let first = *tasks.first()?;
        symptom(move || {
            let often = match first.task.restarts {
                restarts if restarts.saturating_add(1) >= first.run.count as u64 => counted(restarts, "restart"),
                _ => format!("{} failures in a row", first.run.count),
            };
            job.diagnose_failure(first, format!("is crash-looping: {first}, {often}"))
                .extent(first.run.count)
                .in_allocs(tasks.iter().map(|failing| failing.alloc.row))
        })
    }
}
