//! The things that can happen to the counts of a parent.

use std::sync::Arc;

use super::{Balance, Bounds, ChildCounts};
use crate::fsm::id::Word;
use crate::fsm::row::{Children, Job};
use crate::types::{Index, JobKey, Version};

#[derive(Clone, Debug, PartialEq)]
pub enum CountEvent {
    ChildMoved(ChildMove),
    /// The parent got new counters, which start at zero.
    ParentCreated,
    /// A purge or a garbage collection removed the parent and its counters. Its children stay.
    ParentRemoved {
        /// The entry that had stopped the parent, if it is known.
        stopped_at: Option<Index>,
    },
    /// Nomad counted the children again, and added those of any job with the same ID in another namespace.
    Reconciled {
        foreign_children: ChildCounts,
        foreign_namespace: Option<Arc<str>>,
    },
    /// The parent's summary has these counts, or none.
    Stored(Option<Children>),
    /// The evidence shows this balance.
    Observed(Balance),
    /// Any number of children may have changed their status, in ways that Nomad counts correctly.
    UnknownMoves,
    /// Anything may have happened to the parent's counters.
    Unknown,
}

impl CountEvent {
    pub fn child_move(&self) -> Option<&ChildMove> {
        if let CountEvent::ChildMoved(moved) = self { Some(moved) } else { None }
    }
}

/// What one entry did to one child, and how that changed each part of the parent's [`Balance`].
#[derive(Clone, Debug, PartialEq)]
pub struct ChildMove {
    pub child: JobKey,
    pub before: KnownStatus,
    pub after: KnownStatus,
    pub stored: ChildCounts,
    pub actual: ChildCounts,
    pub error: ChildCounts,
    pub miscount: Option<Miscount>,
}

impl ChildMove {
    /// Returns true if the job may have become a child of the parent with this entry.
    pub fn may_add_child(&self) -> bool {
        let is_registration = self.before == KnownStatus::Absent || self.error != ChildCounts::ZERO;
        is_registration && (self.actual.live() + self.actual.dead).max > 0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KnownStatus {
    Is(Word),
    /// The job does not exist.
    Absent,
    Unknown,
}

impl KnownStatus {
    /// Counts one child with this status.
    pub fn count(&self) -> ChildCounts {
        match self {
            KnownStatus::Is(status) => ChildCounts::one(status),
            KnownStatus::Absent => ChildCounts::ZERO,
            KnownStatus::Unknown => ChildCounts::each(Bounds { min: 0, max: 1 }),
        }
    }

    pub fn word(&self) -> Option<&Word> {
        if let KnownStatus::Is(status) = self { Some(status) } else { None }
    }
}

impl From<Option<&Arc<Job>>> for KnownStatus {
    fn from(job: Option<&Arc<Job>>) -> Self {
        job.map_or(KnownStatus::Absent, |job| KnownStatus::Is(job.status.clone()))
    }
}

/// A way in which Nomad counts a child wrong (docs/nomad/fsm.md 2.15).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Miscount {
    /// Nomad subtracted a new child from the status that its request carried.
    ArrivedWithStatus { carried: Word },
    /// Nomad counted a new child once for its registration, and once for its evaluation.
    PendingTwice { carried: Word },
    /// The child was registered again without its ParentID.
    LostParent { status: Word, version: Version },
    /// A dead child was registered again after its evaluations had been collected.
    Reregistered { to: Word },
    /// The child's status changed, and the counters did not.
    UncountedChange { from: Word, to: Word },
}
