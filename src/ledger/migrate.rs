//! Brings the ledgers of earlier releases up to date. Readers leave them as they are.

use rusqlite::{Connection, Result, params};

use super::act_row::{self, ActRow};
use super::sql::CachedQueries;
use super::unrecorded::Unrecorded;
use super::{FACT_TABLES, GAPS, RECORDING_TABLES, SCHEMA_VERSION, TABLES, create_views};

/// The first schema with events, specifications and faults.
pub(super) const WITH_EVENTS: i64 = 7;

/// The first schema whose events have an accessor and a term.
pub(super) const WITH_ACCESSORS: i64 = 8;

/// The first schema with sources, tokens and problems.
pub(super) const WITH_SOURCES: i64 = 9;

/// The first schema with the facts of events, revisions, and undone entries.
pub(super) const WITH_FACTS: i64 = 10;

/// The schemas that can be read and migrated.
pub(super) const RELEASED: [i64; 5] = [4, WITH_EVENTS, WITH_ACCESSORS, WITH_SOURCES, WITH_FACTS];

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
    if version < WITH_SOURCES {
        to_9(conn, version)?;
    }
    from_9(conn)?;
    conn.pragma_update(None, "user_version", SCHEMA_VERSION)?;
    Ok(true)
}

fn to_9(conn: &Connection, version: i64) -> Result<()> {
    for view in OLD_VIEWS {
        conn.execute_batch(&format!("DROP VIEW IF EXISTS {view}"))?;
    }
    match version {
        ..WITH_EVENTS => from_4(conn),
        WITH_EVENTS => from_7(conn).and_then(|()| from_8(conn)),
        _ => from_8(conn),
    }?;
    conn.execute_batch(RECORDING_TABLES)?;
    conn.execute_batch(&format!("INSERT INTO source {}", sources(version)))?;
    create_views(conn)
}

/// Older events have no facts. Their sentences show the kind and the name of the object.
fn from_9(conn: &Connection) -> Result<()> {
    conn.execute_batch(FACT_TABLES)?;
    let page = format!("SELECT {} FROM event WHERE id > ? ORDER BY id LIMIT 4096", act_row::columns(WITH_SOURCES));
    let fill =
        "UPDATE event SET verb = kind, object_kind = ?, object_name = nullif(?, ''), sender_kind = ? WHERE id = ?";
    let mut last = Some(i64::MIN);
    while let Some(after) = last.take() {
        for ActRow { id, act, .. } in conn.rows(&page, [after], act_row::read)? {
            let (target, sender) = (act.target(), act_row::sender_kind(&act.sender));
            conn.run(fill, params![act_row::kind_name(target.kind), target.name, sender, id])?;
            act_row::save_names(conn, &act)?;
            last = id;
        }
    }
    Ok(())
}

/// Gives the reader of an older schema a temporary `source` and `gap`.
pub(super) fn imitate_coverage(conn: &Connection) -> Result<()> {
    match version(conn)? {
        WITH_SOURCES.. => Ok(()),
        old => {
            conn.execute_batch(&format!("CREATE TEMP TABLE source AS {}; CREATE TEMP VIEW gap AS {GAPS}", sources(old)))
        }
    }
}

fn sources(version: i64) -> String {
    let restores = if version < WITH_EVENTS { "snapshot WHERE role" } else { "event WHERE kind" };
    format!(
        "WITH restore AS (SELECT DISTINCT idx FROM {restores} = 'restored') {}",
        include_str!("migrate_sources.sql")
    )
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
         CREATE INDEX event_by_idx ON event (idx);",
    )
}

fn from_8(conn: &Connection) -> Result<()> {
    conn.execute_batch(
        "ALTER TABLE event ADD COLUMN until_idx INTEGER;
         ALTER TABLE event ADD COLUMN lasts BOOLEAN;
         ALTER TABLE job_row ADD COLUMN version_idx INTEGER;
         DROP VIEW count_change;
         DROP VIEW term_span;",
    )
}
