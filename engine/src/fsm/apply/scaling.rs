//! Scaling policies, which come with jobs, and scaling events (docs/nomad/state-rows.md 6.1, 6.2).

use super::*;
use crate::entry::body::job::{ScalingBody, ScalingEventRegister};

/// Per task group.
const EVENTS_KEPT: usize = 20;

impl Txn<'_> {
    /// `of` is the policy's job and group if the state machine fills in defaults.
    pub(in crate::fsm) fn scaling_row(&self, body: &ScalingBody<'_>, of: Option<(&JobKey, &str)>) -> Scaling {
        let target = &body.target;
        let (job, group, task) = match of.filter(|_| self.rules.scaling_target_rebuilt()) {
            Some((job, group)) => (job.clone(), group, ""),
            None => (JobKey::new(&*target.namespace, &*target.job), &*target.group, &*target.task),
        };
        Scaling {
            id: (*body.id).into(),
            kind: if body.kind.is_empty() && of.is_some() { "horizontal" } else { &body.kind }.into(),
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

    /// When a job is written: updates its policies in the table. In Nomad, a new or changed policy is the same object
    /// in the table and in the job, so the job shows the table's indexes. An unchanged one stays as it is in both.
    pub(super) fn update_scaling_policies(&mut self, job: &mut Job) {
        let wanted: Vec<Arc<Scaling>> = job.groups.iter().filter_map(|group| group.scaling.clone()).collect();
        let there: Vec<Arc<Scaling>> = self.state.policies_of(&job.key).cloned().collect();
        if wanted.is_empty() && there.is_empty() {
            return;
        }
        let gone = there.iter().filter(|old| {
            !wanted.iter().any(|new| (&new.kind, &new.group, &new.task) == (&old.kind, &old.group, &old.task))
        });
        for old in gone {
            self.delete_row(TableName::ScalingPolicies, &global(&old.id));
            self.bump("scaling_policy");
        }
        for policy in Arc::make_mut(&mut job.groups).iter_mut().filter_map(|group| group.scaling.as_mut()) {
            *policy = self.write_policy(policy);
        }
    }

    fn write_policy(&mut self, new: &Arc<Scaling>) -> Arc<Scaling> {
        let existing = self.state.policies_of(&new.job).find(|old| old.has_target_of(new)).cloned();
        let mut row = Scaling::clone(new);
        match existing {
            Some(existing) if existing.says_the_same(new) => return new.clone(),
            Some(existing) => {
                row.id = existing.id.clone();
                row.indexes = self.written(Some(existing.indexes.create));
            }
            None => row.indexes = self.written(None),
        }
        let row = Arc::new(row);
        self.put_row(TableName::ScalingPolicies, &global(&row.id), self.made(None, Detail::ScalingPolicy(row.clone())));
        self.bump("scaling_policy");
        row
    }

    /// Since 1.10.2, when a job is stopped.
    pub(super) fn disable_scaling(&self, job: &mut Job) {
        if !self.rules.stop_disables_scaling || job.groups.iter().all(|group| group.scaling.is_none()) {
            return;
        }
        for policy in Arc::make_mut(&mut job.groups).iter_mut().filter_map(|group| group.scaling.as_mut()) {
            Arc::make_mut(policy).enabled = false;
        }
    }

    /// When a job is purged.
    pub(super) fn delete_scaling(&mut self, job: &JobKey) {
        let ids: Vec<Arc<str>> = self.state.policies_of(job).map(|policy| policy.id.clone()).collect();
        for id in ids {
            self.delete_row(TableName::ScalingPolicies, &global(&id));
            self.bump("scaling_policy");
        }
        self.delete_row(TableName::ScalingEvents, job);
        self.bump("scaling_event");
    }

    /// ScalingEventRegister (38). The job does not need to exist.
    pub(super) fn scaling_event(&mut self, request: &ScalingEventRegister<'_>) -> Applied {
        let Some(at) = request.event.0 else { return Ok(Outcome::NoEffect("it has no event".into())) };
        let key = RowKey::new(&*request.namespace, &*request.job_id);
        let before = self.state.row(TableName::ScalingEvents, &key).and_then(|r| r.scaling_events());
        let mut groups = before.cloned().unwrap_or_default();
        let event = ScalingEvent { origin: self.origin(at), create_index: self.index };
        match groups.iter_mut().find(|(name, _)| **name == *request.task_group) {
            Some((_, events)) => {
                events.insert(0, event);
                events.truncate(EVENTS_KEPT);
            }
            None => groups.push(((*request.task_group).into(), vec![event])),
        }
        groups.sort_by(|a, b| a.0.cmp(&b.0));
        self.put_row(TableName::ScalingEvents, &key, self.made(None, Detail::ScalingEvents(groups)));
        self.applied("scaling_event")
    }
}
