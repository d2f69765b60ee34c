//! Lets one state machine stand for several versions of Nomad, as long as they treat every entry alike.
//!
//! Inferring the version replays a log under many sets of rules, and a state for each would be costly. So one state
//! machine applies one set, and carries the others as "alternatives". Whenever an entry depends on a switch, the
//! alternatives with another value for it are marked as diverged. The caller then splits those off into a state machine
//! of their own, which applies the entry again.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::outcome::FsmStep;
use super::rules::Rules;
use super::state::State;
use super::{Fsm, Txn};
use crate::types::Version;

/// Another version that has treated every entry alike so far.
#[derive(Debug)]
pub(super) struct Alternative {
    rules: Rules,
    /// True if this version has another value for a switch that the last entry depended on.
    has_diverged: AtomicBool,
}

impl Txn<'_> {
    /// Reads a switch that can decide an outcome, a status or a count. Test all other conditions first, because each
    /// version with another value for the switch needs a state of its own afterwards.
    pub(super) fn switch(&self, is_on: impl Fn(&Rules) -> bool) -> bool {
        let value = is_on(self.rules);
        for alternative in self.alternatives.iter().filter(|alternative| is_on(&alternative.rules) != value) {
            alternative.has_diverged.store(true, Relaxed);
        }
        value
    }

    /// Returns true if a switch is on and a costly condition holds. The condition is tested only if some version has
    /// the switch.
    pub(super) fn switch_and(&self, is_on: fn(&Rules) -> bool, condition: impl FnOnce() -> bool) -> bool {
        let is_anywhere_on = is_on(self.rules) || self.alternatives.iter().any(|alternative| is_on(&alternative.rules));
        is_anywhere_on && condition() && self.switch(is_on)
    }
}

impl Fsm {
    /// Returns a state machine that applies the last of these rules, and has the others as its alternatives. Returns
    /// `None` if the list is empty.
    pub(crate) fn for_all(mut all: Vec<Rules>, state: impl FnOnce() -> State) -> Option<Self> {
        let rules = all.pop()?;
        let alternatives =
            all.into_iter().map(|rules| Alternative { rules, has_diverged: AtomicBool::new(false) }).collect();
        Some(Fsm { alternatives, ..Fsm::from_state(rules, state()) })
    }

    /// Returns the versions that this state machine stands for, oldest first.
    pub(crate) fn versions(&self) -> Vec<Version> {
        let mut versions: Vec<_> = self.alternatives.iter().map(|alternative| alternative.rules.version).collect();
        versions.push(self.rules.version);
        versions.sort();
        versions
    }

    /// Moves the state out of a state machine that will apply no more entries, but is still asked for its versions.
    pub(crate) fn take_state(&mut self) -> State {
        std::mem::take(&mut self.state)
    }

    /// Moves the versions that diverged in the last step to a new state machine, which has the state before that step.
    pub(crate) fn split_off(&mut self, step: &FsmStep) -> Option<Fsm> {
        let diverged = self.alternatives.extract_if(.., |alternative| *alternative.has_diverged.get_mut());
        Fsm::for_all(diverged.map(|alternative| alternative.rules).collect(), || self.state.before(&step.changes))
    }

    /// Takes over the versions of a state machine that has the same state.
    pub(crate) fn rejoin(&mut self, other: Fsm) {
        self.alternatives.extend(other.alternatives);
        self.alternatives.push(Alternative { rules: other.rules, has_diverged: AtomicBool::new(false) });
        self.alternatives.sort_by_key(|alternative| alternative.rules.version);
    }
}
