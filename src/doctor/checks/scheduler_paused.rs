//! The evaluation broker is paused, so nothing is placed, replaced or stopped.

use super::*;

pub const SETTING: &str = "PauseEvalBroker";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SchedulerPaused {
    pub pending_evals: usize,
}

impl Check for SchedulerPaused {
    const INFO: CheckInfo =
        CheckInfo { blocks_others: true, ..CheckInfo::new("scheduler_paused", "`PauseEvalBroker`") };

    fn scheduler<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let pause = cluster.tracker.scheduler.paused.as_ref()?;
        found(move || {
            let pending_evals = cluster.tracker.scheduler.pending_evals;
            Diagnosis::new(pause.at, SchedulerPaused { pending_evals })
                .extent(pending_evals)
                .set_by(|| Some(cluster.switch(pause, SETTING)))
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} paused, with {}", tense.is(), counted(self.pending_evals, "pending evaluation"))
    }
}
