//! Computes the status of a job, and writes what changes with it (docs/nomad/fsm.md 2.2, 2.3).

use std::sync::Arc;

use super::Txn;
use super::id::Word;
use super::outcome::TxnResult;
use super::row::{Alloc, Job};
use super::rules::Rules;
use super::state::{JobSlot, Referrers};
use crate::types::JobKey;

/// A job whose status is to be updated.
pub(super) struct StatusUpdate {
    job: JobKey,
    /// The status that the job gets, or `None` if its status is computed.
    forced: Option<Word>,
}

impl StatusUpdate {
    pub(super) fn recompute(job: &JobKey) -> Self {
        StatusUpdate { job: job.clone(), forced: None }
    }

    /// Returns the update for the job of an allocation. An allocation that is not terminal forces its job to be
    /// running.
    pub(super) fn after_write_of(alloc: &Alloc) -> Self {
        let forced = if alloc.is_terminal() { None } else { Some(Word::RUNNING) };
        StatusUpdate { job: alloc.job_key.clone(), forced }
    }
}

impl Txn<'_> {
    /// Computes a job's status. `eval_delete` is true while evaluations are being deleted, and makes a job dead unless
    /// it has live rows.
    pub(super) fn job_status(&self, job: &Job, eval_delete: bool) -> Word {
        if job.kind == "system" || job.is_parent() {
            return if job.stop { Word::DEAD } else { Word::RUNNING };
        }
        let slot = self.state.slot(&job.key);
        if slot.is_some_and(|slot| slot.allocs.live > 0) {
            return Word::RUNNING;
        }
        if slot.is_some_and(|slot| slot.deployments.live > 0) && self.switch(|rules| rules.deployment_keeps_running) {
            return Word::RUNNING;
        }
        if self.has_evals(&job.key, slot, |evals| evals.live > 0) {
            return Word::PENDING;
        }
        if eval_delete || self.has_evals(&job.key, slot, |evals| !evals.ids.is_empty()) {
            return Word::DEAD;
        }
        let has_allocs = slot.is_some_and(|slot| !slot.allocs.ids.is_empty());
        let has_ended = self.switch(|rules| if rules.stop_is_dead { job.stop } else { has_allocs });
        if has_ended { Word::DEAD } else { Word::PENDING }
    }

    /// Returns true if the evaluations in the job's `slot` pass a test. Some releases also test the evaluations of each
    /// job whose ID begins with this job's ID.
    fn has_evals(&self, job: &JobKey, slot: Option<&JobSlot>, test: fn(&Referrers) -> bool) -> bool {
        if slot.is_some_and(|slot| test(&slot.evals)) {
            return true;
        }
        self.switch_and(Rules::finds_evals_by_prefix, || {
            let mut slots = self.state.names_by_prefix(job).filter_map(|name| self.state.slot(name));
            slots.any(|slot| test(&slot.evals))
        })
    }

    /// Updates the statuses of jobs, in the order of their keys. If a job has several updates, only the last one
    /// counts.
    pub(super) fn set_job_statuses(&mut self, mut updates: Vec<StatusUpdate>, eval_delete: bool) -> TxnResult {
        // The sort is stable, and `dedup_by` keeps the first of equal items.
        updates.reverse();
        updates.sort_by(|a, b| a.job.cmp(&b.job));
        updates.dedup_by(|a, b| a.job == b.job);
        for update in updates {
            if let Some(job) = self.state.job(&update.job).cloned() {
                self.set_job_status(&job, eval_delete, update.forced)?;
            }
        }
        Ok(())
    }

    /// Updates a job's status and its parent's counters. Returns the new row if the status changed.
    pub(super) fn set_job_status(
        &mut self,
        job: &Arc<Job>,
        eval_delete: bool,
        forced: Option<Word>,
    ) -> TxnResult<Option<Arc<Job>>> {
        // Before 1.0.4, a job that this entry has created counts as having had no status.
        let ignores_old_status = job.indexes.create == self.index && !self.switch(|rules| rules.new_job_status_kept);
        let old = if ignores_old_status { Word::EMPTY } else { job.status.clone() };
        let new = forced.unwrap_or_else(|| self.job_status(job, eval_delete));
        if old == new {
            return Ok(None);
        }
        let mut row = Job::clone(job);
        row.status = new.clone();
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        self.state.put_job(&row.key, Some(row.clone()));
        self.bump_index("jobs");
        self.move_child(&row, &old, &new)?;
        if self.switch(|rules| rules.version_row_follows_status) {
            self.put_version(&row);
        }
        Ok(Some(row))
    }
}
