//! Reads the rows of a ledger as JSON.

use std::path::Path;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags};
use serde_json::{Map, Value};

use super::answer::plain;

pub struct StoredLedger(Connection);

impl StoredLedger {
    pub fn open(path: impl AsRef<Path>) -> Self {
        StoredLedger(Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap())
    }

    /// Lists all tables but `meta` and `checkpoint`, which describe the runs and not the cluster.
    pub fn tables(&self) -> Vec<String> {
        let sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT IN ('meta', 'checkpoint')";
        self.select(sql).iter().map(|row| plain(&row["name"])).collect()
    }

    pub fn select(&self, sql: &str) -> Vec<Value> {
        let mut statement = self.0.prepare(sql).unwrap();
        let columns: Vec<_> = statement.column_names().into_iter().map(str::to_owned).collect();
        let mut cursor = statement.query([]).unwrap();
        let mut rows = Vec::new();
        while let Some(row) = cursor.next().unwrap() {
            let cells = columns.iter().enumerate().map(|(at, name)| (name.clone(), cell(row.get_ref_unwrap(at))));
            rows.push(Value::Object(cells.into_iter().collect::<Map<_, _>>()));
        }
        rows
    }
}

fn cell(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) => number.into(),
        ValueRef::Text(bytes) => String::from_utf8_lossy(bytes).into(),
        ValueRef::Blob(bytes) => match zstd::decode_all(bytes) {
            Ok(unpacked) => String::from_utf8_lossy(&unpacked).into(),
            Err(_) => bytes.escape_ascii().to_string().into(),
        },
    }
}
