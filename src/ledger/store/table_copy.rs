//! Reads a table or a view column by column, as the Parquet export needs it.

use std::ops::{ControlFlow, RangeInclusive};

use rusqlite::types::FromSql;
use rusqlite::{Connection, Result};

use super::sql::CachedQueries;

/// A temporary copy of the rows, which are numbered from 1. A view would be worked out again for each column.
pub(crate) struct TableCopy<'c> {
    conn: &'c Connection,
    pub columns: Vec<CopiedColumn>,
    pub rows: i64,
}

pub(crate) struct CopiedColumn {
    pub name: String,
    /// The type in `schema.sql`, such as `TEXT` or `TIMESTAMP`.
    pub declared_type: String,
}

impl<'c> TableCopy<'c> {
    /// Replaces any earlier copy. The hashes of secrets are left out.
    pub fn new(conn: &'c Connection, table: &str) -> Result<Self> {
        conn.execute_batch(&format!(
            "DROP TABLE IF EXISTS temp.export; CREATE TEMP TABLE export AS SELECT * FROM {table} ORDER BY 1"
        ))?;
        let sql = "SELECT name, type FROM pragma_table_info(?) WHERE name != 'secret_hash'";
        let columns =
            conn.rows(sql, [table], |row| Ok(CopiedColumn { name: row.get(0)?, declared_type: row.get(1)? }))?;
        Ok(TableCopy { conn, columns, rows: conn.count_rows("SELECT count(*) FROM temp.export", [])? })
    }

    /// Visits the values of one column in the rows with these numbers.
    pub fn each_value<T: FromSql>(
        &self,
        column: &str,
        numbers: &RangeInclusive<i64>,
        mut visit: impl FnMut(Option<T>),
    ) -> Result<()> {
        let sql = format!("SELECT {column} FROM temp.export WHERE rowid BETWEEN ? AND ?");
        self.conn.each_row(&sql, [numbers.start(), numbers.end()], |row| {
            visit(row.get(0)?);
            Ok(ControlFlow::Continue(()))
        })
    }
}

/// Returns each key of the table `meta` with its value as text.
pub(crate) fn meta_as_text(conn: &Connection) -> Result<Vec<(String, Option<String>)>> {
    conn.rows("SELECT key, CAST(value AS TEXT) FROM meta", [], |row| Ok((row.get(0)?, row.get(1)?)))
}
