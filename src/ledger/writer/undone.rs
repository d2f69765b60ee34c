//! Keeps both histories of a cluster that went back to an earlier state and used its indexes again.
//!
//! A cluster that is rebuilt from a backup has the old one's ID, and terms that say nothing about the old ones. Only
//! the times show which history is the current one.
//! The entries of the other one are *undone*.
//!
//! A log can meet such a rebuild in three ways:
//!
//! - It is the new cluster's, and has the restore. The ledger's entries after the backup are undone, and so are the
//!   log's own entries before the restore.
//! - It is the new cluster's, and has already lost the restore. The ledger's entries are undone from the first index
//!   that the log has certainly used again.
//! - It is the old cluster's, and the ledger has already followed the new one. Its entries after the backup are undone.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::entries::LogEntry;
use super::removal;
use super::run::Run;
use crate::cluster::acts::Act;
use crate::evidence::Log;
use crate::fsm::state::State;
use crate::ledger::store::times::AppendedEntry;
use crate::ledger::store::undone::UndoneReason;
use crate::ledger::store::{self, NEVER};
use crate::replay::Replay;
use crate::rows::StateRow;
use crate::types::Index;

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

impl RebuildWriter {
    /// Compares a log with the ledger before the replay, and gives the run its undone entries.
    pub fn find(run: &mut Run<'_>, replay: &Replay) -> Sqlite<Self> {
        let log = &*replay.evidence.log;
        let Some(((first, last), newest)) = log.bounds().zip(store::times::last_appended(run.conn())?) else {
            return Ok(RebuildWriter::default());
        };
        for restore in restores_in(replay, first) {
            let before = appended_entries(log, first..=restore);
            if is_rebuilt_at(run.conn(), log, restore, &before, newest)? {
                run.ranges.undone = before.last().map(|last| first.min(Index(1))..=last.index);
                return Ok(RebuildWriter { restore: Some(restore), id: None, after: restore.prev() });
            }
        }
        let first_undone = first_undone_of_old_cluster(run.conn(), log, first..=last, newest)?;
        run.ranges.undone = first_undone.map(|first| first..=NEVER);
        Ok(RebuildWriter { after: first_undone.unwrap_or_default().prev(), ..RebuildWriter::default() })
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
        let Some(restore) = self.restore.take() else { return follow_unseen_restore(run, state) };
        let conn = run.conn();
        let first_entry =
            run.copy.evidence.as_ref().and_then(|evidence| appended_entry(&*evidence.log, restore.next()));
        let end_of_backup = end_of_backup(run, state, restore)?;
        if store::source::has_restore(conn, restore, first_entry.map(|entry| entry.time))? {
            // An earlier run has followed the same restore.
            self.after = store::source::first_skipped_by(conn, restore)?.map_or(end_of_backup, Index::prev);
            return Ok(());
        }
        self.after = end_of_backup;
        removal::undo(run, end_of_backup.next(), None, UndoneReason::Restore)?;
        store::source::add_restore(run.conn(), end_of_backup.next(), restore)
    }

    /// Saves an entry of this log that is not part of the current history. Its acts follow, unless a copy had it
    /// before.
    pub fn write_entry(&mut self, run: &Run<'_>, entry: &LogEntry, outcome: &str) -> Sqlite<()> {
        let conn = run.conn();
        let row = entry.to_row(&run.copy.types, outcome, None);
        if let Some(id) = store::undone::range_with(conn, &row)? {
            self.id = Some(id);
            return Ok(());
        }
        let id = match self.id {
            Some(id) => id,
            None => store::undone::insert(conn, self.after, UndoneReason::Restore)?,
        };
        self.id = Some(id);
        store::entry::insert_undone(conn, id, &row)
    }

    /// Saves the acts of an undone entry, unless the ledger has them from another copy.
    pub fn write_acts<'a>(&self, conn: &Connection, at: Index, acts: impl Iterator<Item = &'a Act>) -> Sqlite<()> {
        let Some(id) = self.id else { return Ok(()) };
        if store::undone::lacks_acts_of(conn, id, at)? {
            for act in acts {
                store::event::insert_undone(conn, id, act)?;
            }
        }
        Ok(())
    }
}

/// Returns the indexes of a log's restores in order. Each lies at a hole, at a snapshot, or before the `first` entry.
fn restores_in(replay: &Replay, first: Index) -> Vec<Index> {
    let holes = replay.holdings.holes.iter().map(|hole| hole.last);
    let snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info().index);
    let candidates: BTreeSet<Index> = holes.chain(snapshots).chain([first.prev()]).collect();
    candidates.into_iter().filter(|index| replay.evidence.restored_at(*index)).collect()
}

/// Returns true if a new cluster took the place of the ledger's with this restore. `before` has the log's entries
/// before the restore, and `newest` is the ledger's last entry with a time.
fn is_rebuilt_at(
    conn: &Connection,
    log: &dyn Log,
    restore: Index,
    before: &[AppendedEntry],
    newest: AppendedEntry,
) -> Sqlite<bool> {
    let Some(restored) = appended_entry(log, restore.next()) else { return Ok(false) };
    let is_later = newest.time < restored.time;
    let Some((first, last)) = before.first().zip(before.last()) else {
        // Without earlier entries, only a restore behind the ledger's end shows a rebuild.
        return Ok(is_later && restore <= newest.index);
    };
    // A test cluster can restore the backup of one that goes on running. A successor begins after the old cluster has
    // ended, or is the one that the ledger has followed already.
    let is_successor = is_later || store::times::first_appended_from(conn, restore.next())? == Some(restored);
    Ok(is_successor && is_of_other_history(conn, first)? && is_of_other_history(conn, last)?)
}

/// In one history, time does not run backwards from an entry to the same or a later one.
fn is_of_other_history(conn: &Connection, entry: &AppendedEntry) -> Sqlite<bool> {
    Ok(store::times::first_appended_from(conn, entry.index)?.is_some_and(|kept| kept.time < entry.time))
}

/// If the log with these `entries` is a copy of the old cluster's, this returns its first undone index. Such a log ends
/// earlier than the ledger's entry at the same index. `newest` is the ledger's last entry with a time.
fn first_undone_of_old_cluster(
    conn: &Connection,
    log: &dyn Log,
    entries: RangeInclusive<Index>,
    newest: AppendedEntry,
) -> Sqlite<Option<Index>> {
    let Some(end) = appended_entry(log, *entries.end()) else { return Ok(None) };
    if let Some(first) = store::source::first_skipped_after(conn, end.time, end.index)? {
        return Ok(Some(first));
    }
    if let Some(first) = store::undone::start_of_range_with(conn, end)? {
        return Ok(Some(first));
    }
    // The ledger has not seen the restore. By raft's rules this older log would win, or be refused.
    let kept = store::times::first_appended_from(conn, end.index)?.unwrap_or(newest);
    let would_overwrite_newer = end.time < kept.time && kept.index <= end.index && kept.term <= end.term;
    if !would_overwrite_newer {
        return Ok(None);
    }
    let start = appended_entry(log, *entries.start()).unwrap_or(end);
    let overlap = appended_entries(log, start.index..=kept.index);
    // After a common entry, the log is that of a server that went back to an older log store.
    let is_common = |entry: &AppendedEntry| {
        store::times::first_appended_from(conn, entry.index).is_ok_and(|kept| kept == Some(*entry))
    };
    Ok((!overlap.is_empty() && !overlap.iter().any(is_common)).then_some(start.index))
}

/// Returns the last index that the backup has. A restore takes the index after that, unless the new cluster already had
/// more entries. Then the ledger has acts between the backup's last write and the restore.
fn end_of_backup(run: &Run<'_>, state: &State, restore: Index) -> Sqlite<Index> {
    if run.ranges.base == restore
        && let Some(last_write) = state.table_indexes().values().copied().max()
        && last_write < restore.prev()
        && store::event::has_applied_between(run.conn(), last_write, restore)?
    {
        return Ok(last_write);
    }
    Ok(restore.prev())
}

/// Follows a restore that the log no longer shows. The log then begins later than the ledger ends. Yet its entries, or
/// the jobs in its first state, have indexes at which the ledger has older entries.
fn follow_unseen_restore(run: &mut Run<'_>, state: &State) -> Sqlite<()> {
    let conn = run.conn();
    let newest = store::times::last_appended(conn)?;
    let (Some(newest), Some(evidence), Some(bodies)) = (newest, &run.copy.evidence, run.copy.bodies) else {
        return Ok(());
    };
    let Some(start) = evidence.log.bounds().and_then(|(first, _)| appended_entry(&*evidence.log, first)) else {
        return Ok(());
    };
    if start.time <= newest.time || run.ranges.base.next() < start.index {
        return Ok(());
    }
    let mut first_reused = (start.index <= newest.index).then_some(start.index);
    let oldest = store::entry::first_index(conn)?.unwrap_or_default();
    for job in state.jobs() {
        let at = job.job_modify_index;
        if (oldest..=first_reused.unwrap_or(newest.index)).contains(&at)
            && !store::job_row::has_row(conn, at, &job.key)?
        {
            let submitted = StateRow::Job(job.clone()).build(bodies).map_or(0, |row| row.int("SubmitTime"));
            if i128::from(submitted) > newest.time.as_nanosecond() {
                first_reused = Some(at);
            }
        }
    }
    let Some(first) = first_reused else { return Ok(()) };
    // A cluster that goes on has a later term, so any other is that of a new cluster.
    let reason = if start.term <= newest.term { UndoneReason::Restore } else { UndoneReason::Replaced };
    removal::undo(run, first, None, reason)
}

/// Returns the entries of a log that have the leader's time. A log that cannot be read has fewer, and the replay
/// reports the error.
fn appended_entries(log: &dyn Log, indexes: RangeInclusive<Index>) -> Vec<AppendedEntry> {
    let mut entries = Vec::new();
    let _ = log.entries(indexes, &mut |record| {
        if let Some(time) = record.appended_at {
            entries.push(AppendedEntry { index: record.index, term: record.term, time });
        }
    });
    entries
}

fn appended_entry(log: &dyn Log, index: Index) -> Option<AppendedEntry> {
    appended_entries(log, index..=index).pop()
}
