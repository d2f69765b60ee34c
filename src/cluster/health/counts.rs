//! What each group of a job wants, and what works. The counts follow the rows that an entry changes, so a large job
//! costs no more than a small one.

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
    /// Those that a check may have something to say about. The others work, or were replaced.
    pub unsettled: HashSet<Id>,
    pub last_placed: Index,
    /// How many work on each node.
    pub working_on: HashMap<Id, usize>,
    /// Those on a node that the job excludes, and since when.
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
    /// Those that run an older version.
    pub outdated: HashSet<Id>,
    /// The first allocation with a failed task in the newest deployment that has one. If that task could not start,
    /// and its replacement started and crashed, this is the replacement.
    pub first_failure: Option<Box<DeploymentFailure>>,
    /// The allocations whose past a later report can correct.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) doubts: BTreeMap<Id, Doubt>,
    /// What the current entry corrects.
    #[serde(skip)]
    pub(super) corrections: Vec<Correction>,
    /// The jobs that have preempted its allocations since it last lacked nothing. Garbage collection can remove those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preemptors: Vec<JobKey>,
    pub(super) recurrence: Option<Box<Recurrence>>,
    /// Since when everything that the job wants has worked without a restart; `None` while something does not work.
    pub whole_since: Option<Mark>,
    /// The live allocations with a task that was restarted again and again without a request.
    pub restarting_often: BTreeSet<Id>,
    /// The restarts of those that were restarting often when they ended.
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
    is_on_every_node: bool,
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
    /// These outlast the garbage collection of the allocation.
    pub facts: FailedTaskFacts,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct GroupTally {
    pub name: Arc<str>,
    pub count: PhaseCounts,
    /// Since when fewer allocations have worked than the job asks for. A system job has `lacking` instead.
    pub short_since: Option<Mark>,
    /// The last time in which no allocation of the group worked.
    pub downtime: Option<Downtime>,
    /// The nodes that should run a system job, and those that take no work but still run it.
    pub nodes: HashSet<Id>,
    /// Those on which it does not work, and since when.
    pub lacking: BTreeMap<Id, Mark>,
    /// The members of `nodes` that drain or are ineligible. They count only while the job works there.
    #[serde(default)]
    ineligible: HashSet<Id>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhaseCounts {
    pub pending: i64,
    /// As Nomad counts them, without those that were told to stop.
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

/// The place that an allocation fills, and its replacement after it. Nomad does not always link the two.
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
    /// Oldest first.
    pub allocs: Vec<Id>,
    pub count: PhaseCounts,
    /// When the newest was placed, and the newest that has begun to run. A withdrawn replacement does not count.
    pub placed: Index,
    pub started: Index,
}

impl JobAllocs {
    pub fn group(&self, name: &str) -> Option<&GroupTally> {
        self.groups.iter().find(|group| *group.name == *name)
    }

    fn key(&self, row: &Alloc, tracked: &TrackedAlloc) -> SlotKey {
        if self.is_on_every_node {
            SlotKey::Node { group: row.task_group.clone(), node: row.node_id.clone() }
        } else {
            SlotKey::Name(tracked.name.clone())
        }
    }

    pub fn slot(&self, row: &Alloc, tracked: &TrackedAlloc) -> Option<&Slot> {
        self.slots.get(&self.key(row, tracked))
    }

    pub fn slot_on(&self, group: &GroupTally, node: &Id) -> Option<&Slot> {
        self.slots.get(&SlotKey::Node { group: group.name.clone(), node: node.clone() })
    }

    pub fn last_named(&self, name: &str) -> Option<&Id> {
        self.slots.get(&SlotKey::Name(name.into()))?.allocs.last()
    }

    /// Since when less has worked than the job asks for, without a break.
    pub fn short_since(&self) -> Option<Mark> {
        let marks = self.groups.iter().flat_map(|group| group.short_since.iter().chain(group.lacking.values()));
        marks.min_by_key(|at| (at.time, at.index)).copied()
    }

    /// A snapshot reports no event, although counting its allocations looks like many.
    pub(super) fn forget_events(&mut self) {
        self.loss = None;
        self.has_restarted = false;
        self.corrections = Vec::new();
    }

    /// Returns the numbers of a service or a system job for its timeline. A stopped job has none.
    pub(super) fn group_counts(&self, job: &Job) -> Box<[GroupAllocs]> {
        let groups = self.groups.iter().zip(job.groups.iter()).filter(|_| !job.stop && !job.is_parent());
        let counts = groups.filter_map(|(group, spec)| {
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

    /// Whether an allocation, live or not, is there for each that a short group wants.
    pub(super) fn has_every_slot(&self, job: &Job) -> bool {
        self.groups.iter().zip(job.groups.iter()).all(|(group, spec)| {
            let is_there = |number| self.last_named(&format!("{}.{}[{number}]", job.key.id, group.name)).is_some();
            (group.short_since.is_none() || (0..spec.count).all(is_there))
                && group.lacking.keys().all(|node| self.slot_on(group, node).is_some())
        })
    }

    /// Sets all counts to 0 for a new version of the job, and keeps the times.
    pub(super) fn reset(&mut self, job: &Job) {
        let mut old = std::mem::take(&mut self.groups);
        self.groups = job
            .groups
            .iter()
            .map(|group| {
                let kept = old.iter().position(|old| old.name == group.name).map(|at| old.swap_remove(at));
                GroupTally { name: group.name.clone(), count: PhaseCounts::default(), ..kept.unwrap_or_default() }
            })
            .collect();
        (self.slots, self.unsettled, self.working_on, self.outdated) = Default::default();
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
        let key = self.key(row, tracked);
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
                self.slots.remove(&self.key(row, tracked));
            }
            self.unsettled.remove(&row.id);
        } else {
            slot.allocs.extend(old.is_none().then(|| row.id.clone()));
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
        match [old, new].map(|phase| phase == Some(AllocPhase::Working)) {
            [false, true] => *self.working_on.entry(row.node_id.clone()).or_default() += 1,
            [true, false] => match self.working_on.get_mut(&row.node_id) {
                Some(count @ 2..) => *count -= 1,
                _ => _ = self.working_on.remove(&row.node_id),
            },
            _ => {}
        }
    }

    /// Gives the slot of a withdrawn replacement back to the original, unless a later allocation has taken it.
    pub(super) fn return_slot(&mut self, withdrawn: &Alloc, tracked: &TrackedAlloc, original: &Alloc) {
        let key = self.key(withdrawn, tracked);
        let Some(slot) = self.slots.get_mut(&key) else { return };
        for newest in [&mut slot.placed, &mut slot.started] {
            if *newest <= withdrawn.indexes.create {
                *newest = original.indexes.create;
            }
        }
    }

    fn note_restarts(&mut self, row: &Alloc, tracked: &TrackedAlloc, phase: Option<AllocPhase>) {
        let restarts = || tracked.tasks.iter().filter_map(|task| task.restart_history.as_deref());
        if phase.is_some() && !row.is_terminal() && tracked.tasks.iter().any(|task| task.frequent_restarts().is_some())
        {
            self.restarting_often.insert(row.id.clone());
        } else if self.restarting_often.remove(&row.id) {
            let frequent = tracked.tasks.iter().filter_map(TrackedTask::frequent_restarts);
            if let Some(own) = frequent.map(RestartTally::of).reduce(RestartTally::plus) {
                self.ended_restarts = Some(Box::new(own.with_earlier(self.ended_restarts.as_deref().copied())));
            }
        }
        let restarted = restarts().map(|history| history.started.index).max();
        if let Some(restarted) = restarted.filter(|restarted| *restarted > self.restarted) {
            self.restarted = restarted;
            self.last_restarted = Some(row.id.clone());
            self.has_restarted = !row.health.is_some_and(|health| health.canary);
        }
    }

    fn note_failure(&mut self, row: &Alloc, tracked: &TrackedAlloc) {
        if row.deployment_id.is_empty() {
            return;
        }
        let failed = |task: &&TrackedTask| task.has_failed_here;
        let Some((task, run)) = tracked.tasks.iter().filter(failed).find_map(|task| Some((task, task.run.as_ref()?)))
        else {
            return;
        };
        let placed = row.indexes.create;
        let is_newer = |first: &DeploymentFailure| first.deployment != row.deployment_id && first.placed <= placed;
        // A replacement that has started the same task shows that the obstacle to its start is gone.
        let has_got_further = |first: &DeploymentFailure| {
            matches!(first.facts.issue, TaskIssue::NotStarted { .. })
                && matches!(run.issue, TaskIssue::Exit { .. } | TaskIssue::OutOfMemory)
                && first.placed < placed
                && *first.facts.task == *task.name
                && self.slot(row, tracked).is_some_and(|slot| slot.allocs.contains(&first.alloc))
        };
        if self.first_failure.as_deref().is_none_or(|first| is_newer(first) || has_got_further(first)) {
            let deployment = row.deployment_id.clone();
            let alloc = row.id.clone();
            let facts = run.facts(&task.name);
            self.first_failure = Some(Box::new(DeploymentFailure { deployment, alloc, placed, facts }));
        }
    }

    /// Whether no check can have anything to say about the allocation, until it changes.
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

    /// Notes the differences that begin or end now.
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
            group.short_since = is_short.then(|| group.short_since.unwrap_or(now));
            match (&mut group.downtime, group.count.working) {
                (Some(downtime), 1..) => _ = downtime.until.get_or_insert(now),
                (Some(Downtime { until: None, .. }), _) | (None, 1..) => {}
                (downtime, _) => *downtime = Some(Downtime { from: now, until: None }),
            }
        }
    }

    /// Notes whether a node counts for a group of a system job, and runs it. Returns whether that has changed.
    /// `node` is `None` if it is gone, or if the caller cannot tell that Nomad would choose it.
    pub(super) fn cover(&mut self, needs: &GroupNeeds, id: &Id, node: Option<&TrackedNode>, now: Mark) -> bool {
        let Some(group) = self.groups.iter_mut().find(|group| *group.name == *needs.name) else { return false };
        let slot = self.slots.get(&SlotKey::Node { group: group.name.clone(), node: id.clone() });
        let is_known = slot.is_some() || group.nodes.contains(id);
        let works = slot.is_some_and(|slot| slot.count.working > 0);
        let is_wanted = node.is_some_and(|node| {
            // A job can choose its nodes by a driver, but a driver that breaks is not such a choice.
            let is_broken = |name| {
                is_known || node.lacks_every_driver() || node.driver(name).is_some_and(|driver| driver.is_detected)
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
