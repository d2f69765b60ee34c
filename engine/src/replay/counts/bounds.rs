//! Numbers that are known exactly, or only within limits.

use std::cmp::Ordering;
use std::ops::{Add, Neg, Sub};

use crate::fsm::id::Word;
use crate::fsm::row::Children;

/// The lowest and the highest value that a number can have. Arithmetic saturates, so an unknown number stays unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    pub min: i64,
    pub max: i64,
}

impl Bounds {
    pub const ZERO: Bounds = Bounds::exactly(0);
    pub const NOT_NEGATIVE: Bounds = Bounds { min: 0, max: i64::MAX };
    pub const UNKNOWN: Bounds = Bounds { min: i64::MIN, max: i64::MAX };

    pub const fn exactly(value: i64) -> Self {
        Bounds { min: value, max: value }
    }

    pub fn exact(self) -> Option<i64> {
        (self.min == self.max).then_some(self.min)
    }

    /// Compares the number with zero, if the bounds decide that.
    pub fn sign(self) -> Option<Ordering> {
        let sign = self.min.cmp(&0);
        (sign == self.max.cmp(&0)).then_some(sign)
    }

    pub fn is_negative(self) -> Option<bool> {
        let is_negative = self.min < 0;
        (is_negative == (self.max < 0)).then_some(is_negative)
    }

    /// Returns false if nothing limits the number in one direction or in both.
    pub fn is_limited(self) -> bool {
        self.max.saturating_sub(self.min) < i64::MAX / 2
    }

    pub fn nearest_to_zero(self) -> i64 {
        self.min.max(0).min(self.max)
    }

    pub fn can_be_zero(self) -> bool {
        self.min <= 0 && 0 <= self.max
    }

    /// Returns `None` if the two bounds contradict each other.
    fn intersect(self, other: Bounds) -> Option<Bounds> {
        let both = Bounds { min: self.min.max(other.min), max: self.max.min(other.max) };
        (both.min <= both.max).then_some(both)
    }
}

impl Add for Bounds {
    type Output = Bounds;

    fn add(self, other: Bounds) -> Bounds {
        Bounds { min: self.min.saturating_add(other.min), max: self.max.saturating_add(other.max) }
    }
}

impl Sub for Bounds {
    type Output = Bounds;

    fn sub(self, other: Bounds) -> Bounds {
        Bounds { min: self.min.saturating_sub(other.max), max: self.max.saturating_sub(other.min) }
    }
}

/// A number of children for each status, or a change of those numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChildCounts {
    pub pending: Bounds,
    pub running: Bounds,
    pub dead: Bounds,
}

impl ChildCounts {
    pub const ZERO: ChildCounts = ChildCounts::each(Bounds::ZERO);
    pub const NOT_NEGATIVE: ChildCounts = ChildCounts::each(Bounds::NOT_NEGATIVE);
    pub const UNKNOWN: ChildCounts = ChildCounts::each(Bounds::UNKNOWN);

    pub const fn each(bounds: Bounds) -> Self {
        ChildCounts { pending: bounds, running: bounds, dead: bounds }
    }

    /// Counts one child. A word that is not a job's status counts as nothing.
    pub fn one(status: &Word) -> Self {
        let mut children = Children::default();
        if let Some(counter) = children.counter_mut(status) {
            *counter = 1;
        }
        children.into()
    }

    pub fn exact(self) -> Option<Children> {
        Some(Children { pending: self.pending.exact()?, running: self.running.exact()?, dead: self.dead.exact()? })
    }

    pub fn can_be_zero(self) -> bool {
        self.pending.can_be_zero() && self.running.can_be_zero() && self.dead.can_be_zero()
    }

    /// Returns the number of children that have not ended.
    pub fn live(self) -> Bounds {
        self.pending + self.running
    }

    pub(crate) fn combine(self, other: ChildCounts, operation: fn(Bounds, Bounds) -> Bounds) -> Self {
        ChildCounts {
            pending: operation(self.pending, other.pending),
            running: operation(self.running, other.running),
            dead: operation(self.dead, other.dead),
        }
    }

    /// Returns `None` if the two counts contradict each other.
    pub(super) fn intersect(self, other: ChildCounts) -> Option<Self> {
        Some(ChildCounts {
            pending: self.pending.intersect(other.pending)?,
            running: self.running.intersect(other.running)?,
            dead: self.dead.intersect(other.dead)?,
        })
    }
}

impl From<Children> for ChildCounts {
    fn from(children: Children) -> Self {
        ChildCounts {
            pending: Bounds::exactly(children.pending),
            running: Bounds::exactly(children.running),
            dead: Bounds::exactly(children.dead),
        }
    }
}

impl Add for ChildCounts {
    type Output = ChildCounts;

    fn add(self, other: ChildCounts) -> ChildCounts {
        self.combine(other, Bounds::add)
    }
}

impl Sub for ChildCounts {
    type Output = ChildCounts;

    fn sub(self, other: ChildCounts) -> ChildCounts {
        self.combine(other, Bounds::sub)
    }
}

impl Neg for ChildCounts {
    type Output = ChildCounts;

    fn neg(self) -> ChildCounts {
        ChildCounts::ZERO - self
    }
}

impl std::iter::Sum for ChildCounts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(ChildCounts::ZERO, ChildCounts::add)
    }
}
