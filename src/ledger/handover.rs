//! Compares the counts at a run's base with those at the ledger's last state, if entries without a state lie between.
//!
//! The run's findings show where a parent was counted wrong. This file adds where it is known to have been counted right,
//! which separates a stored fault from a later one.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite, params};

use super::sql::{CachedQueries, int};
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
    known: Index,
    base: Index,
    /// For each parent, the indexes before the base at which the run first knows whether its counts are wrong.
    pub judged_at: BTreeMap<JobKey, Vec<Index>>,
    /// The error of each parent at the base, without what the entries after `known` are known to have added.
    inherited_errors: BTreeMap<JobKey, ChildCounts>,
}

impl CountHandover {
    pub fn new(known: Index, base: Index, state: &State, ranges: &[CountedRange]) -> Self {
        let mut handover = CountHandover { known, base, ..CountHandover::default() };
        for job in state.jobs().filter(|job| job.is_parent()) {
            // A parent has no counts just before its creation, even if the entry that removed it is lost.
            if known < job.indexes.create && job.indexes.create <= base {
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
        let start = self.known.max(range.start.index);
        for (parent, balance) in range.balances_after(start) {
            if is_judged(&balance) {
                self.judged_at.entry(parent.clone()).or_default().push(start);
            }
        }
        for (index, entry) in range.entries.range(self.known.next()..) {
            for (parent, step) in &entry.parents {
                if is_judged(&step.after) && !is_judged(&step.before) {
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
        let sql = "SELECT coalesce(sum(final_value) FILTER (WHERE counter = ?), 0) FROM finding
                    WHERE lasts = 1 AND kind = 'drift' AND namespace = ? AND parent = ? AND +idx <= ?
                    GROUP BY parent HAVING min(final_value NOT NULL OR counter = 'Dead')";
        let mut warnings = Vec::new();
        let Some(inherited) = self.inherited_errors.get(&fault.key()) else { return Ok(warnings) };
        if !fault.wrong_now || fault.since.at.index > self.base {
            return Ok(warnings);
        }
        for counter in [Counter::Pending, Counter::Running] {
            let subject = params![counter.name(), fault.namespace, fault.parent, int(self.known.0)];
            if let Some((stored, inherited)) = conn.value(sql, subject)?.zip(inherited[counter].exact())
                && stored != inherited
            {
                warnings.push(format!(
                    "{}: {} across entries {} to {}, which could not all be counted; a new fault may lie there",
                    job_name(&fault.key()),
                    changed_error(counter, stored, inherited),
                    self.known.next(),
                    self.base
                ));
            }
        }
        Ok(warnings)
    }
}

fn is_judged(balance: &Balance) -> bool {
    balance.error.live().exact().is_some()
}
