//! Says which evaluations a node pool may hold back on purpose.
//!
//! Since Nomad 2.1, a pool can have a queue for batch jobs (hashicorp/nomad#28674). No recording shows the name of its
//! field, so any unknown setting may be such a queue. A pool that the evidence lacks is taken to have none.

use super::view::ClusterView;
use crate::cluster::model::statuses::{EvalStatus, HasJobType, HasStatus, JobType};
use crate::fsm::row::{Eval, Job};
use crate::fsm::table::{TableName, TableRow, global};

/// A queue holds only the evaluations that register a job.
fn can_wait_in_queue(eval: &Eval) -> bool {
    eval.status() == EvalStatus::Pending && eval.triggered_by == "job-register"
}

impl ClusterView<'_> {
    /// Returns true if a batch job waits for an evaluation that its pool may hold back, and not for room.
    pub fn may_be_queued(&self, job: &Job) -> bool {
        if !self.may_use_queue(job) {
            return false;
        }
        let unfinished = || self.state.unfinished_evals(&job.key);
        unfinished().any(|eval| can_wait_in_queue(eval))
            && unfinished().all(|eval| eval.status() != EvalStatus::Blocked)
    }

    /// Counts the pending evaluations that pools may hold back.
    pub fn queued_evals(&self) -> usize {
        let state = self.state.untraced();
        if !state.rows(TableName::NodePools).any(|(_, pool)| self.may_have_queue(pool)) {
            return 0;
        }
        let pending = state.evals().filter(|eval| can_wait_in_queue(eval));
        pending.filter_map(|eval| state.job(&eval.job)).filter(|job| self.may_use_queue(job)).count()
    }

    fn may_use_queue(&self, job: &Job) -> bool {
        // During a pause of the scheduler, the job would wait without a queue too.
        if job.job_type() != JobType::Batch || self.tracker.scheduler.paused.is_some() {
            return false;
        }
        let pool = self.state.untraced().row(TableName::NodePools, &global(&job.node_pool));
        pool.is_some_and(|pool| self.may_have_queue(pool))
    }

    fn may_have_queue(&self, pool: &TableRow) -> bool {
        pool.origin.is_some_and(|origin| self.stored.has_unknown_pool_setting(origin))
    }
}
