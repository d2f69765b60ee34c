//! One job as the checks see it.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::rc::Rc;

use super::causes;
use super::stored::named;
use super::tracker::allocs::{FailureRun, TrackedAlloc, TrackedTask};
use super::tracker::jobs::TrackedJob;
use super::view::{ClusterView, Diagnosis};
use crate::entry::body::details::AllocDetails;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, TaskGroup};
use crate::restarts::counts::AllocCounts;
use crate::rows::Row;
use crate::types::Index;

pub(super) struct JobView<'e> {
    pub cluster: &'e ClusterView<'e>,
    pub row: &'e Job,
    pub tracked: &'e TrackedJob,
    /// Oldest first, without those of a purged job of the same name.
    pub allocs: Vec<AllocView<'e>>,
    slots: OnceCell<HashMap<Slot<'e>, SlotUse>>,
}

#[derive(Clone, Copy)]
pub(super) struct AllocView<'e> {
    pub row: &'e Alloc,
    pub tracked: &'e TrackedAlloc,
}

/// The place that an allocation fills, and its replacement after it. Nomad does not always link the two.
#[derive(PartialEq, Eq, Hash)]
struct Slot<'e> {
    name: &'e str,
    /// All allocations of a system job have one name.
    node: Option<&'e Id>,
}

/// When the newest allocation of a slot was placed, and the newest that has begun to run.
#[derive(Clone, Copy, Default)]
struct SlotUse {
    placed: Index,
    started: Index,
}

/// A task whose last attempts failed.
#[derive(Clone, Copy)]
pub(super) struct FailingTask<'e> {
    pub alloc: AllocView<'e>,
    pub task: &'e TrackedTask,
    pub run: &'e FailureRun,
}

/// `task main ended with exit code 3`.
impl fmt::Display for FailingTask<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "task {} {}", self.task.name, self.run.words)
    }
}

impl<'e> AllocView<'e> {
    pub fn failures(self) -> impl Iterator<Item = FailingTask<'e>> {
        self.tracked
            .tasks
            .iter()
            .filter_map(move |task| Some(FailingTask { alloc: self, task, run: task.run.as_ref()? }))
    }

    pub fn version(&self) -> u64 {
        self.row.job.as_ref().map_or(0, |job| job.version)
    }
}

impl<'e> JobView<'e> {
    pub fn new(cluster: &'e ClusterView<'e>, row: &'e Job) -> Self {
        let own = cluster.state.allocs_of(&row.key).filter(|alloc| alloc.indexes.create >= row.indexes.create);
        let mut allocs: Vec<_> = own.map(|row| AllocView { row, tracked: cluster.tracker.alloc(&row.id) }).collect();
        allocs.sort_unstable_by_key(|alloc| (alloc.row.indexes.create, &alloc.tracked.name, &alloc.row.id));
        JobView { cluster, row, tracked: cluster.tracker.job(&row.key), allocs, slots: OnceCell::new() }
    }

    pub fn is_child(&self) -> bool {
        !self.row.parent_id.is_empty()
    }

    pub fn is_service(&self) -> bool {
        self.row.kind == "service" && !self.row.is_parent()
    }

    pub fn is_on_every_node(&self) -> bool {
        self.row.kind == "system" || self.row.kind == "sysbatch"
    }

    pub fn spec(&self) -> Rc<Row> {
        self.cluster.stored.job(self.row.origin).unwrap_or_default()
    }

    /// The job as the allocation runs it.
    pub fn spec_of(&self, alloc: AllocView<'_>) -> Option<Rc<Row>> {
        self.cluster.stored.job(alloc.row.job.as_ref()?.origin)
    }

    pub fn group(&self, name: &str) -> Option<&'e TaskGroup> {
        self.row.groups.iter().find(|group| *group.name == *name)
    }

    pub fn allocs_of<'s>(&'s self, group: &'s str) -> impl Iterator<Item = AllocView<'e>> + use<'s, 'e> {
        self.allocs.iter().copied().filter(move |alloc| *alloc.row.task_group == *group)
    }

    /// Without the allocations that were told to stop.
    pub fn counts(&self, group: &TaskGroup) -> AllocCounts {
        let mut counts = AllocCounts { wanted: group.count, ..AllocCounts::default() };
        self.allocs_of(&group.name).filter(|alloc| !alloc.row.is_terminal()).for_each(|alloc| counts.add(alloc.row, 1));
        counts
    }

    /// The groups of a service that run fewer allocations than they should.
    pub fn short_groups(&self) -> impl Iterator<Item = (&'e TaskGroup, AllocCounts)> + use<'_, 'e> {
        let groups = self.row.groups.iter().filter(|_| self.is_service() && !self.row.stop);
        groups.map(|group| (group, self.counts(group))).filter(|(_, counts)| counts.running < counts.wanted)
    }

    /// Whether a group of a service, or a whole system job, has nothing that runs steadily.
    pub fn is_down(&self) -> bool {
        let failing: HashSet<&Id> = self.failing_tasks().iter().map(|failing| &failing.alloc.row.id).collect();
        let is_up =
            |AllocView { row, .. }| row.client_status == "running" && !row.is_terminal() && !failing.contains(&row.id);
        let mut groups = self.row.groups.iter().filter(|group| group.count > 0 && self.is_service());
        !self.row.stop
            && ((self.row.kind == "system" && !self.allocs.iter().copied().any(is_up))
                || groups.any(|group| !self.allocs_of(&group.name).any(is_up)))
    }

    fn total(&self, count: fn(AllocCounts) -> i64) -> i64 {
        self.row.groups.iter().map(|group| count(self.counts(group))).fold(0, i64::saturating_add)
    }

    /// `; 5 of 7 running` for a service that has had allocations.
    pub fn partial_service(&self) -> String {
        match self.is_service() && !self.allocs.is_empty() {
            true => format!("; {} of {} running", self.total(|c| c.running), self.total(|c| c.wanted)),
            false => String::new(),
        }
    }

    /// The extent of a problem that says how many allocations run: the fewer, the worse.
    pub fn scarcity(&self) -> usize {
        usize::MAX - usize::try_from(self.total(|counts| counts.running)).unwrap_or(0)
    }

    fn slot(&self, alloc: AllocView<'e>) -> SlotUse {
        let slot_of = |alloc: AllocView<'e>| Slot {
            name: &alloc.tracked.name,
            node: self.is_on_every_node().then_some(&alloc.row.node_id),
        };
        let slots = self.slots.get_or_init(|| {
            let mut slots: HashMap<Slot<'e>, SlotUse> = HashMap::new();
            for &alloc in &self.allocs {
                let used = slots.entry(slot_of(alloc)).or_default();
                used.placed = alloc.row.indexes.create;
                if alloc.row.client_status != "pending" || alloc.tracked.has_run {
                    used.started = used.placed;
                }
            }
            slots
        });
        slots.get(&slot_of(alloc)).copied().unwrap_or_default()
    }

    pub fn is_replaced(&self, alloc: AllocView<'e>) -> bool {
        !alloc.row.next.is_empty() || self.slot(alloc).placed > alloc.row.indexes.create
    }

    /// Whether the job still wants an allocation in this one's place, and no replacement has begun to run.
    pub fn is_missed(&self, alloc: AllocView<'e>) -> bool {
        let Some(group) = self.group(&alloc.row.task_group).filter(|_| !self.row.stop) else { return false };
        let next = &alloc.row.next;
        alloc.tracked.number().is_none_or(|number| number < group.count.max(self.is_on_every_node().into()))
            && (next.is_empty() || self.cluster.state.alloc(next).is_some())
            && self.slot(alloc).started <= alloc.row.indexes.create
            && match self.is_on_every_node() {
                true => self.cluster.node(&alloc.row.node_id).is_some_and(|node| node.takes_work()),
                false => self.counts(group).running < group.count || alloc.row.health.is_some_and(|h| h.canary),
            }
    }

    /// Whether the allocation failed, and nothing has taken its place.
    pub fn is_left_failed(&self, alloc: AllocView<'e>) -> bool {
        let is_outdated_canary = alloc.row.health.is_some_and(|h| h.canary) && alloc.version() < self.row.version;
        alloc.row.client_status == "failed"
            && !alloc.row.is_server_terminal()
            && !is_outdated_canary
            && !self.is_replaced(alloc)
            && self.is_missed(alloc)
    }

    /// The tasks that should run, and have not run steadily since they failed. The earliest to fail is first.
    pub fn failing_tasks(&self) -> Vec<FailingTask<'e>> {
        let is_failing = |failing: &FailingTask<'e>| match failing.task.running_since {
            _ if failing.alloc.row.is_terminal() => self.is_left_failed(failing.alloc),
            _ if failing.alloc.row.client_status == "unknown" => false,
            // A new version may be the repair.
            _ if failing.alloc.version() > failing.run.version && !failing.task.has_failed_here => false,
            None => failing.task.waiting.is_none(),
            Some(_) if failing.run.failure.is_at_start() => false,
            Some(since) => !self.cluster.has_passed(failing.run.steady_after(), since),
        };
        let allocs = self.allocs.iter().filter(|_| !self.row.stop);
        let mut tasks: Vec<_> = allocs.flat_map(|alloc| alloc.failures()).filter(is_failing).collect();
        // A parent answers for its runs once they fail.
        let is_parents_case =
            |parent| self.row.status == "dead" || self.cluster.tracker.job(&parent).failed_runs.is_some();
        if !tasks.is_empty() && self.row.parent().is_some_and(is_parents_case) {
            tasks.clear();
        }
        tasks.sort_by_key(|failing| failing.run.first.index);
        tasks
    }

    /// An error that began with the first failure of this task.
    pub fn diagnose_failure(&'e self, failing: FailingTask<'e>, text: String) -> Diagnosis<'e> {
        let diagnosis = Diagnosis::error(failing.run.first, text).next_why(&failing.alloc.row.id);
        diagnosis.because(move || causes::tasks::of_failure(self, failing))
    }

    /// Whether the client will restart the allocation's tasks, or the scheduler replace it.
    pub fn will_retry(&self, alloc: AllocView<'e>) -> bool {
        !alloc.row.is_terminal()
            || !(self.is_on_every_node()
                || self.is_in_failed_deployment(alloc)
                || self.spent_reschedules(alloc).is_some())
    }

    /// The attempts of the reschedule policy, if none was left when the allocation failed.
    pub fn spent_reschedules(&self, alloc: AllocView<'e>) -> Option<i64> {
        let spec = self.spec_of(alloc).filter(|_| alloc.row.followup_eval.is_empty())?;
        let policy = &named(&spec, "TaskGroups", &alloc.row.task_group)["ReschedulePolicy"];
        if policy["Unlimited"] == Row::Bool(true) {
            return None;
        }
        let earliest = alloc.tracked.changed.nanos().unwrap_or(0).saturating_sub(policy.int("Interval"));
        let value = self.cluster.stored.value(alloc.row.origin);
        let used = value.read::<AllocDetails<'_>>().reschedules.events.iter().filter(|e| e.time > earliest).count();
        Some(policy.int("Attempts")).filter(|attempts| used as i64 >= *attempts)
    }

    pub fn is_in_failed_deployment(&self, alloc: AllocView<'e>) -> bool {
        self.cluster.state.deployment(&alloc.row.deployment_id).is_some_and(|deployment| deployment.status == "failed")
    }

    pub fn pending_evals(&self) -> impl Iterator<Item = &'e Eval> + use<'e> {
        self.cluster.state.evals_of(&self.row.key).map(|eval| &**eval).filter(|eval| eval.status == "pending")
    }

    /// Oldest first.
    pub fn deployments(&self) -> Vec<&'e Deployment> {
        let all = self.cluster.state.deployments_of(&self.row.key).map(|deployment| &**deployment);
        let mut own: Vec<_> = all.filter(|d| !self.row.stop && d.indexes.create >= self.row.indexes.create).collect();
        own.sort_unstable_by_key(|deployment| deployment.indexes.create);
        own
    }
}
