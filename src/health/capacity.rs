//! How many allocations of a service or a system job work, and how few did during an outage.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::counts::GroupTally;
use crate::fsm::row::Job;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// A group counts up to what it wants, so that its canaries do not hide what another group lacks.
    pub working: i64,
    pub wanted: i64,
}

impl Capacity {
    /// `None` for a job that has no number to keep up.
    pub fn of(job: &Job, groups: &[GroupTally]) -> Option<Self> {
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

/// The fewest allocations that worked during an outage, and for how long. Ledgers store it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LowestCapacity {
    pub capacity: Capacity,
    /// The length of the periods at this capacity that have ended.
    nanos: i64,
    /// The start of the period at this capacity that goes on.
    since: Option<Mark>,
    /// The evidence does not show the whole outage, so it may have been worse or longer.
    pub is_partial: bool,
}

impl LowestCapacity {
    pub(super) fn new(capacity: Capacity, since: Mark) -> Self {
        LowestCapacity { capacity, nanos: 0, since: Some(since), is_partial: false }
    }

    pub(super) fn partial(capacity: Capacity, since: Mark) -> Self {
        LowestCapacity { is_partial: true, ..LowestCapacity::new(capacity, since) }
    }

    /// Accounts for a capacity that the job has from `now` on, and that is too low.
    pub(super) fn followed_by(self, capacity: Capacity, now: Mark) -> Self {
        match capacity.working.cmp(&self.capacity.working) {
            std::cmp::Ordering::Greater => self.ended(now),
            std::cmp::Ordering::Equal => LowestCapacity { since: self.since.or(Some(now)), ..self },
            std::cmp::Ordering::Less => LowestCapacity { is_partial: self.is_partial, ..Self::new(capacity, now) },
        }
    }

    pub fn ended(self, at: Mark) -> Self {
        LowestCapacity { nanos: self.nanos_by(at), since: None, ..self }
    }

    /// Leaves out the time after a gap that began `at`.
    pub fn interrupted(self, at: Mark) -> Self {
        LowestCapacity { is_partial: true, ..self.ended(at) }
    }

    /// True if the job is at this capacity now, and has not been above it since it fell this low.
    pub fn is_unbroken(self) -> bool {
        self.since.is_some() && self.nanos == 0
    }

    /// How long the job had been at this capacity by then.
    pub fn nanos_by(self, end: Mark) -> i64 {
        self.nanos.saturating_add(self.since.and_then(|since| end.since(since)).unwrap_or_default().max(0))
    }

    /// Combines an outage that has ended with a later outage of the same problem.
    pub fn and_then(self, later: Self) -> Self {
        let lowest = match later.capacity.working.cmp(&self.capacity.working) {
            std::cmp::Ordering::Greater => self,
            std::cmp::Ordering::Equal => LowestCapacity { nanos: self.nanos.saturating_add(later.nanos), ..later },
            std::cmp::Ordering::Less => later,
        };
        LowestCapacity { is_partial: self.is_partial || later.is_partial, ..lowest }
    }

    /// Joins what two replays have seen of one problem.
    pub fn continued(earlier: Option<Self>, later: Option<Self>) -> Option<Self> {
        match (earlier, later) {
            (Some(earlier), Some(later)) if later.capacity.working <= earlier.capacity.working => Some(later),
            (Some(earlier), _) => Some(LowestCapacity { since: None, is_partial: true, ..earlier }),
            (None, later) => later,
        }
    }
}
