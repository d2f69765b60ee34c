//! What each group of a job wants, and what works. The counts follow the rows that an entry changes, so a large job
//! costs no more than a small one.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};

use super::allocs::TrackedAlloc;
use super::nodes::TrackedNode;
use crate::doctor::Mark;
use crate::doctor::capacity::{Capacity, CurrentCapacity};
use crate::doctor::needs::{GroupNeeds, Objection};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AllocPhase {
    Pending,
    /// Nomad calls it running, but one of its tasks has yet to start.
    Waiting,
    Working,
    /// Its node is disconnected.
    Unknown,
    /// It has ended, or was told to stop.
    Ended,
}

impl AllocPhase {
    pub fn is_running(self) -> bool {
        matches!(self, AllocPhase::Waiting | AllocPhase::Working)
    }

    pub fn is_starting(self) -> bool {
        matches!(self, AllocPhase::Pending | AllocPhase::Waiting)
    }
}

/// The allocations of one job, without those of a purged job of the same name.
#[derive(Debug, Default)]
pub struct JobAllocs {
    pub groups: Vec<GroupTally>,
    slots: HashMap<SlotKey, Slot>,
    /// Those that a check may have something to say about. The others work, or were replaced.
    pub unsettled: HashSet<Id>,
    pub last_placed: Index,
    /// How many work on each node.
    pub working_on: HashMap<Id, usize>,
    /// Those on a node that the job excludes, and since when.
    pub misplaced: BTreeMap<Id, Mark>,
    /// Those that run an older version.
    pub outdated: HashSet<Id>,
    /// The first with a failed task in the newest deployment that has one.
    pub first_failure: Option<DeploymentFailure>,
    /// A snapshot lacks the allocations that would show when the job became short. It was so by this snapshot.
    pub short_by: Option<Mark>,
    /// When the job first had all that it wants.
    pub complete: Option<Mark>,
    pub(in crate::doctor) capacity: Option<CurrentCapacity>,
    is_on_every_node: bool,
    has_started: bool,
}

#[derive(Debug)]
pub struct DeploymentFailure {
    pub deployment: Id,
    pub alloc: Id,
    placed: Index,
}

#[derive(Debug, Default)]
pub struct GroupTally {
    pub name: Arc<str>,
    pub count: PhaseCounts,
    /// Since when fewer allocations have worked than the job asks for. A system job has `lacking` instead.
    pub short_since: Option<Mark>,
    /// The last time in which none worked.
    pub outage: Option<Outage>,
    /// The nodes that should run a system job.
    pub nodes: HashSet<Id>,
    /// Those on which it does not work, and since when.
    pub lacking: BTreeMap<Id, Mark>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct PhaseCounts {
    pub pending: i64,
    /// As Nomad counts them, without those that were told to stop.
    pub running: i64,
    pub working: i64,
}

impl PhaseCounts {
    fn add(&mut self, phase: AllocPhase, step: i64) {
        self.pending += step * i64::from(phase == AllocPhase::Pending);
        self.running += step * i64::from(phase.is_running());
        self.working += step * i64::from(phase == AllocPhase::Working);
    }

    pub fn placed(self) -> i64 {
        self.pending + self.running
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Outage {
    pub from: Mark,
    pub until: Option<Mark>,
}

/// The place that an allocation fills, and its replacement after it. Nomad does not always link the two.
#[derive(Debug, PartialEq, Eq, Hash)]
enum SlotKey {
    Name(Arc<str>),
    /// All allocations of a system job's group have one name.
    Node {
        group: Arc<str>,
        node: Id,
    },
}

#[derive(Debug, Default)]
pub struct Slot {
    /// Oldest first.
    pub allocs: Vec<Id>,
    pub count: PhaseCounts,
    /// When the newest was placed, and the newest that has begun to run.
    pub placed: Index,
    pub started: Index,
}

impl JobAllocs {
    pub fn group(&self, name: &str) -> Option<&GroupTally> {
        self.groups.iter().find(|group| *group.name == *name)
    }

    fn key(&self, row: &Alloc, tracked: &TrackedAlloc) -> SlotKey {
        match self.is_on_every_node {
            true => SlotKey::Node { group: row.task_group.clone(), node: row.node_id.clone() },
            false => SlotKey::Name(tracked.name.clone()),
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
        self.groups = Vec::from_iter(job.groups.iter().map(|group| {
            let kept = old.iter().position(|old| old.name == group.name).map(|at| old.swap_remove(at));
            GroupTally { name: group.name.clone(), count: PhaseCounts::default(), ..kept.unwrap_or_default() }
        }));
        (self.slots, self.unsettled, self.working_on, self.outdated) = Default::default();
        self.is_on_every_node = job.kind == "system" || job.kind == "sysbatch";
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
            group.iter_mut().for_each(|group| group.count.add(phase, step));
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
            if row.client_status != "pending" || tracked.has_run {
                slot.started = slot.started.max(placed);
                self.has_started = true;
            }
            self.last_placed = self.last_placed.max(placed);
            self.unsettled.insert(row.id.clone());
            self.note_failure(row, tracked);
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

    fn note_failure(&mut self, row: &Alloc, tracked: &TrackedAlloc) {
        let placed = row.indexes.create;
        let is_newer = |first: &DeploymentFailure| first.deployment != row.deployment_id && first.placed <= placed;
        if !row.deployment_id.is_empty()
            && tracked.tasks.iter().any(|task| task.has_failed_here && task.run.is_some())
            && self.first_failure.as_ref().is_none_or(is_newer)
        {
            self.first_failure =
                Some(DeploymentFailure { deployment: row.deployment_id.clone(), alloc: row.id.clone(), placed });
        }
    }

    /// Whether no check can have anything to say about the allocation, until it changes.
    pub(super) fn is_settled(&self, row: &Alloc, tracked: &TrackedAlloc, now: Mark) -> bool {
        let Some(slot) = self.slot(row, tracked) else { return true };
        if row.is_terminal() {
            let has_ended_badly =
                row.client_status == "failed" || row.client_status == "lost" || !row.preempted_by.is_empty();
            return !has_ended_badly || slot.started > row.indexes.create;
        }
        let is_healthy = row.health.is_some_and(|health| health.healthy == Some(true) && !health.canary);
        tracked.phase == Some(AllocPhase::Working)
            && (row.deployment_id.is_empty() || is_healthy)
            && slot.count.placed() == 1
            && !tracked.tasks.iter().any(|task| task.has_trouble(now))
    }

    /// Notes the differences that begin or end now.
    pub(super) fn compare(&mut self, job: &Job, now: Mark) {
        // A batch job lacks nothing once it has begun to run.
        let is_waiting = job.status != "dead" && !self.has_started;
        for (group, wanted) in self.groups.iter_mut().zip(job.groups.iter()) {
            let is_short = match job.kind.as_str() {
                _ if job.stop || job.is_parent() => false,
                "service" => group.count.working < wanted.count,
                "system" => false,
                _ => is_waiting && wanted.count > 0 && (job.status == "pending" || group.count.pending > 0),
            };
            group.short_since = is_short.then(|| group.short_since.unwrap_or(now));
            match (&mut group.outage, group.count.working) {
                (Some(outage), 1..) => _ = outage.until.get_or_insert(now),
                (Some(Outage { until: None, .. }), _) | (None, 1..) => {}
                (outage, _) => *outage = Some(Outage { from: now, until: None }),
            }
        }
        self.capacity = Capacity::of(job, &self.groups).map(|capacity| {
            let is_same = |old: &CurrentCapacity| {
                old.capacity.working == capacity.working && old.capacity.is_short() == capacity.is_short()
            };
            CurrentCapacity { capacity, since: self.capacity.filter(is_same).map_or(now, |old| old.since) }
        });
        if job.stop {
            self.complete = None;
        } else if self.groups.iter().all(|group| group.short_since.is_none() && group.lacking.is_empty()) {
            self.complete.get_or_insert(now);
            self.short_by = None;
        }
    }

    /// Notes whether a group of a system job should run on a node, and does. Returns whether that has changed.
    /// `node` is `None` if it is gone, or if the caller cannot tell that Nomad would choose it.
    pub(super) fn cover(&mut self, needs: &GroupNeeds, id: &Id, node: Option<&TrackedNode>, now: Mark) -> bool {
        let Some(group) = self.groups.iter_mut().find(|group| *group.name == *needs.name) else { return false };
        let slot = self.slots.get(&SlotKey::Node { group: group.name.clone(), node: id.clone() });
        let is_known = slot.is_some() || group.nodes.contains(id);
        let is_wanted = node.is_some_and(|node| {
            // A job can choose its nodes by a driver, but a driver that breaks is not such a choice.
            let is_broken = |name| {
                is_known || node.lacks_every_driver() || node.driver(name).is_some_and(|driver| driver.is_detected)
            };
            node.takes_work
                && needs
                    .objections(node)
                    .all(|objection| matches!(objection, Objection::Driver(name) if is_broken(name)))
        });
        let has_changed = if is_wanted { group.nodes.insert(id.clone()) } else { group.nodes.remove(id) };
        if is_wanted && slot.is_none_or(|slot| slot.count.working == 0) {
            group.lacking.entry(id.clone()).or_insert(now);
            return true;
        }
        group.lacking.remove(id).is_some() || has_changed
    }
}
