//! Today's schema, which `schema.sql` declares, as a list of its tables, indexes and views.

use rusqlite::{Connection, Result};

use super::sql::CachedQueries;

pub(super) const SQL: &str = include_str!("store/schema.sql");

/// The parts are in the order of `schema.sql`.
pub(super) struct Schema {
    pub tables: Vec<SchemaTable>,
    pub indexes: Vec<Definition>,
    pub views: Vec<Definition>,
}

pub(super) struct Definition {
    pub name: String,
    /// The `CREATE` statement.
    pub sql: String,
}

pub(super) struct SchemaTable {
    pub definition: Definition,
    pub columns: Vec<SchemaColumn>,
}

#[derive(PartialEq)]
pub(super) struct SchemaColumn {
    pub name: String,
    declared_type: String,
    pub is_required: bool,
}

impl Schema {
    pub fn today() -> Result<Self> {
        let conn = Connection::open_in_memory()?;
        conn.execute_batch(SQL)?;
        let table = |definition: Definition| Ok(SchemaTable { columns: columns(&conn, &definition.name)?, definition });
        Ok(Schema {
            tables: definitions(&conn, "table")?.into_iter().map(table).collect::<Result<_>>()?,
            indexes: definitions(&conn, "index")?,
            views: definitions(&conn, "view")?,
        })
    }
}

/// The tables, indexes or views in the file, depending on `kind`.
pub(super) fn definitions(conn: &Connection, kind: &str) -> Result<Vec<Definition>> {
    let sql = "SELECT name, sql FROM main.sqlite_schema WHERE type = ? AND sql NOT NULL ORDER BY rowid";
    conn.rows(sql, [kind], |row| Ok(Definition { name: row.get("name")?, sql: row.get("sql")? }))
}

/// The columns of a table in the file; none if the file has no such table.
pub(super) fn columns(conn: &Connection, table: &str) -> Result<Vec<SchemaColumn>> {
    let sql = "SELECT c.* FROM main.sqlite_schema t, pragma_table_info(t.name, 'main') c
                WHERE t.type = 'table' AND t.name = ? ORDER BY c.cid";
    conn.rows(sql, [table], |row| {
        Ok(SchemaColumn { name: row.get("name")?, declared_type: row.get("type")?, is_required: row.get("notnull")? })
    })
}

/// The version of the file's schema.
pub(super) fn version(conn: &Connection) -> Result<i64> {
    conn.pragma_query_value(None, "user_version", |row| row.get(0))
}
