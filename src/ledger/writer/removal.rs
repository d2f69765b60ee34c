//! Takes entries out of the current history, because a new leader has overwritten them or a rebuild has undone them.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::run::Run;
use crate::ledger::sql::{CachedQueries, indexes, insert, stored};
use crate::ledger::{LedgerGap, revisions};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

/// Each row of these tables belongs to the entry in its column `idx`.
const TABLES_BY_ENTRY: &[&str] = &[
    "entry",
    "count_row",
    "job_row",
    "health",
    "snapshot",
    "event",
    "spec",
    "unknown_token",
    "fault",
    "finding",
    "problem",
    "event_link",
    "entry_time",
    "checkpoint",
    "restart_write",
];

/// These statements correct the rows that reach into the removed entries `?1` to `?2`.
const CORRECTIONS: [&str; 7] = [
    "UPDATE event SET until_idx = ?1, lasts = 1 WHERE until_idx - 1 BETWEEN ?1 AND ?2",
    "DELETE FROM event_revision WHERE known_idx BETWEEN ?1 AND ?2",
    "DELETE FROM meta WHERE key GLOB 'disputed_*' AND value BETWEEN ?1 AND ?2",
    "UPDATE token SET until_idx = NULL WHERE until_idx BETWEEN ?1 AND ?2",
    "INSERT INTO source (first_idx, last_idx, base_idx, kind, proven_idx)
     SELECT ?2 + 1, last_idx, base_idx, kind, proven_idx FROM source WHERE first_idx <= ?2 AND last_idx > ?2",
    "DELETE FROM source WHERE first_idx > ?1 AND first_idx <= ?2",
    "UPDATE source SET last_idx = ?1 - 1 WHERE first_idx <= ?2 AND last_idx >= ?1",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UndoneReason {
    Restore,
    Replaced,
}

/// The entries that a run has removed since its last commit.
#[derive(Default)]
pub(super) struct RemovedEntries {
    pub overwritten: IndexSpan,
    undone: Option<(LedgerGap, UndoneReason)>,
}

impl RemovedEntries {
    pub fn is_empty(&self) -> bool {
        self.overwritten.is_none() && self.undone.is_none()
    }

    pub fn ranges(&self) -> impl Iterator<Item = RangeInclusive<Index>> {
        let undone = self.undone.as_ref().map(|(entries, _)| entries.first_index..=entries.last_index);
        self.overwritten.map(|(first, last)| first..=last).into_iter().chain(undone)
    }

    pub fn report(self, mut notes: impl Notes) {
        if let Some((first, last)) = self.overwritten {
            notes.note(format!("removed entries {first} to {last} from the ledger: the log has others there now"));
        }
        if let Some((entries, reason)) = self.undone {
            let why = match reason {
                UndoneReason::Restore => "the cluster was rebuilt from a backup",
                UndoneReason::Replaced => "the cluster went back to an earlier state",
            };
            notes.warn(format!("{why}; the ledger keeps {entries} as undone"));
        }
    }
}

/// Deletes entries that were never committed.
pub(super) fn overwrite(run: &mut Run<'_>, first: Index, last: Index) -> Sqlite<()> {
    run.removed.overwritten = Some((run.removed.overwritten.map_or(first, |(earlier, _)| earlier), last));
    remove(run, first, last)
}

/// Moves entries that may have been committed to the tables of undone rows. `last` defaults to the ledger's last entry.
pub(super) fn undo(run: &mut Run<'_>, first: Index, last: Option<Index>, reason: UndoneReason) -> Sqlite<()> {
    let conn = run.conn();
    let Some(last) = last.or(run.ranges.ledger_last).filter(|last| first <= *last) else { return Ok(()) };
    conn.run("UPDATE undone SET after_idx = ?1 - 1 WHERE after_idx BETWEEN ?1 AND ?2", indexes([first, last]))?;
    let id = insert_undone(conn, first.prev(), reason)?;
    for table in ["entry", "event", "spec", "problem"] {
        let sql = format!("INSERT INTO undone_{table} SELECT ?, * FROM {table} WHERE idx BETWEEN ? AND ?");
        conn.execute(&sql, [id, stored(first), stored(last)])?;
    }
    run.removed.undone = Some((LedgerGap { first_index: first, last_index: last, ..LedgerGap::default() }, reason));
    remove(run, first, last)
}

/// Adds a row to the table `undone`, and returns its ID.
pub(super) fn insert_undone(conn: &Connection, after: Index, reason: UndoneReason) -> Sqlite<i64> {
    let reason = if reason == UndoneReason::Restore { "restore" } else { "replaced" };
    insert!(conn, "INSERT INTO undone", { after_idx: stored(after), reason: reason })?;
    Ok(conn.last_insert_rowid())
}

fn remove(run: &mut Run<'_>, first: Index, last: Index) -> Sqlite<()> {
    let conn = run.conn();
    for table in TABLES_BY_ENTRY {
        conn.execute(&format!("DELETE FROM {table} WHERE idx BETWEEN ? AND ?"), indexes([first, last]))?;
    }
    for sql in CORRECTIONS {
        conn.execute(sql, indexes([first, last]))?;
    }
    revisions::remove(conn, first, last)?;
    if run.ranges.reaches_ledger_end(last) {
        // The rows that end reconstructed counts can lie just after the ledger's last entry.
        conn.run("UPDATE count_row SET idx = ? WHERE idx > ?", indexes([first, last]))?;
        run.ranges.ledger_last = Some(first.prev());
    }
    Ok(())
}
