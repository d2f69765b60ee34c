//! Chooses the rows of the two states that `diff` compares.
//!
//! A row can begin or cease to match a filter. The JSON Patch then adds or removes it, because it leads from one filtered
//! state to the other. The table must not call that row created or deleted, so it compares the row in both states.

use raftscope::fsm::table::TableName;
use raftscope::query::questions::diff::{StateChange, TableRows};
use raftscope::render::Format;
use raftscope::replay::Replay;
use raftscope::rows::{self, KeyedRow, RowId};

use crate::cli::args::selection::Selection;
use crate::cli::commands::state::RowChoice;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// The rows of one state.
pub struct ComparedState {
    pub selected: Vec<TableRows>,
    /// Every row of the same tables. Only a filtered table needs them.
    unfiltered: Vec<Vec<KeyedRow>>,
}

impl ComparedState {
    pub fn new(
        replay: &Replay,
        tables: &[TableName],
        selection: &Selection,
        format: Format,
    ) -> Result<Self, CommandError> {
        let selected = RowChoice { rows: selection, replay, since: None }.choose(tables)?;
        let mut unfiltered = Vec::new();
        if format == Format::Table && !selection.filter.is_empty() {
            unfiltered.extend(tables.iter().map(|table| rows::all(*table, replay.state())));
        }
        Ok(ComparedState { selected, unfiltered })
    }

    /// Adds the rows that only the other state selects, and returns true if there are any.
    fn widen(&mut self, other: &ComparedState) -> bool {
        let mut has_grown = false;
        let selections = self.selected.iter_mut().zip(&other.selected);
        for (((_, selected), (_, selected_by_other)), mut rows) in selections.zip(self.unfiltered.drain(..)) {
            rows.retain(|(id, _)| contains(selected, id) || contains(selected_by_other, id));
            has_grown |= rows.len() > selected.len();
            *selected = rows;
        }
        has_grown
    }
}

/// Selects a row in both states if either one selects it. Returns true if the filter had matched some row in only one,
/// which is a difference between the filtered states.
pub fn align(before: &mut ComparedState, after: &mut ComparedState) -> bool {
    let has_entered = before.widen(after);
    let has_left = after.widen(before);
    has_entered || has_left
}

/// Decides whether the filtered states are equal, and explains a difference that the table cannot show.
pub fn are_equal(changes: &[StateChange], selects_other_rows: bool, reporter: &Reporter) -> bool {
    if changes.is_empty() && selects_other_rows {
        reporter.note("no selected row has changed, but the filter matches different rows in the two states");
    }
    changes.is_empty() && !selects_other_rows
}

fn contains(rows: &[KeyedRow], id: &RowId) -> bool {
    rows.binary_search_by(|(other, _)| other.cmp(id)).is_ok()
}
