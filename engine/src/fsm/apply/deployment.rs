//! Applies the messages about deployments, and counts allocations in them (docs/nomad/fsm.md 2.13,
//! docs/nomad/state-rows.md 4.7 to 4.10).

use super::*;
use crate::entry::body::deployment::{
    DeploymentAllocHealth, DeploymentBody, DeploymentDelete, DeploymentGroupBody, DeploymentPromote,
    DeploymentStatusUpdate, DeploymentUpdateBody,
};
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::JobBody;

impl Txn<'_> {
    pub(in crate::fsm) fn deployment_row(&self, body: &DeploymentBody<'_>) -> Deployment {
        Deployment {
            id: Id::new(&body.id),
            job: self.state.job_key(&body.namespace, &body.job_id),
            job_version: body.job_version,
            job_create_index: body.job_create_index,
            job_modify_index: body.job_modify_index,
            job_spec_modify_index: body.job_spec_modify_index,
            status: Word::new(&body.status),
            description: (*body.status_description).into(),
            groups: by_name(&body.groups, |group| self.deployment_group(group)),
            modify_time: body.modify_time,
            indexes: self.new_indexes(None),
            origin: self.origin(body.at),
        }
    }

    fn deployment_group(&self, body: &DeploymentGroupBody<'_>) -> DeploymentGroup {
        DeploymentGroup {
            progress_deadline: body.progress_deadline,
            require_progress_by: Some(body.require_progress_by),
            promoted: body.promoted,
            placed_canaries: body.placed_canaries.as_ref().map(|ids| ids.iter().map(|id| Id::new(id)).collect()),
            desired_canaries: body.desired_canaries,
            placed: body.placed_allocs,
            healthy: body.healthy_allocs,
            unhealthy: body.unhealthy_allocs,
            origin: self.origin(body.at),
        }
    }

    /// Merges a plan's deployment with the stored one. Since 1.11.3, the stored groups and counters are kept, but the
    /// canaries are only those that the plan lists.
    pub(super) fn merge_deployment(&self, mut row: Deployment) -> Deployment {
        let Some(before) = self.state.deployment(&row.id) else { return row };
        if !self.switch(|rules| rules.deployment_counters_merged) {
            return row;
        }
        for (name, old) in &before.groups {
            match row.groups.binary_search_by(|(new_name, _)| new_name.cmp(name)) {
                Ok(at) => {
                    let (_, new) = &mut row.groups[at];
                    new.placed = old.placed;
                    new.healthy = old.healthy;
                    new.unhealthy = old.unhealthy;
                    new.require_progress_by = old.require_progress_by;
                }
                Err(at) => row.groups.insert(at, (name.clone(), old.clone())),
            }
        }
        row
    }

    pub(super) fn upsert_deployment(&mut self, mut row: Deployment) -> TxnResult {
        if let Some(before) = self.state.deployment(&row.id) {
            row.indexes.create = before.indexes.create;
            let is_demoted = |(name, old): &&(Arc<str>, DeploymentGroup)| {
                old.promoted && row.groups.iter().any(|(new_name, new)| new_name == name && !new.promoted)
            };
            if let Some((name, _)) = before.groups.iter().find(is_demoted)
                && self.switch(|rules| rules.deployment_counters_merged)
            {
                refuse!("deployment promotion cannot be undone (group {name:?} of deployment {})", row.id);
            }
        }
        self.write_deployment(row)
    }

    /// Writes a deployment. A successful one also marks its version of the job as stable.
    fn write_deployment(&mut self, mut row: Deployment) -> TxnResult {
        row.indexes.modify = self.index;
        let row = Arc::new(row);
        self.state.put_deployment(&row.id, Some(row.clone()));
        self.bump_index("deployment");
        if row.status == "successful" {
            self.set_stability(&row.job, row.job_version, true)?;
        }
        Ok(())
    }

    /// Counts an allocation's placement or health in its deployment (docs/nomad/state-rows.md 4.9).
    pub(super) fn count_in_deployment(&mut self, row: &mut Alloc, before: Option<&Alloc>) -> TxnResult {
        if row.deployment_id.is_empty() {
            return Ok(());
        }
        let Some(deployment) = self.state.deployment(&row.deployment_id) else { return Ok(()) };
        let Some(at) = deployment.groups.iter().position(|(name, _)| *name == row.task_group) else { return Ok(()) };
        let placed = before.is_none_or(|before| before.deployment_id != row.deployment_id);
        let was_healthy = before.and_then(|before| before.health?.healthy);
        let is_healthy = row.health.and_then(|health| health.healthy);
        let (healthy_change, unhealthy_change) = match (was_healthy, is_healthy) {
            _ if placed => (0, 0),
            (None, Some(true)) => (1, 0),
            (None, Some(false)) => (0, 1),
            (Some(true), Some(false)) => (-1, 1),
            _ => return Ok(()),
        };
        let mut deployment = Deployment::clone(deployment);
        let (_, group) = &mut deployment.groups[at];
        group.placed += i64::from(placed);
        group.healthy += healthy_change;
        group.unhealthy += unhealthy_change;
        if !placed && let Some(health) = &mut row.health {
            health.modify_index = self.index;
        }
        if row.health.is_some_and(|health| health.canary) {
            let canaries = group.placed_canaries.get_or_insert_default();
            if !canaries.contains(&row.id) {
                canaries.push(row.id.clone());
            }
        }
        move_progress_deadline(group, row, placed, healthy_change != 0);
        if self.rules.deployment_modify_time {
            deployment.modify_time = row.modify_time;
        }
        self.upsert_deployment(deployment)
    }

    /// Changes the status of an active deployment. `plan_time` is the time of the plan that carries the update, if it
    /// replaces the update's own time.
    pub(super) fn update_deployment_status(
        &mut self,
        update: &DeploymentUpdateBody<'_>,
        plan_time: Option<i64>,
    ) -> TxnResult {
        let mut row = Deployment::clone(self.active_deployment(&update.deployment_id)?);
        let updated_at = plan_time.unwrap_or(update.updated_at);
        row.status = Word::new(&update.status);
        row.description = (*update.status_description).into();
        if self.rules.deployment_modify_time {
            row.modify_time = updated_at;
        }
        let unfinished = matches!(&*update.status, "running" | "paused");
        if self.rules.status_update_resets_deadline && (unfinished || !self.rules.deadline_reset_when_unfinished) {
            for (_, group) in row.groups.iter_mut().filter(|(_, group)| group.progress_deadline != 0) {
                group.require_progress_by = Some(GoTime::from_unix_nanos(updated_at).plus(group.progress_deadline));
            }
        }
        self.write_deployment(row)
    }

    fn active_deployment(&self, id: &str) -> TxnResult<&Arc<Deployment>> {
        match self.state.deployment(&Id::new(id)) {
            None => refuse!("Deployment ID {id:?} couldn't be updated as it does not exist"),
            Some(row) if !row.is_active() => {
                refuse!("Deployment {id:?} has terminal status {:?}: it can no longer change", row.status.as_str())
            }
            Some(row) => Ok(row),
        }
    }

    /// Writes what a message carries beside its deployment: the job to revert to, and an evaluation.
    fn write_job_and_eval(&mut self, job: Option<&JobBody<'_>>, eval: Option<&EvalBody<'_>>) -> TxnResult {
        if let Some(body) = job {
            let job = self.upsert_job(self.job_row(body, false), false, None)?;
            self.state.note_reschedule_policies(&job, body);
        }
        self.store_evals(eval);
        Ok(())
    }

    pub(super) fn deployment_status_update(&mut self, request: &DeploymentStatusUpdate<'_>) -> ApplyResult {
        self.all_or_nothing(|txn| {
            txn.update_deployment_status(&request.update, None)?;
            txn.write_job_and_eval(request.job.as_ref(), request.eval.as_ref())
        })
    }

    pub(super) fn promote(&mut self, request: &DeploymentPromote<'_>) -> TxnResult {
        let mut row = Deployment::clone(self.active_deployment(&request.deployment_id)?);
        let is_promoted = |name: &str| request.all || request.groups.iter().any(|group| *group == name);
        let canaries = self.healthy_canaries(&row, &is_promoted);
        let mut unhealthy = Vec::new();
        for (name, group) in row.groups.iter().filter(|(name, _)| is_promoted(name)) {
            let healthy = canaries.iter().filter(|alloc| alloc.task_group == *name).count() as i64;
            if group.desired_canaries > 0 && healthy < group.desired_canaries {
                let desired = group.desired_canaries;
                unhealthy.push(format!("* Task group {name:?} has {healthy}/{desired} healthy allocations"));
            }
        }
        match unhealthy.as_slice() {
            [] => {}
            [error] => refuse!("1 error occurred: {error}"),
            errors => refuse!("{} errors occurred: {}", errors.len(), errors.join(" ")),
        }
        for (_, group) in row.groups.iter_mut().filter(|(name, _)| is_promoted(name)) {
            group.promoted = true;
            // Nomad restarts a running deadline by its own clock, so the new deadline is unknown.
            if group.progress_deadline > 0 && group.require_progress_by.is_none_or(|deadline| !deadline.is_zero()) {
                group.require_progress_by = None;
            }
        }
        if row.status == "running" && row.groups.iter().all(|(_, group)| group.desired_canaries == 0 || group.promoted)
        {
            row.description = "Deployment is running".into();
        }
        if self.rules.deployment_modify_time {
            row.modify_time = request.promoted_at;
        }
        self.upsert_deployment(row)?;
        self.store_evals(request.eval.as_ref());
        for canary in canaries {
            let mut row = Alloc { alloc_modify_index: self.index, ..Alloc::clone(&canary) };
            if let Some(health) = &mut row.health {
                health.canary = false;
                health.modify_index = self.index;
            }
            self.write_alloc(row);
        }
        self.bump_index("allocs");
        Ok(())
    }

    fn healthy_canaries(&self, deployment: &Deployment, is_promoted: &dyn Fn(&str) -> bool) -> Vec<Arc<Alloc>> {
        let ids: BTreeSet<&Id> =
            deployment.groups.iter().flat_map(|(_, group)| group.placed_canaries.iter().flatten()).collect();
        ids.into_iter()
            .filter_map(|id| self.state.alloc(id))
            .filter(|alloc| {
                alloc.deployment_id == deployment.id && is_promoted(&alloc.task_group) && !alloc.is_terminal()
            })
            .filter(|alloc| alloc.health.is_some_and(|health| health.healthy == Some(true)))
            .cloned()
            .collect()
    }

    pub(super) fn deployment_alloc_health(&mut self, request: &DeploymentAllocHealth<'_>) -> ApplyResult {
        self.all_or_nothing(|txn| {
            let deployment = txn.active_deployment(&request.deployment_id)?.id.clone();
            for (ids, healthy) in [(&request.healthy, true), (&request.unhealthy, false)] {
                for id in ids {
                    txn.set_health(&deployment, id, healthy, request.timestamp)?;
                }
            }
            if let Some(update) = &request.update {
                txn.update_deployment_status(update, None)?;
            }
            txn.write_job_and_eval(request.job.as_ref(), request.eval.as_ref())
        })
    }

    fn set_health(&mut self, deployment: &Id, id: &str, healthy: bool, timestamp: GoTime) -> TxnResult {
        let Some(before) = self.state.alloc(&Id::new(id)).cloned() else {
            refuse!("unknown alloc {id:?}");
        };
        if before.deployment_id != *deployment {
            refuse!("allocation {id} is not part of deployment {deployment}");
        }
        let mut row = Alloc::clone(&before);
        let canary = row.health.is_some_and(|health| health.canary);
        row.health = Some(Health { healthy: Some(healthy), timestamp, canary, modify_index: self.index });
        if self.rules.deployment_modify_time {
            row.modify_time = timestamp.unix_nanos();
        }
        self.count_in_deployment(&mut row, Some(&before))?;
        self.write_alloc(row);
        Ok(())
    }

    pub(super) fn deployment_delete(&mut self, request: &DeploymentDelete<'_>) -> ApplyResult {
        self.atomically(|txn| {
            let mut deleted = 0;
            for text in &request.deployments {
                let id = Id::new(text);
                if txn.state.deployment(&id).is_some() {
                    txn.state.put_deployment(&id, None);
                    deleted += 1;
                } else if !txn.switch(|rules| rules.deployment_delete_skips_missing) && !txn.may_lack_rows {
                    refuse!("deployment not found ({text})");
                }
            }
            if !request.deployments.is_empty() {
                txn.bump_index("deployment");
            }
            Ok(Outcome::applied_if(deleted > 0, "none of its deployments exists"))
        })
    }
}

/// Moves a group's progress deadline after an allocation was placed or changed its health (docs/nomad/state-rows.md
/// 4.9).
fn move_progress_deadline(group: &mut DeploymentGroup, row: &Alloc, placed: bool, healthy_changed: bool) {
    if group.progress_deadline == 0 {
        return;
    }
    if placed {
        if group.require_progress_by.is_some_and(GoTime::is_zero) {
            group.require_progress_by = Some(GoTime::from_unix_nanos(row.modify_time).plus(group.progress_deadline));
        }
    } else if healthy_changed {
        let reported = row.health.map(|health| health.timestamp).unwrap_or_default().plus(group.progress_deadline);
        // An unknown deadline stays unknown, because it could be earlier or later than the new one.
        group.require_progress_by = group.require_progress_by.map(|old| old.max(reported));
    }
}
