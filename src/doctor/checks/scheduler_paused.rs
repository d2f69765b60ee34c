//! The evaluation broker is paused, so nothing is placed, replaced or stopped.

use super::*;

pub const SETTING: &str = "PauseEvalBroker";
pub const REMEDY: &str = "nomad operator scheduler set-config -pause-eval-broker=false";

pub struct SchedulerPaused;

impl Check for SchedulerPaused {
    fn name(&self) -> &'static str {
        "scheduler_paused"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "`PauseEvalBroker`", severity: ManualSeverity::Warning }
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn scheduler<'e>(&self, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let pause = cluster.tracker.scheduler.paused.as_ref()?;
        symptom(move || {
            let pending = counted(cluster.tracker.scheduler.pending_evals, "pending evaluation");
            Diagnosis::warning(pause.at, move |t| format!("{} paused, with {pending}", t.is()))
                .extent(cluster.tracker.scheduler.pending_evals)
                .because(|| Some(cluster.switch(pause, SETTING)))
                .next(REMEDY)
        })
    }
}
