//! A job has work for the scheduler, which is paused.

use super::*;
use crate::fsm::row::Eval;

pub struct WaitingForScheduler;

impl Check for WaitingForScheduler {
    fn name(&self) -> &'static str {
        "waiting_for_scheduler"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a job with an evaluation that is due while the scheduler is paused",
            severity: ManualSeverity::WarningIf("it has waited for less than 90 seconds"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let pause = job.cluster.tracker.scheduler.paused.as_ref()?;
        let is_short = job.short_since().is_some() || job.unsettled.iter().any(|alloc| job.is_left_failed(*alloc));
        // A healthy job can have these too.
        let routine =
            ["node-update", "deployment-watcher", "max-disconnect-timeout", "alloc-failure", "alloc-reschedule"];
        let is_due = |eval: &Eval| job.cluster.delay_of(eval).is_none_or(|due| job.cluster.has_passed(0, due));
        let matters = move |eval: &&Eval| (is_short || !routine.contains(&eval.triggered_by.as_str())) && is_due(eval);
        let any = job.pending_evals().find(matters)?;
        symptom(move || {
            let oldest =
                job.pending_evals().filter(matters).min_by_key(|eval| (eval.indexes.create, &eval.id)).unwrap_or(any);
            let since = if oldest.indexes.create > pause.at.index { job.cluster.creation_of(oldest) } else { pause.at };
            let due = job.cluster.delay_of(oldest).filter(|due| due.time > since.time);
            let since = due.map_or(since, |due| Mark { time: due.time, ..job.cluster.by_now() });
            let text = move |t: Tense| {
                format!(
                    "{} for the paused scheduler: its {} evaluation {} pending",
                    t.pick("waits", "waited"),
                    oldest.triggered_by,
                    t.is()
                )
            };
            Diagnosis::error(since, text)
                .warning_if(!job.cluster.has_passed(TO_WARN, since))
                .because(|| Some(job.cluster.switch(pause, scheduler_paused::SETTING)))
                .in_eval(&oldest.id)
                .next(scheduler_paused::REMEDY)
        })
    }
}
