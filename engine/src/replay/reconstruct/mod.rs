//! Reconstructs the children counts of the entries that have no state to be applied to.
//!
//! A server keeps many more entries than its oldest snapshot needs. The whole state cannot be recovered for them, but a
//! parent's counts often can, because Nomad only adds to them and subtracts from them. `gaps` finds those entries. Each
//! unbroken run of them is then counted by itself, in three steps:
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
mod gaps;
mod job;
mod periods;
mod range;
mod scan;
mod solve;
mod trail;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use self::gaps::{UnreplayedRange, unreplayed_ranges};
use super::base::Base;
use super::{Replay, committed, start};
use crate::evidence::Log;
use crate::fsm::Fsm;
use crate::fsm::id::Word;
use crate::fsm::row::Children;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};
pub use range::{CountedEntry, CountedJob, CountedRange, ParentStep, Reconstruction};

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

/// Entries that have no state to be applied to, and what is known around them.
#[derive(Clone)]
pub struct UnreplayedEntries<'e> {
    pub log: &'e dyn Log,
    pub range: RangeInclusive<Index>,
    /// The state at the end of the range.
    pub snapshot: Option<&'e State>,
    pub anchor: Option<&'e CountAnchor>,
}

impl UnreplayedEntries<'_> {
    /// Counts each unbroken run of the entries, with the rules of an empty state machine. The snapshot proves nothing
    /// of a run that ends before it.
    pub fn reconstruct(&self, fsm: &Fsm) -> Vec<CountedRange> {
        let mut ranges = Vec::new();
        scan::each_run(self, fsm, &mut |scanned| {
            let snapshot = if scanned.span.last == *self.range.end() { self.snapshot } else { None };
            let anchor = self.anchor.filter(|anchor| scanned.span.contains(anchor.index));
            ranges.push(family::count(scanned, snapshot, anchor));
        });
        ranges
    }
}

impl Replay {
    /// Returns the counts of the entries before the base, and of those between a hole and the next snapshot or the end.
    #[doc(hidden)]
    pub fn reconstruction(&self) -> Arc<Reconstruction> {
        self.reconstruction_with(None)
    }

    /// The counts are reconstructed only once, so the anchor is used only if nobody has asked for them before.
    #[doc(hidden)]
    pub fn reconstruction_with(&self, anchor: Option<&CountAnchor>) -> Arc<Reconstruction> {
        let reconstruct =
            || self.reconstruct(unreplayed_ranges(&self.holdings, self.base, self.range.1), self.range.1, anchor);
        self.reconstruction.get_or_init(|| Arc::new(reconstruct())).clone()
    }

    /// Counts the entries that a new hole leaves without a state, up to the entry `last` of a followed log. Returns
    /// `None` if the replay has no state, or if nobody has asked for its counts.
    pub(super) fn reconstruct_ahead(&mut self, last: Index) -> Option<Arc<Reconstruction>> {
        if matches!(self.base, Base::Nothing(_)) {
            return None;
        }
        self.reconstruction.take()?;
        let mut ranges = unreplayed_ranges(&self.holdings, Base::Snapshot(self.reached.index), last);
        ranges.retain(|range| *range.entries.end() > self.reached.index);
        Some(self.reconstruction.get_or_init(|| Arc::new(self.reconstruct(ranges, last, None))).clone())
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

    fn reconstruct(&self, ranges: Vec<UnreplayedRange>, last: Index, anchor: Option<&CountAnchor>) -> Reconstruction {
        let mut reconstruction = Reconstruction::default();
        // An excerpt has no unbroken runs to count.
        if self.evidence.log.facts().excerpt.is_some() {
            return reconstruction;
        }
        for range in ranges {
            let mut counted_ranges = self.count_range(&range, anchor);
            let (first, end) = range.entries.into_inner();
            if first > self.base.index() && (end > last || !range.has_snapshot) {
                reconstruction.without_later_state = Some(first);
                counted_ranges.retain_mut(|counted| counted.keep_up_to(last));
            }
            reconstruction.ranges.extend(counted_ranges);
        }
        reconstruction
    }

    fn count_range(&self, range: &UnreplayedRange, anchor: Option<&CountAnchor>) -> Vec<CountedRange> {
        let log = &*self.evidence.log;
        let mut entries = UnreplayedEntries { log, range: range.entries.clone(), snapshot: None, anchor };
        if !range.has_snapshot {
            return self.count_entries(&entries);
        }
        let snapshot = *range.entries.end();
        if self.holdings.run_start(snapshot).is_none() {
            entries.range = *range.entries.start()..=self.last_entry_to_trust(range);
            return self.count_entries(&entries);
        }
        let loaded;
        entries.snapshot = if self.snapshots.damage().next().is_some() {
            // A row that a damaged snapshot lacks would pass for a row that was deleted.
            None
        } else if self.reached.index == snapshot {
            Some(self.state())
        } else {
            loaded = self.again(Some(snapshot)).ok();
            loaded.as_ref().map(|(fsm, _)| fsm.state())
        };
        let mut ranges = self.count_entries(&entries);
        // Entries that end in another term than the snapshot did not lead to it.
        let term = Base::Snapshot(snapshot).term(&self.evidence);
        ranges.pop_if(|counted| counted.end.index == snapshot && counted.end.term != term);
        ranges
    }

    /// If the log lacks the entry of a snapshot, a new leader may have sent that snapshot, and replaced the last entries
    /// before it.
    fn last_entry_to_trust(&self, range: &UnreplayedRange) -> Index {
        let snapshot = *range.entries.end();
        let hole = self.holdings.holes.iter().find(|hole| (hole.first..=hole.last).contains(&snapshot));
        let last = match hole {
            Some(hole) => Some(hole.first.prev()),
            None => self.evidence.window.last_index,
        };
        let mut unproven = committed::unproven_before_gaps(&self.evidence).into_iter();
        let replaced = unproven.find(|unproven| Some(*unproven.end()) == last);
        replaced.map_or(snapshot, |replaced| replaced.start().prev())
    }

    fn count_entries(&self, entries: &UnreplayedEntries<'_>) -> Vec<CountedRange> {
        let first = *entries.range.start();
        let state = State::new(self.chosen.rules_at(first).node_pools);
        let mut ranges = entries.reconstruct(&start::with_state(&self.chosen, Base::Empty, state, first));
        for range in &mut ranges {
            if self.fits_other_rule_better(entries, range) {
                range.forget_counts();
            }
        }
        ranges
    }

    /// The version is inferred from the entries that have a state. Nomad 1.0.4 changed how a new child is counted and
    /// nothing else that a range shows, so its counts stay unknown if the other rule would explain them better.
    fn fits_other_rule_better(&self, entries: &UnreplayedEntries<'_>, range: &CountedRange) -> bool {
        if range.opening_error() == 0 {
            return false;
        }
        let first = range.start.index.next();
        let rules = self.chosen.rules_at(first);
        let Some(stretch) = self.chosen.stretches.iter().rfind(|stretch| stretch.first_index <= first) else {
            return false;
        };
        let mut fitting = stretch.fitting.iter().copied().map(Rules::for_version);
        let Some(rival) = fitting.rfind(|rival| rival.new_job_status_kept != rules.new_job_status_kept) else {
            return false;
        };
        let again = UnreplayedEntries { range: first..=*entries.range.end(), ..entries.clone() };
        let recounted = again.reconstruct(&Fsm::new(rival));
        recounted.first().is_none_or(|recounted| recounted.opening_error() < range.opening_error())
    }
}
