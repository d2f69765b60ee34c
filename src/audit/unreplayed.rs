//! Audits the unreplayed entries, which have no state to be applied to, from their reconstructed counts.
//!
//! Each parent's account continues across the holes between them. What it knew becomes unknown at a hole, and a symptom
//! stays as it was until later evidence decides.

use super::Audit;
use crate::fsm::state::State;
use crate::replay::reconstruct::CountedRange;
use crate::types::{Index, Term};

impl Audit<'_> {
    /// Returns the last entry that was replayed or counted.
    pub(super) fn last_read(&self) -> Index {
        self.last.max(self.last_counted)
    }

    /// Returns false if the replay's state is not the cluster's at the last entry that was read.
    pub(super) fn has_current_state(&self) -> bool {
        !self.lacks_base && self.last_counted <= self.last
    }

    /// Counts the entries since the last one that was read, up to the state at `snapshot`.
    pub(super) fn count_up_to(&mut self, snapshot: Index, term: Term, state: &State) {
        self.forecast.lacks_state = false;
        let reconstruction = self.reconstruction.clone();
        for range in reconstruction.between(self.last_read(), snapshot) {
            self.count_range(range, self.unless_restored(range.end.index, snapshot, state));
        }
        self.cross_gap(snapshot, self.unless_restored(self.last_read(), snapshot, state));
        self.skip_to_term(term);
    }

    /// Returns the state at `snapshot`, unless a restore after the entry `last` has made it part of another history.
    fn unless_restored<'s>(&self, last: Index, snapshot: Index, state: &'s State) -> Option<&'s State> {
        let next_restore = self.restores.range(last.next()..).next();
        if next_restore.is_some_and(|(index, _)| *index <= snapshot) { None } else { Some(state) }
    }

    /// Counts all entries after the last one that was read, because no state follows them.
    pub(super) fn count_remaining(&mut self) {
        self.forecast.lacks_state = true;
        let reconstruction = self.reconstruction.clone();
        for range in reconstruction.after(self.last_read()) {
            self.count_range(range, None);
        }
    }

    fn count_range(&mut self, range: &CountedRange, next_state: Option<&State>) {
        self.cross_gap(range.start.index, next_state);
        if self.restores.contains_key(&range.start.index) {
            self.children.replace_counts(&range.start, &mut self.findings);
        }
        self.commit_signs.skip_to(range.start.index);
        self.skip_to_term(range.start.term);
        self.children.reconstructed(range, next_state, &mut self.findings);
        self.term = self.term.max(range.end.term);
        self.last_counted = range.end.index;
    }

    /// Forgets the last election if a later one is among the missing entries.
    fn skip_to_term(&mut self, term: Term) {
        if term > self.term {
            self.term = term;
            self.findings.leader_change = None;
        }
    }

    /// Notes that the entries after the last one that was read are missing, up to `last_missing`.
    fn cross_gap(&mut self, last_missing: Index, next_state: Option<&State>) {
        let first_missing = self.last_read().next();
        if first_missing <= last_missing {
            self.children.cross_gap(first_missing..=last_missing, next_state, &mut self.findings);
        }
    }
}
