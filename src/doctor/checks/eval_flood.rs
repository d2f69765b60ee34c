//! One job gets evaluations at a high rate, or very many wait for the scheduler.

use super::*;
use crate::doctor::tracker::evals::FLOOD_WINDOW;
use crate::words::time_span;

/// So many pending evaluations are a flood, whichever jobs they are for.
const BACKLOG: usize = 1000;

pub struct EvalFlood;

impl Check for EvalFlood {
    fn name(&self) -> &'static str {
        "eval_flood"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "1,000 pending evaluations, or 50 of one job in a minute, apart from those of rollouts, drains \
                    and nodes that change once",
            severity: ManualSeverity::WarningIf("it is one job"),
        }
    }

    fn rank(&self) -> CheckRank {
        CheckRank::SideEffect
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let rate = job.tracked.evals.as_ref()?;
        let (flood, oldest, newest) = (rate.flood.as_ref()?, *rate.recent.front()?, *rate.recent.back()?);
        if job.cluster.has_passed(FLOOD_WINDOW, oldest) {
            return None;
        }
        symptom(move || {
            let within = time_span(newest.since(flood.since).unwrap_or(0));
            let text = move |t: Tense| {
                format!(
                    "{} a flood of {} evaluations in {within}, the last for {}",
                    t.has(),
                    flood.count,
                    flood.trigger
                )
            };
            Diagnosis::warning(flood.since, text).extent(flood.count).next_nomad(
                "job status -evals",
                &job.row.key.namespace,
                &job.row.key.id,
            )
        })
    }

    fn scheduler<'e>(&self, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let scheduler = &cluster.tracker.scheduler;
        if scheduler.pending_evals < BACKLOG {
            return None;
        }
        symptom(move || {
            Diagnosis::error(cluster.by_now(), |t| {
                format!("{} a flood of {} pending evaluations", t.has(), scheduler.pending_evals)
            })
            .extent(scheduler.pending_evals)
            .because(|| Some(cluster.switch(scheduler.paused.as_ref()?, scheduler_paused::SETTING)))
            .next("raftscope info --types")
        })
    }
}
