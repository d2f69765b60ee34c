//! Stores the long lists of a fault's guilty entries.
//!
//! A bug can strike with every launch for months. The row of a fault lists only the first entries of each cause, and
//! the table `guilty_entry` has the others. A commit then reads and writes only the recent ones.

use rusqlite::{Connection, Result as Sqlite, params};

use super::rows::FaultRow;
use crate::ledger::sql::{CachedQueries, index, stored};
use crate::types::{Index, JobKey};

/// The row of a fault lists this many entries of each cause.
pub(super) const LISTED_ENTRIES: usize = 1000;

/// Adds the entries from `first` on that the row does not list. The `times` of a cause still count all of them.
pub(super) fn read(conn: &Connection, fault: &mut FaultRow, first: Index) -> Sqlite<()> {
    let sql = "SELECT idx FROM guilty_entry WHERE (namespace, job, rule) = (?, ?, ?) AND idx >= ? AND idx < ?";
    let first = stored(first.max(fault.since.at.index));
    let end = fault.end().map_or(i64::MAX, stored);
    for cause in fault.causes.iter_mut().filter(|cause| cause.times > cause.entries.len()) {
        let values = params![fault.job.namespace, fault.job.id, cause.first.mechanism().name(), first, end];
        cause.entries.extend(conn.rows(sql, values, |row| row.get(0).map(index))?);
    }
    Ok(())
}

/// Returns true if one of the faults has entries in this table, which can change while its row stays the same.
pub(super) fn has_unlisted(faults: &[FaultRow]) -> bool {
    faults.iter().flat_map(|fault| &fault.causes).any(|cause| cause.times > LISTED_ENTRIES)
}

/// Replaces a job's entries from `first` on with those of its faults.
pub(super) fn write(conn: &Connection, job: &JobKey, faults: &[FaultRow], first: Index) -> Sqlite<()> {
    let delete = "DELETE FROM guilty_entry WHERE namespace = ? AND job = ? AND idx >= ?";
    conn.run(delete, params![job.namespace, job.id, stored(first)])?;
    for cause in faults.iter().flat_map(|fault| &fault.causes) {
        for entry in cause.entries.iter().skip(LISTED_ENTRIES) {
            let values = params![job.namespace, job.id, stored(*entry), cause.first.mechanism().name()];
            conn.run("INSERT OR IGNORE INTO guilty_entry VALUES (?, ?, ?, ?)", values)?;
        }
    }
    Ok(())
}
