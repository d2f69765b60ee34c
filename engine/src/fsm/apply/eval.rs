//! Evaluations (docs/nomad/fsm.md 2.8, 2.9).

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
            indexes: self.written(None),
            origin: self.origin(body.at),
        }
    }

    /// Writes an evaluation without updating its job's status.
    pub(super) fn nest_eval(&mut self, mut row: Eval, body: &EvalBody<'_>) {
        if let Some(existing) = self.state.eval(&row.id) {
            row.indexes.create = existing.indexes.create;
        }
        self.set_queued(&row.job, body);
        if row.status == "complete" && !body.failed_groups.0 {
            self.cancel_blocked(&row, body);
        }
        self.write_eval(row);
    }

    fn set_queued(&mut self, job: &JobKey, body: &EvalBody<'_>) {
        let Some(summary) = self.state.summary(job).filter(|_| !body.queued.0.is_empty()) else { return };
        let mut row = Summary::clone(summary);
        for (name, queued) in &body.queued.0 {
            if let Some(group) = row.group_mut(name) {
                group.queued = Some(*queued);
            }
        }
        if row != **summary {
            self.write_summary(job, row);
        }
    }

    /// An evaluation that placed everything makes the job's blocked ones unnecessary.
    fn cancel_blocked(&mut self, by: &Eval, body: &EvalBody<'_>) {
        for id in self.state.blocked_evals(&fold(&by.job)) {
            let Some(blocked) = self.state.eval(&id) else { continue };
            let mut row = Eval::clone(blocked);
            row.status = Word::new("canceled");
            let mut named = &id;
            if self.rules.cancel_takes_time {
                named = &by.id;
                row.modify_time = Some(body.modify_time);
            }
            row.description = Some(format!("evaluation {:?} successful", named.to_string()).into());
            self.write_eval(row);
        }
    }

    /// Writes evaluations, then updates the status of their jobs.
    pub(super) fn upsert_evals(&mut self, bodies: &[EvalBody<'_>]) -> Done {
        let mut due = Due::default();
        for body in bodies {
            let row = self.eval_row(body);
            due.push((row.job.clone(), None));
            self.nest_eval(row, body);
        }
        self.set_job_statuses(due, false)
    }

    pub(super) fn nest_evals<'b>(&mut self, bodies: impl IntoIterator<Item = &'b EvalBody<'b>>) {
        for body in bodies {
            self.nest_eval(self.eval_row(body), body);
        }
    }

    pub(super) fn eval_update(&mut self, request: &EvalUpdate<'_>) -> Applied {
        if request.evals.is_empty() {
            return Ok(Outcome::NoEffect("it has no evaluation".into()));
        }
        self.all_or_nothing(|t| t.upsert_evals(&request.evals))
    }

    pub(super) fn eval_delete(&mut self, request: &EvalDelete<'_>) -> Applied {
        let by_filter = !request.filter.is_empty() && self.switch(|r| r.eval_delete_by_filter);
        let by_user = request.user_initiated && self.switch(|r| r.eval_delete_by_user);
        if (by_filter || by_user) && !self.state.pause_eval_broker() && !self.blind {
            refuse!("eval broker is enabled; eval broker must be paused to delete evals");
        }
        if by_filter {
            return self.delete_evals_by_filter(request);
        }
        let deleted = self.atomically(|t| t.delete_evals_and_allocs(request))?;
        Ok(Outcome::applied_if(deleted > 0, "none of the evaluations and allocations exists"))
    }

    fn delete_evals_and_allocs(&mut self, request: &EvalDelete<'_>) -> Done<usize> {
        let mut due = Due::default();
        let mut evals = 0;
        let mut allocs = 0;
        for id in &request.evals {
            let id = Id::new(id);
            if let Some(eval) = self.state.eval(&id) {
                due.push((eval.job.clone(), None));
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
                self.bump(table);
            }
        }
        self.set_job_statuses(due, true)?;
        Ok(evals + allocs)
    }
}
