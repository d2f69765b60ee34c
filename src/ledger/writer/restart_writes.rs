//! Completes a restart that no single copy of the log has whole.
//!
//! `nomad-restart` keeps the record of a restart in a variable, and labels each write of it with the restart's ID and
//! status. The ledger keeps those labels from all copies. A write has *won* if it changed the record.

use rusqlite::Result as Sqlite;

use super::run::Run;
use crate::cluster::acts::{RestartSummary, RunVerb};
use crate::ledger::store;
use crate::ledger::store::restart_write::RestartWriteRow;
use crate::query::restarts::RestartStatus;
use crate::query::restarts::labels::{deciding_write, is_still_valid};
use crate::query::restarts::runs::RunTracker;
use crate::types::Index;

/// Gives a restart the history that all its stored writes show. Returns the last of them, or `None` without labels.
/// If the restart's replay has missed a write, it may also have missed a batch.
pub(super) fn complete(run: &Run<'_>, restart: &mut RestartSummary) -> Sqlite<Option<Index>> {
    let conn = run.conn();
    let Some(first_seen) = restart.first_write() else { return Ok(None) };
    let writes = store::restart_write::of_same_restart(conn, first_seen)?;
    let (won, lost): (Vec<&RestartWriteRow>, Vec<_>) = writes.iter().partition(|write| write.has_won);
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

    let started = store::times::mark(conn, first.index)?;
    let written = store::times::mark(conn, last.index)?;
    let has_start = restart.changes.first().is_some_and(|change| change.verb == RunVerb::Started)
        || store::restart_write::begins_restart(conn, first.index)?;
    let mut tracker = RunTracker::default();
    restart.changes.clear();
    for write in &won {
        let Some(change) = tracker.change(&write.status, &write.sender, has_start) else { continue };
        // If writes are missing, another sender may have resumed the restart after a pause, and not taken it over.
        if change.verb != RunVerb::TakenOver || is_stored(&write.expected) {
            restart.changes.push(change);
        }
    }

    let age = store::times::mark(conn, run.ranges.last_known())?.since(written).unwrap_or_default();
    restart.status = is_still_valid(&last.status, age).then(|| last.status.to_string());
    restart.nanos = if last.status == RestartStatus::Running { None } else { written.since(started) };
    Ok(writes.last().map(|write| write.index))
}
