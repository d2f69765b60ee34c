//! What older schemas did not record, and up to which entry. A migrated ledger keeps this in `meta`.

use rusqlite::{Connection, Result, params};

use super::migrate;
use super::writer::int;
use crate::types::Index;

#[derive(Clone, Copy)]
pub(super) enum Unrecorded {
    Events,
    Specs,
    Accessors,
}

impl Unrecorded {
    fn key(self) -> &'static str {
        match self {
            Unrecorded::Events => "no_events_through",
            Unrecorded::Specs => "no_specs_through",
            Unrecorded::Accessors => "no_accessors_through",
        }
    }

    /// The last entry that lacks it.
    pub(super) fn through(self, conn: &Connection) -> Result<Option<Index>> {
        let version = migrate::version(conn)?;
        let schema_lacks_it = match self {
            Unrecorded::Events | Unrecorded::Specs => version < migrate::WITH_EVENTS,
            Unrecorded::Accessors => (migrate::WITH_EVENTS..migrate::WITH_ACCESSORS).contains(&version),
        };
        let sql = "SELECT iif(?, (SELECT max(idx) FROM entry), (SELECT value FROM meta WHERE key = ?))";
        let last = conn.query_row(sql, params![schema_lacks_it, self.key()], |row| row.get::<_, Option<i64>>(0))?;
        Ok(last.map(|last| Index(last.unsigned_abs())))
    }

    /// Call this before the schema changes.
    pub(super) fn save(conn: &Connection) -> Result<()> {
        for what in [Unrecorded::Events, Unrecorded::Specs, Unrecorded::Accessors] {
            if let Some(last) = what.through(conn)? {
                conn.execute("INSERT OR REPLACE INTO meta VALUES (?, ?)", params![what.key(), int(last.0)])?;
            }
        }
        Ok(())
    }

    /// Notes that a run has recorded it for all entries after `index`.
    pub(super) fn filled_after(self, conn: &Connection, index: Index) -> Result<()> {
        conn.execute("UPDATE meta SET value = min(value, ?) WHERE key = ?", params![int(index.0), self.key()])?;
        conn.execute("DELETE FROM meta WHERE key = ? AND value < (SELECT min(idx) FROM entry)", [self.key()]).map(drop)
    }

    pub(super) fn warning(self, conn: &Connection) -> Result<Option<String>> {
        let (what, options) = match self {
            Unrecorded::Events => ("events", "--db"),
            Unrecorded::Specs => ("specifications", "--keep-specs --db"),
            Unrecorded::Accessors => ("token accessors", "--db"),
        };
        Ok(self.through(conn)?.map(|last| {
            format!(
                "{what} up to entry {last} were not recorded by the raftscope that wrote this ledger; \
                 `raftscope audit {options} FILE` adds those that the log still has"
            )
        }))
    }
}
