//! The tasks of a job that fail.

use std::collections::BTreeSet;

use foldhash::HashMap;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::checked_job::{CheckedAlloc, CheckedJob};
use super::checks::Symptom;
use super::diagnosis::{CauseScope, Diagnosis};
use super::links::SharedError;
use super::name_list::NameList;
use super::view::CheckedNode;
use super::wording::Wording;
use super::{ProblemObject, causes};
use crate::acts::tasks::TaskFailure;
use crate::fsm::id::Id;
use crate::health::counts::AllocPhase;
use crate::health::runs::FailedTaskFacts;
use crate::health::tasks::{FailureRun, TrackedTask};
use crate::health::thresholds::TIME_TO_START;
use crate::words::{Tense, counted};

/// A task whose last attempts failed.
#[derive(Clone, Copy)]
pub(super) struct FailingTask<'e> {
    pub alloc: CheckedAlloc<'e>,
    pub task: &'e TrackedTask,
    pub run: &'e FailureRun,
}

/// Which allocations have a failure, and when they are tried again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct FailureScope {
    /// Set if only some of a service's allocations fail.
    share: Option<FailingShare>,
    /// Empty for a crash loop, which moves from node to node.
    nodes: NameList,
    pub next_attempt: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct FailingShare {
    failing: i64,
    wanted: i64,
    group: Option<String>,
}

impl FailureScope {
    /// The words that follow the symptom, each part with its separator.
    pub fn words(&self, wording: Wording) -> String {
        let share = self.share.as_ref().map(|FailingShare { failing, wanted, group }| {
            let group = group.as_ref().map(|name| format!(" in group {name}")).unwrap_or_default();
            format!("in {failing} of {}{group}", counted(wanted, "allocation"))
        });
        let nodes = (!self.nodes.is_empty()).then(|| format!("on {}", self.nodes));
        let mut text = Vec::from_iter(share.into_iter().chain(nodes)).join(", ");
        if !text.is_empty() {
            text.insert_str(0, "; ");
        }
        if let (Some(time), Tense::Present) = (self.next_attempt, wording.tense) {
            text += &format!("; the next attempt is at {}", wording.time(time));
        }
        text
    }
}

impl FailingTask<'_> {
    pub fn facts(self) -> FailedTaskFacts {
        self.run.facts(&self.task.name)
    }
}

impl<'e> CheckedAlloc<'e> {
    pub fn failures(self) -> impl Iterator<Item = FailingTask<'e>> {
        self.tracked
            .tasks
            .iter()
            .filter_map(move |task| Some(FailingTask { alloc: self, task, run: task.run.as_ref()? }))
    }
}

impl<'e> CheckedJob<'e> {
    /// Whether the allocation failed, and nothing has taken its place.
    pub fn is_left_failed(&self, alloc: CheckedAlloc<'e>) -> bool {
        // The scheduler stops a failed allocation even if it finds no room for the replacement.
        let is_stopped = alloc.row.is_server_terminal() && !alloc.row.desired_description.contains("because it failed");
        let is_outdated_canary = alloc.is_canary() && alloc.version() < self.row.version;
        alloc.row.client_status == "failed"
            && !is_stopped
            && !is_outdated_canary
            && !self.is_replaced(alloc)
            && self.is_missed(alloc)
    }

    /// The tasks that should run, and have not run steadily since they failed. The earliest to fail is first.
    pub fn failing_tasks(&self) -> &[FailingTask<'e>] {
        self.failing.get_or_init(|| {
            let is_failing = |failing: &FailingTask<'e>| match failing.task.running_since {
                _ if failing.alloc.row.is_terminal() => self.is_left_failed(failing.alloc),
                _ if failing.alloc.row.client_status == "unknown" => false,
                Some(_) => failing
                    .task
                    .steady_from(failing.alloc.version())
                    .is_some_and(|steady| !self.cluster.has_come(steady)),
                // A new version may be the repair.
                None if failing.alloc.version() > failing.run.version && !failing.task.has_failed_here => false,
                // A replacement that hangs has a problem of its own.
                None if !failing.task.has_failed_here => {
                    failing.task.waiting.is_none()
                        && !self.cluster.has_passed(TIME_TO_START, failing.alloc.tracked.placed)
                }
                None => failing.task.waiting.is_none(),
            };
            let allocs = self.unsettled.iter().filter(|_| !self.row.stop);
            let mut tasks: Vec<_> = allocs.flat_map(|alloc| alloc.failures()).filter(is_failing).collect();
            // A parent answers for its runs once they fail.
            let is_parents_case =
                |parent| self.row.status == "dead" || self.cluster.health.job(&parent).runs().failing.is_some();
            if !tasks.is_empty() && self.row.parent().is_some_and(is_parents_case) {
                tasks.clear();
            }
            tasks.sort_by_key(|failing| failing.run.first.index);
            tasks
        })
    }

    /// The allocations that work at the moment, between two failures.
    pub fn unsteady(&self) -> Vec<CheckedAlloc<'e>> {
        let allocs = self.failing_tasks().iter().map(|failing| failing.alloc);
        let mut allocs = Vec::from_iter(allocs.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working)));
        allocs.sort_by_key(|alloc| &alloc.row.id);
        allocs.dedup_by_key(|alloc| &alloc.row.id);
        allocs
    }

    pub fn unsteady_on_nodes(&self) -> HashMap<&'e Id, usize> {
        let mut counts = HashMap::default();
        self.unsteady().iter().for_each(|alloc| *counts.entry(&alloc.row.node_id).or_default() += 1);
        counts
    }

    /// Says which allocations have the failure of `first`, which is one of the `tasks`.
    pub fn scope_of(&self, first: FailingTask<'e>, tasks: &[FailingTask<'e>]) -> FailureScope {
        // A replacement that works so far has only inherited its failures.
        let is_affected = |failing: &&FailingTask<'_>| {
            failing.task.has_failed_here || failing.alloc.tracked.phase != Some(AllocPhase::Working)
        };
        let allocs =
            BTreeSet::from_iter(tasks.iter().filter(is_affected).map(|failing| &failing.alloc.row.id)).len() as i64;
        let name = &first.alloc.row.task_group;
        let group = self
            .group(name)
            .filter(|_| self.row.groups.len() > 1 && tasks.iter().all(|failing| failing.alloc.row.task_group == *name));
        let wanted = group.map_or(self.wanted(), |group| group.count);
        let is_partial = self.is_service() && (1..self.wanted()).contains(&allocs) && allocs <= wanted;
        let share = FailingShare { failing: allocs, wanted, group: group.map(|group| group.name.to_string()) };
        let on_known_nodes = tasks.iter().filter(|_| first.run.count == 1 || first.run.failure.is_at_start());
        FailureScope {
            share: is_partial.then_some(share),
            nodes: NameList::of(on_known_nodes.map(|failing| self.cluster.host_of(failing.alloc.row))),
            next_attempt: self.next_attempt(tasks),
        }
    }

    /// An error that began with the first failure of `first`, which is one of the `tasks`.
    pub fn diagnose_failures(
        &'e self,
        first: FailingTask<'e>,
        tasks: &[FailingTask<'e>],
        symptom: impl Into<Symptom>,
    ) -> Diagnosis<'e> {
        let node = self.cluster.node(&first.alloc.row.node_id);
        let is_alike = |other: &&FailingTask<'_>| {
            other.task.has_failed_here
                && other.task.name == first.task.name
                && other.run.failure.is_like(&first.run.failure)
        };
        let oldest_version = tasks.iter().filter(is_alike).map(|failing| failing.alloc.version()).min();
        Diagnosis {
            cause_scope: CauseScope { reason: None, oldest_version },
            ..Diagnosis::error(first.run.first, symptom)
        }
        .with_message(first.run.message())
        .because(move || causes::tasks::of_failure(self, first))
        .with_error(self.error_of(first))
        .at(self.place(&tasks.iter().flat_map(|failing| self.nodes_of_run(*failing)).collect()))
        .needing(
            ProblemObject::Node,
            node.filter(|node| self.broken_driver(*node, first).is_some()).map(|node| node.tracked.name.clone()),
        )
        .in_allocs(tasks.iter().map(|failing| failing.alloc.row))
        .next_why(&first.alloc.row.id)
    }

    /// The nodes on which the task has failed in a row, also in the allocations before this one.
    fn nodes_of_run(&self, failing: FailingTask<'e>) -> impl Iterator<Item = &'e Id> + use<'e> {
        let (cluster, first) = (self.cluster, failing.run.first.index);
        let has_run = move |task: &TrackedTask| {
            task.has_failed_here && task.run.as_ref().is_some_and(|run| run.first.index == first)
        };
        let ids = self.slot(failing.alloc).into_iter().flat_map(|slot| &slot.allocs);
        let earlier = ids
            .filter(move |id| cluster.health.alloc(id).tasks.iter().any(has_run))
            .filter_map(|id| cluster.state.alloc(id));
        earlier.map(|alloc| &alloc.node_id).chain([&failing.alloc.row.node_id])
    }

    /// The task's driver, if that failed to start the task and does not work on the node.
    pub fn broken_driver(&self, node: CheckedNode<'_>, failing: FailingTask<'_>) -> Option<String> {
        let needs = matches!(&failing.run.failure, TaskFailure::Start { step, .. } if step == "driver failure")
            .then(|| self.needs())?;
        let task =
            needs.group(&failing.alloc.row.task_group)?.tasks.iter().find(|task| *task.name == *failing.task.name)?;
        (node.tracked.driver(&task.driver).is_some() && !node.tracked.can_run(&task.driver))
            .then(|| task.driver.clone())
    }

    pub fn error_of(&self, FailingTask { alloc, task, run }: FailingTask<'e>) -> SharedError {
        match run.message() {
            Some(message) => self.reported_error(message, alloc, &task.name),
            None => SharedError::common(&format!("a task {}", run.trouble.words())),
        }
    }

    /// An error that a client reported of this task.
    pub fn reported_error(&self, text: &str, alloc: CheckedAlloc<'e>, task: &str) -> SharedError {
        let (key, host) = (&self.row.key, self.cluster.host_of(alloc.row));
        SharedError::reported(text, &[&key.id, &self.row.parent_id, &key.namespace, &alloc.row.task_group, task, &host])
    }
}
