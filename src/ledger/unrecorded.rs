//! What older schemas did not record, and up to which entry. A migrated ledger keeps this in `meta`.

use rusqlite::{Connection, Result, params};

use super::migrate;
use super::sql::{CachedQueries, int};
use crate::types::Index;

#[derive(Clone, Copy)]
pub(super) enum Unrecorded {
    Events,
    Specs,
    Accessors,
    Problems,
    /// Their status changes and registrations. No later run adds them, since migrated events stay as they are.
    Nodes,
    Revisions,
}

impl Unrecorded {
    pub(super) const ALL: [Self; 6] =
        [Self::Events, Self::Specs, Self::Accessors, Self::Problems, Self::Nodes, Self::Revisions];

    fn key(self) -> &'static str {
        match self {
            Unrecorded::Events => "no_events_through",
            Unrecorded::Specs => "no_specs_through",
            Unrecorded::Accessors => "no_accessors_through",
            Unrecorded::Problems => "no_problems_through",
            Unrecorded::Nodes => "no_nodes_through",
            Unrecorded::Revisions => "no_revisions_through",
        }
    }

    /// The last entry that lacks it.
    pub(super) fn through(self, conn: &Connection) -> Result<Option<Index>> {
        let version = migrate::version(conn)?;
        let schema_lacks_it = match self {
            Unrecorded::Events | Unrecorded::Specs => version < migrate::WITH_EVENTS,
            Unrecorded::Accessors => (migrate::WITH_EVENTS..migrate::WITH_ACCESSORS).contains(&version),
            Unrecorded::Problems => version < migrate::WITH_SOURCES,
            Unrecorded::Nodes | Unrecorded::Revisions => version < migrate::WITH_FACTS,
        };
        let sql = "SELECT iif(?, (SELECT max(idx) FROM entry), (SELECT value FROM meta WHERE key = ?))";
        let last = conn.query_row(sql, params![schema_lacks_it, self.key()], |row| row.get::<_, Option<i64>>(0))?;
        Ok(last.map(|last| Index(last.unsigned_abs())))
    }

    /// Call this before the schema changes.
    pub(super) fn save(conn: &Connection) -> Result<()> {
        for what in Self::ALL {
            if let Some(last) = what.through(conn)? {
                conn.execute("INSERT OR REPLACE INTO meta VALUES (?, ?)", params![what.key(), int(last.0)])?;
            }
        }
        Ok(())
    }

    /// Notes that a run has recorded it for the entries after `after`, up to `last`.
    pub(super) fn filled(self, conn: &Connection, after: Index, last: Index) -> Result<()> {
        let sql = "UPDATE meta SET value = ?2 WHERE key = ?1 AND value > ?2 AND value <= ?3";
        conn.run(sql, params![self.key(), int(after.0), int(last.0)])?;
        conn.run("DELETE FROM meta WHERE key = ? AND value < (SELECT min(idx) FROM entry)", [self.key()]).map(drop)
    }

    pub(super) fn warning(self, conn: &Connection) -> Result<Option<String>> {
        let (what, options) = match self {
            Unrecorded::Events => ("events", Some("--db")),
            Unrecorded::Specs => ("specifications", Some("--keep-specs --db")),
            Unrecorded::Accessors => ("token accessors", Some("--db")),
            Unrecorded::Problems => ("problems", Some("--db")),
            Unrecorded::Nodes => ("the status changes and registrations of nodes", None),
            Unrecorded::Revisions => ("the earlier wordings of problems", Some("--db")),
        };
        let advice =
            options.map(|options| format!("; `raftscope audit {options} FILE` adds those that the log still has"));
        let advice = advice.unwrap_or_default();
        let warning = |last| {
            format!("{what} up to entry {last} were not recorded by the raftscope that wrote this ledger{advice}")
        };
        Ok(self.through(conn)?.map(warning))
    }
}
