//! Provides the state at any entry, by replaying from the nearest earlier state that is saved.
//!
//! States are saved during the first replay of the whole log. They share their unchanged rows, so they take little
//! memory.

use std::collections::VecDeque;
use std::rc::Rc;

use crate::error::Error;
use crate::fsm::state::State;
use crate::replay::base::Base;
use crate::replay::{Replay, Replayed, Subscriber, start};
use crate::types::{Index, Term};

/// The maximum number of states that are saved along the log. Equal amounts of replay work separate them.
const MAX_SPREAD_STATES: usize = 8;
/// The number of states that are kept because pages asked for them last.
const MAX_RECENT_STATES: usize = 3;

/// Replay work is measured in bytes of entries. Each entry counts this many bytes more, for its fixed cost.
const ENTRY_WORK: usize = 512;
/// The work between two saved states at the start of the replay.
const FIRST_DISTANCE: usize = 4 << 20;

pub(super) struct PastState {
    pub state: State,
    pub index: Index,
    term: Term,
}

/// Saves states while the whole log is replayed.
pub struct SavedStates {
    /// The indexes of the snapshots in the evidence.
    snapshots: Vec<Index>,
    /// The first state of the replay and the state right after each snapshot, so that no snapshot is decoded twice.
    starts: Vec<Rc<PastState>>,
    /// The states that are spread evenly along the log.
    spread: Vec<Rc<PastState>>,
    /// The states that pages asked for last, the newest first.
    recent: VecDeque<Rc<PastState>>,
    /// The work between two states in `spread`.
    distance: usize,
    /// The work since the last state was added to `spread`.
    work: usize,
}

impl SavedStates {
    /// Creates the subscriber for a replay that has not run yet.
    pub fn new(replay: &Replay) -> Self {
        SavedStates {
            snapshots: replay.holdings.snapshots.clone(),
            starts: Vec::new(),
            spread: Vec::new(),
            recent: VecDeque::new(),
            distance: FIRST_DISTANCE,
            work: 0,
        }
    }

    /// Keeps the state that the replay has reached.
    pub(super) fn remember(&mut self, replay: &Replay) -> Rc<PastState> {
        let past = saved(replay.state(), replay.reached.index, replay.reached.term);
        self.recent.truncate(MAX_RECENT_STATES - 1);
        self.recent.push_front(past.clone());
        past
    }

    /// Returns the state after the entry `index`. Unless that state is saved, this moves the replay to the entry.
    pub(super) fn at(&mut self, index: Index, replay: &mut Replay) -> Result<Rc<PastState>, Error> {
        let base = match replay.base {
            Base::Nothing(_) => replay.base,
            _ => replay.holdings.base_for(index)?,
        };
        let saved_states = self.starts.iter().chain(&self.spread).chain(&self.recent);
        let nearest =
            saved_states.filter(|past| (base.index()..=index).contains(&past.index)).max_by_key(|past| past.index);
        match nearest {
            Some(past) if past.index == index => return Ok(past.clone()),
            Some(past) => replay.go_to(past.state.clone(), (past.index, past.term)),
            None => {
                let (fsm, position) = start::at(&replay.evidence, base, &replay.chosen.rules_at(base.index()), ())?;
                replay.go_to(fsm.into_state(), position);
            }
        }
        replay.run_to(index, &mut [])?;
        if let Some(hole) = &replay.reached.stopped_by {
            let reached = replay.reached.index;
            let why = &hole.detail;
            return Err(Error::OutOfEvidence(format!("the replay stops at entry {reached}, before {index}: {why}")));
        }
        // An entry that cannot be decoded leaves the state as it was.
        replay.reached.index = index;
        Ok(self.remember(replay))
    }
}

fn saved(state: &State, index: Index, term: Term) -> Rc<PastState> {
    Rc::new(PastState { state: state.clone(), index, term })
}

impl Subscriber for SavedStates {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        if self.starts.is_empty() {
            self.starts.push(saved(state, index, term));
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let index = entry.record.index;
        let term = entry.record.term;
        self.work += ENTRY_WORK + entry.record.data.len();
        if self.snapshots.contains(&index) {
            // The snapshot at this index may still correct this state, so it is not saved.
            return;
        }
        let follows_snapshot = self.snapshots.contains(&index.prev());
        if follows_snapshot && self.starts.iter().all(|past| past.index != index.prev()) {
            self.starts.push(saved(entry.state, index, term));
        } else if self.work >= self.distance {
            self.work = 0;
            self.spread.push(saved(entry.state, index, term));
            if self.spread.len() > MAX_SPREAD_STATES {
                // Keep every second state, and save half as often from now on.
                self.spread = self.spread.drain(..).step_by(2).collect();
                self.distance *= 2;
            }
        }
    }
}
