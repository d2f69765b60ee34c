//! One job gets evaluations at a high rate, or very many wait for the scheduler.

use super::*;
use crate::doctor::charts::jobs::FLOOD_WINDOW;
use crate::words::time_span;

/// So many pending evaluations are a flood, whichever jobs they are for.
const BACKLOG: usize = 1000;

pub struct EvalFlood;

impl Check for EvalFlood {
    fn name(&self) -> &'static str {
        "eval_flood"
    }

    fn job<'e>(&self, job: &'e JobExam<'e>) -> Option<Symptom<'e>> {
        let rate = job.chart.evals.as_ref()?;
        let (flood, oldest, newest) = (rate.flood.as_ref()?, *rate.recent.front()?, *rate.recent.back()?);
        if job.exam.has_passed(FLOOD_WINDOW, oldest) {
            return None;
        }
        symptom(move || {
            let within = time_span(newest.since(flood.since).unwrap_or(0));
            let text =
                format!("has a flood of {} evaluations in {within}, the last for {}", flood.count, flood.trigger);
            Diagnosis::warning(flood.since, text).extent(flood.count).next_nomad(
                "job status -evals",
                &job.row.key.namespace,
                &job.row.key.id,
            )
        })
    }

    fn scheduler<'e>(&self, exam: &'e Exam<'e>) -> Option<Symptom<'e>> {
        let scheduler = &exam.charts.scheduler;
        if scheduler.pending_evals < BACKLOG {
            return None;
        }
        symptom(move || {
            Diagnosis::error(exam.by_now(), format!("has a flood of {} pending evaluations", scheduler.pending_evals))
                .extent(scheduler.pending_evals)
                .because(|| Some(exam.switch(scheduler.paused.as_ref()?, scheduler_paused::SETTING)))
                .next("raftscope info --types")
        })
    }
}
