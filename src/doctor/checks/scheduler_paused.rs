//! The evaluation broker is paused, so nothing is placed, replaced or stopped.

use super::*;
use crate::fsm::table::TableName;

/// The name of the pause in the scheduler's configuration.
pub const SETTING: &str = "PauseEvalBroker";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SchedulerPaused {
    pending_evals: usize,
    /// True if the evidence may lack some evaluations. No ledger is made of such evidence, so this is not stored.
    #[serde(skip)]
    is_count_unknown: bool,
}

impl Check for SchedulerPaused {
    const INFO: CheckInfo = CheckInfo {
        blocks_others: true,
        is_restated_by: |act| matches!(act, ActChange::SwitchedOn { .. }),
        ..CheckInfo::new("scheduler_paused")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn scheduler<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let pause = cluster.tracker.scheduler.paused.as_ref()?;
        found(move || {
            let pending_evals = cluster.tracker.scheduler.pending_evals;
            let is_count_unknown = !cluster.state.has_all(TableName::Evals);
            Diagnosis::new(pause.at, SchedulerPaused { pending_evals, is_count_unknown })
                .magnitude(pending_evals)
                .set_by(|| Some(cluster.switch(pause, SETTING)))
        })
    }

    fn words(&self, tense: Tense) -> String {
        if self.is_count_unknown {
            return format!("{} paused", tense.is());
        }
        format!("{} paused, with {}", tense.is(), counted(self.pending_evals, "pending evaluation"))
    }

    fn backlog(&self) -> Option<usize> {
        Some(self.pending_evals)
    }

    fn set_backlog(&mut self, evals: usize) {
        self.pending_evals = evals;
    }
}
