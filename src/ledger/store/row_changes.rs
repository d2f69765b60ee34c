//! Compares the faults or findings that a ledger has with those that it is to have, and writes only the differences.

use std::collections::HashMap;

use rusqlite::types::Value;
use rusqlite::{Connection, Result, params_from_iter};
use serde::Serialize;

use super::sql::{self, CachedQueries};
use crate::types::{Index, Term};

/// A row that can be compared and written as a list of values.
pub(crate) trait ComparableRow {
    const TABLE: &str;
    /// This lists all columns but `id`.
    const COLUMNS: &str;

    /// Returns `None` for a row that is not stored yet.
    fn id(&self) -> Option<i64>;

    /// Returns the column `idx`, in whose order new rows get their IDs.
    fn index(&self) -> Index;

    /// Returns the values of [`ComparableRow::COLUMNS`].
    fn values(&self) -> Vec<Value>;
}

/// The changes to one table. New rows are inserted last and in order, so that their IDs follow the log.
#[derive(Default)]
pub(crate) struct TableChanges {
    statements: Vec<RowChange>,
}

/// The changes are written in the order of these variants.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ChangeKind {
    Delete,
    Update,
    Insert { start: Index },
}

struct RowChange {
    kind: ChangeKind,
    values: Vec<Value>,
}

impl TableChanges {
    /// Notes how to turn the stored rows among `before` into `after`. Returns true if they differ.
    pub fn add<R: ComparableRow>(&mut self, before: &[R], after: &[R]) -> bool {
        let earlier_changes = self.statements.len();
        let mut unmatched: HashMap<i64, &R> = before.iter().filter_map(|row| Some((row.id()?, row))).collect();
        for row in after {
            let mut values = row.values();
            match row.id() {
                Some(id) if unmatched.remove(&id).is_some_and(|old| old.values() == values) => {}
                Some(id) => {
                    values.push(id.into());
                    self.statements.push(RowChange { kind: ChangeKind::Update, values });
                }
                None => self.statements.push(RowChange { kind: ChangeKind::Insert { start: row.index() }, values }),
            }
        }
        for id in unmatched.into_keys() {
            self.statements.push(RowChange { kind: ChangeKind::Delete, values: vec![id.into()] });
        }
        self.statements.len() > earlier_changes
    }

    pub fn write<R: ComparableRow>(mut self, conn: &Connection) -> Result<()> {
        let table = R::TABLE;
        let columns = R::COLUMNS;
        let values = columns.split(',').map(|_| "?").collect::<Vec<_>>().join(", ");
        let delete = format!("DELETE FROM {table} WHERE id = ?");
        let update = format!("UPDATE {table} SET ({columns}) = ({values}) WHERE id = ?");
        let insert = format!("INSERT INTO {table} ({columns}) VALUES ({values})");
        self.statements.sort_by(|a, b| a.kind.cmp(&b.kind));
        for change in self.statements {
            let sql = match change.kind {
                ChangeKind::Delete => &delete,
                ChangeKind::Update => &update,
                ChangeKind::Insert { .. } => &insert,
            };
            conn.run(sql, params_from_iter(change.values))?;
        }
        Ok(())
    }
}

pub(super) fn text_value(text: &str) -> Value {
    Value::Text(text.to_owned())
}

pub(super) fn index_value(index: Index) -> Value {
    Value::Integer(sql::signed(index.0))
}

pub(super) fn term_value(term: Term) -> Value {
    Value::Integer(sql::signed(term.0))
}

pub(super) fn json_text(value: &(impl Serialize + ?Sized)) -> String {
    // Texts and numbers always become JSON.
    serde_json::to_string(value).unwrap_or_default()
}

/// Returns the name that a variant has in JSON.
pub(super) fn variant_name(variant: &impl Serialize) -> String {
    json_text(variant).trim_matches('"').to_owned()
}
