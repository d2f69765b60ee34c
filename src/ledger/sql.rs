//! Small helpers for queries and their values.

use jiff::Timestamp;
use rusqlite::types::{FromSql, Type};
use rusqlite::{Connection, OptionalExtension, Params, Result, Row};
use serde::de::DeserializeOwned;

use crate::types::Index;

pub(super) trait CachedQueries {
    /// Returns the number of changed rows.
    fn run(&self, sql: &str, values: impl Params) -> Result<usize>;

    /// The first column of the first row; `None` for NULL and without a row.
    fn value<T: FromSql>(&self, sql: &str, values: impl Params) -> Result<Option<T>>;

    fn has(&self, sql: &str, values: impl Params) -> Result<bool>;

    fn rows<T>(&self, sql: &str, values: impl Params, read: impl FnMut(&Row<'_>) -> Result<T>) -> Result<Vec<T>>;

    /// Returns the first column of the first row as an index.
    fn find_index(&self, sql: &str, values: impl Params) -> Result<Option<Index>> {
        Ok(self.value(sql, values)?.map(index))
    }

    fn meta(&self, key: &str) -> Result<Option<String>> {
        self.value("SELECT value FROM meta WHERE key = ?", [key])
    }

    fn put_meta(&self, key: &str, value: &str) -> Result<()> {
        self.run("INSERT OR REPLACE INTO meta VALUES (?, ?)", [key, value]).map(drop)
    }

    /// The last entry or snapshot.
    fn last_idx(&self) -> Result<Option<i64>> {
        self.value(
            "SELECT max(idx) FROM (SELECT max(idx) AS idx FROM entry UNION ALL SELECT max(idx) FROM snapshot)",
            [],
        )
    }

    /// Whether the ledger has the statuses and counts of all jobs right after this index.
    fn knows_state(&self, at: Index) -> Result<bool> {
        let sql = "SELECT 1 FROM entry WHERE idx = ?1 AND outcome != 'unknown' UNION ALL SELECT 1 FROM snapshot WHERE idx = ?1";
        self.has(sql, indexes([at]))
    }
}

impl CachedQueries for Connection {
    fn run(&self, sql: &str, values: impl Params) -> Result<usize> {
        self.prepare_cached(sql)?.execute(values)
    }

    fn value<T: FromSql>(&self, sql: &str, values: impl Params) -> Result<Option<T>> {
        Ok(self.prepare_cached(sql)?.query_row(values, |row| row.get(0)).optional()?.flatten())
    }

    fn has(&self, sql: &str, values: impl Params) -> Result<bool> {
        self.prepare_cached(sql)?.exists(values)
    }

    fn rows<T>(&self, sql: &str, values: impl Params, read: impl FnMut(&Row<'_>) -> Result<T>) -> Result<Vec<T>> {
        self.prepare_cached(sql)?.query_map(values, read)?.collect()
    }
}

/// Inserts a row, with each value next to the name of its column: `insert!(conn, "INSERT INTO t", { a: 1, b: 2 })`.
/// The statement is put together at compile time.
macro_rules! insert {
    ($conn:expr, $into:literal, { $first:ident: $first_value:expr $(, $column:ident: $value:expr)* $(,)? }) => {
        $crate::ledger::sql::CachedQueries::run(
            $conn,
            concat!(
                $into, "(", stringify!($first), $(",", stringify!($column),)*
                ") VALUES (?", $($crate::ledger::sql::insert!(@parameter $column),)* ")"
            ),
            rusqlite::params![$first_value $(, $value)*],
        )
    };
    (@parameter $column:ident) => { ",?" };
}
pub(super) use insert;

/// An empty text is stored as NULL.
pub(super) fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// SQLite's integers are signed; no index comes near the limit.
pub(super) fn int(n: u64) -> i64 {
    i64::try_from(n).unwrap_or(i64::MAX)
}

pub(super) fn stored(index: Index) -> i64 {
    int(index.0)
}

/// Returns the parameters of a statement that takes only indexes.
pub(super) fn indexes<const N: usize>(indexes: [Index; N]) -> impl Params {
    rusqlite::params_from_iter(indexes.map(stored))
}

pub(super) fn index(idx: i64) -> Index {
    Index(u64::try_from(idx).unwrap_or_default())
}

pub(super) fn time_text(time: Timestamp) -> String {
    format!("{time:.9}")
}

pub(super) fn time_at(row: &Row<'_>, column: usize) -> Result<Option<Timestamp>> {
    Ok(row.get::<_, Option<String>>(column)?.and_then(|text| text.parse().ok()))
}

/// Parses a column that holds JSON. NULL counts as JSON's null.
pub(super) fn json_in<T: DeserializeOwned>(row: &Row<'_>, column: &str) -> Result<T> {
    let position = row.as_ref().column_index(column)?;
    serde_json::from_str(row.get_ref(position)?.as_str_or_null()?.unwrap_or("null"))
        .map_err(|error| rusqlite::Error::FromSqlConversionFailure(position, Type::Text, error.into()))
}
