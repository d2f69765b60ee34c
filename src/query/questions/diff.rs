//! What changed in the state between two moments or two backups, as JSON Patch (RFC 6902) on what `state --jq .` prints.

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
    /// `None` if a whole table comes or goes, which has no rows at that moment.
    #[serde(flatten)]
    row: Option<RowId>,
}

/// A change of a row at this place of its table, or a table that comes (`true`) or goes.
pub enum StateChange {
    Row(usize, ChangeLine),
    Table(TableName, bool),
}

impl From<StateChange> for PatchOperation {
    fn from(change: StateChange) -> Self {
        let empty = |is_there: bool| is_there.then(|| RawJson(b"[]".to_vec()));
        let (table, place, before, after, row) = match change {
            StateChange::Table(table, comes) => (table, String::new(), empty(!comes), empty(comes), None),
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
        PatchOperation { op, path: path + &place, after, before, row }
    }
}

/// The changes that, applied one after the other to the document of the first state, make that of the second. In each
/// table, rows are removed from the end, added from the front, then changed: so each place is right when its turn comes.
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

/// Like [`changes`], for the states of two pieces of evidence.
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
    let values = change.before.zip(change.after).map(<[&Row; 2]>::from);
    // A row has bytes, such as a payload, in Base64.
    let is_hidden = |text: &str| {
        holds_marker(text) || STANDARD.decode(text).is_ok_and(|bytes| holds_marker(&String::from_utf8_lossy(&bytes)))
    };
    !values.into_iter().flatten().filter_map(Row::as_text).any(is_hidden)
}

fn compare(
    from: DiffSide<'_>,
    to: DiffSide<'_>,
    may_differ: fn(&KeyedRow, &KeyedRow) -> bool,
    is_wanted: fn(&FieldChange<'_>) -> bool,
    redactor: &mut Redactor,
) -> Result<Vec<StateChange>, RowError> {
    let mut found = Vec::new();
    let mut row =
        |found: &mut Vec<_>, at, before: Option<&KeyedRow>, after: Option<&KeyedRow>| -> Result<(), RowError> {
            let Some((id, _)) = after.or(before) else { return Ok(()) };
            let [before, after] =
                [(before, from), (after, to)].map(|(row, side)| row.map(|(_, row)| row.build(side.bodies)).transpose());
            let lines = ChangeLine::of_fields(id, before?, after?, is_wanted, redactor);
            found.extend(lines.into_iter().map(|line| StateChange::Row(at, line)));
            Ok(())
        };
    let same = |rows: &[KeyedRow], (id, _): &KeyedRow| rows.binary_search_by(|(other, _)| other.cmp(id)).ok();
    for ((table, old), (_, new)) in from.tables.iter().zip(to.tables) {
        // Our own tables are not in the document while they have no rows.
        let is_optional = table.printed() != Printed::Always;
        for (at, gone) in old.iter().enumerate().rev().filter(|(_, row)| same(new, row).is_none()) {
            row(&mut found, at, Some(gone), None)?;
        }
        if is_optional && old.is_empty() && !new.is_empty() {
            found.push(StateChange::Table(*table, true));
        }
        for (at, made) in new.iter().enumerate().filter(|(_, row)| same(old, row).is_none()) {
            row(&mut found, at, None, Some(made))?;
        }
        if is_optional && new.is_empty() && !old.is_empty() {
            found.push(StateChange::Table(*table, false));
        }
        for (at, now) in new.iter().enumerate() {
            if let Some(then) = same(old, now).and_then(|at| old.get(at)).filter(|then| may_differ(then, now)) {
                row(&mut found, at, Some(then), Some(now))?;
            }
        }
    }
    Ok(found)
}
