//! Reads and writes job restarts and shortfalls. Each is a *stretch*, which sums up several entries.
//!
//! A stretch's latest facts are a row of `event`. Its earlier facts are rows of `event_revision`, each of which held
//! from `known_idx` until the entry `until_idx` superseded it.

use rusqlite::{Connection, Result};

use super::{ActRow, ActTable, COLUMNS, insert_row, read, select};
use crate::ledger::store::sql::{CachedQueries, values};
use crate::query::history::revisions::SummaryRevision;
use crate::types::{Index, JobKey};

/// Returns the stretches that reach the entries from `first` to `last`, with the facts that they had after `last`.
pub(crate) fn as_known_at(conn: &Connection, job: Option<&JobKey>, first: Index, last: Index) -> Result<Vec<ActRow>> {
    let namespace = job.map(|job| &job.namespace);
    let id = job.map(|job| &job.id);
    let values = values![first, last, namespace, id];
    let of_job = "+idx <= ?2 AND (?3 IS NULL OR (+namespace = ?3 AND +job = ?4))";
    let mut rows = select(conn, "event", &format!("until_idx > ?1 AND {of_job}"), values)?;
    rows.retain(|row| row.known.is_none_or(|known| known <= last));
    let held_at_last = format!("until_idx > max(?1, ?2) AND known_idx <= ?2 AND {of_job}");
    rows.extend(select(conn, "event_revision", &held_at_last, values)?);
    Ok(rows)
}

/// Returns the stretches that reach past the index `base`, and the earlier restarts that had not ended for good by
/// then. With `begun_by`, it skips those that begin after that entry.
pub(crate) fn unfinished_at(conn: &Connection, base: Index, begun_by: Option<Index>) -> Result<Vec<ActRow>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM event WHERE until_idx > ?1 AND (?2 IS NULL OR idx <= ?2)
         UNION ALL
         SELECT {COLUMNS} FROM event WHERE verb = 'restarted' AND +until_idx <= ?1
            AND (known_idx > ?1 OR coalesce(facts ->> '$.details.status', '') NOT IN ('complete', 'cancelled'))"
    );
    conn.rows(&sql, values![base, begun_by], read)
}

/// Identifies the row of a stretch. The ID alone is not enough, because the retention can remove a row, and SQLite then
/// uses its ID again.
#[derive(Clone, Copy)]
pub(crate) struct StretchId {
    pub id: i64,
    pub first: Index,
}

/// Saves the columns that only a stretch has. `last` is its last entry, and [`ActRow`] describes the others.
pub(crate) fn update(conn: &Connection, row: StretchId, last: Index, known: Option<Index>, lasts: bool) -> Result<()> {
    let sql = "UPDATE event SET until_idx = ?, lasts = ?, known_idx = ? WHERE id = ? AND idx = ?";
    conn.run(sql, values![last.next(), lasts, known, row.id, row.first])
}

pub(crate) fn delete(conn: &Connection, row: StretchId) -> Result<()> {
    conn.run("DELETE FROM event WHERE id = ? AND idx = ? AND until_idx NOT NULL", values![row.id, row.first])
}

pub(crate) fn insert_revision(conn: &Connection, revision: &SummaryRevision) -> Result<()> {
    let rowid = insert_row(conn, ActTable::Revisions, &revision.act)?;
    let sql = "UPDATE event_revision SET known_idx = ?, until_idx = ? WHERE rowid = ?";
    conn.run(sql, values![revision.known, revision.superseded, rowid])
}

/// Returns the first entry at which a revision of the job begins that still holds after the entry `at`.
pub(crate) fn next_revision(conn: &Connection, job: &JobKey, at: Index) -> Result<Option<Index>> {
    let sql = "SELECT min(known_idx) FROM event_revision WHERE until_idx > ? AND +namespace = ? AND +job = ?";
    conn.find_index(sql, values![at, job.namespace, job.id])
}
