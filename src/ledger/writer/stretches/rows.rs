//! Turns the stored rows of a job's *stretches*, which are its restarts and shortfalls, into those that are due.
//!
//! A row whose act is unchanged keeps its ID. If a row is replaced, its facts can stay as a *revision*, which says what
//! was known of the stretch at an earlier entry.

use std::collections::BTreeMap;

use rusqlite::Result as Sqlite;

use super::stretch::KnownStretch;
use crate::ledger::store;
use crate::ledger::store::event::ActRow;
use crate::ledger::store::event::stretches::StretchId;
use crate::ledger::writer::events::insert_act;
use crate::ledger::writer::run::Run;
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevision;
use crate::types::Index;

/// A stored row.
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
    let rows = store::event::stretches::unfinished_at(run.conn(), run.ranges.base, begun_by)?;
    Ok(rows.into_iter().filter_map(StretchRow::of).collect())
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
        store::event::stretches::delete(run.conn(), StretchId { id: row.id, first: row.stretch.first() })?;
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
    let next = store::event::stretches::next_revision(run.conn(), &replaced.job(), known)?;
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
    store::event::stretches::insert_revision(
        run.conn(),
        &SummaryRevision { act: replaced.summary.act, known, superseded },
    )
}

impl StretchRow {
    /// Returns `None` for the act of a single entry.
    fn of(ActRow { id, act, until, known, lasts }: ActRow) -> Option<Self> {
        let summary = StretchAct { act, last: until?.prev() };
        Some(StretchRow { id: id?, stretch: KnownStretch { summary, known, lasts } })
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
        let row = StretchId { id, first: stretch.first() };
        store::event::stretches::update(run.conn(), row, stretch.last(), stretch.known, stretch.lasts)?;
        Ok(StretchRow { id, stretch })
    }
}
