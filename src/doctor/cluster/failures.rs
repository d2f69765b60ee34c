//! Finds the tasks of a job that fail.
//!
//! A replacement inherits the record of its predecessor's failures. A task has *failed here* only if it has failed in
//! its own allocation too. After a failure, a task is on *probation* until it has run long enough to count as
//! recovered.

use std::rc::Rc;

use foldhash::HashMap;

use super::errors::ClientError;
use super::job::{CheckedAlloc, CheckedJob};
use super::view::{CheckedNode, ClusterView};
use crate::cluster::acts::stops::StopReason;
use crate::cluster::acts::tasks::TaskFailure;
use crate::cluster::health::Mark;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::runs::FailedTaskFacts;
use crate::cluster::health::tasks::{FailureStreak, TrackedTask};
use crate::cluster::health::thresholds::{FAIL_AFTER, TIME_TO_START, USUAL_RETRIES};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::fsm::id::Id;

/// A task whose last attempts failed.
#[derive(Clone, Copy)]
pub(crate) struct FailingTask<'e> {
    pub alloc: CheckedAlloc<'e>,
    pub task: &'e TrackedTask,
    /// The failures that the task has had in a row.
    pub run: &'e FailureStreak,
}

impl FailingTask<'_> {
    /// Returns the client's error, whose names can be secret.
    pub fn error(self, cluster: &ClusterView<'_>) -> Option<Rc<ClientError>> {
        let (TaskFailure::Start { message, .. } | TaskFailure::Killed(message)) = &self.run.failure else {
            return None;
        };
        Some(cluster.error(message.unredacted()))
    }

    /// Returns true if this is the same task as `other`, and it has failed in the same way in its own allocation.
    pub fn is_like(self, other: FailingTask<'_>, cluster: &ClusterView<'_>) -> bool {
        self.task.has_failed_here
            && self.task.name == other.task.name
            && self.run.failure.is_like(&other.run.failure)
            && self.error(cluster).map(|error| error.kind) == other.error(cluster).map(|error| error.kind)
    }

    pub fn facts(self) -> FailedTaskFacts {
        self.run.facts(&self.task.name)
    }
}

impl<'e> CheckedAlloc<'e> {
    /// Returns the tasks whose last attempts failed, in this allocation or in those that it replaces.
    pub fn failures(self) -> impl Iterator<Item = FailingTask<'e>> {
        self.tracked
            .tasks
            .iter()
            .filter_map(move |task| Some(FailingTask { alloc: self, task, run: task.run.as_ref()? }))
    }
}

impl<'e> CheckedJob<'e> {
    /// Returns true if the allocation failed, and nothing has taken its place.
    pub fn is_left_failed(&self, alloc: CheckedAlloc<'e>) -> bool {
        // The scheduler stops a failed allocation even if it finds no room for the replacement.
        let is_stopped = alloc.row.is_server_terminal() && StopReason::stated_in(alloc.row) != StopReason::Reschedule;
        let is_outdated_canary = alloc.is_canary() && alloc.version() < self.row.version;
        alloc.row.client_status() == ClientStatus::Failed
            && !is_stopped
            && !is_outdated_canary
            && !self.is_replaced(alloc)
            && self.is_missed(alloc)
    }

    /// Returns the tasks that should run, and have not run steadily since they failed. The earliest to fail is first.
    pub fn failing_tasks(&self) -> &[FailingTask<'e>] {
        self.failing.get_or_init(|| {
            let allocs = if self.row.stop { Vec::new() } else { self.with_issues() };
            let failures = allocs.iter().flat_map(|alloc| alloc.failures());
            let mut tasks: Vec<_> = failures.filter(|failing| self.is_still_failing(*failing)).collect();
            // In a snapshot, the entry of a failure is only the last that changed its allocation.
            if tasks.iter().all(|failing| failing.run.first.or_earlier) {
                tasks.sort_by_key(|failing| failing.run.first.time);
            } else {
                tasks.sort_by_key(|failing| failing.run.first.index);
            }
            if tasks.first().is_some_and(|first| self.is_reported_by_parent(*first)) {
                tasks.clear();
            }
            tasks
        })
    }

    fn is_still_failing(&self, FailingTask { alloc, task, run }: FailingTask<'e>) -> bool {
        if alloc.row.is_terminal() {
            return self.is_left_failed(alloc);
        }
        if alloc.row.client_status() == ClientStatus::Disconnected {
            return false;
        }
        if let Some(since) = task.running_since {
            return task.probation(alloc.version()).is_some_and(|time| !self.cluster.has_come(since.after(time)));
        }
        // A task that waits for a template has that issue instead.
        if task.waiting.is_some() {
            return false;
        }
        if task.has_failed_here {
            return true;
        }
        // The task has only inherited its failures. A new version may be the repair, and a replacement that hangs has a
        // problem of its own.
        alloc.version() <= run.version && !self.cluster.has_passed(TIME_TO_START, alloc.tracked.placed)
    }

    /// Returns when a task last failed as the `quoted` one did, or `None` while a client keeps trying such a task.
    pub fn last_attempt_like(&self, quoted: FailingTask<'e>) -> Option<Mark> {
        let kind = |failing: &FailingTask<'e>| failing.error(self.cluster).map(|error| error.kind);
        let tasks = self.cluster.state.as_far_as_known(|| self.failing_tasks());
        let mut last = quoted.run.latest;
        for failing in tasks.iter().filter(|failing| kind(failing) == kind(&quoted)).chain([&quoted]) {
            if !failing.alloc.row.is_terminal() {
                return None;
            }
            last = last.max_by_entry(failing.run.latest);
        }
        Some(last)
    }

    /// Returns true if this job is a run whose failure is reported as a problem of its parent, or not at all. If some
    /// runs usually fail, only retries that go on for long are a problem of the run itself.
    fn is_reported_by_parent(&self, failing: FailingTask<'e>) -> bool {
        let Some(parent) = self.row.parent() else { return false };
        let runs = self.cluster.health.job(&parent).runs();
        if self.cluster.health.has_ended(self.row, self.cluster.state.untraced()) {
            return true;
        }
        if self.row.dispatched && runs.tally.fails_as_usual() {
            let do_others_succeed = runs.succeeded_at.is_some_and(|at| at.is_after(failing.run.first));
            let patience = if do_others_succeed { USUAL_RETRIES } else { FAIL_AFTER };
            return !self.cluster.has_passed(patience, failing.run.first);
        }
        runs.failing.is_some()
    }

    /// Returns the allocations that work at the moment, between two failures of a task that they need.
    pub fn unsteady(&self) -> Vec<CheckedAlloc<'e>> {
        let needs = self.tracked.needs.as_deref();
        let is_essential = |failing: &&FailingTask<'_>| {
            needs.is_none_or(|needs| !needs.works_without(&failing.alloc.row.task_group, &failing.task.name))
        };
        let allocs = self.failing_tasks().iter().filter(is_essential).map(|failing| failing.alloc);
        let mut allocs: Vec<_> = allocs.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working)).collect();
        allocs.sort_by_key(|alloc| &alloc.row.id);
        allocs.dedup_by_key(|alloc| &alloc.row.id);
        allocs
    }

    /// Counts, for each node, the allocations that work only between two failures.
    pub fn unsteady_on_nodes(&self) -> HashMap<&'e Id, usize> {
        let mut counts = HashMap::default();
        for alloc in &self.unsteady() {
            *counts.entry(&alloc.row.node_id).or_default() += 1;
        }
        counts
    }

    /// Returns the name of the task's driver, if that failed to start the task and does not work on the node.
    pub fn broken_driver(&self, node: CheckedNode<'_>, failing: FailingTask<'_>) -> Option<String> {
        if !matches!(&failing.run.failure, TaskFailure::Start { step, .. } if step == "driver failure") {
            return None;
        }
        let needs = self.needs();
        let task =
            needs.group(&failing.alloc.row.task_group)?.tasks.iter().find(|task| *task.name == *failing.task.name)?;
        (node.tracked.driver(&task.driver).is_some() && !node.tracked.can_run(&task.driver))
            .then(|| task.driver.clone())
    }
}
