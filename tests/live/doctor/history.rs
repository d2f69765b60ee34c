//! The samples up to one moment. They also remember what garbage collection has removed from the API.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{Allocation, Deployment, Job, JobKey, Node, Sample};
use super::tasks::{RestartCause, TaskEvent};
use super::timeline::Window;

/// Two samples in a row.
pub struct Gap<'r> {
    pub before: &'r Sample,
    pub after: &'r Sample,
}

impl Gap<'_> {
    pub fn window(&self) -> Window {
        Window { from: self.before.time, to: self.after.last_time() }
    }
}

pub struct Failure<'r> {
    pub time: i64,
    pub allocation: &'r Allocation,
    task: &'r str,
    event: &'r TaskEvent,
}

impl Failure<'_> {
    /// Whether `other` is of this task, in this allocation or in its replacement.
    pub fn is_of_same_task(&self, other: &Failure<'_>) -> bool {
        let one = self.allocation;
        let another = other.allocation;
        // The replacement by an update is another task, since the new version may be the repair.
        let is_replacement = one.next_allocation == another.id && one.job_version == another.job_version;
        self.task == other.task && (one.id == another.id || is_replacement)
    }

    pub fn is_alike(&self, other: &Failure<'_>) -> bool {
        self.allocation.id == other.allocation.id && self.is_alike_in_group(other)
    }

    pub fn is_alike_in_group(&self, other: &Failure<'_>) -> bool {
        self.allocation.task_group == other.allocation.task_group
            && self.task == other.task
            && (&self.event.kind, self.event.exit_code) == (&other.event.kind, other.event.exit_code)
    }
}

pub struct TaskRestart<'r> {
    pub time: i64,
    pub cause: RestartCause,
    pub allocation: &'r Allocation,
    pub task: &'r str,
}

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

    pub fn gaps(self) -> impl Iterator<Item = Gap<'r>> {
        self.0.windows(2).map(|pair| Gap { before: &pair[0], after: &pair[1] })
    }

    /// Whether something has been true at every moment since one that is at least `span` ago.
    pub fn has_held(self, span: i64, holds: &dyn Fn(History<'_>) -> bool) -> bool {
        let mut unbroken = self.moments().take_while(|moment| holds(*moment));
        unbroken.any(|moment| self.now().time - moment.now().last_time() >= span)
    }

    /// The job as it was last seen.
    pub fn job(self, key: &JobKey) -> Option<&'r Job> {
        self.newest_first().find_map(|sample| sample.job(key))
    }

    /// Every job that there has been. A parent stands for its children.
    pub fn job_keys(self) -> BTreeSet<JobKey> {
        self.0.iter().flat_map(|sample| &sample.jobs).map(Job::family_key).collect()
    }

    /// Each sample's rows for the allocations of a job and its children, oldest first.
    fn rows_of(self, key: &JobKey) -> impl Iterator<Item = &'r Allocation> {
        self.0.iter().flat_map(|sample| &sample.allocations).filter(|row| belongs_to(row, key))
    }

    /// The allocations of a job and its children, each as it was last seen.
    pub fn allocations_of(self, key: &JobKey) -> Vec<&'r Allocation> {
        self.rows_of(key).map(|row| (&row.id, row)).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// The deployments of a job since it was last registered anew, each as it was last seen.
    pub fn deployments_of(self, key: &JobKey) -> Vec<&'r Deployment> {
        let Some(job) = self.job(key) else { return Vec::new() };
        let rows = self.0.iter().flat_map(|sample| &sample.deployments);
        let own = rows.filter(|row| job.is(&row.namespace, &row.job) && row.job_create_index == job.create_index);
        own.map(|row| (&row.id, row)).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// The task failures of a job and its children, in order.
    pub fn failures_of(self, key: &JobKey) -> Vec<Failure<'r>> {
        let mut failures = BTreeMap::new();
        for allocation in self.rows_of(key) {
            for (task, state) in &allocation.task_states {
                for event in state.failure_events() {
                    failures
                        .insert((event.time, &allocation.id), Failure { time: event.time, allocation, task, event });
                }
            }
        }
        failures.into_values().collect()
    }

    /// The task restarts of a job and its children, in order.
    pub fn restarts_of(self, key: &JobKey) -> Vec<TaskRestart<'r>> {
        let mut restarts = BTreeMap::new();
        for allocation in self.rows_of(key) {
            for (task, state) in &allocation.task_states {
                for (time, cause) in state.restart_events() {
                    // The first sample that shows a restart has the most of the events that led to it.
                    restarts.entry((time, &allocation.id)).or_insert(TaskRestart { time, cause, allocation, task });
                }
            }
        }
        restarts.into_values().collect()
    }

    /// When the task ran again after this restart.
    pub fn start_after(self, restart: &TaskRestart<'_>) -> Option<i64> {
        let rows = self.0.iter().flat_map(|sample| &sample.allocations).filter(|row| row.id == restart.allocation.id);
        rows.filter_map(|row| row.task_states.get(restart.task)).find_map(|task| task.first_start_after(restart.time))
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
        self.newest_first().find_map(|sample| sample.node(name))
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
