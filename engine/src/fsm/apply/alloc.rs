//! Applies the messages that write allocations: plans, client updates and desired transitions (docs/nomad/fsm.md 2.10,
//! 2.11).

use super::*;
use crate::entry::body::alloc::{AllocBody, AllocUpdate, ApplyPlanResults, DesiredTransitions};
use crate::entry::body::job::{GroupBody, JobBody};

impl Txn<'_> {
    /// Makes the row of an allocation. If the allocation carries no job and is not terminal, it gets the plan's job.
    pub(in crate::fsm) fn alloc_row(&self, body: &AllocBody<'_>, plan_job: Option<&JobBody<'_>>) -> Alloc {
        let origin = self.origin(body.at);
        let mut row = Alloc {
            id: Id::new(&body.id),
            job_key: self.state.job_key(&body.namespace, &body.job_id),
            job: None,
            eval_id: Id::new(&body.eval_id),
            node_id: Id::new(&body.node_id),
            task_group: (*body.task_group).into(),
            desired_status: Word::new(&body.desired_status),
            desired_description: (*body.desired_description).into(),
            transition: body.desired_transition,
            client_status: Word::new(&body.client_status),
            client_description: (*body.client_description).into(),
            deployment_id: Id::new(&body.deployment_id),
            health: body.deployment_status,
            previous: Id::new(&body.previous_allocation),
            next: Id::new(&body.next_allocation),
            followup_eval: Id::new(&body.followup_eval_id),
            preempted_by: Id::new(&body.preempted_by),
            job_defaults: None,
            states: body.alloc_states.place.offset().map(|at| self.origin(at)),
            disconnected: body.alloc_states.disconnected,
            task_states: None,
            network_status: origin,
            indexes: self.new_indexes(None),
            alloc_modify_index: self.index,
            modify_time: body.modify_time,
            origin,
        };
        let plan_job = if row.is_terminal() { None } else { plan_job };
        row.job = body.job.as_ref().or(plan_job).map(|job| self.alloc_job(job, &row.task_group));
        row
    }

    fn alloc_job(&self, job: &JobBody<'_>, alloc_group: &str) -> AllocJob {
        let has_volumes = |group: &&GroupBody<'_>| !group.csi_tasks.0.is_empty() || !group.host_volumes.0.is_empty();
        AllocJob {
            create_index: Index(job.create_index),
            version: job.version,
            origin: self.origin(job.at),
            system: job.kind == "system",
            dead: job.status == "dead",
            lacks_own_group: !job.groups.iter().any(|group| group.name == *alloc_group),
            groups: job.groups.iter().filter(has_volumes).map(|group| self.group_row(group, &job.kind, None)).collect(),
        }
    }

    /// Writes a plan's allocations, and then updates the statuses of their jobs. A job is forced to be running if the
    /// last of its allocations in the list is not terminal.
    pub(super) fn upsert_allocs(&mut self, rows: Vec<Alloc>) -> TxnResult {
        let mut status_updates = Vec::new();
        for row in rows {
            let before = self.state.alloc(&row.id).cloned();
            let Some(mut row) = self.merge_alloc(row, before.as_deref())? else { continue };
            self.count_in_deployment(&mut row, before.as_deref())?;
            self.count_alloc(&row, before.as_deref())?;
            if row.eval_id.is_empty() && !self.may_lack_rows {
                refuse!("alloc insert failed: missing value for index 'eval' (allocation {})", row.id);
            }
            status_updates.push(StatusUpdate::after_write_of(&row));
            if !row.previous.is_empty()
                && let Some(previous) = self.state.alloc(&row.previous)
            {
                self.write_alloc(Alloc { next: row.id.clone(), ..Alloc::clone(previous) });
            }
            self.remove_alloc_from_plugins(&row)?;
            let has_services = || row.is_client_terminal() && self.state.services_of(&row.id).next().is_some();
            if self.switch_and(Rules::services_outlast_node, has_services) {
                self.drop_services_of(&row.id);
            }
            if before.is_none() {
                self.claim_sticky_volumes(&row)?;
            }
            self.write_alloc(row);
        }
        self.set_job_statuses(status_updates, false)
    }

    /// Merges an allocation of a plan with the row that it replaces. Returns `None` if Nomad does not write it at all.
    fn merge_alloc(&self, mut row: Alloc, before: Option<&Alloc>) -> TxnResult<Option<Alloc>> {
        row.indexes = self.new_indexes(before.map(|before| before.indexes.create));
        row.alloc_modify_index = self.index;
        let Some(before) = before else {
            if row.job.is_none() {
                refuse!("attempting to upsert allocation \"{}\" without a job", row.id);
            }
            let job_runs = self.state.job(&row.job_key).is_some_and(|job| !job.stop);
            if !job_runs && !self.may_lack_rows && self.switch(|rules| rules.allocs_of_stopped_jobs_skipped) {
                return Ok(None);
            }
            row.next = Id::Empty;
            if let Some(health) = &mut row.health {
                health.modify_index = self.index;
            }
            return Ok(Some(row));
        };
        row.task_states = before.task_states;
        if !before.next.is_empty() && row.next != before.next && self.switch(|rules| rules.next_allocation_kept) {
            row.next = before.next.clone();
        }
        let plan_sets_client_status = row.client_status == "lost"
            || (row.client_status == "unknown" && self.switch(|rules| rules.unknown_client_status));
        if !plan_sets_client_status {
            row.client_status = before.client_status.clone();
            row.client_description = before.client_description.clone();
        }
        if row.job.is_none() {
            row.job.clone_from(&before.job);
        }
        Ok(Some(row))
    }

    pub(super) fn plan(&mut self, plan: &ApplyPlanResults<'_>) -> TxnResult {
        // Stops and preemptions change the rows as they were before the entry.
        let stopped = self.changed_allocs(&plan.stopped, Self::stop)?;
        let preempted = self.changed_allocs(&plan.preempted, Self::preempt)?;
        if !plan.ineligible_nodes.is_empty() && self.switch(|rules| rules.plan_marks_nodes) {
            for node in &plan.ineligible_nodes {
                self.mark_ineligible(node, plan.updated_at)?;
            }
        }
        if let Some(body) = &plan.deployment {
            let row = self.merge_deployment(self.deployment_row(body));
            self.upsert_deployment(row)?;
        }
        let plan_time = if self.rules.status_update_resets_deadline { Some(plan.updated_at) } else { None };
        for update in &plan.deployment_updates {
            // Nomad returns no error if an update fails, but it skips the rest of the list.
            if self.update_deployment_status(update, plan_time).is_err() {
                break;
            }
        }
        self.touch_planned_eval(&plan.eval_id)?;
        let is_new = |alloc: &&AllocBody<'_>| self.state.alloc(&Id::new(&alloc.id)).is_none();
        let without_resources =
            plan.updated.iter().filter(|alloc| !alloc.allocated_resources.is_present()).find(is_new);
        if let Some(alloc) = without_resources
            && self.switch(|rules| rules.new_allocs_need_resources)
            && !self.may_lack_rows
        {
            return self.crash(format!("the new allocation {} has no AllocatedResources", alloc.id));
        }
        self.bump_index("allocs");
        let rows_of = |bodies: &[AllocBody<'_>]| -> Vec<Alloc> {
            bodies.iter().map(|body| self.alloc_row(body, plan.job.as_ref())).collect()
        };
        let updated = rows_of(&plan.updated);
        let rows = if self.switch(|rules| rules.plan_updates_first) {
            [updated, stopped, preempted].concat()
        } else {
            let old_preempted = self.changed_allocs(&plan.node_preemptions, Self::preempt)?;
            [rows_of(&plan.allocs), old_preempted, stopped, updated, preempted].concat()
        };
        self.upsert_allocs(rows)?;
        for body in plan.updated.iter().chain(&plan.allocs) {
            self.state.note_reschedule_tracker(body);
        }
        self.store_evals(&plan.preemption_evals);
        Ok(())
    }

    /// Returns copies of existing allocations, each changed by `change`. An allocation whose body names a preempting
    /// allocation is always preempted instead.
    fn changed_allocs(
        &self,
        bodies: &[AllocBody<'_>],
        change: fn(&Self, &mut Alloc, &AllocBody<'_>),
    ) -> TxnResult<Vec<Alloc>> {
        let mut rows = Vec::with_capacity(bodies.len());
        for body in bodies {
            let Some(before) = self.state.alloc(&Id::new(&body.id)) else {
                if self.may_lack_rows {
                    continue;
                }
                refuse!("alloc {} doesn't exist", body.id);
            };
            let mut row = Alloc::clone(before);
            if body.preempted_by.is_empty() {
                change(self, &mut row, body);
            } else {
                self.preempt(&mut row, body);
            }
            if body.modify_time != 0 {
                row.modify_time = body.modify_time;
            }
            rows.push(row);
        }
        Ok(rows)
    }

    fn stop(&self, row: &mut Alloc, body: &AllocBody<'_>) {
        row.desired_status = Word::new("stop");
        row.desired_description = (*body.desired_description).into();
        if !body.client_status.is_empty() {
            row.client_status = Word::new(&body.client_status);
        }
        if !body.followup_eval_id.is_empty() {
            row.followup_eval = Id::new(&body.followup_eval_id);
        }
        if self.switch(|rules| rules.plan_updates_first) {
            row.states = body.alloc_states.place.offset().map(|at| self.origin(at));
            row.disconnected = body.alloc_states.disconnected;
        }
    }

    fn preempt(&self, row: &mut Alloc, body: &AllocBody<'_>) {
        row.desired_status = Word::new("evict");
        row.preempted_by = Id::new(&body.preempted_by);
        row.desired_description = format!("Preempted by alloc ID {}", body.preempted_by).into();
    }

    /// Moves the ModifyIndex of the evaluation that made a plan.
    fn touch_planned_eval(&mut self, id: &str) -> TxnResult {
        if id.is_empty() {
            return Ok(());
        }
        match self.state.eval(&Id::new(id)) {
            Some(eval) => self.write_eval(Eval::clone(eval)),
            None if self.may_lack_rows => {}
            None => refuse!("unable to find eval id {id:?}"),
        }
        Ok(())
    }

    /// Applies AllocUpdate (8), which only releases before 0.6 write.
    pub(super) fn alloc_update(&mut self, request: &AllocUpdate<'_>) -> ApplyResult {
        if self.switch(|rules| rules.alloc_update_ignored) {
            return Ok(Outcome::NoEffect("servers ignore this type since 1.4.3".into()));
        }
        let rows = request.allocs.iter().map(|body| self.alloc_row(body, request.job.as_ref())).collect();
        self.all_or_nothing(|txn| {
            txn.bump_index("allocs");
            txn.upsert_allocs(rows)
        })
    }

    pub(super) fn alloc_client_update(&mut self, request: &AllocUpdate<'_>) -> ApplyResult {
        if request.allocs.is_empty() {
            return Ok(Outcome::NoEffect("it has no allocation; its evaluations are not looked at".into()));
        }
        let updated = if self.switch(|rules| rules.client_updates_batched) {
            self.atomically(|txn| txn.client_updates_at_once(request))?
        } else {
            let updated = self.atomically(|txn| txn.client_updates_one_by_one(request))?;
            self.atomically(|txn| txn.upsert_evals(&request.evals))?;
            updated
        };
        Ok(Outcome::applied_if(updated > 0 || !request.evals.is_empty(), "none of its allocations exists"))
    }

    /// Applies client updates as releases up to 2.0.0 do, and returns the number of allocations that exist. Each
    /// allocation updates its job's status at once, and forces it to running unless the allocation is terminal.
    fn client_updates_one_by_one(&mut self, request: &AllocUpdate<'_>) -> TxnResult<usize> {
        self.bump_index("allocs");
        let mut updated = 0;
        for body in &request.allocs {
            if let Some(row) = self.client_update(body)? {
                updated += 1;
                self.set_job_statuses(vec![StatusUpdate::after_write_of(&row)], false)?;
            }
            self.note_report(&body.node_id);
        }
        Ok(updated)
    }

    /// Applies client updates as releases since 2.0.1 do (#27852), and returns the number that succeeded. Statuses are
    /// computed once at the end, and none is forced. If the update of an allocation fails, Nomad goes on with the next,
    /// and keeps what it had already written.
    fn client_updates_at_once(&mut self, request: &AllocUpdate<'_>) -> TxnResult<usize> {
        self.bump_index("allocs");
        let mut status_updates = Vec::new();
        let mut updated = 0;
        for body in &request.allocs {
            if let Ok(Some(row)) = self.client_update(body) {
                updated += 1;
                status_updates.push(StatusUpdate::recompute(&row.job_key));
            }
            self.note_report(&body.node_id);
        }
        self.upsert_evals(&request.evals)?;
        self.set_job_statuses(status_updates, false)?;
        Ok(updated)
    }

    /// Applies what a client reports about one allocation. Returns the new row, or `None` if it does not exist.
    fn client_update(&mut self, body: &AllocBody<'_>) -> TxnResult<Option<Arc<Alloc>>> {
        let Some(before) = self.state.alloc(&Id::new(&body.id)).cloned() else { return Ok(None) };
        let origin = self.origin(body.at);
        let mut row = Alloc::clone(&before);
        row.client_status = Word::new(&body.client_status);
        row.client_description = (*body.client_description).into();
        row.task_states = Some(origin);
        if self.rules.network_status {
            row.network_status = origin;
        }
        row.modify_time = body.modify_time;
        match (&mut row.health, body.deployment_status) {
            (Some(health), Some(reported)) if reported.healthy.is_some() && reported.healthy != health.healthy => {
                health.healthy = reported.healthy;
                health.timestamp = reported.timestamp;
                health.modify_index = self.index;
            }
            (None, Some(reported)) => row.health = Some(Health { modify_index: self.index, ..reported }),
            _ => {}
        }
        self.count_in_deployment(&mut row, Some(&before))?;
        self.count_alloc(&row, Some(&before))?;
        self.remove_alloc_from_plugins(&row)?;
        if row.is_client_terminal() {
            self.drop_services_of(&row.id);
        }
        self.reconnect(&before, &mut row);
        Ok(Some(self.write_alloc(row)))
    }

    /// Cancels the follow-up evaluation of an allocation that was disconnected and now reports again.
    fn reconnect(&mut self, before: &Alloc, row: &mut Alloc) {
        let was_disconnected = before.disconnected && !before.followup_eval.is_empty();
        let is_back = matches!(row.client_status.as_str(), "running" | "complete" | "failed");
        if !was_disconnected || !is_back || !self.switch(|rules| rules.reconnect_cancels_eval) {
            return;
        }
        row.followup_eval = Id::Empty;
        if let Some(eval) = self.state.eval(&before.followup_eval) {
            let mut eval = Eval::clone(eval);
            eval.status = Word::new("canceled");
            eval.description = Some("allocs reconnected".into());
            self.write_eval(eval);
        }
    }

    /// Notes that a node has sent a client update, even one about an allocation that does not exist. The node's
    /// ModifyIndex stays.
    fn note_report(&mut self, node_id: &str) {
        if !self.rules.node_tracks_reports {
            return;
        }
        let id = Id::new(node_id);
        let Some(node) = self.state.node(&id) else { return };
        let node = Node { last_alloc_update_index: self.index.0, ..Node::clone(node) };
        self.state.put_node(&id, Some(Arc::new(node)));
        self.bump_index("nodes");
    }

    /// Applies AllocUpdateDesiredTransition (27). Nomad does not update any job's status here.
    pub(super) fn desired_transitions(&mut self, request: &DesiredTransitions<'_>) -> ApplyResult {
        let mut updated = 0;
        self.bump_index("allocs");
        for (id, wanted) in request.allocs.iter() {
            let Some(before) = self.state.alloc(&Id::new(id)) else { continue };
            let mut row = Alloc::clone(before);
            merge_transition(&mut row.transition, *wanted);
            if self.rules.transition_moves_alloc_index {
                row.alloc_modify_index = self.index;
            }
            self.write_alloc(row);
            updated += 1;
        }
        self.store_evals(&request.evals);
        Ok(Outcome::applied_if(updated > 0 || !request.evals.is_empty(), "none of its allocations exists"))
    }
}

/// Copies each flag that `wanted` has, even if it is `false`. The other flags stay.
fn merge_transition(into: &mut Transition, wanted: Transition) {
    into.migrate = wanted.migrate.or(into.migrate);
    into.reschedule = wanted.reschedule.or(into.reschedule);
    into.force_reschedule = wanted.force_reschedule.or(into.force_reschedule);
    into.no_shutdown_delay = wanted.no_shutdown_delay.or(into.no_shutdown_delay);
    into.migrate_disable_placement = wanted.migrate_disable_placement.or(into.migrate_disable_placement);
}
