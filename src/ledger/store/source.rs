//! Reads and writes the table `source`.
//!
//! A row is an unbroken range of entries that one copy of the log has contributed, or the indexes that a restore has
//! skipped. The ranges that no row covers are the ledger's gaps.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, ReadColumns, values};
use crate::types::Index;

#[derive(Clone, Copy)]
pub(crate) struct SourceRow {
    /// This is `None` until the row is saved.
    pub id: Option<i64>,
    pub first: Index,
    /// For a snapshot without entries, this is the index before `first`.
    pub last: Index,
    /// The copy had a state for the entries after this index. In a stored row, `None` means that an older schema had
    /// the entries.
    pub base: Option<Index>,
    /// The last entry that the copy proves to be committed, or 0.
    pub proven: Index,
}

/// Returns the first index that any copy has covered.
pub(crate) fn first_index(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT min(first_idx) FROM source", [])
}

/// Returns the first index of all rows that do not end before `at`.
pub(crate) fn first_index_reaching(conn: &Connection, at: Index) -> Result<Option<Index>> {
    conn.find_index("SELECT min(first_idx) FROM source WHERE last_idx >= ?", values![at])
}

/// Returns the ranges of entries that do not end before `at`.
pub(crate) fn reaching(conn: &Connection, at: Index) -> Result<Vec<SourceRow>> {
    let sql =
        "SELECT id, first_idx, last_idx, base_idx, proven_idx FROM source WHERE last_idx >= ? AND kind != 'restore'";
    conn.rows(sql, values![at], |row| {
        Ok(SourceRow {
            id: row.get(0)?,
            first: row.index_at(1)?,
            last: row.index_at(2)?,
            base: row.optional_index_at(3)?,
            proven: row.optional_index_at(4)?.unwrap_or_default(),
        })
    })
}

/// Maps the last entry of each copy to the last entry that this copy or an earlier one proves to be committed. The
/// copies that an older schema recorded have no proofs, and are left out.
pub(crate) fn proofs(conn: &Connection) -> Result<BTreeMap<Index, Index>> {
    let sql = "SELECT last_idx, max(min(proven_idx, last_idx)) OVER (ORDER BY last_idx) FROM source
                WHERE proven_idx NOT NULL";
    Ok(conn.rows(sql, [], |row| Ok((row.index_at(0)?, row.index_at(1)?)))?.into_iter().collect())
}

/// Returns where the copy of a stored row was when it was added.
pub(crate) fn path_of(conn: &Connection, row: &SourceRow) -> Result<Option<String>> {
    conn.value("SELECT path FROM source WHERE id = ?", [row.id])
}

/// Removes the paths of all copies, and overwrites the space that they took in the file.
pub(crate) fn erase_paths(conn: &Connection) -> Result<()> {
    conn.pragma_update(None, "secure_delete", true)?;
    conn.run("UPDATE source SET path = NULL WHERE path NOT NULL", [])
}

/// Inserts or updates a row for the copy at `path`, and gives it its ID. An earlier row for the beginning of the same
/// copy is deleted, because it adds nothing.
pub(crate) fn save(conn: &Connection, row: &mut SourceRow, path: Option<&str>) -> Result<()> {
    let upsert = "INSERT INTO source (id, first_idx, last_idx, base_idx, kind, proven_idx, path)
                  VALUES (?1, ?2, ?3, ?4, 'log', ?5, ?6)
                  ON CONFLICT DO UPDATE SET last_idx = ?3, proven_idx = ?5 RETURNING id";
    row.id = conn.value(upsert, values![row.id, row.first, row.last, row.base, row.proven, path])?;
    let delete_covered = "DELETE FROM source WHERE id < ?1 AND first_idx = ?2 AND last_idx <= ?3 AND base_idx IS ?4
                             AND kind = 'log' AND proven_idx <= ?5";
    conn.run(delete_covered, values![row.id, row.first, row.last, row.base, row.proven])
}

/// Gives the stored row with the same range and base the proof of this one, if that reaches further.
pub(crate) fn raise_proof(conn: &Connection, row: &SourceRow) -> Result<()> {
    let sql = "UPDATE source SET proven_idx = ?4
                WHERE first_idx = ?1 AND last_idx = ?2 AND base_idx IS ?3 AND kind = 'log' AND proven_idx < ?4";
    conn.run(sql, values![row.first, row.last, row.base, row.proven])
}

/// Notes the indexes that a restore at `last` has skipped, so that they are not taken for a gap.
pub(crate) fn add_restore(conn: &Connection, first: Index, last: Index) -> Result<()> {
    let sql = "INSERT INTO source (first_idx, last_idx, kind) SELECT ?1, ?2, 'restore'
                WHERE NOT EXISTS (SELECT 1 FROM source WHERE kind = 'restore' AND first_idx <= ?1 AND last_idx = ?2)";
    conn.run(sql, values![first, last])
}

/// Returns true if the ledger has a restore at this index, unless the entry after it has another time than `next_time`.
pub(crate) fn has_restore(conn: &Connection, at: Index, next_time: Option<Timestamp>) -> Result<bool> {
    let sql = "SELECT 1 FROM source WHERE kind = 'restore' AND last_idx = ?1
                  AND coalesce((SELECT appended_at FROM entry WHERE idx = ?1 + 1) = ?2, 1)";
    conn.has(sql, values![at, next_time])
}

/// Returns the first index that the restore at `restore` has skipped.
pub(crate) fn first_skipped_by(conn: &Connection, restore: Index) -> Result<Option<Index>> {
    conn.find_index("SELECT min(first_idx) FROM source WHERE kind = 'restore' AND last_idx = ?", values![restore])
}

/// Returns the first index up to `last` that was skipped by a restore later than `time`.
pub(crate) fn first_skipped_after(conn: &Connection, time: Timestamp, last: Index) -> Result<Option<Index>> {
    let sql = "SELECT min(first_idx) FROM source WHERE kind = 'restore' AND first_idx <= ?1
                  AND (SELECT appended_at FROM entry WHERE idx > last_idx ORDER BY idx LIMIT 1) > ?2";
    conn.find_index(sql, values![last, time])
}
