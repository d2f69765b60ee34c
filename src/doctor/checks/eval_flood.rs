//! One job gets evaluations at a high rate, or very many wait for the scheduler.

use super::*;
use crate::doctor::cluster::tracker::scheduler::BACKLOG;
use crate::doctor::types::commands::NextCommand;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EvalFlood {
    /// One job got `count` evaluations within `nanos`, and the last had this trigger.
    OfJob { count: usize, nanos: i64, trigger: String },
    /// This many evaluations wait for the scheduler.
    Backlog(usize),
}

impl Check for EvalFlood {
    const INFO: CheckInfo =
        CheckInfo { rank: CheckRank::SideEffect, blocks_others: true, ..CheckInfo::new("eval_flood") };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let rate = job.tracked.evals.as_ref()?;
        let flood = rate.flood.as_ref()?;
        let oldest = *rate.recent.front()?;
        let newest = *rate.recent.back()?;
        if job.cluster.has_passed(FLOOD_WINDOW, oldest) {
            return None;
        }
        found(move || {
            let nanos = newest.since(flood.since).unwrap_or(0);
            let symptom = EvalFlood::OfJob { count: flood.count, nanos, trigger: flood.trigger.clone() };
            Diagnosis::new(flood.since, symptom).magnitude(flood.count).last_seen(newest).next_nomad(
                "job status -evals",
                &job.row.key.namespace,
                &job.row.key.id,
            )
        })
    }

    fn scheduler<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let scheduler = &cluster.tracker.scheduler;
        let since = scheduler.backlog_since?;
        cluster.state.depend_on(TableName::Evals);
        found(move || {
            // The backlog is harmless if it would be small without the evaluations that a node pool queues on purpose.
            let is_queue = scheduler.pending_evals < BACKLOG + cluster.queued_evals();
            Diagnosis::new(cluster.by_now(), EvalFlood::Backlog(scheduler.pending_evals))
                .effect(if is_queue { SymptomEffect::HeldByPool } else { SymptomEffect::delay(since) })
                .magnitude(scheduler.pending_evals)
                .set_by(|| Some(cluster.switch(scheduler.paused.as_ref()?, scheduler_paused::SETTING)))
                .next(NextCommand::EntryTypes)
        })
    }

    fn words(&self, tense: Tense) -> String {
        match self {
            EvalFlood::OfJob { count, nanos, trigger } => {
                format!(
                    "{} a flood of {count} evaluations in {}, the last for {trigger}",
                    tense.has(),
                    time_span(*nanos)
                )
            }
            EvalFlood::Backlog(pending) => format!("{} a flood of {pending} pending evaluations", tense.has()),
        }
    }

    fn backlog(&self) -> Option<usize> {
        if let EvalFlood::Backlog(pending) = self { Some(*pending) } else { None }
    }

    fn set_backlog(&mut self, evals: usize) {
        if let EvalFlood::Backlog(pending) = self {
            *pending = evals;
        }
    }

    fn may_have_begun_unseen(job: &CheckedJob<'_>, since: Mark) -> bool {
        since.is_within(FLOOD_WINDOW, job.cluster.health.replayed_from)
    }
}
