//! Compares a parent's stored counts with its actual children, and says what each event does to both.

use super::{ChildCounts, CountEvent};
use crate::fsm::row::Children;
use crate::fsm::state::State;
use crate::types::JobKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Balance {
    /// Says whether the parent's summary has counters, if that is known. Without them, `stored` and `error` are zero.
    pub has_counters: Option<bool>,
    /// The counts in the parent's summary.
    pub stored: ChildCounts,
    /// The children that exist.
    pub actual: ChildCounts,
    /// `stored` minus `actual`. Few entries change it, so it is often known when neither of the two is.
    pub error: ChildCounts,
}

impl Default for Balance {
    /// Returns the balance of a job that does not exist, and has no children.
    fn default() -> Self {
        Balance::new(None, ChildCounts::ZERO)
    }
}

impl Balance {
    pub const UNKNOWN: Balance = Balance {
        has_counters: None,
        stored: ChildCounts::UNKNOWN,
        actual: ChildCounts::NOT_NEGATIVE,
        error: ChildCounts::UNKNOWN,
    };

    pub fn new(stored: Option<Children>, actual: ChildCounts) -> Self {
        match stored.map(ChildCounts::from) {
            Some(stored) => Balance { has_counters: Some(true), stored, actual, error: stored - actual },
            None => Balance { has_counters: Some(false), stored: ChildCounts::ZERO, actual, error: ChildCounts::ZERO },
        }
    }

    pub fn in_state(parent: &JobKey, state: &State) -> Self {
        let actual = state.children(parent).map(|child| ChildCounts::one(&child.status)).sum();
        Balance::new(state.summary(parent).and_then(|summary| summary.children), actual)
    }

    /// Returns the counts in the parent's summary, if it has any and all three are known.
    pub fn known_counts(&self) -> Option<Children> {
        if self.has_counters? { self.stored.exact() } else { None }
    }

    /// Returns what follows from this balance for the moment after the event.
    pub fn after(self, event: &CountEvent) -> Balance {
        match event {
            CountEvent::ChildMoved(moved) => self.plus(moved.stored, moved.actual, moved.error),
            CountEvent::UnknownMoves => self.plus(ChildCounts::UNKNOWN, ChildCounts::UNKNOWN, ChildCounts::ZERO),
            CountEvent::ParentCreated => Balance::new(Some(Children::default()), self.actual),
            CountEvent::ParentRemoved { .. } => Balance::new(None, self.actual),
            CountEvent::Reconciled { foreign_children, .. } => Balance {
                has_counters: Some(true),
                stored: self.actual + *foreign_children,
                actual: self.actual,
                error: *foreign_children,
            },
            CountEvent::Stored(stored) => Balance::new(*stored, self.actual),
            CountEvent::Observed(balance) => *balance,
            CountEvent::Unknown => Balance { actual: self.actual, ..Balance::UNKNOWN },
        }
    }

    /// Returns what follows from this balance for the moment before the event.
    pub(crate) fn before(self, event: &CountEvent) -> Balance {
        match event {
            CountEvent::ChildMoved(moved) => self.plus(-moved.stored, -moved.actual, -moved.error),
            CountEvent::UnknownMoves => self.after(event),
            CountEvent::Stored(_) | CountEvent::Observed(_) => self,
            CountEvent::ParentCreated
            | CountEvent::ParentRemoved { .. }
            | CountEvent::Reconciled { .. }
            | CountEvent::Unknown => Balance { actual: self.actual, ..Balance::UNKNOWN },
        }
    }

    fn plus(self, stored: ChildCounts, actual: ChildCounts, error: ChildCounts) -> Balance {
        let actual = self.actual + actual;
        if self.has_counters != Some(true) {
            return Balance { actual, ..self };
        }
        Balance { stored: self.stored + stored, actual, error: self.error + error, ..self }
    }

    /// Combines two descriptions of the same moment. Returns `None` if they contradict each other.
    pub(crate) fn intersect(self, other: Balance) -> Option<Balance> {
        if let (Some(ours), Some(theirs)) = (self.has_counters, other.has_counters)
            && ours != theirs
        {
            return None;
        }
        let actual = self.actual.intersect(other.actual)?;
        match self.has_counters.or(other.has_counters) {
            None => Some(Balance { actual, ..Balance::UNKNOWN }),
            Some(false) => Some(Balance::new(None, actual)),
            Some(true) => {
                let stored = self.stored.intersect(other.stored)?;
                let error = self.error.intersect(other.error)?;
                Some(Balance {
                    has_counters: Some(true),
                    stored: stored.intersect(actual + error)?,
                    actual: actual.intersect(stored - error)?,
                    error: error.intersect(stored - actual)?,
                })
            }
        }
    }
}
