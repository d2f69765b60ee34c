//! A job has work for the scheduler, which is paused.

use super::*;
use crate::fsm::row::Eval;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WaitingForScheduler {
    /// What triggered the oldest evaluation that waits.
    trigger: String,
}

impl Check for WaitingForScheduler {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::MayExplainShortfall,
        noun: Some("wait for the scheduler"),
        ..CheckInfo::new("waiting_for_scheduler")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.cluster.tracker.scheduler.paused.is_none() && !job.cluster.may_be_paused() {
            return None;
        }
        let is_short = job.is_short();
        // A healthy job can have evaluations with these triggers too, so they count only if the job is short.
        let routine =
            ["node-update", "deployment-watcher", "max-disconnect-timeout", "alloc-failure", "alloc-reschedule"];
        let is_due = |eval: &Eval| job.cluster.delay_of(eval).is_none_or(|due| job.cluster.has_come(due));
        let matters = move |eval: &&Eval| (is_short || !routine.contains(&eval.triggered_by.as_str())) && is_due(eval);
        let first_found = job.pending_evals().find(matters)?;
        let pause = job.cluster.pause()?;
        found(move || {
            let oldest = job
                .pending_evals()
                .filter(matters)
                .min_by_key(|eval| (eval.indexes.create, &eval.id))
                .unwrap_or(first_found);
            let since = if oldest.indexes.create > pause.at.index { job.cluster.creation_of(oldest) } else { pause.at };
            // A delayed evaluation has waited for the scheduler only since it became due.
            let due = job.cluster.delay_of(oldest).filter(|due| due.time > since.time);
            let since = due.map_or(since, |due| Mark { time: due.time, ..job.cluster.by_now() });
            Diagnosis::new(since, WaitingForScheduler { trigger: oldest.triggered_by.to_string() })
                .effect_if(job.cluster.has_passed(WARN_AFTER, since), SymptomEffect::Stuck)
                .set_by(|| Some(job.cluster.switch(pause, scheduler_paused::SETTING)))
                .in_eval(&oldest.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} for the paused scheduler", tense.pick("waits", "waited"))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(format!("its {} evaluation {} pending", self.trigger, tense.is()))
    }
}
