//! Reads and writes the rows of stretches in the tables `event` and `event_revision`.

use std::collections::BTreeMap;

use rusqlite::{Result as Sqlite, params};

use super::stretch::KnownStretch;
use crate::ledger::act_row::{self, ActRow, ActTable};
use crate::ledger::sql::{CachedQueries, stored};
use crate::ledger::writer::events::insert_act;
use crate::ledger::writer::run::Run;
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevision;
use crate::types::Index;

pub(super) struct StretchRow {
    id: i64,
    pub stretch: KnownStretch,
}

/// A row that the ledger is to have after the commit.
pub(super) struct DueRow {
    pub stretch: KnownStretch,
    /// True if a later commit of this run can change the row.
    pub can_change: bool,
    /// The stored row that has the same act, if there is one.
    existing: Option<StretchRow>,
}

/// Reads the stretches that reach past the run's base, and the earlier restarts that had not ended for good by then.
/// With `begun_by`, it skips those that begin after that entry.
pub(super) fn read(run: &Run<'_>, begun_by: Option<Index>) -> Sqlite<Vec<StretchRow>> {
    if run.ranges.ledger_last.is_none() {
        return Ok(Vec::new());
    }
    let columns = act_row::COLUMNS;
    let sql = format!(
        "SELECT {columns}, lasts FROM event WHERE until_idx > ?1 AND (?2 IS NULL OR idx <= ?2)
          UNION ALL
         SELECT {columns}, lasts FROM event WHERE verb = 'restarted' AND +until_idx <= ?1
            AND (known_idx > ?1 OR coalesce(facts ->> '$.details.status', '') NOT IN ('complete', 'cancelled'))"
    );
    let rows = run.conn().rows(&sql, params![stored(run.ranges.base), begun_by.map(stored)], |row| {
        let ActRow { id: Some(id), act, until: Some(until), known } = act_row::read(row)? else { return Ok(None) };
        let lasts = row.get::<_, Option<bool>>("lasts")? == Some(true);
        let summary = StretchAct { act, last: until.prev() };
        Ok(Some(StretchRow { id, stretch: KnownStretch { summary, known, lasts } }))
    })?;
    Ok(rows.into_iter().flatten().collect())
}

/// Gives each old row to a due row with the same act, and deletes the others. If a deleted row was the start of one of
/// the `parts`, its facts stay as a revision. The run's own stretches get their revisions from the history.
pub(super) fn reuse_or_remove(
    run: &Run<'_>,
    old: Vec<StretchRow>,
    due: &mut [DueRow],
    parts: &[KnownStretch],
) -> Sqlite<()> {
    for row in assign_existing(old, due) {
        row.delete(run)?;
        let first = row.stretch.first();
        if parts.iter().any(|part| part.first() == first)
            && let Some(successor) = due.iter().find(|due| due.stretch.first() == first)
        {
            keep_as_revision(run, row.stretch, &successor.stretch)?;
        }
    }
    Ok(())
}

/// Returns the old rows that no due row has taken.
fn assign_existing(old: Vec<StretchRow>, due: &mut [DueRow]) -> Vec<StretchRow> {
    let mut by_first: BTreeMap<Index, Vec<&mut DueRow>> = BTreeMap::new();
    for row in due {
        by_first.entry(row.stretch.first()).or_default().push(row);
    }
    let mut left = Vec::new();
    for row in old {
        let mut candidates = by_first.get_mut(&row.stretch.first()).into_iter().flatten();
        match candidates.find(|due| due.existing.is_none() && due.stretch.summary.act == row.stretch.summary.act) {
            Some(due) => due.existing = Some(row),
            None => left.push(row),
        }
    }
    left
}

/// Keeps the facts of a replaced stretch until those of its successor were known, or until the job's next revision.
fn keep_as_revision(run: &Run<'_>, mut replaced: KnownStretch, successor: &KnownStretch) -> Sqlite<()> {
    let (Some(known), Some(successor_known)) = (replaced.known, successor.known) else { return Ok(()) };
    let job = replaced.job();
    let sql = "SELECT min(known_idx) FROM event_revision WHERE until_idx > ? AND +namespace = ? AND +job = ?";
    let next = run.conn().find_index(sql, params![stored(known), &*job.namespace, &*job.id])?;
    let superseded = next.map_or(successor_known, |next| next.min(successor_known));
    if known >= superseded {
        return Ok(());
    }
    // The revision then also stands for entries that its own replay has not seen.
    if successor.summary.restart().is_some_and(|restart| restart.least.is_none())
        && let Some(restart) = replaced.summary.restart_mut()
    {
        restart.mark_partial();
    }
    insert_revision(run, &SummaryRevision { act: replaced.summary.act, known, superseded })
}

pub(super) fn insert_revision(run: &Run<'_>, revision: &SummaryRevision) -> Sqlite<()> {
    let id = act_row::insert(run.conn(), ActTable::Revisions, &revision.act)?;
    let sql = "UPDATE event_revision SET known_idx = ?, until_idx = ? WHERE rowid = ?";
    run.conn().run(sql, [stored(revision.known), stored(revision.superseded), id]).map(drop)
}

impl StretchRow {
    fn delete(&self, run: &Run<'_>) -> Sqlite<()> {
        // Retention may have removed the row, and SQLite reuses IDs.
        let sql = "DELETE FROM event WHERE id = ? AND idx = ? AND until_idx NOT NULL";
        run.conn().run(sql, [self.id, stored(self.stretch.first())]).map(drop)
    }
}

impl DueRow {
    pub fn new(stretch: KnownStretch, can_change: bool) -> Self {
        DueRow { stretch, can_change, existing: None }
    }

    pub fn save(self, run: &Run<'_>) -> Sqlite<StretchRow> {
        let stretch = self.stretch;
        let id = match self.existing {
            Some(row) if row.stretch == stretch => return Ok(row),
            Some(row) => row.id,
            None => insert_act(run, &stretch.summary.act)?,
        };
        let sql = "UPDATE event SET until_idx = ? + 1, lasts = ?, known_idx = ? WHERE id = ? AND idx = ?";
        let values =
            params![stored(stretch.last()), stretch.lasts, stretch.known.map(stored), id, stored(stretch.first())];
        run.conn().run(sql, values)?;
        Ok(StretchRow { id, stretch })
    }
}
