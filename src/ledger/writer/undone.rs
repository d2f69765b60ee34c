//! Keeps both histories of a cluster that went back to an earlier state and used its indexes again.
//!
//! A cluster that is rebuilt from a backup has the old one's ID, and terms that say nothing about the old ones. Only
//! the times show which history is the current one.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use rusqlite::{Connection, Result as Sqlite, params};

use super::entries::EntryRow;
use super::removal::{self, UndoneReason, insert_undone};
use super::run::{NEVER, Run};
use super::sources;
use crate::cluster::acts::Act;
use crate::evidence::Log;
use crate::fsm::state::State;
use crate::ledger::act_row::{self, ActTable};
use crate::ledger::sql::{CachedQueries, index, indexes, stored, time_at, time_text};
use crate::replay::Replay;
use crate::rows::StateRow;
use crate::types::{Index, Term};

/// Writes the entries of a log that are not part of the current history: those of the new cluster before its restore,
/// or those of the old cluster after its backup.
#[derive(Default)]
pub(super) struct RebuildWriter {
    /// The log goes on from a restore at this index, and the ledger has yet to follow it.
    restore: Option<Index>,
    /// The ID of the row of `undone` for those entries.
    id: Option<i64>,
    /// The undone entries follow this index of the current history.
    after: Index,
}

#[derive(Clone, Copy, PartialEq)]
struct Dated {
    idx: Index,
    term: Term,
    time: Timestamp,
}

/// The entries of a log that have a time. A log that cannot be read has fewer, and the replay reports the error.
fn dated(log: &dyn Log, entries: RangeInclusive<Index>) -> Vec<Dated> {
    let mut found = Vec::new();
    let _ = log.entries(entries, &mut |record| {
        found.extend(record.appended_at.map(|time| Dated { idx: record.index, term: record.term, time }));
    });
    found
}

/// The ledger's first entry with a time that meets an SQL condition and order.
fn kept(conn: &Connection, clause: &str, idx: Index) -> Sqlite<Option<Dated>> {
    let sql = format!("SELECT idx, term, appended_at FROM entry WHERE appended_at NOT NULL AND {clause} LIMIT 1");
    let rows = conn.rows(&sql, indexes([idx]), |row| {
        let idx = index(row.get(0)?);
        let term = Term(row.get::<_, i64>(1)?.unsigned_abs());
        Ok(time_at(row, 2)?.map(|time| Dated { idx, term, time }))
    })?;
    Ok(rows.into_iter().next().flatten())
}

fn kept_from(conn: &Connection, idx: Index) -> Sqlite<Option<Dated>> {
    kept(conn, "idx >= ? ORDER BY idx", idx)
}

impl RebuildWriter {
    /// Compares a log with the ledger before the replay, and gives the run its undone entries.
    pub fn find(run: &mut Run<'_>, replay: &Replay) -> Sqlite<Self> {
        let conn = &run.ledger.conn;
        let evidence = &replay.evidence;
        let log = &*replay.evidence.log;
        let newest = kept(conn, "idx <= ? ORDER BY idx DESC", NEVER)?;
        let Some(((first, last), newest)) = log.bounds().zip(newest) else {
            return Ok(RebuildWriter::default());
        };
        let gaps = replay.holdings.holes.iter().map(|hole| hole.last);
        let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info().index);
        let mut restores: Vec<Index> = gaps.chain(snapshots).chain([first.prev()]).collect();
        restores.sort();
        restores.dedup();
        for restore in restores.into_iter().filter(|idx| evidence.restored_at(*idx)) {
            let before = dated(log, first..=restore);
            // In one history, time does not run backwards from an entry to the same or a later one.
            let is_foreign = |entry: Option<&Dated>| match entry {
                Some(entry) => Ok(kept_from(conn, entry.idx)?.is_some_and(|kept| kept.time < entry.time)),
                None => Ok::<_, rusqlite::Error>(false),
            };
            let restored = dated(log, restore.next()..=restore.next()).pop();
            let is_later = restored.is_some_and(|restored| newest.time < restored.time);
            // A test cluster can restore the backup of one that goes on running.
            let is_successor = is_later || (restored.is_some() && kept_from(conn, restore.next())? == restored);
            let is_new_cluster = is_successor && is_foreign(before.first())? && is_foreign(before.last())?;
            let is_behind = is_later && restore <= newest.idx;
            if is_new_cluster || (is_behind && before.is_empty()) {
                run.ranges.undone = before.last().map(|last| first.min(Index(1))..=last.idx);
                return Ok(RebuildWriter { restore: Some(restore), id: None, after: restore.prev() });
            }
        }
        // Otherwise this can be a copy of the old cluster's log, which ends before the ledger's entry at that index.
        let Some((end, later)) = dated(log, last..=last).pop().zip(kept_from(conn, last)?.or(Some(newest))) else {
            return Ok(RebuildWriter::default());
        };
        let sql = "SELECT min(first_idx) FROM source WHERE kind = 'restore' AND first_idx <= ?1
                      AND (SELECT appended_at FROM entry WHERE idx > last_idx ORDER BY idx LIMIT 1) > ?2";
        let restored = conn.find_index(sql, params![stored(last), time_text(end.time)])?;
        let undone =
            "SELECT after_idx + 1 FROM undone JOIN undone_entry ON undone = id WHERE idx = ? AND appended_at = ?";
        let start = dated(log, first..=first).pop().unwrap_or(end);
        let mut from = restored.or(conn.find_index(undone, params![stored(end.idx), time_text(end.time)])?);
        // By raft's rules this log would win, or be refused.
        if from.is_none() && end.time < later.time && later.idx <= end.idx && later.term <= end.term {
            let common = |entry: &Dated| kept_from(conn, entry.idx).is_ok_and(|kept| kept == Some(*entry));
            let own = dated(log, start.idx..=later.idx);
            // After a common entry, it is a server that went back to an older log store.
            from = (!own.iter().any(common) && !own.is_empty()).then_some(start.idx);
        }
        run.ranges.undone = from.map(|from| from..=NEVER);
        Ok(RebuildWriter { after: from.unwrap_or_default().prev(), ..RebuildWriter::default() })
    }

    pub fn awaits_restore(&self) -> bool {
        self.restore.is_some()
    }

    /// Returns true if the current history never had the log's state at this index.
    pub fn is_undone_state(&self, run: &Run<'_>, at: Index) -> bool {
        run.ranges.is_undone(at) || self.restore.is_some_and(|restore| at < restore)
    }

    /// Moves aside what the ledger has after the backup that this log goes on from. `state` is the log's first state
    /// of the current history.
    pub fn follow(&mut self, run: &mut Run<'_>, state: &State) -> Sqlite<()> {
        if run.ranges.ledger_last.is_none() {
            return Ok(());
        }
        let Some(restore) = self.restore.take() else { return Self::follow_unseen_restore(run, state) };
        let conn = run.conn();
        let mut after = restore.prev();
        // A restore takes the index after the backup's, unless the new cluster has more entries than that.
        let written = state.table_indexes().values().copied().max();
        let is_lost = "SELECT 1 FROM event JOIN entry USING (idx)
                        WHERE idx > ? AND idx < ? AND outcome = 'applied' AND log_type = 'LogCommand'";
        if run.ranges.base == restore
            && let Some(written) = written.filter(|written| *written < after)
            && conn.has(is_lost, indexes([written, restore]))?
        {
            after = written;
        }
        let restored = run
            .copy
            .evidence
            .as_ref()
            .and_then(|evidence| dated(&*evidence.log, restore.next()..=restore.next()).pop());
        let sql = "SELECT 1 FROM source WHERE kind = 'restore' AND last_idx = ?1
                      AND coalesce((SELECT appended_at FROM entry WHERE idx = ?1 + 1) = ?2, 1)";
        if conn.has(sql, params![stored(restore), restored.map(|entry| time_text(entry.time))])? {
            let sql = "SELECT min(first_idx) - 1 FROM source WHERE kind = 'restore' AND last_idx = ?";
            self.after = conn.find_index(sql, indexes([restore]))?.unwrap_or(after);
            return Ok(());
        }
        self.after = after;
        removal::undo(run, after.next(), None, UndoneReason::Restore)?;
        sources::add_restore(run.conn(), after.next(), restore)
    }

    /// Follows a restore that the log no longer shows. Its entries, and the jobs in its first state, have indexes
    /// at which the ledger has older entries.
    fn follow_unseen_restore(run: &mut Run<'_>, state: &State) -> Sqlite<()> {
        let conn = run.conn();
        let newest = kept(conn, "idx <= ? ORDER BY idx DESC", NEVER)?;
        let (Some(newest), Some(evidence), Some(bodies)) = (newest, &run.copy.evidence, run.copy.bodies) else {
            return Ok(());
        };
        let Some((first, _)) = evidence.log.bounds() else { return Ok(()) };
        let start = dated(&*evidence.log, first..=first).pop();
        let Some(start) = start.filter(|start| start.time > newest.time && run.ranges.base.next() >= start.idx) else {
            return Ok(());
        };
        let mut reused = Some(start.idx).filter(|first| *first <= newest.idx);
        let made = "SELECT 1 FROM job_row WHERE idx = ? AND namespace = ? AND job = ?";
        let oldest = conn.find_index("SELECT min(idx) FROM entry", [])?.unwrap_or_default();
        for job in state.jobs() {
            let at = job.job_modify_index;
            if (oldest..=reused.unwrap_or(newest.idx)).contains(&at)
                && !conn.has(made, params![stored(at), job.key.namespace, job.key.id])?
            {
                let submitted = StateRow::Job(job.clone()).build(bodies).map_or(0, |row| row.int("SubmitTime"));
                reused = if i128::from(submitted) > newest.time.as_nanosecond() { Some(at) } else { reused };
            }
        }
        let is_rebuilt = start.term < newest.term || (start.term == newest.term && reused.is_some());
        let reason = if is_rebuilt { UndoneReason::Restore } else { UndoneReason::Replaced };
        reused.map_or(Ok(()), |first| removal::undo(run, first, None, reason))
    }

    /// Saves an entry of this log that is not part of the current history. Its acts follow, unless a copy had it before.
    pub fn write_entry(&mut self, run: &Run<'_>, row: &EntryRow, outcome: &str) -> Sqlite<()> {
        let conn = run.conn();
        let known = "SELECT undone FROM undone_entry WHERE idx = ? AND hash = ? AND appended_at IS ?";
        if let Some(id) = conn.value(known, params![stored(row.index), row.hash, row.appended_at.map(time_text)])? {
            self.id = Some(id);
            return Ok(());
        }
        let id = self.id.map_or_else(|| insert_undone(conn, self.after, UndoneReason::Restore), Ok)?;
        self.id = Some(id);
        row.insert_into(run, Some(id), outcome, None)
    }

    pub fn write_acts<'a>(&self, conn: &Connection, at: Index, mut acts: impl Iterator<Item = &'a Act>) -> Sqlite<()> {
        let Some(id) = self.id else { return Ok(()) };
        let is_new = "SELECT 1 FROM undone_entry WHERE undone = ?1 AND idx = ?2
                         AND NOT EXISTS (SELECT 1 FROM undone_event WHERE undone = ?1 AND idx = ?2)";
        if conn.has(is_new, [id, stored(at)])? {
            acts.try_for_each(|act| act_row::insert(conn, ActTable::Undone(id), act).map(drop))?;
        }
        Ok(())
    }
}
