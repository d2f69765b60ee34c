//! Compares the counts in a run's first state, its *base*, with those in the ledger's last state before it. No run has
//! replayed the entries between the two.
//!
//! The run's findings show where a parent was counted wrong. This file adds where it is known to have been counted
//! right, which separates a stored fault from a later one. A parent's *error* is its stored count minus the true one.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite};

use super::store;
use crate::audit::fault::Fault;
use crate::audit::finding::Counter;
use crate::audit::words::{changed_error, job_name};
use crate::fsm::state::State;
use crate::replay::counts::{Balance, ChildCounts};
use crate::replay::reconstruct::CountedRange;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct CountHandover {
    /// The ledger's last state before the base, or 0 if it has none.
    last_state: Index,
    base: Index,
    /// For each parent, the indexes before the base at which the run first knows whether its counts are wrong.
    pub judged_at: BTreeMap<JobKey, Vec<Index>>,
    /// The error of each parent at the base, without what the entries after `last_state` are known to have added.
    inherited_errors: BTreeMap<JobKey, ChildCounts>,
}

impl CountHandover {
    /// `state` is the run's base, and `ranges` have the counts that it has reconstructed since the ledger's last state.
    pub fn new(last_state: Index, base: Index, state: &State, ranges: &[CountedRange]) -> Self {
        let mut handover = CountHandover { last_state, base, ..CountHandover::default() };
        for job in state.jobs().filter(|job| job.is_parent()) {
            // A parent has no counts just before its creation, even if the entry that removed it is lost.
            if last_state < job.indexes.create && job.indexes.create <= base {
                handover.judged_at.insert(job.key.clone(), vec![job.indexes.create.prev()]);
            }
            handover.inherited_errors.insert(job.key.clone(), Balance::in_state(&job.key, state).error);
        }
        for range in ranges {
            handover.add_range(range);
        }
        handover
    }

    fn add_range(&mut self, range: &CountedRange) {
        let start = self.last_state.max(range.start.index);
        for (parent, balance) in range.balances_after(start) {
            if has_known_error(&balance) {
                self.judged_at.entry(parent.clone()).or_default().push(start);
            }
        }
        for (index, entry) in range.entries.range(self.last_state.next()..) {
            for (parent, step) in &entry.parents {
                if has_known_error(&step.after) && !has_known_error(&step.before) {
                    self.judged_at.entry(parent.clone()).or_default().push(*index);
                }
                if let Some(error) = self.inherited_errors.get_mut(parent) {
                    *error = *error - step.explained_error();
                }
            }
        }
    }

    /// Returns a warning for each counter of a continued fault whose error has changed in a way that no entry explains.
    /// The ledger must still have the fault as it was before the run.
    pub fn unexplained_changes(&self, conn: &Connection, fault: &Fault) -> Sqlite<Vec<String>> {
        let mut warnings = Vec::new();
        let Some(inherited) = self.inherited_errors.get(&fault.key()) else { return Ok(warnings) };
        if !fault.wrong_now || fault.since.at.index > self.base {
            return Ok(warnings);
        }
        for counter in [Counter::Pending, Counter::Running] {
            let stored = store::finding::lasting_error(conn, &fault.key(), counter, self.last_state)?;
            if let Some((stored, inherited)) = stored.zip(inherited[counter].exact())
                && stored != inherited
            {
                warnings.push(format!(
                    "{}: {} across entries {} to {}, which could not all be counted; a new fault may lie there",
                    job_name(&fault.key()),
                    changed_error(counter, stored, inherited),
                    self.last_state.next(),
                    self.base
                ));
            }
        }
        Ok(warnings)
    }
}

/// Returns true if the errors in Pending and Running are known exactly.
fn has_known_error(balance: &Balance) -> bool {
    balance.error.live().exact().is_some()
}
