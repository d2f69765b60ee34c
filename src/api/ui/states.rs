//! The state at any entry, replayed from the nearest one that is saved. Saved states share their unchanged rows.

use std::collections::VecDeque;
use std::rc::Rc;

use crate::error::Error;
use crate::fsm::state::State;
use crate::replay::base::Base;
use crate::replay::{Replay, Replayed, Subscriber, start};
use crate::types::{Index, Term};

/// The maximum number of states that are saved along the log. Equal amounts of replay work separate them.
const SPREAD: usize = 8;
/// The states that pages asked for last.
const RECENT: usize = 3;

/// Work is counted in bytes of entries. Each entry counts this much more, and the first distance is a fixed amount.
const ENTRY_WORK: usize = 512;
const FIRST_DISTANCE: usize = 4 << 20;

pub(super) struct PastState {
    pub state: State,
    pub index: Index,
    term: Term,
}

/// Saves states while the whole log is replayed.
pub struct SavedStates {
    snapshots: Vec<Index>,
    /// At the base and right after each snapshot, so that no snapshot is decoded twice.
    starts: Vec<Rc<PastState>>,
    spread: Vec<Rc<PastState>>,
    recent: VecDeque<Rc<PastState>>,
    distance: usize,
    work: usize,
}

impl SavedStates {
    /// For a replay that has not run yet.
    pub fn new(replay: &Replay) -> Self {
        let (starts, spread, recent) = Default::default();
        let snapshots = replay.holdings.snapshots.clone();
        SavedStates { snapshots, starts, spread, recent, distance: FIRST_DISTANCE, work: 0 }
    }

    /// Keeps the state that the replay has reached.
    pub(super) fn remember(&mut self, replay: &Replay) -> Rc<PastState> {
        let past = saved(replay.state(), replay.reached.index, replay.reached.term);
        self.recent.truncate(RECENT - 1);
        self.recent.push_front(past.clone());
        past
    }

    /// Moves the replay unless the state is at hand.
    pub(super) fn at(&mut self, index: Index, replay: &mut Replay) -> Result<Rc<PastState>, Error> {
        let base = match replay.base {
            Base::Nothing(_) => replay.base,
            _ => replay.holdings.base_for(index)?,
        };
        let all = self.starts.iter().chain(&self.spread).chain(&self.recent);
        match all.filter(|past| (base.index()..=index).contains(&past.index)).max_by_key(|past| past.index) {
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
            // The snapshot may still correct this state.
        } else if self.snapshots.contains(&index.prev()) && self.starts.iter().all(|past| past.index != index.prev()) {
            self.starts.push(saved(entry.state, index, term));
        } else if self.work >= self.distance {
            self.work = 0;
            self.spread.push(saved(entry.state, index, term));
            if self.spread.len() > SPREAD {
                self.spread = self.spread.drain(..).step_by(2).collect();
                self.distance *= 2;
            }
        }
    }
}
