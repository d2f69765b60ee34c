//! Finds the *hold* of a job: a delayed or blocked evaluation that keeps it pending after it has stopped or finished.

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::job::CheckedJob;
use crate::cluster::health::Mark;
use crate::cluster::health::evals::StatusHold;
use crate::cluster::model::statuses::{EvalStatus, HasStatus, JobStatus};
use crate::fsm::row::Eval;

impl CheckedJob<'_> {
    /// Returns the evaluation that waits longest, if the job has nothing left to run and is still pending.
    pub fn status_hold(&self) -> Option<StatusHold> {
        if self.row.status() != JobStatus::Pending || self.row.is_parent() {
            return None;
        }
        let state = &self.cluster.state;
        let hold = state.as_far_as_known(|| {
            let holds = self.unfinished_evals().filter_map(|eval| self.hold_by(eval));
            holds.max_by_key(|hold| (hold.until, hold.evaluation.clone()))
        })?;
        (self.row.stop || self.cluster.health.has_ended(self.row, state.untraced())).then_some(hold)
    }

    /// An evaluation that is neither delayed nor blocked holds nothing, because the scheduler takes it at once.
    fn hold_by(&self, eval: &Eval) -> Option<StatusHold> {
        let until = match eval.status() {
            EvalStatus::Blocked => None,
            _ => Some(self.cluster.delay_of(eval)?.time?),
        };
        Some(StatusHold { evaluation: eval.id.clone(), trigger: eval.triggered_by.to_string(), until })
    }

    /// Returns when a job that is only held was stopped, or when it finished.
    pub fn held_since(&self) -> Option<Mark> {
        if self.row.stop {
            return Some(self.tracked.submitted);
        }
        Some(self.cluster.health.run_end(self.row, self.cluster.state.untraced())?.at)
    }

    /// Returns the creation of the evaluation as the act of a cause.
    pub fn act_of_hold(&self, hold: StatusHold) -> Option<KnownAct> {
        let made = self.cluster.creation_of(self.cluster.state.eval(&hold.evaluation)?);
        Some(self.cluster.event(made, ChangedObject::Job(self.row.key.clone()), ActChange::HeldByEvaluation(hold)))
    }
}
