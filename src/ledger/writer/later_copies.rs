//! Names the stored copies that can fill in counts if they are added again.
//!
//! A copy has entries from before its first snapshot, and their counts are reconstructed. Far more of them are known if
//! the reconstruction can begin with a state that the ledger has. An older copy can bring such a state afterwards. The
//! ledger keeps no payloads, so it cannot count those entries again by itself.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result as Sqlite};

use super::run::Run;
use crate::ledger::store::source::SourceRow;
use crate::ledger::{LedgerGap, store};
use crate::replay::notes::Notes;
use crate::types::{Index, JobKey};

/// Gives a note for each stored copy whose first entries follow a state that this run has added.
pub(super) fn report(run: &Run<'_>, mut notes: impl Notes) -> Sqlite<()> {
    let conn = run.conn();
    let Some(first_added) = run.ranges.first_state else { return Ok(()) };
    if run.ranges.is_past_ledger(first_added) {
        return Ok(());
    }
    let mut reported_states = BTreeSet::new();
    for copy in store::source::reaching(conn, first_added)? {
        let Some(base) = copy.base else { continue };
        // Without a state of its own, a copy's base lies after its last entry.
        if base > copy.last || copy.first > run.ranges.end.next() {
            continue;
        }
        let state = store::states::before(conn, base)?;
        let follows_added_state = (first_added..=run.ranges.end).contains(&state) && copy.first <= state.next();
        if follows_added_state && lacks_counts_between(conn, state, base)? && reported_states.insert(state) {
            notes.note(advice(conn, &copy, state.next(), base.prev())?);
        }
    }
    Ok(())
}

/// Returns true if the counts of some parent are unknown at an index between two states.
fn lacks_counts_between(conn: &Connection, earlier: Index, later: Index) -> Sqlite<bool> {
    let between = earlier.next()..=later.prev();
    if between.is_empty() {
        return Ok(false);
    }
    let mut first_rows = BTreeMap::new();
    for (parent, row) in store::count_row::in_range(conn, &between)? {
        if row.counts.is_none() {
            return Ok(true);
        }
        first_rows.entry(parent).or_insert(row.index);
    }
    // A count that goes on after the earlier state has a row right after it.
    let goes_on = |parent: &JobKey| first_rows.get(parent) == Some(between.start());
    Ok(!store::count_row::parents_at(conn, earlier)?.iter().all(goes_on)
        || !store::count_row::parents_at(conn, later)?.iter().all(|parent| first_rows.contains_key(parent)))
}

fn advice(conn: &Connection, copy: &SourceRow, first: Index, last: Index) -> Sqlite<String> {
    let name = match store::source::path_of(conn, copy)? {
        Some(path) => path,
        None => format!("the copy with entries {} to {}", copy.first, copy.last),
    };
    let entries = LedgerGap { first_index: first, last_index: last, ..LedgerGap::default() };
    Ok(format!("add {name} again: with the state from this log, it may fill in unknown counts of {entries}"))
}
