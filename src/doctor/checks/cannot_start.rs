//! The client cannot start a task: its driver, an artifact or a template fails.

use super::*;

pub struct CannotStart;

impl Check for CannotStart {
    fn name(&self) -> &'static str {
        "cannot_start"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "an error of a driver, an artifact or a template", severity: ManualSeverity::Error }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("cannot start", "could not start"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let tasks =
            Vec::from_iter(job.failing_tasks().iter().copied().filter(|failing| failing.run.failure.is_at_start()));
        let first = *tasks.first()?;
        symptom(move || {
            job.diagnose_failures(first, &tasks, move |t| format!("{}: {first}", t.pick("fails", "failed")))
        })
    }
}
