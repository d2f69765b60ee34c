//! Brings the ledgers of earlier releases up to date. Readers leave them as they are.

use rusqlite::{Connection, Result};

use super::SCHEMA_VERSION;

/// The oldest schema that can be read and migrated.
pub(super) const OLDEST: i64 = 7;

/// The first schema whose events have an accessor and a term.
pub(super) const WITH_ACCESSORS: i64 = 8;

pub(super) fn version(conn: &Connection) -> Result<i64> {
    conn.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// Runs inside the writer's transaction, so a run that fails leaves the old schema.
pub(super) fn to_newest(conn: &Connection) -> Result<()> {
    if version(conn)? < WITH_ACCESSORS {
        conn.execute_batch(
            "ALTER TABLE event ADD COLUMN accessor TEXT;
             ALTER TABLE event ADD COLUMN term INTEGER;
             UPDATE event SET term = (SELECT term FROM entry WHERE entry.idx = event.idx);
             CREATE INDEX event_by_idx ON event (idx);",
        )?;
        conn.pragma_update(None, "user_version", SCHEMA_VERSION)?;
    }
    Ok(())
}
