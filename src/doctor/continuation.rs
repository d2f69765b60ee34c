//! How a doctor goes on where an earlier one stopped, although its own replay began at a later snapshot.
//!
//! A *checkpoint* is all that a doctor remembers after one entry. A doctor that comes to the same entry takes that
//! memory in place of its own, and from there on says exactly what the earlier one would have said.
//!
//! If that entry is older than every snapshot, the replay has no state for it. The doctor then takes only what it would
//! have learned from a longer log. It *adopts* the problems that were open, and so keeps their IDs and starts.
//!
//! Adoption is also all there is if no checkpoint fits: after an upgrade, a gap or a rebuild.

use std::mem::{replace, take};

use serde::{Deserialize, Serialize};

use super::Doctor;
use super::cluster::view::{ChangeSource, ClusterView};
use super::episodes::RecordedProblems;
use super::episodes::schedule::Agenda;
use crate::fsm::state::State;
use crate::types::Index;

/// The parts are borrowed for saving, and owned when they are read.
#[derive(Serialize, Deserialize)]
struct SavedMemory<T, E, S, L> {
    tracker: T,
    episodes: E,
    schedule: S,
    #[serde(rename = "standings")]
    statuses: L,
}

impl Doctor<'_> {
    /// Returns the doctor's memory, without the problems that have ended. `state` is that of the replay.
    pub(crate) fn checkpoint(&mut self, state: &State) -> impl Serialize {
        self.tracker.health.redact_messages(state, &self.stored);
        let Doctor { tracker, episodes, schedule, statuses, .. } = &*self;
        SavedMemory { tracker, episodes, schedule, statuses }
    }

    /// Takes the memory in a checkpoint of the entry `at`, if that was the last entry. After an error, nothing has changed.
    pub(crate) fn resume(&mut self, at: Index, checkpoint: &str) -> serde_json::Result<()> {
        if !self.tracker.health.has_reached(at) {
            return Ok(());
        }
        let saved: SavedMemory<_, _, _, _> = serde_json::from_str(checkpoint)?;
        let replayed = replace(&mut self.tracker, saved.tracker);
        self.tracker.health.complete_from(replayed.health);
        if self.now.index != at {
            self.tracker.health = take(&mut self.tracker.health).without_counts();
            return Ok(());
        }
        self.episodes = saved.episodes;
        self.schedule = saved.schedule;
        self.statuses = saved.statuses;
        self.has_resumed = true;
        Ok(())
    }

    /// Continues the recorded problems that no checkpoint has supplied, and forgets the doctor's own problems that
    /// had ended by the handover. `state` is that of the replay.
    pub(crate) fn adopt(&mut self, mut recorded: RecordedProblems, state: &State) {
        if self.has_resumed {
            recorded.problems.retain(|problem| !self.episodes.follows(problem));
        }
        self.episodes.remove_ended(&mut recorded);
        for problem in &recorded.problems {
            self.tracker.reload(problem, recorded.known_through, state);
        }
        let cluster =
            ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, self.now, ChangeSource::Entry);
        let due = self.episodes.adopt(recorded, &cluster);
        if !due.is_empty() {
            self.examine(Agenda { due, postponed: Vec::new() }, state, ChangeSource::Entry);
        }
    }
}
