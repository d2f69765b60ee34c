//! Reads and writes the table `undone`.
//!
//! A row is a range of entries that the cluster may have committed, and whose indexes it has since used again. The
//! tables `undone_entry`, `undone_event`, `undone_spec` and `undone_problem` have the rows of that range.

use rusqlite::{Connection, Result};

use super::entry::EntryRow;
use super::sql::{CachedQueries, ReadColumns, insert, values};
use super::times::AppendedEntry;
use crate::types::Index;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UndoneReason {
    /// The cluster was rebuilt from a backup.
    Restore,
    /// The cluster went back to an earlier state for an unknown reason.
    Replaced,
}

pub(crate) struct UndoneRow {
    pub id: i64,
    /// The range follows this index of the current history.
    pub after: Index,
    pub reason: UndoneReason,
}

/// Adds an empty range, and returns its ID.
pub(crate) fn insert(conn: &Connection, after: Index, reason: UndoneReason) -> Result<i64> {
    let reason = if reason == UndoneReason::Restore { "restore" } else { "replaced" };
    insert!(conn, "INSERT INTO undone", { after_idx: after, reason: reason })?;
    Ok(conn.last_insert_rowid())
}

/// Copies the rows of the entries from `first` to `last` into a new range. The caller must then remove the originals.
pub(crate) fn copy_entries(conn: &Connection, first: Index, last: Index, reason: UndoneReason) -> Result<()> {
    // A range that followed one of these entries now follows the entry before them.
    conn.run("UPDATE undone SET after_idx = ?1 - 1 WHERE after_idx BETWEEN ?1 AND ?2", values![first, last])?;
    let id = insert(conn, first.prev(), reason)?;
    for table in ["entry", "event", "spec", "problem"] {
        let sql = format!("INSERT INTO undone_{table} SELECT ?, * FROM {table} WHERE idx BETWEEN ? AND ?");
        conn.execute(&sql, values![id, first, last])?;
    }
    Ok(())
}

/// Returns all ranges in order of time.
pub(crate) fn all(conn: &Connection) -> Result<Vec<UndoneRow>> {
    let sql = "SELECT id, after_idx, reason = 'restore' FROM undone
                ORDER BY (SELECT min(appended_at) FROM undone_entry WHERE undone = undone.id), id";
    conn.rows(sql, [], |row| {
        let reason = if row.get(2)? { UndoneReason::Restore } else { UndoneReason::Replaced };
        Ok(UndoneRow { id: row.get(0)?, after: row.index_at(1)?, reason })
    })
}

/// Returns the ID of the range that has this entry.
pub(crate) fn range_with(conn: &Connection, entry: &EntryRow<'_>) -> Result<Option<i64>> {
    let sql = "SELECT undone FROM undone_entry WHERE idx = ? AND hash = ? AND appended_at IS ?";
    conn.value(sql, values![entry.index, entry.hash, entry.appended_at])
}

/// Returns the first index of the range that has an entry with this index and time.
pub(crate) fn start_of_range_with(conn: &Connection, entry: AppendedEntry) -> Result<Option<Index>> {
    let sql = "SELECT after_idx + 1 FROM undone JOIN undone_entry ON undone = id WHERE idx = ? AND appended_at = ?";
    conn.find_index(sql, values![entry.index, entry.time])
}

/// Returns true if the range with this ID has the entry, but none of its acts.
pub(crate) fn lacks_acts_of(conn: &Connection, id: i64, entry: Index) -> Result<bool> {
    let sql = "SELECT 1 FROM undone_entry WHERE undone = ?1 AND idx = ?2
                  AND NOT EXISTS (SELECT 1 FROM undone_event WHERE undone = ?1 AND idx = ?2)";
    conn.has(sql, values![id, entry])
}
