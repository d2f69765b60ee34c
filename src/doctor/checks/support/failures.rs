//! What the checks of failing tasks share: which allocations have a failure, and its error.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::tasks::TrackedTask;
use crate::cluster::health::thresholds::UNRELATED_FAILURES;
use crate::cluster::words::{Tense, counted};
use crate::doctor::checks::Symptom;
use crate::doctor::checks::answer::diagnosis::Diagnosis;
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::types::cause_query::JobCauseQuery;
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::terms::ProblemObject;
use crate::doctor::types::wording::Wording;
use crate::fsm::id::Id;

/// Which allocations have a failure, and when they are tried again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FailureScope {
    /// Set if only some of a service's allocations fail.
    share: Option<FailingShare>,
    /// The nodes on which the task fails. The list is empty for a crash loop that can move from node to node.
    pub nodes: NameList,
    pub next_attempt: Option<Timestamp>,
    /// True if the task is known to have run steadily until the first failure, so that even a snapshot has its true
    /// time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_steady_run: bool,
}

/// How many of a service's allocations fail.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct FailingShare {
    failing: i64,
    wanted: i64,
    /// Set if the job has several groups, and only this one fails.
    group: Option<String>,
    /// True if only canaries fail, which are not among the wanted allocations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    are_canaries: bool,
}

impl FailingShare {
    fn words(&self) -> String {
        let FailingShare { failing, wanted, group, are_canaries } = self;
        let group = group.as_ref().map(|name| format!(" in group {name}")).unwrap_or_default();
        if *are_canaries {
            return if *failing == 1 { format!("in a canary{group}") } else { format!("in {failing} canaries{group}") };
        }
        format!("in {failing} of {}{group}", counted(wanted, "allocation"))
    }

    /// Returns true if this share is the worse one. Any wanted allocation counts for more than canaries. The shares of
    /// different groups are not compared, because they can have failed for different reasons.
    fn exceeds(&self, other: &FailingShare) -> bool {
        self.group == other.group && (!self.are_canaries, self.failing) > (!other.are_canaries, other.failing)
    }
}

impl FailureScope {
    /// Returns the scope of a failure whose allocation is gone.
    pub fn unknown() -> Self {
        let nodes = NameList::of(Vec::<String>::new());
        FailureScope { share: None, nodes, next_attempt: None, follows_steady_run: false }
    }

    /// Adds another moment of the same failure. The scope keeps the larger share, and the nodes of both moments.
    pub fn include(&mut self, other: &FailureScope) {
        // A scope without a share does not limit the failure to some allocations.
        if let Some(share) = &self.share
            && other.share.as_ref().is_none_or(|other| other.exceeds(share))
        {
            self.share.clone_from(&other.share);
        }
        if !self.nodes.is_empty() {
            self.nodes.include(&other.nodes);
        }
    }

    /// Returns words such as "in 2 canaries", if only canaries fail.
    pub fn canary_words(&self) -> Option<String> {
        self.share.as_ref().filter(|share| share.are_canaries).map(FailingShare::words)
    }

    /// Returns the words that follow the symptom, each part with its separator.
    pub fn words(&self, wording: Wording) -> String {
        let share = self.share.as_ref().map(FailingShare::words);
        let has_moved = self.share.as_ref().is_some_and(|share| share.failing == 1 && self.nodes.len() > 1);
        let when = if has_moved && wording.tense == Tense::Past { " at different times" } else { "" };
        let nodes = (!self.nodes.is_empty()).then(|| format!("on {}{when}", self.nodes));
        let mut text = share.into_iter().chain(nodes).collect::<Vec<_>>().join(", ");
        if !text.is_empty() {
            text.insert_str(0, "; ");
        }
        if let (Some(time), Tense::Present) = (self.next_attempt, wording.tense) {
            text += &format!("; the next attempt is at {}", wording.time(time));
        }
        text
    }
}

impl<'e> CheckedJob<'e> {
    /// Returns the nodes of these allocations, if the job runs on every node. A reader then needs to know which they
    /// are.
    pub fn nodes_to_name(&self, allocs: impl Iterator<Item = CheckedAlloc<'e>>) -> Option<NameList> {
        self.is_on_every_node().then(|| NameList::of(allocs.map(|alloc| self.cluster.host_of(alloc.row))))
    }

    /// Says which allocations have the failure of `first`, which is one of the `tasks`.
    pub fn scope_of(&self, first: FailingTask<'e>, tasks: &[FailingTask<'e>]) -> FailureScope {
        // A replacement that works so far has only inherited its failures, but a loop goes on until it runs steadily.
        let is_affected = |failing: &&FailingTask<'_>| {
            failing.task.has_failed_here
                || failing.run.count > 1
                || failing.alloc.tracked.phase != Some(AllocPhase::Working)
        };
        let allocs =
            tasks.iter().filter(is_affected).map(|failing| &failing.alloc.row.id).collect::<BTreeSet<_>>().len() as i64;
        let name = &first.alloc.row.task_group;
        let is_one_of_several_groups =
            self.row.groups.len() > 1 && tasks.iter().all(|failing| failing.alloc.row.task_group == *name);
        let group = if is_one_of_several_groups { self.group(name) } else { None };
        let wanted = group.map_or(self.wanted(), |group| group.count);
        let is_partial = self.is_service() && (1..self.wanted()).contains(&allocs) && allocs <= wanted;
        let are_canaries = self.is_service() && allocs > 0 && tasks.iter().all(|failing| failing.alloc.is_canary());
        let share =
            FailingShare { failing: allocs, wanted, are_canaries, group: group.map(|group| group.name.to_string()) };
        let are_nodes_known = self.is_on_every_node() || first.run.count == 1 || first.run.failure.is_at_start();
        // A replacement on another node inherits the failures, which say nothing about that node.
        let on_known_nodes =
            tasks.iter().filter(|failing| are_nodes_known && (failing.task.has_failed_here || self.is_on_every_node()));
        FailureScope {
            share: (is_partial || are_canaries).then_some(share),
            nodes: NameList::of(on_known_nodes.map(|failing| self.cluster.host_of(failing.alloc.row))),
            next_attempt: self.next_attempt(tasks),
            follows_steady_run: first.run.follows_steady_run(),
        }
    }

    /// Describes a symptom that began with the first failure of `first`, which is one of the `tasks`.
    pub fn diagnose_failures(
        &'e self,
        first: FailingTask<'e>,
        tasks: &[FailingTask<'e>],
        symptom: impl Into<Symptom>,
    ) -> Diagnosis<'e> {
        let node = self.cluster.state.as_far_as_known(|| self.cluster.node(&first.alloc.row.node_id));
        Diagnosis::new(first.run.first, symptom)
            .effect(self.effect_of(first, tasks))
            .decided_by(self.setting_for_failure(first))
            .with_client_error(first.error(self.cluster))
            .about(self, JobCauseQuery::TaskFailure(first))
            .with_error(self.error_of(first))
            .at(self.place(&tasks.iter().flat_map(|failing| self.nodes_of_run(*failing)).collect()))
            .needing(
                ProblemObject::Node,
                node.filter(|node| self.broken_driver(*node, first).is_some()).map(|node| node.tracked.name.clone()),
            )
            .in_allocs(tasks.iter().map(|failing| failing.alloc.row))
            .next_why(&first.alloc.row.id)
    }

    /// Returns true if failures that seem to begin at `since` can continue a series from before the replay's first
    /// state.
    pub fn may_have_failed_before_replay(&self, since: Mark) -> bool {
        let is_recent = |at: Mark| since.is_within(UNRELATED_FAILURES, at);
        is_recent(self.cluster.health.replayed_from)
            && self.allocs().any(|alloc| {
                (self.replaces_collected_failure(alloc) && is_recent(alloc.tracked.placed))
                    || alloc.failures().any(|failing| failing.run.first.or_earlier && is_recent(failing.run.latest))
            })
    }

    fn effect_of(&self, first: FailingTask<'e>, tasks: &[FailingTask<'e>]) -> SymptomEffect {
        // A run that has failed for good is counted by its parent.
        if !self.is_child() && tasks.iter().any(|failing| !self.will_retry(failing.alloc)) {
            return SymptomEffect::Stuck;
        }
        // The failure of a task that the group can do without, such as a sidecar, only holds something up.
        let needs = self.needs();
        if tasks.iter().all(|failing| needs.works_without(&failing.alloc.row.task_group, &failing.task.name)) {
            return SymptomEffect::delay(first.run.first);
        }
        let worst = tasks
            .iter()
            .map(|failing| failing.run)
            .max_by_key(|run| (run.count, Reverse(run.longest)))
            .unwrap_or(first.run);
        // A single crash is harmless, because the task is restarted.
        if worst.count == 1 && !worst.failure.is_at_start() {
            return SymptomEffect::Nothing;
        }
        SymptomEffect::Failures { since: first.run.first, count: worst.count, longest_run: worst.longest }
    }

    /// Returns the nodes on which the task has failed in a row, also in the allocations before this one.
    fn nodes_of_run(&self, failing: FailingTask<'e>) -> impl Iterator<Item = &'e Id> + use<'e> {
        let cluster = self.cluster;
        let first = failing.run.first.index;
        let has_run = move |task: &TrackedTask| {
            task.has_failed_here && task.run.as_ref().is_some_and(|run| run.first.index == first)
        };
        let ids = self.slot(failing.alloc).into_iter().flat_map(|slot| &slot.allocs);
        let earlier = ids
            .filter(move |id| cluster.health.alloc(id).tasks.iter().any(has_run))
            .filter_map(|id| cluster.state.alloc(id));
        earlier.map(|alloc| &alloc.node_id).chain([&failing.alloc.row.node_id])
    }

    pub fn error_of(&self, FailingTask { alloc, task, run }: FailingTask<'e>) -> SharedError {
        match run.message() {
            Some(message) => self.reported_error(message, alloc, &task.name),
            None => SharedError::common(&format!("a task {}", run.issue.words())),
        }
    }

    /// Returns an error that a client has reported of this task, without the names that belong to this job.
    pub fn reported_error(&self, text: &str, alloc: CheckedAlloc<'e>, task: &str) -> SharedError {
        let key = &self.row.key;
        let host = self.cluster.host_of(alloc.row);
        SharedError::reported(
            text,
            &self.cluster.error(text),
            &[&key.id, &self.row.parent_id, &key.namespace, &alloc.row.task_group, task, &host],
        )
    }
}
