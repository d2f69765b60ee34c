//! Maintains the scaling policies that come with jobs, and applies scaling events (docs/nomad/state-rows.md 6.1, 6.2).

use super::*;
use crate::entry::body::job::{ScalingBody, ScalingEventRegister};

/// The number of events that Nomad keeps for each task group.
const EVENTS_KEPT: usize = 20;

impl Txn<'_> {
    /// Makes the row of a policy. `owner` is the job and the name of the group that hold the policy. It is `None` if
    /// the state machine fills in no defaults for that job.
    pub(in crate::fsm) fn scaling_row(&self, body: &ScalingBody<'_>, owner: Option<(&JobKey, &str)>) -> Scaling {
        let target = &body.target;
        let (job, group, task) = match owner {
            Some((job, group)) if self.rules.scaling_target_rebuilt() => (job.clone(), group, ""),
            _ => (JobKey::new(&*target.namespace, &*target.job), &*target.group, &*target.task),
        };
        Scaling {
            id: (*body.id).into(),
            kind: if body.kind.is_empty() && owner.is_some() { "horizontal" } else { &body.kind }.into(),
            job,
            group: group.into(),
            task: task.into(),
            policy: body.policy,
            min: body.min,
            max: body.max,
            enabled: body.enabled,
            indexes: Indexes { create: Index(body.create_index), modify: Index(body.modify_index) },
            origin: self.origin(body.at),
        }
    }

    /// Updates the table of policies for a job that is being written. In Nomad, a new or changed policy is the same
    /// object in the table and in the job, so the job shows the table's indexes. An unchanged policy stays as it is in
    /// both.
    pub(super) fn update_scaling_policies(&mut self, job: &mut Job) {
        let wanted: Vec<Arc<Scaling>> = job.groups.iter().filter_map(|group| group.scaling.clone()).collect();
        let stored: Vec<Arc<Scaling>> = self.state.policies_of(&job.key).cloned().collect();
        if wanted.is_empty() && stored.is_empty() {
            return;
        }
        let removed = stored.iter().filter(|old| {
            !wanted.iter().any(|new| (&new.kind, &new.group, &new.task) == (&old.kind, &old.group, &old.task))
        });
        for old in removed {
            self.delete_row(TableName::ScalingPolicies, &global(&old.id));
            self.bump_index("scaling_policy");
        }
        for policy in Arc::make_mut(&mut job.groups).iter_mut().filter_map(|group| group.scaling.as_mut()) {
            *policy = self.write_policy(policy);
        }
    }

    /// Writes a policy unless it is unchanged, and returns the policy that the job keeps.
    fn write_policy(&mut self, new: &Arc<Scaling>) -> Arc<Scaling> {
        let existing = self.state.policies_of(&new.job).find(|old| old.has_target_of(new)).cloned();
        let mut row = Scaling::clone(new);
        match existing {
            Some(existing) if existing.has_same_settings(new) => return new.clone(),
            Some(existing) => {
                row.id = existing.id.clone();
                row.indexes = self.new_indexes(Some(existing.indexes.create));
            }
            None => row.indexes = self.new_indexes(None),
        }
        let row = Arc::new(row);
        self.put_row(
            TableName::ScalingPolicies,
            &global(&row.id),
            self.new_row(None, Detail::ScalingPolicy(row.clone())),
        );
        self.bump_index("scaling_policy");
        row
    }

    /// Disables the policies of a job that is being stopped, as Nomad does since 1.10.2.
    pub(super) fn disable_scaling(&self, job: &mut Job) {
        if !self.rules.stop_disables_scaling || job.groups.iter().all(|group| group.scaling.is_none()) {
            return;
        }
        for policy in Arc::make_mut(&mut job.groups).iter_mut().filter_map(|group| group.scaling.as_mut()) {
            Arc::make_mut(policy).enabled = false;
        }
    }

    /// Deletes the policies and scaling events of a purged job.
    pub(super) fn delete_scaling(&mut self, job: &JobKey) {
        let ids: Vec<Arc<str>> = self.state.policies_of(job).map(|policy| policy.id.clone()).collect();
        for id in ids {
            self.delete_row(TableName::ScalingPolicies, &global(&id));
            self.bump_index("scaling_policy");
        }
        self.delete_row(TableName::ScalingEvents, job);
        self.bump_index("scaling_event");
    }

    /// Applies ScalingEventRegister (38). The job does not need to exist.
    pub(super) fn scaling_event(&mut self, request: &ScalingEventRegister<'_>) -> ApplyResult {
        let Some(at) = request.event.offset() else { return Ok(Outcome::NoEffect("it has no event".into())) };
        let key = RowKey::new(&*request.namespace, &*request.job_id);
        let before = self.state.row(TableName::ScalingEvents, &key).and_then(|row| row.scaling_events());
        let mut groups = before.cloned().unwrap_or_default();
        let event = ScalingEvent { origin: self.origin(at), create_index: self.index };
        match groups.iter_mut().find(|(name, _)| **name == *request.task_group) {
            Some((_, events)) => {
                events.insert(0, event);
                events.truncate(EVENTS_KEPT);
            }
            None => groups.push(((*request.task_group).into(), vec![event])),
        }
        groups.sort_by(|(a, _), (b, _)| a.cmp(b));
        self.put_row(TableName::ScalingEvents, &key, self.new_row(None, Detail::ScalingEvents(groups)));
        self.applied_to("scaling_event")
    }
}
