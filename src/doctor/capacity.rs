//! How many allocations of a service or a system job work, and how few did during a problem.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::tracker::counts::GroupTally;
use super::view::ClusterView;
use crate::fsm::row::Job;
use crate::types::JobKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Capacity {
    /// A group counts up to what it wants, so that its canaries do not hide what another group lacks.
    pub working: i64,
    pub wanted: i64,
}

impl Capacity {
    /// `None` for a job that has no number to keep up.
    pub(super) fn of(job: &Job, groups: &[GroupTally]) -> Option<Self> {
        let is_by_node = job.kind == "system";
        if job.stop || job.is_parent() || !(is_by_node || job.kind == "service") {
            return None;
        }
        let mut sum = Capacity { working: 0, wanted: 0 };
        for (group, spec) in groups.iter().zip(job.groups.iter()) {
            let wanted = if is_by_node { group.nodes.len() as i64 } else { spec.count };
            let working = if is_by_node { wanted - group.lacking.len() as i64 } else { group.count.working };
            sum.wanted = sum.wanted.saturating_add(wanted);
            sum.working = sum.working.saturating_add(working.min(wanted));
        }
        Some(sum)
    }

    pub fn is_short(self) -> bool {
        self.working < self.wanted
    }
}

/// The capacity that a job has now.
#[derive(Clone, Copy, Debug)]
pub(super) struct CurrentCapacity {
    pub capacity: Capacity,
    /// Since when that many have worked.
    pub since: Mark,
}

/// The fewest allocations that worked during a problem, and for how long. Ledgers store it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LowestCapacity {
    pub capacity: Capacity,
    /// The length of the periods at this capacity that have ended.
    nanos: i64,
    /// The start of the one that goes on.
    since: Option<Mark>,
    /// The evidence does not show the whole problem, so it may have been worse or longer.
    pub is_partial: bool,
}

impl LowestCapacity {
    /// Follows a problem of this job that began at `start`.
    pub(super) fn update(lowest: &mut Option<Self>, job: &JobKey, start: Mark, cluster: &ClusterView<'_>) {
        let current = cluster.tracker.job(job).allocs.capacity;
        let Some(CurrentCapacity { capacity, since }) = current.filter(|current| current.capacity.is_short()) else {
            *lowest = lowest.map(|lowest| lowest.ended(current.map_or(cluster.now, |current| current.since)));
            return;
        };
        let is_partial = start.or_earlier || start.index <= cluster.tracker.replayed_from.index;
        let since = if since.since(start).is_some_and(|later| later < 0) { start } else { since };
        *lowest = Some(match *lowest {
            Some(known) if known.capacity.working < capacity.working => {
                LowestCapacity { is_partial, ..known.ended(since) }
            }
            Some(known) if known.capacity.working == capacity.working => {
                LowestCapacity { since: known.since.or(Some(since)), is_partial, ..known }
            }
            _ => LowestCapacity { capacity, nanos: 0, since: Some(since), is_partial },
        });
    }

    pub(super) fn ended(self, at: Mark) -> Self {
        LowestCapacity { nanos: self.nanos_by(at), since: None, ..self }
    }

    /// How long the job had been at this capacity by then.
    pub fn nanos_by(self, end: Mark) -> i64 {
        self.nanos.saturating_add(self.since.and_then(|since| end.since(since)).unwrap_or_default().max(0))
    }

    /// Joins what two replays have seen of one problem.
    pub(super) fn continued(earlier: Option<Self>, later: Option<Self>) -> Option<Self> {
        match (earlier, later) {
            (Some(earlier), Some(later)) if later.capacity.working <= earlier.capacity.working => Some(later),
            (Some(earlier), _) => Some(LowestCapacity { since: None, is_partial: true, ..earlier }),
            (None, later) => later,
        }
    }
}
