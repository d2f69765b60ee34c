//! Runs cached statements, and converts between our types and SQLite's values.

use std::borrow::Cow;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;

use jiff::Timestamp;
use rusqlite::types::{FromSql, FromSqlResult, Null, ToSqlOutput, Type, ValueRef};
use rusqlite::{Connection, OptionalExtension, Params, Result, Row, RowIndex, ToSql};
use serde::de::DeserializeOwned;

use crate::fsm::row::Children;
use crate::types::{Index, JobKey, Term};

/// Runs statements through the connection's cache, so that each is compiled only once.
pub(crate) trait CachedQueries {
    fn run(&self, sql: &str, values: impl Params) -> Result<()>;

    /// Returns true if the query has a row.
    fn has(&self, sql: &str, values: impl Params) -> Result<bool>;

    fn first_row<T>(
        &self,
        sql: &str,
        values: impl Params,
        read: impl FnOnce(&Row<'_>) -> Result<T>,
    ) -> Result<Option<T>>;

    fn rows<T>(&self, sql: &str, values: impl Params, read: impl FnMut(&Row<'_>) -> Result<T>) -> Result<Vec<T>>;

    /// Visits one row at a time, until `visit` breaks off.
    fn each_row(
        &self,
        sql: &str,
        values: impl Params,
        visit: impl FnMut(&Row<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<()>;

    /// Returns the first column of the first row. The result is `None` for NULL, and if there is no row.
    fn value<T: FromSql>(&self, sql: &str, values: impl Params) -> Result<Option<T>> {
        Ok(self.first_row(sql, values, |row| row.get(0))?.flatten())
    }

    /// Returns the first column of the first row as an index.
    fn find_index(&self, sql: &str, values: impl Params) -> Result<Option<Index>> {
        Ok(self.first_row(sql, values, |row| row.optional_index_at(0))?.flatten())
    }

    /// Returns the first column of every row as an index.
    fn find_indexes(&self, sql: &str, values: impl Params) -> Result<Vec<Index>> {
        self.rows(sql, values, |row| row.index_at(0))
    }

    /// Returns the first column of the first row as a time.
    fn find_time(&self, sql: &str, values: impl Params) -> Result<Option<Timestamp>> {
        Ok(self.first_row(sql, values, |row| row.time_at(0))?.flatten())
    }

    /// Returns the result of a query that selects `count(*)`.
    fn count_rows(&self, sql: &str, values: impl Params) -> Result<i64> {
        Ok(self.value(sql, values)?.unwrap_or_default())
    }
}

impl CachedQueries for Connection {
    fn run(&self, sql: &str, values: impl Params) -> Result<()> {
        self.prepare_cached(sql)?.execute(values).map(drop)
    }

    fn has(&self, sql: &str, values: impl Params) -> Result<bool> {
        self.prepare_cached(sql)?.exists(values)
    }

    fn first_row<T>(
        &self,
        sql: &str,
        values: impl Params,
        read: impl FnOnce(&Row<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        self.prepare_cached(sql)?.query_row(values, read).optional()
    }

    fn rows<T>(&self, sql: &str, values: impl Params, read: impl FnMut(&Row<'_>) -> Result<T>) -> Result<Vec<T>> {
        self.prepare_cached(sql)?.query_map(values, read)?.collect()
    }

    fn each_row(
        &self,
        sql: &str,
        values: impl Params,
        mut visit: impl FnMut(&Row<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let mut statement = self.prepare_cached(sql)?;
        let mut rows = statement.query(values)?;
        while let Some(row) = rows.next()? {
            if visit(row)?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Divides `entries` into pages of `size` indexes, and visits those in which the table has rows. A reader that queries
/// one page at a time needs little memory, and lets a recorder commit in between.
pub(super) fn each_page(
    conn: &Connection,
    table: &str,
    entries: RangeInclusive<Index>,
    size: u64,
    visit: &mut dyn FnMut(Index, Index) -> Result<()>,
) -> Result<()> {
    let next_row = format!("SELECT min(idx) FROM {table} WHERE idx BETWEEN ? AND ?");
    let (mut from, end) = entries.into_inner();
    while let Some(first) = conn.find_index(&next_row, values![from, end])? {
        let last = Index(first.0.saturating_add(size - 1)).min(end);
        visit(first, last)?;
        if last == end {
            break;
        }
        from = last.next();
    }
    Ok(())
}

/// Reads a column, given by its position or its name, as one of our types.
pub(super) trait ReadColumns {
    fn index_at(&self, column: impl RowIndex) -> Result<Index>;

    fn optional_index_at(&self, column: impl RowIndex) -> Result<Option<Index>>;

    /// NULL is read as the term 0, which stands for an unknown term.
    fn term_at(&self, column: impl RowIndex) -> Result<Term>;

    /// Returns `None` for NULL, and for a text that is not a time.
    fn time_at(&self, column: impl RowIndex) -> Result<Option<Timestamp>>;

    /// NULL is read as an empty text.
    fn text_at(&self, column: impl RowIndex) -> Result<&str>;

    /// NULL is read as JSON's null.
    fn json_at<T: DeserializeOwned>(&self, column: impl RowIndex) -> Result<T>;

    /// Reads a namespace, and the job's ID in the next column.
    fn job_at(&self, column: usize) -> Result<JobKey>;

    /// Reads the column `pending`, and `running` and `dead` in the next two.
    fn children_at(&self, column: usize) -> Result<Option<Children>>;
}

impl ReadColumns for Row<'_> {
    fn index_at(&self, column: impl RowIndex) -> Result<Index> {
        self.get(column).map(|StoredIndex(index)| index)
    }

    fn optional_index_at(&self, column: impl RowIndex) -> Result<Option<Index>> {
        Ok(self.get::<_, Option<_>>(column)?.map(|StoredIndex(index)| index))
    }

    fn term_at(&self, column: impl RowIndex) -> Result<Term> {
        Ok(Term(self.get::<_, Option<i64>>(column)?.unwrap_or_default().unsigned_abs()))
    }

    fn time_at(&self, column: impl RowIndex) -> Result<Option<Timestamp>> {
        Ok(self.get_ref(column)?.as_str_or_null()?.and_then(|text| text.parse().ok()))
    }

    fn text_at(&self, column: impl RowIndex) -> Result<&str> {
        Ok(self.get_ref(column)?.as_str_or_null()?.unwrap_or_default())
    }

    fn json_at<T: DeserializeOwned>(&self, column: impl RowIndex) -> Result<T> {
        let position = column.idx(self.as_ref())?;
        parse_json(self.get_ref(position)?.as_str_or_null()?.unwrap_or("null"), position)
    }

    fn job_at(&self, column: usize) -> Result<JobKey> {
        Ok(JobKey::new(self.text_at(column)?, self.text_at(column + 1)?))
    }

    fn children_at(&self, column: usize) -> Result<Option<Children>> {
        let Some(pending) = self.get(column)? else { return Ok(None) };
        Ok(Some(Children { pending, running: self.get(column + 1)?, dead: self.get(column + 2)? }))
    }
}

/// Parses the JSON of a column. An error names the column by its `position`.
pub(super) fn parse_json<T: DeserializeOwned>(json: &str, position: usize) -> Result<T> {
    serde_json::from_str(json)
        .map_err(|error| rusqlite::Error::FromSqlConversionFailure(position, Type::Text, error.into()))
}

/// A value that can be the parameter of a statement. SQLite's own trait cannot be implemented for the engine's types.
pub(super) trait SqlValue {
    fn to_sql_value(&self) -> ToSqlOutput<'_>;
}

/// Implements [`SqlValue`] for a list of types, all with the same expression.
macro_rules! sql_value {
    ($($kind:ty),+ => |$value:ident| $converted:expr) => {$(
        impl SqlValue for $kind {
            fn to_sql_value(&self) -> ToSqlOutput<'_> {
                let $value = self;
                $converted.into()
            }
        }
    )+};
}

sql_value!(i64, u32, bool => |number| *number);
sql_value!(u64 => |number| signed(*number));
sql_value!(usize => |number| signed(*number as u64));
sql_value!(Index, Term => |number| signed(number.0));
sql_value!(str => |text| text);
sql_value!(String, Arc<str>, Cow<'_, str> => |text| &**text);
sql_value!(Vec<u8> => |bytes| &**bytes);
sql_value!(Timestamp => |time| time_text(*time));

impl<T: SqlValue + ?Sized> SqlValue for &T {
    fn to_sql_value(&self) -> ToSqlOutput<'_> {
        (**self).to_sql_value()
    }
}

impl<T: SqlValue> SqlValue for Option<T> {
    fn to_sql_value(&self) -> ToSqlOutput<'_> {
        self.as_ref().map_or(Null.into(), T::to_sql_value)
    }
}

/// Hands a [`SqlValue`] to SQLite.
pub(super) struct Parameter<'v, T: ?Sized> {
    pub value: &'v T,
}

impl<T: SqlValue + ?Sized> ToSql for Parameter<'_, T> {
    fn to_sql(&self) -> Result<ToSqlOutput<'_>> {
        Ok(self.value.to_sql_value())
    }
}

/// Makes the parameters of a statement from a list of [`SqlValue`]s.
macro_rules! values {
    ($($value:expr),+ $(,)?) => {
        &[$(&$crate::ledger::store::sql::Parameter { value: &$value } as &dyn rusqlite::ToSql),+]
            as &[&dyn rusqlite::ToSql]
    };
}
pub(super) use values;

/// Inserts a row, with each value next to the name of its column: `insert!(conn, "INSERT INTO t", { a: 1, b: 2 })`.
/// The statement is put together at compile time.
macro_rules! insert {
    ($conn:expr, $into:literal, { $first:ident: $first_value:expr $(, $column:ident: $value:expr)* $(,)? }) => {
        $crate::ledger::store::sql::CachedQueries::run(
            $conn,
            concat!(
                $into, "(", stringify!($first), $(",", stringify!($column),)*
                ") VALUES (?", $($crate::ledger::store::sql::insert!(@parameter $column),)* ")"
            ),
            $crate::ledger::store::sql::values![$first_value $(, $value)*],
        )
    };
    (@parameter $column:ident) => { ",?" };
}
pub(super) use insert;

/// Returns `None` for an empty text, which is stored as NULL.
pub(super) fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Returns a JSON array, which a statement can search with `IN (SELECT value FROM json_each(?))`.
pub(super) fn json_list<T: Into<serde_json::Value>>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().collect::<serde_json::Value>().to_string()
}

/// Returns a [`json_list`] of indexes.
pub(super) fn index_list(indexes: impl Iterator<Item = Index>) -> String {
    json_list(indexes.map(|index| signed(index.0)))
}

/// SQLite's integers are signed. A number that is too large for them becomes the largest.
pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

struct StoredIndex(Index);

impl FromSql for StoredIndex {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let number = match value {
            // If a view adds one to the largest integer, SQLite goes on with a real number.
            ValueRef::Real(number) if number >= i64::MAX as f64 => i64::MAX,
            value => value.as_i64()?,
        };
        Ok(StoredIndex(Index(u64::try_from(number).unwrap_or_default())))
    }
}

/// Times always have nine decimals, so that they sort as text.
pub(super) fn time_text(time: Timestamp) -> String {
    format!("{time:.9}")
}
