//! Remembers which job owns an allocation, evaluation or deployment, for the entries whose state lacks that row.

use std::sync::Arc;

use foldhash::HashMap;

use crate::cluster::acts::{carried_evals, decode};
use crate::cluster::model::registrations::registered_alloc;
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::query::filter::{Facts, JobFact};
use crate::replay::Replayed;
use crate::types::{ChildId, JobKey};

/// A row that belongs to one job for all its life.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum OwnedRow {
    Alloc(Id),
    Eval(Id),
    Deployment(Id),
}

impl OwnedRow {
    pub fn all_in(facts: &Facts<'_>) -> Vec<Self> {
        let allocs = facts.allocs.iter().map(|id| OwnedRow::Alloc(Id::new(id)));
        let evals = facts.evals.iter().map(|id| OwnedRow::Eval(Id::new(id)));
        let deployments = facts.deployments.iter().map(|id| OwnedRow::Deployment(Id::new(id)));
        allocs.chain(evals).chain(deployments).collect()
    }

    pub fn owner_in<'s>(&self, state: &'s State) -> Option<&'s JobKey> {
        match self {
            OwnedRow::Alloc(id) => state.alloc(id).map(|row| &row.job_key),
            OwnedRow::Eval(id) => state.eval(id).map(|row| &row.job),
            OwnedRow::Deployment(id) => state.deployment(id).map(|row| &row.job),
        }
    }
}

#[derive(Default)]
pub(super) struct Owners {
    jobs: HashMap<OwnedRow, JobKey>,
    /// The parent of each job whose ID does not show its parent.
    parents: HashMap<JobKey, Arc<str>>,
}

impl Owners {
    pub fn len(&self) -> usize {
        self.jobs.len() + self.parents.len()
    }

    pub fn owner(&self, row: &OwnedRow) -> Option<&JobKey> {
        self.jobs.get(row)
    }

    pub fn parent(&self, job: &JobKey) -> Option<&str> {
        self.parents.get(job).map(|parent| &**parent)
    }

    /// Adds the owners that only `older` knows. A job can change its parent, so this skips the jobs of the `newer`
    /// state.
    pub fn add_older(&mut self, older: Owners, newer: &State) {
        for (row, job) in older.jobs {
            self.jobs.entry(row).or_insert(job);
        }
        for (job, parent) in older.parents.into_iter().filter(|(job, _)| newer.job(job).is_none()) {
            self.parents.entry(job).or_insert(parent);
        }
    }

    /// Adds the rows of a state, and the rows of the same job that they refer to.
    pub fn add_state(&mut self, state: &State) {
        for job in state.jobs() {
            self.add_parent(&job.key, &job.parent_id);
        }
        for alloc in state.allocs() {
            self.add(OwnedRow::Alloc(alloc.id.clone()), &alloc.job_key);
            self.add(OwnedRow::Alloc(alloc.previous.clone()), &alloc.job_key);
            self.add(OwnedRow::Eval(alloc.eval_id.clone()), &alloc.job_key);
            self.add(OwnedRow::Deployment(alloc.deployment_id.clone()), &alloc.job_key);
        }
        for eval in state.evals() {
            self.add(OwnedRow::Eval(eval.id.clone()), &eval.job);
            self.add(OwnedRow::Deployment(eval.deployment_id.clone()), &eval.job);
        }
        for deployment in state.deployments() {
            self.add(OwnedRow::Deployment(deployment.id.clone()), &deployment.job);
        }
    }

    /// Adds the rows that a replayed entry deleted.
    pub fn add_deleted(&mut self, entry: &Replayed<'_>) {
        for job in entry.net.jobs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            self.add_parent(&job.key, &job.parent_id);
        }
        for alloc in entry.net.allocs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            self.add(OwnedRow::Alloc(alloc.id.clone()), &alloc.job_key);
        }
        for eval in entry.net.evals.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            self.add(OwnedRow::Eval(eval.id.clone()), &eval.job);
        }
        for deployment in entry.net.deployments.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            self.add(OwnedRow::Deployment(deployment.id.clone()), &deployment.job);
        }
    }

    /// Adds the rows that an entry names together with their job. `facts` are those that the entry carries.
    pub fn add_entry(&mut self, record: &Record<'_>, facts: &Facts<'_>) {
        for job in &facts.jobs {
            if let Some((key, parent)) = key_of(job).zip(job.parent.as_deref()) {
                self.add_parent(&key, parent);
            }
        }
        for eval in &carried_evals(record) {
            let job = JobKey::canonical(&eval.namespace, &eval.job_id);
            self.add(OwnedRow::Eval(Id::new(&eval.id)), &job);
            self.add(OwnedRow::Deployment(Id::new(&eval.deployment_id)), &job);
        }
        match decode(record) {
            Some(Message::AllocUpdate(request) | Message::AllocClientUpdate(request)) => {
                for alloc in &request.allocs {
                    self.add_alloc(alloc);
                }
            }
            Some(Message::ApplyPlanResults(plan)) => self.add_plan(&plan),
            Some(
                Message::DeploymentStatusUpdate(_)
                | Message::DeploymentPromote(_)
                | Message::DeploymentAllocHealth(_)
                | Message::ServiceUpsert(_),
            ) => {
                // All rows of such a request belong to one job, if it names only one.
                let mut jobs = facts.jobs.iter().filter_map(key_of);
                if let Some(job) = jobs.next()
                    && jobs.all(|other| other == job)
                {
                    for row in OwnedRow::all_in(facts) {
                        self.add(row, &job);
                    }
                }
            }
            _ => {}
        }
    }

    fn add_plan(&mut self, plan: &ApplyPlanResults<'_>) {
        for alloc in [&plan.allocs, &plan.updated, &plan.node_preemptions].into_iter().flatten() {
            self.add_alloc(alloc);
        }
        if let Some(deployment) = &plan.deployment {
            self.add(
                OwnedRow::Deployment(Id::new(&deployment.id)),
                &JobKey::canonical(&deployment.namespace, &deployment.job_id),
            );
        }
        let eval = OwnedRow::Eval(Id::new(&plan.eval_id));
        let carried = plan.job.as_ref().map(|job| JobKey::canonical(&job.namespace, &job.id));
        let Some(job) = carried.or_else(|| self.owner(&eval).cloned()) else { return };
        // A plan stops only allocations of its own job. Those that it preempts belong to other jobs.
        let stopped = plan.stopped.iter().map(|alloc| OwnedRow::Alloc(Id::new(&alloc.id)));
        let updated = plan.deployment_updates.iter().map(|update| OwnedRow::Deployment(Id::new(&update.deployment_id)));
        for row in stopped.chain(updated).chain([eval]) {
            self.jobs.entry(row).or_insert_with(|| job.clone());
        }
    }

    fn add_alloc(&mut self, alloc: &AllocBody<'_>) {
        let job = JobKey::canonical(&alloc.namespace, &alloc.job_id);
        self.add(OwnedRow::Alloc(Id::new(&alloc.id)), &job);
        self.add(OwnedRow::Alloc(Id::new(&alloc.previous_allocation)), &job);
        self.add(OwnedRow::Eval(Id::new(&alloc.eval_id)), &job);
        self.add(OwnedRow::Deployment(Id::new(&alloc.deployment_id)), &job);
    }

    pub fn add(&mut self, row: OwnedRow, job: &JobKey) {
        let (OwnedRow::Alloc(id) | OwnedRow::Eval(id) | OwnedRow::Deployment(id)) = &row;
        if !id.is_empty() && !job.id.is_empty() {
            self.jobs.insert(row, job.clone());
        }
    }

    fn add_parent(&mut self, job: &JobKey, parent: &str) {
        if ChildId::parent_of(&job.id).unwrap_or_default() == parent {
            self.parents.remove(job);
        } else {
            self.parents.insert(job.clone(), parent.into());
        }
    }
}

/// Returns `None` for a fact that has only a namespace.
pub(super) fn key_of(job: &JobFact<'_>) -> Option<JobKey> {
    Some(JobKey::canonical(job.namespace.as_deref().unwrap_or_default(), job.job.as_deref()?))
}

/// Returns the allocation of a service registration. Clients put its UUID into the ID of the registration.
pub(super) fn service_alloc(registration: &str) -> Option<Id> {
    registered_alloc(registration).map(Id::new)
}
