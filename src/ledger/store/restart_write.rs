//! Reads and writes the table `restart_write`.
//!
//! `nomad-restart` keeps the record of a restart in a variable, and labels each write of that variable. A write names
//! the version of the record that it expects to replace, so it loses if another write came first.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, ReadColumns, insert, values};
use super::states::IS_REPLAYED;
use crate::cluster::acts::released;
use crate::cluster::acts::senders::Sender;
use crate::query::restarts::{RestartStatus, WriteLabel};
use crate::types::Index;

pub(crate) struct RestartWriteRow {
    pub index: Index,
    /// The entry whose record this write was to replace, or 0 if there was none.
    pub expected: Index,
    pub status: RestartStatus,
    pub sender: Sender,
    /// True if the write has changed the record.
    pub has_won: bool,
}

pub(crate) fn add(conn: &Connection, entry: Index, label: &WriteLabel) -> Result<()> {
    insert!(conn, "INSERT OR IGNORE INTO restart_write", {
        idx: entry,
        job: label.job,
        run: label.run,
        status: label.status.to_string(),
        expected_idx: label.expected,
    })
}

pub(crate) fn last_index(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT max(idx) FROM restart_write", [])
}

/// Returns all writes of the restart that wrote this entry, in order. If an entry was not replayed, its write has won
/// unless an earlier one expected the same version of the record.
pub(crate) fn of_same_restart(conn: &Connection, entry: Index) -> Result<Vec<RestartWriteRow>> {
    let sql = format!(
        "SELECT idx, expected_idx, status, done_by, accessor,
                outcome = 'applied' OR NOT {IS_REPLAYED} AND idx = min(idx) OVER (PARTITION BY expected_idx)
           FROM restart_write JOIN entry USING (idx)
           LEFT JOIN (SELECT idx, done_by, accessor FROM event WHERE until_idx IS NULL) USING (idx)
          WHERE (run, job) = (SELECT run, job FROM restart_write WHERE idx = ?1)
          GROUP BY idx ORDER BY idx"
    );
    conn.rows(&sql, values![entry], |row| {
        Ok(RestartWriteRow {
            index: row.index_at(0)?,
            expected: row.index_at(1)?,
            status: RestartStatus::of(row.text_at(2)?),
            sender: released::sender(row.text_at(3)?, row.text_at(4)?),
            has_won: row.get(5)?,
        })
    })
}

/// Returns true if a write has created the record, or replaced that of another restart.
pub(crate) fn begins_restart(conn: &Connection, entry: Index) -> Result<bool> {
    let sql = "SELECT 1 FROM restart_write AS later
                WHERE idx = ?
                  AND (expected_idx = 0 OR run != (SELECT run FROM restart_write WHERE idx = later.expected_idx))";
    conn.has(sql, values![entry])
}
