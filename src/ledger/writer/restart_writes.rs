//! Keeps the labels that `nomad-restart` puts on the writes of its record. They give the history of a restart that no
//! single copy of the log has whole.

use rusqlite::{Connection, Result as Sqlite};

use super::run::Run;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{RestartSummary, RunVerb, released};
use crate::ledger::reader::problems::mark;
use crate::ledger::sql::{CachedQueries, index, indexes, insert, stored};
use crate::query::restarts::labels::{deciding_write, is_still_valid};
use crate::query::restarts::runs::RunTracker;
use crate::query::restarts::{RestartStatus, WriteLabel};
use crate::types::Index;

/// Finds all writes of the restart that wrote the entry `?1`. If an entry was not replayed, its write has won unless an
/// earlier one expected the same version of the record.
const WRITES_OF_RESTART: &str = "
    SELECT idx, expected_idx, status, coalesce(done_by, ''), coalesce(accessor, ''),
           outcome = 'applied' OR outcome = 'unknown' AND idx = min(idx) OVER (PARTITION BY expected_idx)
      FROM restart_write JOIN entry USING (idx)
      LEFT JOIN (SELECT idx, done_by, accessor FROM event WHERE until_idx IS NULL) USING (idx)
     WHERE (run, job) = (SELECT run, job FROM restart_write WHERE idx = ?1)
     GROUP BY idx ORDER BY idx";

struct StoredWrite {
    index: Index,
    expected: Index,
    status: RestartStatus,
    sender: Sender,
    has_won: bool,
}

pub(super) fn write(conn: &Connection, entry: Index, label: &WriteLabel) -> Sqlite<()> {
    insert!(conn, "INSERT OR IGNORE INTO restart_write", {
        idx: stored(entry),
        job: label.job,
        run: label.run,
        status: label.status.to_string(),
        expected_idx: stored(label.expected),
    })?;
    Ok(())
}

pub(super) fn last_write(conn: &Connection) -> Sqlite<Option<Index>> {
    conn.find_index("SELECT max(idx) FROM restart_write", [])
}

/// Gives a restart the history that all its stored writes show. Returns the last of them, or `None` without labels.
/// If the restart's replay has missed a write, it may also have missed a batch.
pub(super) fn complete(run: &Run<'_>, restart: &mut RestartSummary) -> Sqlite<Option<Index>> {
    let conn = run.conn();
    let Some(first_seen) = restart.first_write() else { return Ok(None) };
    let writes = conn.rows(WRITES_OF_RESTART, indexes([first_seen]), |row| {
        let (idx, expected, status, by, accessor, has_won): (_, _, String, String, String, _) = row.try_into()?;
        let sender = released::sender(&by, &accessor);
        Ok(StoredWrite {
            index: index(idx),
            expected: index(expected),
            status: RestartStatus::of(&status),
            sender,
            has_won,
        })
    })?;
    let (won, lost): (Vec<&StoredWrite>, Vec<_>) = writes.iter().partition(|write| write.has_won);
    let last = deciding_write(&won, |write| write.status.is_final());
    let (Some(first), Some(last), Some(record)) = (won.first(), last, &mut restart.record) else { return Ok(None) };
    let is_stored = |entry: &Index| writes.binary_search_by_key(entry, |write| write.index).is_ok();
    // An older schema kept no labels, so the summary can know of writes that the table lacks.
    if !record.entries.iter().all(is_stored) {
        return Ok(None);
    }
    let has_missed_writes = won.iter().any(|write| !record.entries.contains(&write.index));
    record.entries = won.iter().chain(&lost).map(|write| write.index).collect();
    if has_missed_writes {
        restart.mark_partial();
    }

    let started = mark(conn, first.index)?;
    let written = mark(conn, last.index)?;
    let has_start = restart.changes.first().is_some_and(|change| change.verb == RunVerb::Started)
        || is_first_write(conn, first.index)?;
    let mut tracker = RunTracker::default();
    let changes = won.iter().filter_map(|write| {
        let change = tracker.change(&write.status, &write.sender, has_start)?;
        // If writes are missing, another sender may also have resumed it after a pause.
        (change.verb != RunVerb::TakenOver || is_stored(&write.expected)).then_some(change)
    });
    restart.changes = changes.collect();

    let age = mark(conn, run.ranges.last_known())?.since(written).unwrap_or_default();
    restart.status = is_still_valid(&last.status, age).then(|| last.status.to_string());
    restart.nanos = if last.status == RestartStatus::Running { None } else { written.since(started) };
    Ok(writes.last().map(|write| write.index))
}

/// Returns true if a write has created the record, or replaced that of another restart.
fn is_first_write(conn: &Connection, entry: Index) -> Sqlite<bool> {
    let sql = "SELECT 1 FROM restart_write AS own
                WHERE idx = ? AND (expected_idx = 0 OR run != (SELECT run FROM restart_write WHERE idx = own.expected_idx))";
    conn.has(sql, indexes([entry]))
}
