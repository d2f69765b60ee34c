//! What a job wants and has at one moment, and the state that follows from that. This is the only definition of "down".

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::is_zero;
use crate::cluster::words::names::named_enum;

/// Whether one allocation does its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AllocAvailability {
    Working,
    NotWorking,
    Unknown,
}

/// The allocations of one task group. For a system job, the numbers count nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupAllocs {
    pub name: Arc<str>,
    pub wanted: i64,
    pub working: i64,
    pub unknown: i64,
    /// The allocations that Nomad calls running, whether they work or not.
    pub running: i64,
}

named_enum! {
    /// How much of its work a job or a group does. The worst state sorts last.
    #[derive(Default)]
    pub(crate) ServiceState {
        #[default]
        Whole = "whole",
        /// Some allocations are known to work, but fewer than are wanted.
        Degraded = "degraded",
        /// No allocation is known to work, but one may.
        Unknown = "unknown",
        Down = "down",
    }
}

/// The counts of one group, or the sum of a job's groups. A group counts only up to what it wants, so that its canaries
/// do not hide what another group lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    pub working: i64,
    pub wanted: i64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unknown: i64,
}

impl GroupAllocs {
    pub fn capacity(&self) -> Capacity {
        let working = self.working.min(self.wanted);
        Capacity { working, wanted: self.wanted, unknown: self.unknown.min(self.wanted.saturating_sub(working)) }
    }

    pub fn state(&self) -> ServiceState {
        self.capacity().state()
    }

    /// Moves one allocation from the count for `was` to the count for `is`.
    pub(super) fn recount(&mut self, was: AllocAvailability, is: AllocAvailability) {
        for (availability, step) in [(was, -1), (is, 1)] {
            match availability {
                AllocAvailability::Working => self.working = (self.working + step).max(0),
                AllocAvailability::Unknown => self.unknown = (self.unknown + step).max(0),
                AllocAvailability::NotWorking => {}
            }
        }
    }
}

impl Capacity {
    pub fn of(groups: &[GroupAllocs]) -> Self {
        groups.iter().map(GroupAllocs::capacity).fold(Capacity::default(), |sum, group| Capacity {
            working: sum.working.saturating_add(group.working),
            wanted: sum.wanted.saturating_add(group.wanted),
            unknown: sum.unknown.saturating_add(group.unknown),
        })
    }

    /// Returns the state of a single group with these numbers.
    pub fn state(self) -> ServiceState {
        if !self.is_short() {
            ServiceState::Whole
        } else if self.working > 0 {
            ServiceState::Degraded
        } else if self.unknown > 0 {
            ServiceState::Unknown
        } else {
            ServiceState::Down
        }
    }

    /// Returns true if fewer allocations are known to work than are wanted.
    pub fn is_short(self) -> bool {
        self.working < self.wanted
    }

    /// Returns the number of allocations that would be missing even if all unknown ones worked.
    pub fn missing(self) -> i64 {
        self.wanted.saturating_sub(self.working).saturating_sub(self.unknown).max(0)
    }

    /// Returns true if both count as the same, so that the times spent at them can be added up.
    pub fn is_same_count(self, other: Self) -> bool {
        self.is_same_known_count(other) && self.unknown == other.unknown
    }

    /// Compares without the allocations whose state is unknown. If none works, the wanted number does not matter.
    pub fn is_same_known_count(self, other: Self) -> bool {
        self.working == other.working && (self.working == 0 || self.wanted == other.wanted)
    }

    /// Returns a key that sorts the lowest count first. A count that is known to be low is lower than one that may be.
    pub fn level(self) -> impl Ord + use<> {
        (self.working.saturating_add(self.unknown), self.working)
    }
}
