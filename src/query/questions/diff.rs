//! Compares the states at two moments, or of two backups. The result is a JSON Patch (RFC 6902) for the document that
//! `state --jq .` prints.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;

use crate::entry::redact::{Redactor, holds_marker};
use crate::fsm::table::{Printed, TableName};
use crate::query::questions::changes::{ChangeLine, RawJson};
use crate::rows::delta::{FieldChange, push_key};
use crate::rows::{Bodies, KeyedRow, Row, RowError, RowId};

/// The wanted rows of a table, in Nomad's order.
pub type TableRows = (TableName, Vec<KeyedRow>);

/// One operation of a JSON Patch, with more keys than RFC 6902 asks for. Secrets are hidden.
#[derive(Clone, Debug, Serialize)]
pub struct PatchOperation {
    op: &'static str,
    /// The JSON pointer into the document of `state`.
    path: String,
    #[serde(rename = "value", skip_serializing_if = "Option::is_none")]
    after: Option<RawJson>,
    #[serde(rename = "was", skip_serializing_if = "Option::is_none")]
    before: Option<RawJson>,
    /// This is `None` if an empty table is added or removed.
    #[serde(flatten)]
    row: Option<RowId>,
}

/// One difference between two states.
pub enum StateChange {
    /// A change of the row at this position in its table.
    Row(usize, ChangeLine),
    /// A table that is added (`true`) or removed (`false`).
    Table(TableName, bool),
}

impl From<StateChange> for PatchOperation {
    fn from(change: StateChange) -> Self {
        let empty = |is_there: bool| is_there.then(|| RawJson(b"[]".to_vec()));
        let (table, pointer, before, after, row) = match change {
            StateChange::Table(table, is_added) => (table, String::new(), empty(!is_added), empty(is_added), None),
            StateChange::Row(at, ChangeLine { id, field, before, after, .. }) => {
                (id.table, format!("/{at}{field}"), before, after, Some(id))
            }
        };
        let op = match (&before, &after) {
            (None, _) => "add",
            (_, None) => "remove",
            _ => "replace",
        };
        let mut path = String::new();
        push_key(&mut path, table.name());
        PatchOperation { op, path: path + &pointer, after, before, row }
    }
}

/// Returns the changes that turn the document of the first state into that of the second, if applied in order. In each
/// table, rows are first removed from the end, then added from the front, and then changed. This keeps every position
/// valid when its change is applied.
pub fn changes(
    before: &[TableRows],
    after: &[TableRows],
    bodies: &dyn Bodies,
    redactor: &mut Redactor,
) -> Result<Vec<StateChange>, RowError> {
    let [before, after] = [before, after].map(|tables| DiffSide { tables, bodies });
    compare(before, after, |then, now| then != now, |_| true, redactor)
}

/// The rows of one state, and the evidence that they point into.
#[derive(Clone, Copy)]
pub struct DiffSide<'s> {
    pub tables: &'s [TableRows],
    pub bodies: &'s dyn Bodies,
}

/// Returns the changes as [`changes`] does, but for states that come from different evidence.
pub fn between(
    before: DiffSide<'_>,
    after: DiffSide<'_>,
    redactor: &mut Redactor,
) -> Result<Vec<StateChange>, RowError> {
    // Equal positions in different files say nothing about the content, so all other rows are built and compared.
    compare(before, after, |_, _| true, is_known, redactor)
}

/// A value that raftscope has hidden in a printed state is unknown, so it is not a change.
fn is_known(change: &FieldChange<'_>) -> bool {
    let (Some(before), Some(after)) = (change.before, change.after) else { return true };
    // A row has bytes, such as a payload, in Base64.
    let is_hidden = |text: &str| {
        holds_marker(text) || STANDARD.decode(text).is_ok_and(|bytes| holds_marker(&String::from_utf8_lossy(&bytes)))
    };
    ![before, after].into_iter().filter_map(Row::as_text).any(is_hidden)
}

fn compare(
    from: DiffSide<'_>,
    to: DiffSide<'_>,
    may_differ: fn(&KeyedRow, &KeyedRow) -> bool,
    is_wanted: fn(&FieldChange<'_>) -> bool,
    redactor: &mut Redactor,
) -> Result<Vec<StateChange>, RowError> {
    let mut changes = Vec::new();
    let mut add_row =
        |changes: &mut Vec<_>, at, before: Option<&KeyedRow>, after: Option<&KeyedRow>| -> Result<(), RowError> {
            let Some((id, _)) = after.or(before) else { return Ok(()) };
            let before = before.map(|(_, row)| row.build(from.bodies)).transpose();
            let after = after.map(|(_, row)| row.build(to.bodies)).transpose();
            let lines = ChangeLine::of_fields(id, before?, after?, is_wanted, redactor);
            changes.extend(lines.into_iter().map(|line| StateChange::Row(at, line)));
            Ok(())
        };
    for ((table, old), (_, new)) in from.tables.iter().zip(to.tables) {
        // raftscope's own tables are not in the document while they have no rows.
        let is_optional = table.printed() != Printed::Always;
        for (at, removed) in old.iter().enumerate().rev().filter(|(_, row)| counterpart(new, row).is_none()) {
            add_row(&mut changes, at, Some(removed), None)?;
        }
        if is_optional && old.is_empty() && !new.is_empty() {
            changes.push(StateChange::Table(*table, true));
        }
        for (at, added) in new.iter().enumerate().filter(|(_, row)| counterpart(old, row).is_none()) {
            add_row(&mut changes, at, None, Some(added))?;
        }
        if is_optional && new.is_empty() && !old.is_empty() {
            changes.push(StateChange::Table(*table, false));
        }
        for (at, new_row) in new.iter().enumerate() {
            if let Some(old_row) = counterpart(old, new_row)
                && may_differ(old_row, new_row)
            {
                add_row(&mut changes, at, Some(old_row), Some(new_row))?;
            }
        }
    }
    Ok(changes)
}

/// Finds the row with the same ID in a sorted table.
fn counterpart<'r>(rows: &'r [KeyedRow], (id, _): &KeyedRow) -> Option<&'r KeyedRow> {
    rows.get(rows.binary_search_by(|(other, _)| other.cmp(id)).ok()?)
}
