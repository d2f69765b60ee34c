//! Says what older schemas did not record, and up to which entry. The table `meta` has a key for each such thing.

use rusqlite::{Connection, Result};

use super::{older, store};
use crate::types::Index;

#[derive(Clone, Copy)]
pub(super) enum Unrecorded {
    Events,
    Specs,
    /// The accessors of the tokens that sent requests.
    Accessors,
    Problems,
    /// The status changes and registrations of nodes. No later run adds them, because migrated acts stay as they are.
    Nodes,
    /// The earlier wordings of problems.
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

    /// Returns a query for the rows of `stored`, which is the table `meta` of an older schema. The query has one more
    /// row for each thing that this schema did not record.
    pub(super) fn meta_rows(version: i64, stored: &str) -> String {
        let missing = Self::ALL.into_iter().filter(|what| what.is_missing_in(version));
        store::meta::query_with_unrecorded(stored, &missing.map(Self::key).collect::<Vec<_>>())
    }

    /// Returns the last entry for which the ledger lacks this thing.
    pub(super) fn through(self, conn: &Connection) -> Result<Option<Index>> {
        store::meta::unrecorded_through(conn, self.key())
    }

    /// Returns true if the ledger lacks this thing for the entry `at`, or for a later one.
    pub(super) fn reaches(self, conn: &Connection, at: Index) -> Result<bool> {
        Ok(self.through(conn)?.is_some_and(|last| last >= at))
    }

    /// Notes that a run has recorded this thing for the entries after `after`, up to `last`.
    pub(super) fn mark_recorded(self, conn: &Connection, after: Index, last: Index) -> Result<()> {
        store::meta::reduce_unrecorded(conn, self.key(), after, last)
    }

    /// Returns `None` if no entry lacks this thing.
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
