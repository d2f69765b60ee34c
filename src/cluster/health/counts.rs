//! Counts the allocations of each group of a job, and compares them with what the group wants.
//!
//! An entry updates the counts only for the rows that it changes, so a large job costs no more than a small one. A
//! *slot* is the position that an allocation fills, and its replacement after it: a name such as `web.app[2]`, or a
//! node for a system job. An allocation is *settled* if it works without an issue, or has ended and needs no
//! replacement any more. The doctor's checks read only the unsettled ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use serde::{Deserialize, Serialize};

use super::Mark;
use super::allocs::TrackedAlloc;
use super::hindsight::Doubt;
use super::losses::{Loss, Recurrence};
use super::nodes::TrackedNode;
use super::restart_history::RestartTally;
use super::runs::FailedTaskFacts;
use super::tasks::TrackedTask;
use super::timeline::{AllocAvailability, Correction, GroupAllocs};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus, JobType};
use crate::cluster::placement::NodeNeed;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::types::{Index, JobKey};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AllocPhase {
    Pending,
    /// Nomad calls it running, but a prestart task, a main task or a sidecar has yet to start.
    Waiting,
    Working,
    /// It runs, but had not passed its health checks by the deadline. The log would not show a later success.
    Unhealthy,
    /// It runs, and fails a health check now.
    Failing,
    /// It runs, but is not known to pass the health checks that another allocation of its group fails.
    Doubtful,
    /// Its node is disconnected.
    Unknown,
    /// It was told to stop, and its client still calls it running.
    Stopping,
    /// It has ended, or was told to stop before it ran.
    Ended,
}

impl AllocPhase {
    /// The phase as far as the row shows it. Only the allocation's tasks can tell `Waiting` from `Working`.
    pub fn of_row(row: &Alloc) -> Self {
        match row.client_status() {
            ClientStatus::Running if row.is_server_terminal() => AllocPhase::Stopping,
            _ if row.is_terminal() => AllocPhase::Ended,
            ClientStatus::Pending => AllocPhase::Pending,
            ClientStatus::Running => AllocPhase::Working,
            _ => AllocPhase::Unknown,
        }
    }

    pub fn availability(self) -> AllocAvailability {
        match self {
            AllocPhase::Working => AllocAvailability::Working,
            AllocPhase::Unhealthy | AllocPhase::Doubtful | AllocPhase::Unknown => AllocAvailability::Unknown,
            _ => AllocAvailability::NotWorking,
        }
    }

    pub fn is_running(self) -> bool {
        use AllocPhase::{Doubtful, Failing, Unhealthy, Waiting, Working};
        matches!(self, Waiting | Working | Unhealthy | Failing | Doubtful)
    }

    pub fn is_starting(self) -> bool {
        matches!(self, AllocPhase::Pending | AllocPhase::Waiting)
    }
}

/// The allocations of one job, without those of a purged job of the same name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct JobAllocs {
    pub groups: Vec<GroupTally>,
    #[serde(with = "crate::cluster::acts::pairs")]
    slots: HashMap<SlotKey, Slot>,
    /// The allocations that one of the doctor's checks may have something to say about.
    pub unsettled: HashSet<Id>,
    pub last_placed: Index,
    /// How many allocations work on each node.
    pub working_on: HashMap<Id, usize>,
    /// The allocations on a node that the job excludes, and since when it has done so.
    pub misplaced: BTreeMap<Id, Mark>,
    /// The unsettled allocations that have failed, have a task that has failed, or are disconnected.
    #[serde(rename = "troubled", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub with_issues: BTreeSet<Id>,
    /// The allocations that run the current version of a service or a system job, and whose clients have not reported
    /// on their health.
    #[serde(rename = "without_verdict", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub without_health_report: BTreeSet<Id>,
    /// The allocations of a batch job that have begun to run, by the entry that reported it. One that has ended is
    /// dropped when it reaches the front, so the first one still runs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub starts: BTreeSet<AllocStart>,
    /// The allocations that run an older version of the job.
    pub outdated: HashSet<Id>,
    /// The first allocation with a failed task in the newest deployment that has one. If that task could not start,
    /// and its replacement started and crashed, this is the replacement.
    pub first_failure: Option<Box<DeploymentFailure>>,
    /// The allocations whose past a later report can correct.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) doubts: BTreeMap<Id, Doubt>,
    /// The corrections that the current entry makes to the job's timeline.
    #[serde(skip)]
    pub(super) corrections: Vec<Correction>,
    /// The jobs that have preempted allocations of this job since it last lacked nothing. They are kept here because
    /// garbage collection can remove the allocations that show it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preemptors: Vec<JobKey>,
    /// The fault that has repeatedly taken allocations from the job, if any.
    pub(super) recurrence: Option<Box<Recurrence>>,
    /// Since when everything that the job wants has worked without a restart; `None` while something does not work.
    pub whole_since: Option<Mark>,
    /// The live allocations with a task that was restarted again and again without a request.
    pub restarting_often: BTreeSet<Id>,
    /// The restarts of the allocations that were restarting often when they ended.
    pub ended_restarts: Option<Box<RestartTally>>,
    /// The allocation in which a task was last restarted.
    pub last_restarted: Option<Id>,
    /// The nodes with which the job has lost allocations since it last had all that it wants.
    pub(super) lost_on: Vec<Id>,
    /// The first working allocation that the current entry took away.
    pub(super) loss: Option<Loss>,
    /// The current entry reports that a task has been restarted.
    pub(super) has_restarted: bool,
    /// The entry that reported the last restart.
    restarted: Index,
    /// The job is a system or a sysbatch job.
    is_on_every_node: bool,
    /// One of the job's allocations has left the status `pending`.
    has_started: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AllocStart {
    pub entry: Index,
    pub alloc: Id,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct DeploymentFailure {
    pub deployment: Id,
    pub alloc: Id,
    placed: Index,
    /// A copy of the task's failure, which outlasts the garbage collection of the allocation.
    pub facts: FailedTaskFacts,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct GroupTally {
    pub name: Arc<str>,
    pub count: PhaseCounts,
    /// Since when fewer allocations have worked than the job asks for. A system job has `lacking` instead.
    pub short_since: Option<Mark>,
    /// The current or last period in which no allocation of the group worked.
    pub downtime: Option<Downtime>,
    /// The nodes that should run a system job, and those that take no work but still run it.
    pub nodes: HashSet<Id>,
    /// The members of `nodes` on which the group does not work, and since when.
    pub lacking: BTreeMap<Id, Mark>,
    /// The members of `nodes` that drain or are ineligible. They count only while the job works there.
    #[serde(default)]
    ineligible: HashSet<Id>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhaseCounts {
    pub pending: i64,
    /// The allocations that Nomad calls running, without those that were told to stop.
    pub running: i64,
    pub working: i64,
    pub unknown: i64,
}

impl PhaseCounts {
    /// `step` is 1 to count an allocation, and -1 to take it back.
    pub fn add(&mut self, phase: AllocPhase, step: i64) {
        self.pending += step * i64::from(phase == AllocPhase::Pending);
        self.running += step * i64::from(phase.is_running());
        self.working += step * i64::from(phase == AllocPhase::Working);
        self.unknown += step * i64::from(phase.availability() == AllocAvailability::Unknown);
    }

    pub fn placed(self) -> i64 {
        self.pending + self.running
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Downtime {
    pub from: Mark,
    pub until: Option<Mark>,
}

/// Identifies a slot. Nomad does not always link an allocation to its replacement, but the two have the same key.
#[derive(Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum SlotKey {
    Name(Arc<str>),
    /// All allocations of a system job's group have one name.
    Node {
        group: Arc<str>,
        node: Id,
    },
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Slot {
    /// The allocations that have filled the slot, the oldest first.
    pub allocs: Vec<Id>,
    pub count: PhaseCounts,
    /// The entry that placed the newest allocation. A replacement that Nomad has withdrawn does not count.
    pub placed: Index,
    /// The entry that placed the newest allocation that has begun to run.
    pub started: Index,
}

impl JobAllocs {
    pub fn group(&self, name: &str) -> Option<&GroupTally> {
        self.groups.iter().find(|group| *group.name == *name)
    }

    fn slot_key(&self, row: &Alloc, tracked: &TrackedAlloc) -> SlotKey {
        if self.is_on_every_node {
            SlotKey::Node { group: row.task_group.clone(), node: row.node_id.clone() }
        } else {
            SlotKey::Name(tracked.name.clone())
        }
    }

    pub fn slot(&self, row: &Alloc, tracked: &TrackedAlloc) -> Option<&Slot> {
        self.slots.get(&self.slot_key(row, tracked))
    }

    pub fn slot_on(&self, group: &GroupTally, node: &Id) -> Option<&Slot> {
        self.slots.get(&SlotKey::Node { group: group.name.clone(), node: node.clone() })
    }

    pub fn last_named(&self, name: &str) -> Option<&Id> {
        self.slots.get(&SlotKey::Name(name.into()))?.allocs.last()
    }

    /// Returns since when less has worked than the job asks for, without a break.
    pub fn short_since(&self) -> Option<Mark> {
        let marks = self.groups.iter().flat_map(|group| group.short_since.iter().chain(group.lacking.values()));
        marks.min_by_key(|at| at.time_order()).copied()
    }

    /// Forgets the losses and restarts that counting a snapshot has noted, because none of them has just happened.
    pub(super) fn forget_events(&mut self) {
        self.loss = None;
        self.has_restarted = false;
        self.corrections = Vec::new();
    }

    /// Returns the numbers of a service or a system job for its timeline. A stopped job has none.
    pub(super) fn group_counts(&self, job: &Job) -> Box<[GroupAllocs]> {
        if job.stop || job.is_parent() {
            return Box::default();
        }
        let counts = self.groups.iter().zip(job.groups.iter()).filter_map(|(group, spec)| {
            let name = group.name.clone();
            let PhaseCounts { working, unknown, running, .. } = group.count;
            match job.job_type() {
                JobType::Service => Some(GroupAllocs { name, wanted: spec.count, working, unknown, running }),
                JobType::System => Some(self.count_nodes(group)),
                _ => None,
            }
        });
        counts.collect()
    }

    fn count_nodes(&self, group: &GroupTally) -> GroupAllocs {
        let wanted = group.nodes.len() as i64;
        let working = wanted - group.lacking.len() as i64;
        let mut count = GroupAllocs { name: group.name.clone(), wanted, working, unknown: 0, running: working };
        // If every running allocation works and none is unknown, the nodes that lack the job have none to count.
        if group.count.running == group.count.working && group.count.unknown == 0 {
            return count;
        }
        for slot in group.lacking.keys().filter_map(|node| self.slot_on(group, node)) {
            count.unknown += i64::from(slot.count.unknown > 0);
            count.running += i64::from(slot.count.running > 0);
        }
        count
    }

    /// Returns true if the job's timeline would show a lack if this allocation did not work.
    pub(super) fn is_required(&self, row: &Alloc) -> bool {
        let needs_node =
            |group: &GroupTally| group.nodes.contains(&row.node_id) && !group.ineligible.contains(&row.node_id);
        !self.is_on_every_node || self.group(&row.task_group).is_some_and(needs_node)
    }

    /// Returns true if the client of one of its allocations has yet to say what became of it.
    pub fn awaits_client(&self) -> bool {
        self.doubts.values().any(Doubt::awaits_client)
    }

    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Returns true if the state has an allocation, live or not, for each slot that a short group wants.
    pub(super) fn has_every_slot(&self, job: &Job) -> bool {
        self.groups.iter().zip(job.groups.iter()).all(|(group, spec)| {
            let has_slot = |number| self.last_named(&format!("{}.{}[{number}]", job.key.id, group.name)).is_some();
            (group.short_since.is_none() || (0..spec.count).all(has_slot))
                && group.lacking.keys().all(|node| self.slot_on(group, node).is_some())
        })
    }

    /// Sets all counts to 0 for a new version of the job, and keeps the times.
    pub(super) fn reset(&mut self, job: &Job) {
        let mut old_groups = std::mem::take(&mut self.groups);
        self.groups.reserve_exact(job.groups.len());
        for spec in job.groups.iter() {
            let position = old_groups.iter().position(|old| old.name == spec.name);
            let old = position.map(|position| old_groups.swap_remove(position)).unwrap_or_default();
            self.groups.push(GroupTally { name: spec.name.clone(), count: PhaseCounts::default(), ..old });
        }
        self.slots = HashMap::default();
        self.unsettled = HashSet::default();
        self.working_on = HashMap::default();
        self.outdated = HashSet::default();
        self.with_issues.clear();
        self.without_health_report.clear();
        self.starts.clear();
        self.is_on_every_node = job.job_type().is_on_every_node();
    }

    /// Moves an allocation from one phase to another. It has none before it is counted, and after it is deleted.
    pub(super) fn count(
        &mut self,
        row: &Alloc,
        tracked: &TrackedAlloc,
        old: Option<AllocPhase>,
        new: Option<AllocPhase>,
    ) {
        let key = self.slot_key(row, tracked);
        let slot = self.slots.entry(key).or_default();
        let mut group = self.groups.iter_mut().find(|group| group.name == row.task_group);
        for (phase, step) in [(old, -1), (new, 1)] {
            let Some(phase) = phase else { continue };
            slot.count.add(phase, step);
            if let Some(group) = &mut group {
                group.count.add(phase, step);
            }
        }
        let placed = row.indexes.create;
        if new.is_none() {
            slot.allocs.retain(|id| *id != row.id);
            if slot.allocs.is_empty() {
                self.slots.remove(&self.slot_key(row, tracked));
            }
            self.unsettled.remove(&row.id);
        } else {
            if old.is_none() {
                slot.allocs.push(row.id.clone());
            }
            slot.placed = slot.placed.max(placed);
            if row.client_status() != ClientStatus::Pending || tracked.has_run {
                slot.started = slot.started.max(placed);
                self.has_started = true;
            }
            self.last_placed = self.last_placed.max(placed);
            self.unsettled.insert(row.id.clone());
            self.note_failure(row, tracked);
        }
        self.note_restarts(row, tracked, new);
        let is_lost = row.client_status().is_out_of_contact();
        if is_lost && !self.is_on_every_node && !self.lost_on.contains(&row.node_id) {
            self.lost_on.push(row.node_id.clone());
        }
        let worked = old == Some(AllocPhase::Working);
        let works = new == Some(AllocPhase::Working);
        if works && !worked {
            *self.working_on.entry(row.node_id.clone()).or_default() += 1;
        } else if worked && !works {
            match self.working_on.get_mut(&row.node_id) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = self.working_on.remove(&row.node_id),
            }
        }
    }

    /// Gives the slot back to the original allocation after Nomad has kept that one and stopped its replacement, unless
    /// a later allocation has taken the slot.
    pub(super) fn return_slot(&mut self, withdrawn: &Alloc, tracked: &TrackedAlloc, original: &Alloc) {
        let key = self.slot_key(withdrawn, tracked);
        let Some(slot) = self.slots.get_mut(&key) else { return };
        for newest in [&mut slot.placed, &mut slot.started] {
            if *newest <= withdrawn.indexes.create {
                *newest = original.indexes.create;
            }
        }
    }

    fn note_restarts(&mut self, row: &Alloc, tracked: &TrackedAlloc, phase: Option<AllocPhase>) {
        let is_live = phase.is_some() && !row.is_terminal();
        let frequent = tracked.tasks.iter().filter_map(TrackedTask::frequent_restarts);
        if is_live && frequent.clone().next().is_some() {
            self.restarting_often.insert(row.id.clone());
        } else if self.restarting_often.remove(&row.id)
            && let Some(tally) = frequent.map(RestartTally::of).reduce(RestartTally::plus)
        {
            self.ended_restarts = Some(Box::new(tally.with_earlier(self.ended_restarts.as_deref().copied())));
        }
        let histories = tracked.tasks.iter().filter_map(|task| task.restart_history.as_deref());
        if let Some(restarted) = histories.map(|history| history.started.index).max()
            && restarted > self.restarted
        {
            self.restarted = restarted;
            self.last_restarted = Some(row.id.clone());
            self.has_restarted = !row.health.is_some_and(|health| health.canary);
        }
    }

    /// Makes this allocation the `first_failure` if it has a failed task, and that field has no better candidate.
    fn note_failure(&mut self, row: &Alloc, tracked: &TrackedAlloc) {
        if row.deployment_id.is_empty() {
            return;
        }
        let mut failed_tasks = tracked.tasks.iter().filter(|task| task.has_failed_here);
        let Some((task, run)) = failed_tasks.find_map(|task| Some((task, task.run.as_ref()?))) else { return };
        let placed = row.indexes.create;
        let is_of_newer_deployment =
            |first: &DeploymentFailure| first.deployment != row.deployment_id && first.placed <= placed;
        // A replacement that has started the same task shows that the obstacle to its start is gone.
        let has_got_further = |first: &DeploymentFailure| {
            matches!(first.facts.issue, TaskIssue::NotStarted { .. })
                && matches!(run.issue, TaskIssue::Exit { .. } | TaskIssue::OutOfMemory)
                && first.placed < placed
                && *first.facts.task == *task.name
                && self.slot(row, tracked).is_some_and(|slot| slot.allocs.contains(&first.alloc))
        };
        if self.first_failure.as_deref().is_none_or(|first| is_of_newer_deployment(first) || has_got_further(first)) {
            let deployment = row.deployment_id.clone();
            let alloc = row.id.clone();
            let facts = run.facts(&task.name);
            self.first_failure = Some(Box::new(DeploymentFailure { deployment, alloc, placed, facts }));
        }
    }

    /// Returns true if none of the doctor's checks can have anything to say about the allocation until it changes.
    pub(super) fn is_settled(&self, row: &Alloc, tracked: &TrackedAlloc, now: Mark) -> bool {
        let Some(slot) = self.slot(row, tracked) else { return true };
        if row.is_terminal() {
            let has_ended_badly = row.client_status() == ClientStatus::Failed
                || row.client_status() == ClientStatus::Lost
                || !row.preempted_by.is_empty();
            return !has_ended_badly || slot.started > row.indexes.create;
        }
        let is_healthy = row.health.is_some_and(|health| health.healthy == Some(true) && !health.canary);
        tracked.phase == Some(AllocPhase::Working)
            && (row.deployment_id.is_empty() || is_healthy)
            && slot.count.placed() == 1
            && !tracked.tasks.iter().any(|task| task.has_issue(now))
    }

    /// Compares each group with what the job wants, and notes the shortfalls and downtimes that begin or end now.
    pub(super) fn compare(&mut self, job: &Job, now: Mark) {
        // A batch job lacks nothing once it has begun to run.
        let is_waiting = job.status() != JobStatus::Dead && !self.has_started;
        for (group, wanted) in self.groups.iter_mut().zip(job.groups.iter()) {
            let is_short = match job.job_type() {
                _ if job.stop || job.is_parent() => false,
                JobType::Service => group.count.working < wanted.count,
                JobType::System => false,
                _ => is_waiting && wanted.count > 0 && (job.status() == JobStatus::Pending || group.count.pending > 0),
            };
            group.short_since = if is_short { group.short_since.or(Some(now)) } else { None };
            let is_in_downtime = group.downtime.is_some_and(|downtime| downtime.until.is_none());
            if group.count.working > 0 {
                if let Some(downtime) = &mut group.downtime {
                    downtime.until.get_or_insert(now);
                }
            } else if !is_in_downtime {
                group.downtime = Some(Downtime { from: now, until: None });
            }
        }
    }

    /// Notes whether a group of a system job belongs on a node, and whether it works there. Returns true if either has
    /// changed, or if the node lacks the group. `node` is `None` if it is gone, or if Nomad might not choose it.
    pub(super) fn note_node(&mut self, needs: &GroupNeeds, id: &Id, node: Option<&TrackedNode>, now: Mark) -> bool {
        let Some(group) = self.groups.iter_mut().find(|group| *group.name == *needs.name) else { return false };
        let slot = self.slots.get(&SlotKey::Node { group: group.name.clone(), node: id.clone() });
        let has_counted_before = slot.is_some() || group.nodes.contains(id);
        let works = slot.is_some_and(|slot| slot.count.working > 0);
        let is_wanted = node.is_some_and(|node| {
            // A job can choose its nodes by a driver, but a driver that breaks is not such a choice.
            let is_broken = |name| {
                has_counted_before
                    || node.lacks_every_driver()
                    || node.driver(name).is_some_and(|driver| driver.is_detected)
            };
            // A node that drains or is ineligible gets no new allocation, but the one that it has still serves.
            (node.takes_work || (works && !node.is_down))
                && needs
                    .objections(node)
                    .all(|objection| matches!(objection, NodeNeed::Driver(name) if is_broken(name)))
        });
        if is_wanted && node.is_some_and(|node| !node.takes_work) {
            group.ineligible.insert(id.clone());
        } else {
            group.ineligible.remove(id);
        }
        let has_changed = if is_wanted { group.nodes.insert(id.clone()) } else { group.nodes.remove(id) };
        if is_wanted && !works {
            group.lacking.entry(id.clone()).or_insert(now);
            return true;
        }
        group.lacking.remove(id).is_some() || has_changed
    }
}
