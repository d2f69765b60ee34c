//! Brings the ledgers of earlier releases up to date. Readers leave them as they are.

use rusqlite::{Connection, Result};

use super::unrecorded::Unrecorded;
use super::{SCHEMA_VERSION, TABLES, VIEWS};

/// The first schema with events, specifications and faults.
pub(super) const WITH_EVENTS: i64 = 7;

/// The first schema whose events have an accessor and a term.
pub(super) const WITH_ACCESSORS: i64 = 8;

/// The schemas that can be read and migrated.
pub(super) const RELEASED: [i64; 3] = [4, WITH_EVENTS, WITH_ACCESSORS];

/// The views of older schemas. Those that users added stay.
const OLD_VIEWS: [&str; 8] = [
    "job_change",
    "group_change",
    "v_timeline",
    "v_groups",
    "v_children",
    "v_first_negative",
    "v_entry_types",
    "v_terms",
];

pub(super) fn version(conn: &Connection) -> Result<i64> {
    conn.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// Runs inside the writer's transaction, so a run that fails leaves the old schema. False if there was nothing to do.
pub(super) fn to_newest(conn: &Connection) -> Result<bool> {
    let version = version(conn)?;
    if version == SCHEMA_VERSION {
        return Ok(false);
    }
    Unrecorded::save(conn)?;
    for view in OLD_VIEWS {
        conn.execute_batch(&format!("DROP VIEW IF EXISTS {view}"))?;
    }
    if version < WITH_EVENTS { from_4(conn) } else { from_7(conn) }?;
    conn.execute_batch(VIEWS)?;
    conn.pragma_update(None, "user_version", SCHEMA_VERSION)?;
    Ok(true)
}

fn from_4(conn: &Connection) -> Result<()> {
    // Otherwise a rename also rewrites the views that users added.
    conn.pragma_update(None, "legacy_alter_table", true)?;
    for table in ["meta", "entry", "job_row", "finding", "snapshot"] {
        conn.execute_batch(&format!("ALTER TABLE {table} RENAME TO schema_4_{table}"))?;
    }
    conn.execute_batch(TABLES)?;
    conn.execute_batch(include_str!("migrate_4.sql"))
}

fn from_7(conn: &Connection) -> Result<()> {
    conn.execute_batch(
        "ALTER TABLE event ADD COLUMN accessor TEXT;
         ALTER TABLE event ADD COLUMN term INTEGER;
         UPDATE event SET term = (SELECT term FROM entry WHERE entry.idx = event.idx);
         CREATE INDEX event_by_idx ON event (idx);
         DROP VIEW count_change;
         DROP VIEW term_span;",
    )
}
