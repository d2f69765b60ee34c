//! Job statuses: which one a job has, and what changes with it (docs/nomad/fsm.md 2.2, 2.3).

use std::sync::Arc;

use super::Txn;
use super::id::Word;
use super::outcome::Done;
use super::row::Job;
use super::rules::Rules;
use super::state::JobSlot;
use crate::types::JobKey;

/// Jobs whose status is to be updated, each with the status to force on it, if any. Of two for one job the last counts.
pub(super) type Due = Vec<(JobKey, Option<Word>)>;

impl Txn<'_> {
    /// With `eval_delete`, the caller deletes evaluations, and a job without live ones is dead.
    pub(super) fn job_status(&self, job: &Job, eval_delete: bool) -> Word {
        if job.kind == "system" || job.is_parent() {
            return if job.stop { Word::DEAD } else { Word::RUNNING };
        }
        let own = self.state.slot(&job.key);
        let is_deploying = |own: &JobSlot| own.deployments.live > 0 && self.switch(|r| r.deployment_keeps_running);
        if own.is_some_and(|own| own.allocs.live > 0 || is_deploying(own)) {
            return Word::RUNNING;
        }
        let has = |what: fn(&JobSlot) -> bool| {
            let by_prefix = || self.state.names_by_prefix(&job.key).filter_map(|name| self.state.slot(name)).any(what);
            own.is_some_and(what) || self.switch_and(Rules::finds_evals_by_prefix, by_prefix)
        };
        if has(|slot| slot.evals.live > 0) {
            return Word::PENDING;
        }
        let has_allocs = own.is_some_and(|own| !own.allocs.ids.is_empty());
        let has_ended = || self.switch(|r| if r.stop_is_dead { job.stop } else { has_allocs });
        if eval_delete || has(|slot| !slot.evals.ids.is_empty()) || has_ended() { Word::DEAD } else { Word::PENDING }
    }

    pub(super) fn set_job_statuses(&mut self, mut due: Due, eval_delete: bool) -> Done {
        due.reverse();
        due.sort_by(|(a, _), (b, _)| a.cmp(b));
        due.dedup_by(|(a, _), (b, _)| a == b);
        for (key, force) in due {
            if let Some(job) = self.state.job(&key).cloned() {
                self.set_job_status(&job, eval_delete, force)?;
            }
        }
        Ok(())
    }

    /// Updates a job's status and its parent's counters. Returns the new row if the status changed.
    pub(super) fn set_job_status(
        &mut self,
        job: &Arc<Job>,
        eval_delete: bool,
        force: Option<Word>,
    ) -> Done<Option<Arc<Job>>> {
        let forget = job.indexes.create == self.index && !self.switch(|r| r.new_job_status_kept);
        let old = if forget { Word::EMPTY } else { job.status.clone() };
        let new = force.unwrap_or_else(|| self.job_status(job, eval_delete));
        if old == new {
            return Ok(None);
        }
        let mut row = Job::clone(job);
        row.status = new.clone();
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        self.state.put_job(&row.key, Some(row.clone()));
        self.bump("jobs");
        self.move_child(&row, &old, &new)?;
        if self.switch(|r| r.version_row_follows_status) {
            self.put_version(&row);
        }
        Ok(Some(row))
    }
}
