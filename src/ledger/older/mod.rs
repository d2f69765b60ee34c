//! The ledgers of earlier releases. The rest of the program sees only today's schema.
//!
//! For each table that differs from `schema.sql`, `rows.rs` builds a query that returns the stored rows in today's
//! shape. A reader gets these queries as temporary views, which hide the file's tables of the same names. A writer
//! rebuilds the tables from the same queries. So a ledger answers alike before and after its migration.

mod rows;
mod sentences;

use std::io;

use rusqlite::{Connection, Result};

use super::store::schema::{self, Definition, Schema, SchemaTable};
use super::store::sql::CachedQueries;
use super::{LedgerProblem, SCHEMA_VERSION};
use rows::OlderTable;

/// The first schema with events, specifications and faults.
pub(super) const WITH_EVENTS: i64 = 7;

/// The first schema whose events have an accessor and a term.
pub(super) const WITH_ACCESSORS: i64 = 8;

/// The first schema with sources, tokens and problems.
pub(super) const WITH_SOURCES: i64 = 9;

/// The first schema with the facts of events, revisions, and undone entries.
pub(super) const WITH_FACTS: i64 = 10;

/// The first schema with the health of jobs and nodes.
pub(super) const WITH_HEALTH: i64 = 11;

/// The first schema in which a revision of a problem can consist of counts alone.
const WITH_RUNNING_COUNTS: i64 = 12;

/// The first schema whose health of a job has its state, its unknown allocations, and corrections of the past.
const WITH_STATES: i64 = 13;

/// The first schema with the view `v_negative`, repairs for wrong counts, and updates without what Nomad derives.
const WITH_NEGATIVES: i64 = 14;

/// The first schema with the table `restart_write` and the view `count_gap`, at which other views end their counts.
const WITH_COUNT_GAPS: i64 = 15;

/// The first schema that stores the children of a negative count with its finding.
const WITH_CHILDREN: i64 = 16;

/// The first schema with the path of each copy, and whose view `v_first_negative` reads the findings.
const WITH_PATHS: i64 = 17;

/// The schemas that can be read and migrated.
pub(super) const READABLE: [i64; 12] = [
    4,
    WITH_EVENTS,
    WITH_ACCESSORS,
    WITH_SOURCES,
    WITH_FACTS,
    WITH_HEALTH,
    WITH_RUNNING_COUNTS,
    WITH_STATES,
    WITH_NEGATIVES,
    WITH_COUNT_GAPS,
    WITH_CHILDREN,
    WITH_PATHS,
];

/// The tables that only schema 4 has: caches of the replay, and what views now derive.
const SCHEMA_4_TABLES: [&str; 5] = ["image", "answer", "job_end", "term_span", "count_change"];

/// Makes an older ledger look like one of today to this connection. The file stays as it is.
pub(super) fn show_as_today(conn: &Connection) -> Result<()> {
    let version = schema::version(conn)?;
    if version == SCHEMA_VERSION {
        return Ok(());
    }
    sentences::register(conn)?;
    let today = Schema::today()?;
    let temporary = |definition: &Definition| definition.sql.replacen("CREATE", "CREATE TEMP", 1);
    for table in &today.tables {
        let Some(older) = OlderTable::find(conn, version, table)? else { continue };
        let name = &table.definition.name;
        match older.rows(conn, &format!("main.{name}"))? {
            None => conn.execute_batch(&temporary(&table.definition))?,
            Some(rows) if older.is_slow_to_derive() => {
                conn.execute_batch(&temporary(&table.definition))?;
                conn.execute_batch(&format!("INSERT INTO temp.{name} {}", rows.select()))?;
            }
            Some(rows) => conn.execute_batch(&format!("CREATE TEMP VIEW {name} AS {}", rows.select_with_rowid()))?,
        }
    }
    // The file's own views read the file's tables, whatever hides them.
    today.views.iter().try_for_each(|view| conn.execute_batch(&temporary(view)))
}

/// Undoes [`show_as_today`].
pub(super) fn show_as_stored(conn: &Connection) -> Result<()> {
    let sql = "SELECT format('DROP %s temp.%s', type, name) FROM temp.sqlite_schema WHERE type IN ('table', 'view')";
    conn.execute_batch(&conn.rows(sql, [], |row| row.get::<_, String>(0))?.join(";"))
}

/// Runs inside the writer's transaction, so a run that fails leaves the old schema. False if there was nothing to do.
/// The tables, indexes, triggers and views that users added stay.
pub(super) fn migrate(conn: &Connection) -> Result<bool, LedgerProblem> {
    let version = schema::version(conn)?;
    if version == SCHEMA_VERSION {
        return Ok(false);
    }
    sentences::register(conn)?;
    let today = Schema::today()?;
    // Otherwise renaming a table also rewrites the views that use it.
    conn.pragma_update(None, "legacy_alter_table", true)?;
    for table in &today.tables {
        if let Some(older) = OlderTable::find(conn, version, table)? {
            rebuild(conn, table, &older)?;
        }
    }
    if version < WITH_EVENTS {
        SCHEMA_4_TABLES.iter().try_for_each(|table| conn.execute_batch(&format!("DROP TABLE {table}")))?;
    }
    let indexes = schema::definitions(conn, "index")?;
    for index in today.indexes.iter().filter(|index| indexes.iter().all(|stored| stored.sql != index.sql)) {
        conn.execute_batch(&format!("DROP INDEX IF EXISTS {}; {}", index.name, index.sql))?;
    }
    for view in &today.views {
        conn.execute_batch(&format!("DROP VIEW IF EXISTS {}; {}", view.name, view.sql))?;
    }
    conn.pragma_update(None, "user_version", SCHEMA_VERSION)?;
    Ok(true)
}

fn rebuild(conn: &Connection, table: &SchemaTable, older: &OlderTable<'_>) -> Result<(), LedgerProblem> {
    let Definition { name, sql: create } = &table.definition;
    if let Some(column) = older.unknown_column() {
        let text = format!(
            "cannot migrate the ledger: raftscope needs the table {name}, but did not create its column {column}; \
             move that data to a table of another name"
        );
        return Err(io::Error::other(text).into());
    }
    let attached = "SELECT sql FROM sqlite_schema WHERE tbl_name = ? AND type IN ('index', 'trigger') AND sql NOT NULL";
    let attached = conn.rows(attached, [name], |row| row.get::<_, String>(0))?;
    let stored = format!("raftscope_older_{name}");
    if older.is_stored() {
        conn.execute_batch(&format!("ALTER TABLE {name} RENAME TO {stored}"))?;
    }
    conn.execute_batch(create)?;
    if let Some(rows) = older.rows(conn, &stored)? {
        conn.execute_batch(&format!("INSERT INTO {name} {}", rows.select()))?;
    }
    conn.execute_batch(&format!("DROP TABLE IF EXISTS {stored}"))?;
    Ok(attached.iter().try_for_each(|sql| conn.execute_batch(sql))?)
}
