//! What older schemas did not record, and up to which entry. The table `meta` has a row for each.

use rusqlite::{Connection, Result, params};

use super::older;
use super::sql::{CachedQueries, index, int};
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
    Health,
}

impl Unrecorded {
    pub(super) const ALL: [Self; 7] =
        [Self::Events, Self::Specs, Self::Accessors, Self::Problems, Self::Nodes, Self::Revisions, Self::Health];

    fn key(self) -> &'static str {
        match self {
            Unrecorded::Events => "no_events_through",
            Unrecorded::Specs => "no_specs_through",
            Unrecorded::Accessors => "no_accessors_through",
            Unrecorded::Problems => "no_problems_through",
            Unrecorded::Nodes => "no_nodes_through",
            Unrecorded::Revisions => "no_revisions_through",
            Unrecorded::Health => "no_health_through",
        }
    }

    fn is_missing_in(self, version: i64) -> bool {
        match self {
            Unrecorded::Events | Unrecorded::Specs => version < older::WITH_EVENTS,
            Unrecorded::Accessors => (older::WITH_EVENTS..older::WITH_ACCESSORS).contains(&version),
            Unrecorded::Problems => version < older::WITH_SOURCES,
            Unrecorded::Nodes | Unrecorded::Revisions => version < older::WITH_FACTS,
            Unrecorded::Health => version < older::WITH_HEALTH,
        }
    }

    /// A query for the rows of `stored`, which is the table `meta` of an older schema, and for one more row for each
    /// thing that this schema did not record.
    pub(super) fn meta_rows(version: i64, stored: &str) -> String {
        let missing = Self::ALL.into_iter().filter(|what| what.is_missing_in(version));
        let keys: serde_json::Value = missing.map(Self::key).collect();
        // Without the inner query, SQLite adds a caller's condition to the maximum, and then reads every entry.
        format!(
            "SELECT key, value FROM {stored} WHERE key NOT IN (SELECT value FROM json_each('{keys}'))
             UNION ALL
             SELECT value, last FROM json_each('{keys}'), (SELECT (SELECT max(idx) FROM entry) AS last) WHERE last NOT NULL"
        )
    }

    /// The last entry that lacks it.
    pub(super) fn through(self, conn: &Connection) -> Result<Option<Index>> {
        Ok(conn.value("SELECT value FROM meta WHERE key = ?", [self.key()])?.map(index))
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
            Unrecorded::Health => ("changes in the health of jobs and nodes", Some("--db")),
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
