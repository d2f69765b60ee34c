//! Allocations written by plans, and client updates (docs/nomad/fsm.md 2.10, 2.11).

use super::*;
use crate::entry::body::alloc::{AllocBody, AllocUpdate, ApplyPlanResults, DesiredTransitions};
use crate::entry::body::job::{GroupBody, JobBody};

impl Txn<'_> {
    /// The plan's job goes to allocations that carry none and are not terminal.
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
            states: body.alloc_states.place.0.map(|at| self.origin(at)),
            disconnected: body.alloc_states.disconnected,
            task_states: None,
            network_status: origin,
            indexes: self.written(None),
            alloc_modify_index: self.index,
            modify_time: body.modify_time,
            origin,
        };
        let plan_job = plan_job.filter(|_| !row.is_terminal());
        row.job = body.job.as_ref().or(plan_job).map(|job| self.alloc_job(job, &row.task_group));
        row
    }

    fn alloc_job(&self, job: &JobBody<'_>, own_group: &str) -> AllocJob {
        let has_volumes = |group: &&GroupBody<'_>| !group.csi_tasks.0.is_empty() || !group.host_volumes.0.is_empty();
        AllocJob {
            create_index: Index(job.create_index),
            version: job.version,
            origin: self.origin(job.at),
            system: job.kind == "system",
            dead: job.status == "dead",
            lacks_own_group: !job.groups.iter().any(|group| group.name == *own_group),
            groups: job.groups.iter().filter(has_volumes).map(|g| self.group_row(g, &job.kind, None)).collect(),
        }
    }

    /// Writes a plan's allocations, then job statuses: the last allocation of a job decides if it is forced to running.
    pub(super) fn upsert_allocs(&mut self, rows: Vec<Alloc>) -> Done {
        let mut due = Due::default();
        for row in rows {
            let before = self.state.alloc(&row.id).cloned();
            let Some(mut row) = self.merge_alloc(row, before.as_deref())? else { continue };
            self.count_in_deployment(&mut row, before.as_deref())?;
            self.count_alloc(&row, before.as_deref())?;
            if row.eval_id.is_empty() && !self.blind {
                refuse!("alloc insert failed: missing value for index 'eval' (allocation {})", row.id);
            }
            due.push((row.job_key.clone(), (!row.is_terminal()).then_some(Word::RUNNING)));
            if let Some(previous) = self.state.alloc(&row.previous).filter(|_| !row.previous.is_empty()) {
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
        self.set_job_statuses(due, false)
    }

    /// Carries over what a plan's allocation keeps of the row that it replaces. `None` if Nomad leaves it out.
    fn merge_alloc(&self, mut row: Alloc, before: Option<&Alloc>) -> Done<Option<Alloc>> {
        row.indexes = self.written(before.map(|before| before.indexes.create));
        row.alloc_modify_index = self.index;
        let Some(before) = before else {
            if row.job.is_none() {
                refuse!("attempting to upsert allocation \"{}\" without a job", row.id);
            }
            let job_runs = self.state.job(&row.job_key).is_some_and(|job| !job.stop);
            if !job_runs && !self.blind && self.switch(|r| r.allocs_of_stopped_jobs_skipped) {
                return Ok(None);
            }
            row.next = Id::Empty;
            if let Some(health) = &mut row.health {
                health.modify_index = self.index;
            }
            return Ok(Some(row));
        };
        row.task_states = before.task_states;
        if !before.next.is_empty() && row.next != before.next && self.switch(|r| r.next_allocation_kept) {
            row.next = before.next.clone();
        }
        let from_plan =
            row.client_status == "lost" || (row.client_status == "unknown" && self.switch(|r| r.unknown_client_status));
        if !from_plan {
            row.client_status = before.client_status.clone();
            row.client_description = before.client_description.clone();
        }
        if row.job.is_none() {
            row.job.clone_from(&before.job);
        }
        Ok(Some(row))
    }

    pub(super) fn plan(&mut self, plan: &ApplyPlanResults<'_>) -> Done {
        // Stops and preemptions are changes to the rows from before the entry.
        let stopped = self.changed_allocs(&plan.stopped, Self::stop)?;
        let preempted = self.changed_allocs(&plan.preempted, Self::preempt)?;
        if !plan.ineligible_nodes.is_empty() && self.switch(|r| r.plan_marks_nodes) {
            for node in &plan.ineligible_nodes {
                self.mark_ineligible(node, plan.updated_at)?;
            }
        }
        if let Some(body) = &plan.deployment {
            let row = self.merge_deployment(self.deployment_row(body));
            self.upsert_deployment(row)?;
        }
        let plan_time = self.rules.status_update_resets_deadline.then_some(plan.updated_at);
        for update in &plan.deployment_updates {
            // Nomad ignores an error here, but also the rest of the list.
            if self.update_deployment_status(update, plan_time).is_err() {
                break;
            }
        }
        self.touch_planned_eval(&plan.eval_id)?;
        let is_new = |alloc: &&AllocBody<'_>| self.state.alloc(&Id::new(&alloc.id)).is_none();
        let bare = plan.updated.iter().filter(|alloc| alloc.allocated_resources.0.is_none()).find(is_new);
        if let Some(alloc) = bare.filter(|_| self.switch(|r| r.new_allocs_need_resources) && !self.blind) {
            return self.crash(format!("the new allocation {} has no AllocatedResources", alloc.id));
        }
        self.bump("allocs");
        let rows = |bodies: &[AllocBody<'_>]| -> Vec<Alloc> {
            bodies.iter().map(|a| self.alloc_row(a, plan.job.as_ref())).collect()
        };
        let updated = rows(&plan.updated);
        let rows = if self.switch(|r| r.plan_updates_first) {
            [updated, stopped, preempted].concat()
        } else {
            let old_preempted = self.changed_allocs(&plan.node_preemptions, Self::preempt)?;
            [rows(&plan.allocs), old_preempted, stopped, updated, preempted].concat()
        };
        self.upsert_allocs(rows)?;
        for body in plan.updated.iter().chain(&plan.allocs) {
            self.state.note_reschedule_tracker(body);
        }
        self.nest_evals(&plan.preemption_evals);
        Ok(())
    }

    fn changed_allocs(
        &self,
        bodies: &[AllocBody<'_>],
        change: fn(&Self, &mut Alloc, &AllocBody<'_>),
    ) -> Done<Vec<Alloc>> {
        let mut rows = Vec::with_capacity(bodies.len());
        for body in bodies {
            let Some(before) = self.state.alloc(&Id::new(&body.id)) else {
                if self.blind {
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
        if self.switch(|r| r.plan_updates_first) {
            row.states = body.alloc_states.place.0.map(|at| self.origin(at));
            row.disconnected = body.alloc_states.disconnected;
        }
    }

    fn preempt(&self, row: &mut Alloc, body: &AllocBody<'_>) {
        row.desired_status = Word::new("evict");
        row.preempted_by = Id::new(&body.preempted_by);
        row.desired_description = format!("Preempted by alloc ID {}", body.preempted_by).into();
    }

    fn touch_planned_eval(&mut self, id: &str) -> Done {
        if id.is_empty() {
            return Ok(());
        }
        match self.state.eval(&Id::new(id)) {
            Some(eval) => self.write_eval(Eval::clone(eval)),
            None if self.blind => {}
            None => refuse!("unable to find eval id {id:?}"),
        }
        Ok(())
    }

    /// AllocUpdate (8), of writers before 0.6.
    pub(super) fn alloc_update(&mut self, request: &AllocUpdate<'_>) -> Applied {
        if self.switch(|r| r.alloc_update_ignored) {
            return Ok(Outcome::NoEffect("servers ignore this type since 1.4.3".into()));
        }
        let rows = request.allocs.iter().map(|a| self.alloc_row(a, request.job.as_ref())).collect();
        self.all_or_nothing(|t| {
            t.bump("allocs");
            t.upsert_allocs(rows)
        })
    }

    pub(super) fn alloc_client_update(&mut self, request: &AllocUpdate<'_>) -> Applied {
        if request.allocs.is_empty() {
            return Ok(Outcome::NoEffect("it has no allocation; its evaluations are not looked at".into()));
        }
        let known = if self.switch(|r| r.client_updates_batched) {
            self.atomically(|t| t.client_updates_at_once(request))?
        } else {
            let known = self.atomically(|t| t.client_updates_one_by_one(request))?;
            self.atomically(|t| t.upsert_evals(&request.evals))?;
            known
        };
        Ok(Outcome::applied_if(known > 0 || !request.evals.is_empty(), "none of its allocations exists"))
    }

    /// Up to 2.0.0, each allocation updates its job's status by itself, and forces it to running unless it is terminal.
    fn client_updates_one_by_one(&mut self, request: &AllocUpdate<'_>) -> Done<usize> {
        self.bump("allocs");
        let mut known = 0;
        for body in &request.allocs {
            if let Some(row) = self.client_update(body)? {
                known += 1;
                let force = (!row.is_terminal()).then_some(Word::RUNNING);
                self.set_job_statuses(vec![(row.job_key.clone(), force)], false)?;
            }
            self.note_report(&body.node_id);
        }
        Ok(known)
    }

    /// Since 2.0.1 (#27852), statuses are computed once, at the end and by the general rule. Nomad ignores an
    /// allocation whose update fails, but keeps what it had written until then.
    fn client_updates_at_once(&mut self, request: &AllocUpdate<'_>) -> Done<usize> {
        self.bump("allocs");
        let mut due = Due::default();
        let mut known = 0;
        for body in &request.allocs {
            if let Ok(Some(row)) = self.client_update(body) {
                known += 1;
                due.push((row.job_key.clone(), None));
            }
            self.note_report(&body.node_id);
        }
        self.upsert_evals(&request.evals)?;
        self.set_job_statuses(due, false)?;
        Ok(known)
    }

    /// `None` if the allocation does not exist.
    fn client_update(&mut self, body: &AllocBody<'_>) -> Done<Option<Arc<Alloc>>> {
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
            (none @ None, Some(reported)) => *none = Some(Health { modify_index: self.index, ..reported }),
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

    /// An allocation that was disconnected and reports again does not need its follow-up evaluation.
    fn reconnect(&mut self, before: &Alloc, row: &mut Alloc) {
        let waits = before.disconnected && !before.followup_eval.is_empty();
        let reports = matches!(row.client_status.as_str(), "running" | "complete" | "failed");
        if !waits || !reports || !self.switch(|r| r.reconnect_cancels_eval) {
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

    /// Notes that a node has reported, also if it reported an allocation that does not exist. Its ModifyIndex stays.
    fn note_report(&mut self, node_id: &str) {
        let id = Id::new(node_id);
        let Some(node) = self.state.node(&id).filter(|_| self.rules.node_tracks_reports) else { return };
        let node = Node { last_alloc_update_index: self.index.0, ..Node::clone(node) };
        self.state.put_node(&id, Some(Arc::new(node)));
        self.bump("nodes");
    }

    /// AllocUpdateDesiredTransition (27). Nomad does not update any job's status here.
    pub(super) fn desired_transitions(&mut self, request: &DesiredTransitions<'_>) -> Applied {
        let mut known = 0;
        self.bump("allocs");
        for (id, wanted) in &request.allocs.0 {
            let Some(before) = self.state.alloc(&Id::new(id)) else { continue };
            let mut row = Alloc::clone(before);
            merge_transition(&mut row.transition, *wanted);
            if self.rules.transition_moves_alloc_index {
                row.alloc_modify_index = self.index;
            }
            self.write_alloc(row);
            known += 1;
        }
        self.nest_evals(&request.evals);
        Ok(Outcome::applied_if(known > 0 || !request.evals.is_empty(), "none of its allocations exists"))
    }
}

/// Flags that are set replace the old ones, `false` too; the rest stay.
fn merge_transition(into: &mut Transition, wanted: Transition) {
    into.migrate = wanted.migrate.or(into.migrate);
    into.reschedule = wanted.reschedule.or(into.reschedule);
    into.force_reschedule = wanted.force_reschedule.or(into.force_reschedule);
    into.no_shutdown_delay = wanted.no_shutdown_delay.or(into.no_shutdown_delay);
    into.migrate_disable_placement = wanted.migrate_disable_placement.or(into.migrate_disable_placement);
}
