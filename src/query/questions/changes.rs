//! Describes the changes of rows field by field, as text and as JSON.

use serde::ser::Error;
use serde::{Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::entry::redact::Redactor;
use crate::fsm::table::TableName;
use crate::rows::delta::{FieldChange, changes};
use crate::rows::{Row, RowId};

/// A value that is already serialized as JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawJson(pub Vec<u8>);

impl Serialize for RawJson {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::from_slice::<&RawValue>(&self.0).map_err(S::Error::custom)?.serialize(serializer)
    }
}

/// A row, or one field of it, before and after. Secrets are hidden.
#[derive(Clone, Debug, Serialize)]
pub struct ChangeLine {
    #[serde(flatten)]
    pub id: RowId,
    /// `created`, `changed` or `deleted`.
    pub change: &'static str,
    /// A JSON pointer into the row. It is empty if the whole row was created or deleted.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub field: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<RawJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<RawJson>,
}

impl ChangeLine {
    /// Returns one line for a row that was created or deleted, and otherwise one line for each changed field.
    pub fn of(id: &RowId, before: Option<Row>, after: Option<Row>, redactor: &mut Redactor) -> Vec<Self> {
        ChangeLine::of_fields(id, before, after, |_| true, redactor)
    }

    /// Returns the lines of [`ChangeLine::of`], but only for the fields that `is_wanted` accepts.
    pub(crate) fn of_fields(
        id: &RowId,
        before: Option<Row>,
        after: Option<Row>,
        is_wanted: fn(&FieldChange<'_>) -> bool,
        redactor: &mut Redactor,
    ) -> Vec<Self> {
        let secrecy = id.table.secrecy();
        let both_rows = before.iter().zip(&after).flat_map(|(before, after)| [before, after]);
        redactor.enter_record(Row::secrets_of(both_rows, secrecy));
        let line = |change, field| ChangeLine { id: id.clone(), change, field, before: None, after: None };
        let mut json = |row: &Row, secrecy| {
            let mut json = Vec::new();
            row.write(secrecy, redactor, &mut json);
            Some(RawJson(json))
        };
        let lines = match (before, after) {
            (None, None) => Vec::new(),
            (None, Some(row)) => vec![ChangeLine { after: json(&row, secrecy), ..line("created", String::new()) }],
            (Some(row), None) => vec![ChangeLine { before: json(&row, secrecy), ..line("deleted", String::new()) }],
            (Some(before), Some(after)) => {
                let field = |change: FieldChange<'_>| {
                    let [before, after] = [change.before, change.after].map(|value| json(value?, change.secrecy));
                    ChangeLine { before, after, ..line("changed", change.path.clone()) }
                };
                changes(&before, &after, secrecy).into_iter().filter(is_wanted).map(field).collect()
            }
        };
        redactor.leave_record();
        lines
    }

    /// Returns true if only the index of a row or a table changed.
    pub fn is_index_only(&self) -> bool {
        let field = self.field.rsplit('/').next().unwrap_or_default();
        self.id.table == TableName::Indexes
            || (self.change == "changed"
                && matches!(field, "ModifyIndex" | "AllocModifyIndex" | "LastAllocUpdateIndex"))
    }

    /// Returns the field with dots, as in `Children.Running`.
    pub fn field_text(&self) -> String {
        self.field.trim_start_matches('/').replace('/', ".")
    }

    pub fn before_text(&self) -> String {
        self.text(self.before.as_ref())
    }

    pub fn after_text(&self) -> String {
        self.text(self.after.as_ref())
    }

    /// Returns the cells of a table: the table's name, the row, the change, the field, and its old and new value.
    pub fn texts(&self) -> [String; 6] {
        let table = self.id.table.name().to_owned();
        let row = self.id.to_string();
        [table, row, self.change.to_owned(), self.field_text(), self.before_text(), self.after_text()]
    }

    /// Formats a value. A string loses its quotes, and a whole row is shown as its status.
    fn text(&self, json: Option<&RawJson>) -> String {
        let Some(RawJson(json)) = json else { return String::new() };
        match serde_json::from_slice(json) {
            Ok(Value::String(text)) => text,
            Ok(Value::Object(row)) if self.field.is_empty() => {
                let status = ["Status", "ClientStatus", "State"].iter().find_map(|key| row.get(*key)?.as_str());
                status.unwrap_or_default().to_owned()
            }
            _ => String::from_utf8_lossy(json).into_owned(),
        }
    }
}
