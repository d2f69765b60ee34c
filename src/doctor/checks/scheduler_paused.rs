//! The evaluation broker is paused, so nothing is placed, replaced or stopped.

use super::*;

pub const SETTING: &str = "PauseEvalBroker";
pub const REMEDY: &str = "nomad operator scheduler set-config -pause-eval-broker=false";

pub struct SchedulerPaused;

impl Check for SchedulerPaused {
    fn name(&self) -> &'static str {
        "scheduler_paused"
    }

    fn scheduler<'e>(&self, exam: &'e Exam<'e>) -> Option<Symptom<'e>> {
        let pause = exam.charts.scheduler.paused.as_ref()?;
        symptom(move || {
            let pending = counted(exam.charts.scheduler.pending_evals, "pending evaluation");
            Diagnosis::warning(pause.at, format!("is paused, with {pending}"))
                .extent(exam.charts.scheduler.pending_evals)
                .because(|| Some(exam.switch(pause, SETTING)))
                .next(REMEDY)
        })
    }
}
