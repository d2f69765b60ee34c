//! A job has work for the scheduler, which is paused.

use super::*;
use crate::fsm::row::Eval;

pub struct WaitingForScheduler;

impl Check for WaitingForScheduler {
    fn name(&self) -> &'static str {
        "waiting_for_scheduler"
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let pause = job.cluster.tracker.scheduler.paused.as_ref()?;
        let is_short = job.short_groups().next().is_some() || job.allocs.iter().any(|alloc| job.is_left_failed(*alloc));
        // A healthy job can have these too.
        let routine =
            ["node-update", "deployment-watcher", "max-disconnect-timeout", "alloc-failure", "alloc-reschedule"];
        let matters = move |eval: &&Eval| is_short || !routine.contains(&eval.triggered_by.as_str());
        let any = job.pending_evals().find(matters)?;
        symptom(move || {
            let oldest =
                job.pending_evals().filter(matters).min_by_key(|eval| (eval.indexes.create, &eval.id)).unwrap_or(any);
            let since = if oldest.indexes.create > pause.at.index { job.cluster.creation_of(oldest) } else { pause.at };
            Diagnosis::error(
                since,
                format!("waits for the paused scheduler: its {} evaluation is pending", oldest.triggered_by),
            )
            .because(|| Some(job.cluster.switch(pause, scheduler_paused::SETTING)))
            .in_eval(&oldest.id)
            .next(scheduler_paused::REMEDY)
        })
    }
}
