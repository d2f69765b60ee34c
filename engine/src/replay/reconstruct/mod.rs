//! Reconstructs the children counts of the entries that have no state to be applied to.
//!
//! A server keeps many more entries than its oldest snapshot needs. The whole state cannot be recovered for them, but a
//! parent's counts often can, because Nomad only adds to them and subtracts from them. There are three steps:
//!
//! 1. `scan` reads the entries once. It notes in a `trail` which entries may have changed each job, and runs the
//!    state machine on the rows that it has.
//! 2. `job` turns each trail into the moves of a child. They are those of the state machine if the log has the
//!    child's whole life. For an older child, they follow from what the snapshot and the entries prove of it.
//! 3. `family` sorts the moves by parent, and `solve` carries each parent's balance forwards and backwards across
//!    them, from every index at which a part of it is known.
//!
//! `docs/internals/counts.md` lists what this assumes about the entries that a leader writes.

mod family;
mod job;
mod periods;
mod scan;
mod solve;
mod stretch;
mod trail;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::base::Base;
use super::{Replay, start};
use crate::evidence::Log;
use crate::fsm::Fsm;
use crate::fsm::id::Word;
use crate::fsm::row::Children;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};
pub use stretch::{CountedEntry, CountedJob, CountedStretch, ParentStep, Reconstruction};

/// All jobs and counts after one entry, as a ledger has recorded them.
#[derive(Debug, Default)]
pub struct CountAnchor {
    pub index: Index,
    pub jobs: BTreeMap<JobKey, AnchoredJob>,
}

#[derive(Debug)]
pub struct AnchoredJob {
    pub parent: Option<JobKey>,
    pub status: Word,
    pub children: Option<Children>,
}

/// Entries without a state, and what is known around them.
#[derive(Clone)]
pub struct StatelessEntries<'e> {
    pub log: &'e dyn Log,
    pub range: RangeInclusive<Index>,
    /// The state after the last entry.
    pub snapshot: Option<&'e State>,
    pub anchor: Option<&'e CountAnchor>,
}

impl StatelessEntries<'_> {
    /// Counts the last unbroken run of the entries, with the rules of an empty state machine. Returns `None` if the
    /// last entry cannot be read.
    pub fn reconstruct(&self, fsm: Fsm) -> Option<CountedStretch> {
        let scanned = scan::scan(self, fsm)?;
        let anchor = self.anchor.filter(|anchor| scanned.span.contains(anchor.index));
        Some(family::count(scanned, self.snapshot, anchor))
    }
}

impl Replay {
    /// Returns the counts of the entries before the base, and of those between a gap and the next snapshot.
    #[doc(hidden)]
    pub fn reconstruction(&self) -> Arc<Reconstruction> {
        self.reconstruction_with(None)
    }

    /// The counts are reconstructed only once, so the anchor is used only if nobody has asked for them before.
    #[doc(hidden)]
    pub fn reconstruction_with(&self, anchor: Option<&CountAnchor>) -> Arc<Reconstruction> {
        self.reconstruction.get_or_init(|| Arc::new(Reconstruction { stretches: self.stretches(anchor) })).clone()
    }

    /// Returns the first entry of the log that has no state to be applied to.
    #[doc(hidden)]
    pub fn first_unreplayed(&self) -> Option<Index> {
        let (first, _) = self.holdings.bounds?;
        if first <= self.base.index() {
            return Some(first);
        }
        let hole = self.holdings.holes.iter().find(|hole| !self.holdings.snapshots.contains(&hole.last))?;
        Some(hole.last.next())
    }

    fn stretches(&self, anchor: Option<&CountAnchor>) -> Vec<CountedStretch> {
        let log = &*self.evidence.log;
        let Some((first, last)) = log.bounds() else { return Vec::new() };
        if let Base::Nothing(_) = self.base {
            let entries = StatelessEntries { log, range: first..=last.min(self.range.1), snapshot: None, anchor };
            return Vec::from_iter(self.reconstruct(&entries));
        }
        // A row that a damaged snapshot lacks would pass for a row that was deleted.
        if self.snapshots.damage().next().is_some() {
            return Vec::new();
        }
        let mut stretches = Vec::new();
        for snapshot in self.snapshots_without_replay() {
            let hole = self.holdings.holes.iter().rfind(|hole| hole.first <= snapshot);
            let range = hole.map_or(first, |hole| hole.last.next())..=snapshot;
            if !range.is_empty() && snapshot <= last {
                stretches.extend(self.reconstruct_up_to_snapshot(range, anchor));
            }
        }
        stretches
    }

    /// Returns the base, and each snapshot from which the replay continues after a hole.
    fn snapshots_without_replay(&self) -> BTreeSet<Index> {
        let base = self.base.index();
        let holes = self.holdings.holes.iter().filter(|hole| hole.last > base);
        let later = holes.filter_map(|hole| self.holdings.snapshots.iter().find(|snapshot| **snapshot >= hole.last));
        later.copied().chain([base]).collect()
    }

    fn reconstruct_up_to_snapshot(
        &self,
        range: RangeInclusive<Index>,
        anchor: Option<&CountAnchor>,
    ) -> Option<CountedStretch> {
        let snapshot = *range.end();
        let loaded;
        let state = if self.reached.index == snapshot {
            self.state()
        } else {
            loaded = self.again(Some(snapshot)).ok()?.0;
            loaded.state()
        };
        let stretch =
            self.reconstruct(&StatelessEntries { log: &*self.evidence.log, range, snapshot: Some(state), anchor })?;
        // Entries that end in another term than the snapshot did not lead to it.
        (stretch.end.term == Base::Snapshot(snapshot).term(&self.evidence)).then_some(stretch)
    }

    /// The version is inferred from the entries that have a state. Nomad 1.0.4 changed how a new child is counted and
    /// nothing else that these entries show, so their counts stay unknown if the other rule would explain them better.
    fn reconstruct(&self, entries: &StatelessEntries<'_>) -> Option<CountedStretch> {
        let first = *entries.range.start();
        let rules = self.chosen.rules_at(first);
        let fsm = start::with_state(&self.chosen, Base::Empty, State::new(rules.node_pools), first);
        let stretch = entries.reconstruct(fsm)?;
        let versions = self.chosen.stretches.iter().rfind(|versions| versions.first_index <= first);
        let mut fitting = versions.iter().flat_map(|versions| &versions.fitting).copied().map(Rules::for_version);
        if let Some(rival) = fitting.rfind(|rival| rival.new_job_status_kept != rules.new_job_status_kept)
            && stretch.opening_error() > 0
            && entries.reconstruct(Fsm::new(rival))?.opening_error() < stretch.opening_error()
        {
            return None;
        }
        Some(stretch)
    }
}
