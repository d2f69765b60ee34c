//! Lists the tables, indexes, views and triggers of a file, and those that `schema.sql` declares.

use rusqlite::{Connection, Result};

use super::sql::CachedQueries;

pub(super) const SQL: &str = include_str!("schema.sql");

/// Each list is in the order of `schema.sql`.
pub(crate) struct Schema {
    pub tables: Vec<SchemaTable>,
    pub indexes: Vec<Definition>,
    pub views: Vec<Definition>,
}

pub(crate) struct Definition {
    pub name: String,
    /// The `CREATE` statement.
    pub sql: String,
}

pub(crate) struct SchemaTable {
    pub definition: Definition,
    pub columns: Vec<SchemaColumn>,
}

#[derive(PartialEq)]
pub(crate) struct SchemaColumn {
    pub name: String,
    declared_type: String,
    pub is_required: bool,
}

impl Schema {
    /// Returns the schema that this release writes.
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

/// Returns the definitions in the file. `kind` is `table`, `index` or `view`.
pub(crate) fn definitions(conn: &Connection, kind: &str) -> Result<Vec<Definition>> {
    let sql = "SELECT name, sql FROM main.sqlite_schema WHERE type = ? AND sql NOT NULL ORDER BY rowid";
    conn.rows(sql, [kind], |row| Ok(Definition { name: row.get("name")?, sql: row.get("sql")? }))
}

/// Returns the columns of a table in the file, or none if the file has no such table.
pub(crate) fn columns(conn: &Connection, table: &str) -> Result<Vec<SchemaColumn>> {
    let sql = "SELECT c.* FROM main.sqlite_schema t, pragma_table_info(t.name, 'main') c
                WHERE t.type = 'table' AND t.name = ? ORDER BY c.cid";
    conn.rows(sql, [table], |row| {
        Ok(SchemaColumn { name: row.get("name")?, declared_type: row.get("type")?, is_required: row.get("notnull")? })
    })
}

/// Returns the version of the file's schema.
pub(crate) fn version(conn: &Connection) -> Result<i64> {
    conn.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// Every trigger in a ledger is a user's.
pub(crate) struct Trigger {
    pub name: String,
    pub table: String,
    /// The `CREATE` statement.
    pub sql: String,
}

pub(crate) fn triggers(conn: &Connection) -> Result<Vec<Trigger>> {
    let sql = "SELECT name, tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger' ORDER BY name";
    conn.rows(sql, [], |row| Ok(Trigger { name: row.get(0)?, table: row.get(1)?, sql: row.get(2)? }))
}

/// Returns false if SQLite cannot compile an insertion or a deletion, together with the table's triggers.
pub(crate) fn can_compile_writes(conn: &Connection, table: &str) -> bool {
    let table = table.replace('"', "\"\"");
    conn.prepare(&format!("INSERT INTO \"{table}\" DEFAULT VALUES")).is_ok()
        && conn.prepare(&format!("DELETE FROM \"{table}\"")).is_ok()
}
