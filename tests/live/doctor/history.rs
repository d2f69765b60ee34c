//! The samples up to one moment. They also remember what garbage collection has removed from the API.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{Allocation, Deployment, Job, JobKey, Node, Sample};

#[derive(Clone, Copy)]
pub struct History<'r>(pub &'r [Sample]);

impl<'r> History<'r> {
    pub fn now(self) -> &'r Sample {
        self.0.last().unwrap()
    }

    pub fn newest_first(self) -> impl Iterator<Item = &'r Sample> {
        self.0.iter().rev()
    }

    /// This moment, and then each earlier one.
    pub fn moments(self) -> impl Iterator<Item = History<'r>> {
        (1..=self.0.len()).rev().map(move |length| History(&self.0[..length]))
    }

    /// The moments of the last `span`, newest first.
    pub fn within(self, span: i64) -> impl Iterator<Item = History<'r>> {
        self.moments().take_while(move |moment| self.now().time - moment.now().time <= span)
    }

    pub fn allocation(self, id: &str) -> Option<&'r Allocation> {
        self.newest_first().flat_map(|sample| &sample.allocations).find(|allocation| allocation.id == id)
    }

    pub fn deployment(self, id: &str) -> Option<&'r Deployment> {
        self.newest_first().flat_map(|sample| &sample.deployments).find(|deployment| deployment.id == id)
    }

    pub fn deployment_of(self, job: &Job) -> Option<&'r Deployment> {
        self.newest_first().find_map(|sample| sample.deployment_of(job))
    }

    pub fn node(self, name: &str) -> Option<&'r Node> {
        self.newest_first().flat_map(|sample| &sample.nodes).find(|node| node.name == name)
    }

    /// The times of task failures in the last `span`, by the name of their allocation, which replacements keep.
    pub fn failures(self, span: i64, fits: impl Fn(&Allocation) -> bool) -> BTreeMap<&'r str, BTreeSet<i64>> {
        let mut failures = BTreeMap::<_, BTreeSet<_>>::new();
        for allocation in self.within(span).flat_map(|moment| &moment.now().allocations).filter(|row| fits(row)) {
            let times = allocation.task_states.values().flat_map(|task| task.failures());
            failures
                .entry(allocation.name.as_str())
                .or_default()
                .extend(times.filter(|time| self.now().time - time <= span));
        }
        failures
    }
}

/// Whether the allocation is of this job or of one of its children.
pub fn belongs_to(allocation: &Allocation, job: &JobKey) -> bool {
    allocation.namespace == job.namespace && allocation.job.split('/').next() == Some(&job.id)
}
