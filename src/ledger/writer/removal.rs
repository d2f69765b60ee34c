//! Takes entries out of the current history, because a new leader has overwritten them or a rebuild has undone them.
//! `store/tables.rs` says what that does to each table.

use std::ops::RangeInclusive;

use rusqlite::Result as Sqlite;

use super::run::Run;
use crate::ledger::store::undone::UndoneReason;
use crate::ledger::{LedgerGap, store};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan};

/// The entries that a run has removed since its last commit.
#[derive(Default)]
pub(super) struct RemovedEntries {
    /// The first and the last entry that a new leader has overwritten.
    pub overwritten: IndexSpan,
    /// The entries that the ledger now keeps as undone.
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
    store::undone::copy_entries(conn, first, last, reason)?;
    run.removed.undone = Some((LedgerGap { first_index: first, last_index: last, ..LedgerGap::default() }, reason));
    remove(run, first, last)
}

fn remove(run: &mut Run<'_>, first: Index, last: Index) -> Sqlite<()> {
    let conn = run.conn();
    store::tables::remove_entries(conn, first, last)?;
    if run.ranges.reaches_ledger_end(last) {
        // The rows that end reconstructed counts can lie just after the ledger's last entry.
        store::count_row::move_back(conn, last, first)?;
        run.ranges.ledger_last = Some(first.prev());
    }
    Ok(())
}
