//! Finds the indexes for which the ledger has no state.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, index, indexes};
use crate::types::Index;

/// Returns the ranges without a state after the index `after` and up to `last`, in order.
pub(super) fn ranges(conn: &Connection, after: Index, last: Index) -> Sqlite<Vec<RangeInclusive<Index>>> {
    let sql = "SELECT DISTINCT idx FROM snapshot WHERE idx > ? AND idx <= ? ORDER BY idx";
    let mut ranges = Vec::new();
    for snapshot in conn.rows(sql, indexes([after, last]), |row| row.get(0).map(index))? {
        ranges.push(state_before(conn, snapshot)?.max(after).next()..=snapshot.prev());
    }
    if !conn.knows_state(last)? {
        ranges.push(state_before(conn, last)?.max(after).next()..=last);
    }
    ranges.retain(|range| !range.is_empty());
    Ok(ranges)
}
