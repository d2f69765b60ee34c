//! Applies the messages that write and delete evaluations (docs/nomad/fsm.md 2.8, 2.9).

use super::*;
use crate::entry::body::eval::{EvalBody, EvalDelete, EvalUpdate};

impl Txn<'_> {
    pub(in crate::fsm) fn eval_row(&self, body: &EvalBody<'_>) -> Eval {
        Eval {
            id: Id::new(&body.id),
            job: self.state.job_key(&body.namespace, &body.job_id),
            kind: Word::new(&body.kind),
            triggered_by: Word::new(&body.triggered_by),
            status: Word::new(&body.status),
            priority: body.priority,
            node_id: Id::new(&body.node_id),
            deployment_id: Id::new(&body.deployment_id),
            description: None,
            job_modify_index: None,
            modify_time: None,
            indexes: self.new_indexes(None),
            origin: self.origin(body.at),
        }
    }

    /// Writes an evaluation without updating its job's status.
    pub(super) fn store_eval(&mut self, mut row: Eval, body: &EvalBody<'_>) {
        if let Some(existing) = self.state.eval(&row.id) {
            row.indexes.create = existing.indexes.create;
        }
        self.set_queued(&row.job, body);
        if row.status == "complete" && !body.failed_groups.has_items() {
            self.cancel_blocked(&row, body);
        }
        self.write_eval(row);
    }

    /// Copies the numbers of queued allocations from an evaluation into its job's summary.
    fn set_queued(&mut self, job: &JobKey, body: &EvalBody<'_>) {
        if body.queued.is_empty() {
            return;
        }
        let Some(summary) = self.state.summary(job) else { return };
        let mut row = Summary::clone(summary);
        for (name, queued) in body.queued.iter() {
            if let Some(group) = row.group_mut(name) {
                group.queued = Some(*queued);
            }
        }
        if row != **summary {
            self.write_summary(job, row);
        }
    }

    /// Cancels a job's blocked evaluations, because the `completed` one has placed everything.
    fn cancel_blocked(&mut self, completed: &Eval, body: &EvalBody<'_>) {
        for id in self.state.blocked_evals(&fold(&completed.job)) {
            let Some(blocked) = self.state.eval(&id) else { continue };
            let mut row = Eval::clone(blocked);
            row.status = Word::new("canceled");
            // Older releases put the canceled evaluation's own ID into its description.
            let mut id_in_description = &id;
            if self.rules.cancel_takes_time {
                id_in_description = &completed.id;
                row.modify_time = Some(body.modify_time);
            }
            row.description = Some(format!("evaluation {:?} successful", id_in_description.to_string()).into());
            self.write_eval(row);
        }
    }

    /// Writes evaluations, then updates the status of their jobs.
    pub(super) fn upsert_evals(&mut self, bodies: &[EvalBody<'_>]) -> TxnResult {
        let mut status_updates = Vec::new();
        for body in bodies {
            let row = self.eval_row(body);
            status_updates.push(StatusUpdate::recompute(&row.job));
            self.store_eval(row, body);
        }
        self.set_job_statuses(status_updates, false)
    }

    /// Writes evaluations without updating the statuses of their jobs.
    pub(super) fn store_evals<'b>(&mut self, bodies: impl IntoIterator<Item = &'b EvalBody<'b>>) {
        for body in bodies {
            self.store_eval(self.eval_row(body), body);
        }
    }

    pub(super) fn eval_update(&mut self, request: &EvalUpdate<'_>) -> ApplyResult {
        if request.evals.is_empty() {
            return Ok(Outcome::NoEffect("it has no evaluation".into()));
        }
        self.all_or_nothing(|txn| txn.upsert_evals(&request.evals))
    }

    pub(super) fn eval_delete(&mut self, request: &EvalDelete<'_>) -> ApplyResult {
        let by_filter = !request.filter.is_empty() && self.switch(|rules| rules.eval_delete_by_filter);
        let by_user = request.user_initiated && self.switch(|rules| rules.eval_delete_by_user);
        if (by_filter || by_user) && !self.state.pause_eval_broker() && !self.may_lack_rows {
            refuse!("eval broker is enabled; eval broker must be paused to delete evals");
        }
        if by_filter {
            return self.delete_evals_by_filter(request);
        }
        let deleted = self.atomically(|txn| txn.delete_evals_and_allocs(request))?;
        Ok(Outcome::applied_if(deleted > 0, "none of the evaluations and allocations exists"))
    }

    /// Returns the number of rows that it deleted.
    fn delete_evals_and_allocs(&mut self, request: &EvalDelete<'_>) -> TxnResult<usize> {
        let mut status_updates = Vec::new();
        let mut evals = 0;
        let mut allocs = 0;
        for id in &request.evals {
            let id = Id::new(id);
            if let Some(eval) = self.state.eval(&id) {
                status_updates.push(StatusUpdate::recompute(&eval.job));
                self.state.put_eval(&id, None);
                evals += 1;
            }
        }
        for id in &request.allocs {
            let id = Id::new(id);
            if self.state.alloc(&id).is_some() {
                self.state.put_alloc(&id, None);
                self.drop_services_of(&id);
                allocs += 1;
            }
        }
        for (table, deleted) in [("evals", evals), ("allocs", allocs)] {
            if deleted > 0 || !self.rules.empty_delete_keeps_indexes {
                self.bump_index(table);
            }
        }
        self.set_job_statuses(status_updates, true)?;
        Ok(evals + allocs)
    }
}
