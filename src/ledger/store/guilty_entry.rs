//! Reads and writes the table `guilty_entry`. A *guilty entry* is one that made a count wrong, or worse.
//!
//! A bug can strike with every launch for months. The row of a fault lists only the first entries of each cause, and
//! the table `guilty_entry` has the others. A commit then reads and writes only the recent ones.

use rusqlite::{Connection, Result};

use super::NEVER;
use super::fault::FaultRow;
use super::sql::{CachedQueries, insert, values};
use crate::types::{Index, JobKey};

/// The row of a fault lists this many entries of each cause.
pub(super) const LISTED_ENTRIES: usize = 1000;

/// Gives a fault the entries from `first` on that its row does not list. The `times` of a cause count all of them.
pub(super) fn add_unlisted(conn: &Connection, fault: &mut FaultRow, first: Index) -> Result<()> {
    let sql = "SELECT idx FROM guilty_entry WHERE (namespace, job, rule) = (?, ?, ?) AND idx >= ? AND idx < ?";
    let first = first.max(fault.start());
    let end = fault.end().unwrap_or(NEVER);
    for cause in fault.causes.iter_mut().filter(|cause| cause.times > cause.entries.len()) {
        let rule = cause.first.mechanism().name();
        cause.entries.extend(conn.find_indexes(sql, values![fault.job.namespace, fault.job.id, rule, first, end])?);
    }
    Ok(())
}

/// Returns true if one of the faults has entries in this table, which can change while its row stays the same.
pub(crate) fn has_unlisted(faults: &[FaultRow]) -> bool {
    faults.iter().flat_map(|fault| &fault.causes).any(|cause| cause.times > LISTED_ENTRIES)
}

/// Replaces a job's entries from `first` on with those of its faults.
pub(crate) fn replace(conn: &Connection, job: &JobKey, faults: &[FaultRow], first: Index) -> Result<()> {
    let delete = "DELETE FROM guilty_entry WHERE namespace = ? AND job = ? AND idx >= ?";
    conn.run(delete, values![job.namespace, job.id, first])?;
    for cause in faults.iter().flat_map(|fault| &fault.causes) {
        for entry in cause.entries.iter().skip(LISTED_ENTRIES) {
            insert!(conn, "INSERT OR IGNORE INTO guilty_entry", {
                namespace: job.namespace,
                job: job.id,
                idx: entry,
                rule: cause.first.mechanism().name(),
            })?;
        }
    }
    Ok(())
}
