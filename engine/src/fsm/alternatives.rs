//! Lets one state machine stand for several versions, until a switch decides something for one of them.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::outcome::FsmStep;
use super::rules::Rules;
use super::state::State;
use super::{Fsm, Txn};
use crate::types::Version;

/// Another version that has treated every entry alike so far.
#[derive(Debug)]
pub(super) struct Rival {
    rules: Rules,
    /// It has another value for a switch that the last entry depended on.
    dissents: AtomicBool,
}

impl Txn<'_> {
    /// Reads a switch that can decide an outcome, a status or a count. Test other conditions first: each version with
    /// another value needs a state of its own afterwards.
    pub(super) fn switch(&self, is_on: impl Fn(&Rules) -> bool) -> bool {
        let own = is_on(self.rules);
        for rival in self.rivals.iter().filter(|rival| is_on(&rival.rules) != own) {
            rival.dissents.store(true, Relaxed);
        }
        own
    }

    /// A switch together with a costly condition, which is tested only if some version has the switch.
    pub(super) fn switch_and(&self, is_on: fn(&Rules) -> bool, condition: impl FnOnce() -> bool) -> bool {
        let is_anywhere_on = is_on(self.rules) || self.rivals.iter().any(|rival| is_on(&rival.rules));
        is_anywhere_on && condition() && self.switch(is_on)
    }
}

impl Fsm {
    /// Applies the last of the rules, and stands for the others too. `None` without any.
    pub(crate) fn for_all(mut all: Vec<Rules>, state: impl FnOnce() -> State) -> Option<Self> {
        let rules = all.pop()?;
        let rivals = all.into_iter().map(|rules| Rival { rules, dissents: AtomicBool::new(false) }).collect();
        Some(Fsm { rivals, ..Fsm::from_state(rules, state()) })
    }

    /// Returns the versions that it stands for, oldest first.
    pub(crate) fn versions(&self) -> Vec<Version> {
        let mut versions: Vec<_> = self.rivals.iter().map(|rival| rival.rules.version).collect();
        versions.push(self.rules.version);
        versions.sort();
        versions
    }

    /// Moves the state out of a state machine that will apply no more entries, but is still asked for its versions.
    pub(crate) fn take_state(&mut self) -> State {
        std::mem::take(&mut self.state)
    }

    /// Moves the versions that dissent on the last step to a new state machine, at the state before that step.
    pub(crate) fn split_off(&mut self, step: &FsmStep) -> Option<Fsm> {
        let dissenting = self.rivals.extract_if(.., |rival| *rival.dissents.get_mut());
        Fsm::for_all(dissenting.map(|rival| rival.rules).collect(), || self.state.before(&step.changes))
    }

    /// Takes over the versions of a state machine that has the same state.
    pub(crate) fn rejoin(&mut self, other: Fsm) {
        self.rivals.extend(other.rivals);
        self.rivals.push(Rival { rules: other.rules, dissents: AtomicBool::new(false) });
        self.rivals.sort_by_key(|rival| rival.rules.version);
    }
}
