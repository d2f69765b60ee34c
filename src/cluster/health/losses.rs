//! Says what took a working allocation away from a job, and whether the same fault keeps doing so.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Mark;
use super::allocs::TrackedAlloc;
use super::counts::{AllocPhase, JobAllocs};
use super::series::EventSeries;
use super::thresholds::REPEATED_LOSSES;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::stops::StopReason;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub kind: LossKind,
    /// The node for a drain or a lost node, and otherwise the allocation.
    pub object: Id,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossKind {
    Drain,
    /// Somebody stopped the allocation.
    Request,
    /// The scheduler stopped the allocation, mostly for a new version of the job.
    Update,
    LostNode,
    Failure,
    /// The allocation's tasks are started again in place.
    Restart,
    Preemption,
    /// The allocation's tasks ended by themselves.
    End,
    /// The allocation ran, but did not pass its health checks.
    FailedChecks,
}

impl LossKind {
    /// Says why an allocation does not work in its present state.
    pub(super) fn of(alloc: &Alloc, tracked: &TrackedAlloc) -> Self {
        match (alloc.client_status(), tracked.stop_reason) {
            (ClientStatus::Lost | ClientStatus::Disconnected, _) => LossKind::LostNode,
            (ClientStatus::Failed, _) => LossKind::Failure,
            (_, Some(StopReason::Preemption)) => LossKind::Preemption,
            (_, Some(StopReason::Drain)) => LossKind::Drain,
            (_, Some(StopReason::Request | StopReason::Migration)) => LossKind::Request,
            _ if tracked.phase == Some(AllocPhase::Unhealthy) => LossKind::FailedChecks,
            _ if !alloc.is_terminal() => LossKind::Restart,
            _ if alloc.is_server_terminal() => LossKind::Update,
            _ => LossKind::End,
        }
    }

    /// Returns true if the allocation was stopped on purpose, so that another could take its place.
    pub fn is_planned(self) -> bool {
        matches!(self, LossKind::Drain | LossKind::Request | LossKind::Update)
    }
}

impl Loss {
    /// Says why an allocation no longer works. If the record saw it stop working, the reason is that of that moment.
    pub fn of(alloc: &Alloc, tracked: &TrackedAlloc) -> Self {
        let kind = match tracked.loss {
            Some(kind) if tracked.interrupted.is_some() => kind,
            _ => LossKind::of(alloc, tracked),
        };
        let is_of_node = matches!(kind, LossKind::Drain | LossKind::LostNode);
        Loss { kind, object: if is_of_node { &alloc.node_id } else { &alloc.id }.clone() }
    }
}

/// A fault that can strike a job again after each recovery.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum RecurringFault {
    Node(Id),
    /// A task fails for the first time in each allocation, as with a leak. If it fails again, it is a crash loop.
    Task {
        name: Box<str>,
        version: u64,
        #[serde(rename = "trouble")]
        issue: TaskIssue,
    },
}

/// The last unplanned losses that each hit a job which lacked nothing, as long as one fault explains them all.
#[derive(Debug, Serialize, Deserialize)]
pub struct Recurrence {
    fault: RecurringFault,
    series: EventSeries,
    /// The losses count as a pattern once there are this many. A large group has a failure now and then by chance.
    threshold: usize,
}

impl Recurrence {
    /// Adds the loss of an allocation to the `earlier` ones. Returns `None` for a loss that is not a fault.
    pub(super) fn with(
        earlier: Option<&Self>,
        row: &Alloc,
        alloc: &TrackedAlloc,
        job: &Job,
        now: Mark,
    ) -> Option<Self> {
        let (fault, threshold) = match Loss::of(row, alloc) {
            Loss { kind: LossKind::LostNode, object } => (RecurringFault::Node(object), 2),
            Loss { kind: LossKind::Failure | LossKind::Restart, .. } => {
                let mut failed = alloc.tasks.iter().filter_map(|task| Some((task, task.run.as_deref()?)));
                let (task, run) = failed.find(|(task, run)| task.running_since.is_none() && run.count == 1)?;
                let wanted = job.groups.iter().find(|group| group.name == row.task_group)?.count;
                let fault =
                    RecurringFault::Task { name: task.name.clone(), version: job.version, issue: run.issue.clone() };
                let majority = usize::try_from(wanted).ok()? / 2 + 1;
                (fault, majority.max(2))
            }
            _ => return None,
        };
        let earlier = earlier.filter(|earlier| earlier.fault == fault).map(|earlier| earlier.series);
        Some(Recurrence { fault, series: EventSeries::with(earlier, now, REPEATED_LOSSES), threshold })
    }

    /// Returns true if this entry has repeated the fault.
    pub(super) fn is_repeated_at(&self, now: Mark) -> bool {
        self.series.count >= self.threshold && self.series.last == now
    }

    /// Returns the node whose loss would repeat the fault at this moment.
    pub(super) fn node_at_fault(&self, now: Mark) -> Option<&Id> {
        let RecurringFault::Node(node) = &self.fault else { return None };
        now.is_within(REPEATED_LOSSES.longest_gap, self.series.last).then_some(node)
    }

    /// Returns how long after its recovery the job must work to show that the fault is gone.
    pub(super) fn probation(&self, job: &Job, allocs: &JobAllocs, recovered: Mark) -> SignedDuration {
        let can_recur = match &self.fault {
            RecurringFault::Node(node) => allocs.working_on.contains_key(node),
            RecurringFault::Task { version, .. } => *version == job.version,
        };
        let is_recent = recovered.is_within(REPEATED_LOSSES.longest_gap, self.series.last);
        if self.series.count >= self.threshold && can_recur && is_recent {
            self.series.calm()
        } else {
            SignedDuration::ZERO
        }
    }
}
