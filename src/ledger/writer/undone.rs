//! Keeps both histories of a cluster that went back to an earlier state and used its indexes again.
//!
//! A cluster that is rebuilt from a backup has the old one's ID, and terms that say nothing about the old ones. Only
//! the times show which history is the current one.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use rusqlite::{Connection, Result as Sqlite, params};

use super::entries::EntryRow;
use super::{LedgerWriter, sources};
use crate::acts::Act;
use crate::evidence::Log;
use crate::fsm::state::State;
use crate::ledger::act_row::{self, ActTable};
use crate::ledger::sql::{CachedQueries, index, insert, int, time_at, time_text};
use crate::replay::Replay;
use crate::rows::StateRow;
use crate::types::Index;

/// How a log relates to the ledger's current history, if not as raft allows.
#[derive(Default)]
pub(super) struct Divergence {
    /// The log goes on from a restore at this index, and the ledger has yet to follow it.
    pub restore: Option<i64>,
    /// The log's entries that are not part of the current history: those of the new cluster before its restore, or
    /// those of the old cluster after its backup.
    entries: Option<RangeInclusive<i64>>,
    /// The row of `undone` for those.
    id: Option<i64>,
    after: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UndoneReason {
    Restore,
    Replaced,
}

/// Entries of the ledger that were undone since the last commit.
#[derive(Clone, Copy)]
pub(super) struct UndoneEntries {
    pub first: Index,
    pub last: Index,
    pub reason: UndoneReason,
}

#[derive(Clone, Copy, PartialEq)]
struct Dated {
    idx: i64,
    term: i64,
    time: Timestamp,
}

/// The entries of a log that have a time. A log that cannot be read has fewer, and the replay reports the error.
fn dated(log: &dyn Log, entries: RangeInclusive<i64>) -> Vec<Dated> {
    let mut found = Vec::new();
    let _ = log.entries(index(*entries.start())..=index(*entries.end()), &mut |record| {
        found.extend(record.appended_at.map(|time| Dated { idx: int(record.index.0), term: int(record.term.0), time }));
    });
    found
}

/// The ledger's first entry with a time that meets an SQL condition and order.
fn kept(conn: &Connection, clause: &str, idx: i64) -> Sqlite<Option<Dated>> {
    let sql = format!("SELECT idx, term, appended_at FROM entry WHERE appended_at NOT NULL AND {clause} LIMIT 1");
    let rows = conn.rows(&sql, [idx], |row| {
        let (idx, term) = (row.get(0)?, row.get(1)?);
        Ok(time_at(row, 2)?.map(|time| Dated { idx, term, time }))
    })?;
    Ok(rows.into_iter().next().flatten())
}

fn kept_from(conn: &Connection, idx: i64) -> Sqlite<Option<Dated>> {
    kept(conn, "idx >= ? ORDER BY idx", idx)
}

impl Divergence {
    /// Compares a log with the ledger before the replay.
    pub fn find(conn: &Connection, replay: &Replay) -> Sqlite<Self> {
        let (evidence, log) = (&replay.evidence, &*replay.evidence.log);
        let newest = kept(conn, "idx <= ? ORDER BY idx DESC", i64::MAX)?;
        let Some(((first, last), newest)) = log.bounds().map(|(a, b)| (int(a.0), int(b.0))).zip(newest) else {
            return Ok(Divergence::default());
        };
        let gaps = replay.holdings.holes.iter().map(|hole| int(hole.last.0));
        let snapshots = evidence.snapshots.iter().map(|snapshot| int(snapshot.info().index.0));
        let mut restores: Vec<i64> = gaps.chain(snapshots).chain([first - 1]).collect();
        restores.sort();
        restores.dedup();
        for restore in restores.into_iter().filter(|idx| evidence.restored_at(index(*idx))) {
            let before = dated(log, first..=restore);
            // In one history, time does not run backwards from an entry to the same or a later one.
            let is_foreign = |entry: Option<&Dated>| match entry {
                Some(entry) => Ok(kept_from(conn, entry.idx)?.is_some_and(|kept| kept.time < entry.time)),
                None => Ok::<_, rusqlite::Error>(false),
            };
            let restored = dated(log, restore + 1..=restore + 1).pop();
            let is_later = restored.is_some_and(|restored| newest.time < restored.time);
            // A test cluster can restore the backup of one that goes on running.
            let is_successor = is_later || (restored.is_some() && kept_from(conn, restore + 1)? == restored);
            let is_new_cluster = is_successor && is_foreign(before.first())? && is_foreign(before.last())?;
            let is_behind = is_later && restore <= newest.idx;
            if is_new_cluster || (is_behind && before.is_empty()) {
                let entries = before.last().map(|last| first.min(1)..=last.idx);
                return Ok(Divergence { restore: Some(restore), entries, id: None, after: restore - 1 });
            }
        }
        // Otherwise this can be a copy of the old cluster's log, which ends before the ledger's entry at that index.
        let Some((end, later)) = dated(log, last..=last).pop().zip(kept_from(conn, last)?.or(Some(newest))) else {
            return Ok(Divergence::default());
        };
        let sql = "SELECT min(first_idx) FROM source WHERE kind = 'restore' AND first_idx <= ?1
                      AND (SELECT appended_at FROM entry WHERE idx > last_idx ORDER BY idx LIMIT 1) > ?2";
        let restored = conn.value::<i64>(sql, params![last, time_text(end.time)])?;
        let undone =
            "SELECT after_idx + 1 FROM undone JOIN undone_entry ON undone = id WHERE idx = ? AND appended_at = ?";
        let start = dated(log, first..=first).pop().unwrap_or(end);
        let mut from = restored.or(conn.value(undone, params![end.idx, time_text(end.time)])?);
        // By raft's rules this log would win, or be refused.
        if from.is_none() && end.time < later.time && later.idx <= end.idx && later.term <= end.term {
            let common = |entry: &Dated| kept_from(conn, entry.idx).is_ok_and(|kept| kept == Some(*entry));
            let own = dated(log, start.idx..=later.idx);
            // After a common entry, it is a server that went back to an older log store.
            from = (!own.iter().any(common) && !own.is_empty()).then_some(start.idx);
        }
        Ok(from.map_or_else(Divergence::default, |from| Divergence {
            entries: Some(from..=i64::MAX),
            after: from - 1,
            ..Divergence::default()
        }))
    }
}

impl LedgerWriter<'_> {
    pub(super) fn is_undone(&self, idx: i64) -> bool {
        self.divergence.entries.as_ref().is_some_and(|entries| entries.contains(&idx))
    }

    /// Whether a state at this index is one that the current history never had.
    pub(super) fn is_undone_state(&self, idx: i64) -> bool {
        self.is_undone(idx) || self.divergence.restore.is_some_and(|restore| idx < restore)
    }

    /// Moves aside what the ledger has after the backup that this log goes on from. `state` is the log's first state
    /// of the current history, at `idx`.
    pub(super) fn follow_rebuild(&mut self, state: &State, idx: i64) -> Sqlite<()> {
        if self.last < 0 {
            return Ok(());
        }
        let Some(restore) = self.divergence.restore.take() else { return self.follow_unseen_restore(state, idx) };
        let conn = &self.ledger.conn;
        let mut after = restore - 1;
        // A restore takes the index after the backup's, unless the new cluster has more entries than that.
        let written = state.table_indexes().values().map(|index| int(index.0)).max().filter(|_| idx == restore);
        let is_lost = "SELECT 1 FROM event JOIN entry USING (idx)
                        WHERE idx > ? AND idx < ? AND outcome = 'applied' AND log_type = 'LogCommand'";
        if let Some(written) = written.filter(|written| *written < after)
            && conn.has(is_lost, [written, restore])?
        {
            after = written;
        }
        let restored =
            self.evidence.as_ref().and_then(|evidence| dated(&*evidence.log, restore + 1..=restore + 1).pop());
        let sql = "SELECT 1 FROM source WHERE kind = 'restore' AND last_idx = ?1
                      AND coalesce((SELECT appended_at FROM entry WHERE idx = ?1 + 1) = ?2, 1)";
        if conn.has(sql, params![restore, restored.map(|entry| time_text(entry.time))])? {
            let sql = "SELECT min(first_idx) - 1 FROM source WHERE kind = 'restore' AND last_idx = ?";
            self.divergence.after = conn.value(sql, [restore])?.unwrap_or(after);
            return Ok(());
        }
        self.divergence.after = after;
        self.undo_entries(after + 1, self.last, UndoneReason::Restore)?;
        sources::add_restore(&self.ledger.conn, after + 1, restore)
    }

    /// The same for a log that no longer shows the restore. Its entries, and the jobs in its first state, have indexes
    /// at which the ledger has older entries.
    fn follow_unseen_restore(&mut self, state: &State, idx: i64) -> Sqlite<()> {
        let conn = &self.ledger.conn;
        let newest = kept(conn, "idx <= ? ORDER BY idx DESC", i64::MAX)?;
        let (Some(newest), Some(evidence), Some(bodies)) = (newest, &self.evidence, self.bodies) else { return Ok(()) };
        let Some((first, _)) = evidence.log.bounds() else { return Ok(()) };
        let start = dated(&*evidence.log, int(first.0)..=int(first.0)).pop();
        let Some(start) = start.filter(|start| start.time > newest.time && idx + 1 >= start.idx) else { return Ok(()) };
        let mut reused = Some(start.idx).filter(|first| *first <= newest.idx);
        let made = "SELECT 1 FROM job_row WHERE idx = ? AND namespace = ? AND job = ?";
        let oldest = conn.value::<i64>("SELECT min(idx) FROM entry", [])?.unwrap_or_default();
        for job in state.jobs() {
            let at = int(job.job_modify_index.0);
            if (oldest..=reused.unwrap_or(newest.idx)).contains(&at)
                && !conn.has(made, params![at, job.key.namespace, job.key.id])?
            {
                let submitted = StateRow::Job(job.clone()).build(bodies).map_or(0, |row| row.int("SubmitTime"));
                reused = if i128::from(submitted) > newest.time.as_nanosecond() { Some(at) } else { reused };
            }
        }
        let is_rebuilt = start.term < newest.term || (start.term == newest.term && reused.is_some());
        let reason = if is_rebuilt { UndoneReason::Restore } else { UndoneReason::Replaced };
        reused.map_or(Ok(()), |first| self.undo_entries(first, self.last, reason))
    }

    /// Moves entries out of the current history.
    pub(super) fn undo_entries(&mut self, first: i64, last: i64, reason: UndoneReason) -> Sqlite<()> {
        let conn = &self.ledger.conn;
        if first > last {
            return Ok(());
        }
        conn.run("UPDATE undone SET after_idx = ?1 - 1 WHERE after_idx BETWEEN ?1 AND ?2", [first, last])?;
        let id = add_run(conn, first - 1, reason)?;
        for table in ["entry", "event", "spec", "problem"] {
            let sql = format!("INSERT INTO undone_{table} SELECT ?, * FROM {table} WHERE idx BETWEEN ? AND ?");
            conn.execute(&sql, [id, first, last])?;
        }
        self.remove_entries(first, last)?;
        self.undone = Some(UndoneEntries { first: index(first), last: index(last), reason });
        Ok(())
    }

    /// Saves an entry of this log that is not part of the current history. Its acts follow, unless a copy had it before.
    pub(super) fn write_undone_entry(&mut self, row: &EntryRow, outcome: &str) -> Sqlite<()> {
        let conn = &self.ledger.conn;
        let known = "SELECT undone FROM undone_entry WHERE idx = ? AND hash = ? AND appended_at IS ?";
        if let Some(id) = conn.value(known, params![row.idx, row.hash, row.appended_at.map(time_text)])? {
            self.divergence.id = Some(id);
            return Ok(());
        }
        let id = self.divergence.id.map_or_else(|| add_run(conn, self.divergence.after, UndoneReason::Restore), Ok)?;
        self.divergence.id = Some(id);
        self.insert_entry_into(Some(id), row, outcome, None).map(drop)
    }

    pub(super) fn write_undone_acts<'a>(&self, idx: i64, mut acts: impl Iterator<Item = &'a Act>) -> Sqlite<()> {
        let (conn, Some(id)) = (&self.ledger.conn, self.divergence.id) else { return Ok(()) };
        let is_new = "SELECT 1 FROM undone_entry WHERE undone = ?1 AND idx = ?2
                         AND NOT EXISTS (SELECT 1 FROM undone_event WHERE undone = ?1 AND idx = ?2)";
        if conn.has(is_new, [id, idx])? {
            acts.try_for_each(|act| act_row::insert(conn, ActTable::Undone(id), act).map(drop))?;
        }
        Ok(())
    }
}

fn add_run(conn: &Connection, after: i64, reason: UndoneReason) -> Sqlite<i64> {
    let reason = if reason == UndoneReason::Restore { "restore" } else { "replaced" };
    insert!(conn, "INSERT INTO undone", { after_idx: after, reason: reason })?;
    Ok(conn.last_insert_rowid())
}
