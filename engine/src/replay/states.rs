//! Returns the state of a replay only for the index that it belongs to.
//!
//! A replay that has stopped at a hole still holds the state from before it. That state must not pass for a later one.

use std::fmt;
use std::ops::ControlFlow;

use super::Replay;
use super::base::Base;
use crate::fsm::state::State;
use crate::types::Index;

/// The last state of a replay that has stopped before the end of its range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OlderState {
    pub index: Index,
    /// The number of entries from that state to the end of the range.
    pub age: u64,
}

impl fmt::Display for OlderState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let OlderState { index, age } = self;
        let entries = if *age == 1 { "entry" } else { "entries" };
        write!(f, "the last state is that of entry {index}, which is {age} {entries} old")
    }
}

impl Replay {
    /// Returns the state after the entry `index`, or `None` unless the replay is at that entry. A replay that has started
    /// from nothing has the state of no entry.
    #[doc(hidden)]
    pub fn state_at(&self, index: Index) -> Option<&State> {
        let is_known = !matches!(self.base, Base::Nothing(_));
        (is_known && self.is_at(index)).then(|| self.state())
    }

    /// Says how old [`Replay::state`] is, if a hole has stopped the replay before the end of its range.
    #[doc(hidden)]
    pub fn older_state(&self) -> Option<OlderState> {
        let index = self.reached.index;
        let age = self.range.1.0.saturating_sub(index.0);
        (self.reached.stopped_by.is_some() && age > 0).then_some(OlderState { index, age })
    }

    /// Returns true if the current state is that at `index`. The entries that an excerpt leaves out change nothing, so
    /// its state lasts until its next entry.
    fn is_at(&self, index: Index) -> bool {
        let log = &self.evidence.log;
        if index <= self.reached.index || log.facts().excerpt.is_none() {
            return index == self.reached.index;
        }
        let mut has_entry = false;
        let scanned = log.scan(self.reached.index.next()..=index, &mut |_| {
            has_entry = true;
            ControlFlow::Break(())
        });
        scanned.is_ok() && !has_entry
    }
}
