//! Writes the table `snapshot`, which has a row for each index at which the ledger stores the state of all jobs.
//!
//! A row's role says why the ledger has that state. Every test of a role is one of the named conditions in this file.
//! `states.rs` answers the questions that depend on them.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, insert, values};
use crate::types::{Index, Term};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SnapshotRole {
    /// The ledger's earlier rows do not lead to this state. A commit gives the oldest row the role `base` instead.
    Gap,
    /// Somebody restored a backup.
    Restored,
    /// Other rules apply from here on, as after an upgrade. This is the replay's own state, and not a server's.
    Rules,
    /// The replay came to another state than the server's snapshot, which the ledger follows.
    Differs,
}

/// The ledger begins with this state.
pub(super) const IS_BASE: &str = "role = 'base'";

/// The ledger has earlier states, but no run has replayed the entries just before this one.
pub(super) const FOLLOWS_GAP: &str = "role = 'gap'";

pub(super) const IS_RESTORE: &str = "role = 'restored'";

pub(super) const CHANGES_RULES: &str = "role = 'rules'";

pub(super) const CORRECTS_REPLAY: &str = "role = 'differs'";

/// A run began with this state, so it knew nothing of the entries just before it.
pub(super) const BEGINS_REPLAY: &str = "role IN ('base', 'gap')";

/// What held before this state need not hold after it. The base does not count, because the rows that the retention
/// keeps from before it still hold.
pub(super) const INTERRUPTS: &str = "role IN ('gap', 'restored')";

/// No replay leads to this state. The base counts, because a run can have added older rows that it has yet to commit.
pub(super) const BEGINS_OR_INTERRUPTS: &str = "role IN ('base', 'gap', 'restored')";

/// A server wrote this state, which proves that its entries were committed.
pub(super) const IS_FROM_SERVER: &str = "role != 'rules'";

/// The table `job_row` lists every job at this index. Schema 4 also noted the snapshots that agreed with the replay,
/// without their jobs.
pub(super) const LISTS_ALL_JOBS: &str = "role != 'agrees'";

pub(crate) struct SnapshotRow<'r> {
    pub index: Index,
    pub term: Term,
    pub role: SnapshotRole,
    /// The version of Nomad as which the entries after the snapshot are replayed.
    pub rules: &'r str,
    /// The number of rows in which the replay differed from the snapshot.
    pub differences: Option<usize>,
}

pub(crate) fn insert(conn: &Connection, row: &SnapshotRow<'_>) -> Result<()> {
    let role = match row.role {
        SnapshotRole::Gap => "gap",
        SnapshotRole::Restored => "restored",
        SnapshotRole::Rules => "rules",
        SnapshotRole::Differs => "differs",
    };
    insert!(conn, "INSERT INTO snapshot", {
        idx: row.index,
        term: row.term,
        role: role,
        rules: row.rules,
        differences: row.differences,
    })
}

/// What [`delete_at`] has found.
pub(crate) struct DeletedSnapshots {
    pub has_any: bool,
    /// True if other rules began at that index.
    pub has_changed_rules: bool,
}

pub(crate) fn delete_at(conn: &Connection, at: Index) -> Result<DeletedSnapshots> {
    let sql = format!("DELETE FROM snapshot WHERE idx = ? RETURNING {CHANGES_RULES}");
    let changes_rules: Vec<bool> = conn.rows(&sql, values![at], |row| row.get(0))?;
    Ok(DeletedSnapshots { has_any: !changes_rules.is_empty(), has_changed_rules: changes_rules.contains(&true) })
}

/// Notes that a stored state has turned out to be that of a restore.
pub(crate) fn mark_as_restore(conn: &Connection, at: Index) -> Result<()> {
    conn.run(&format!("UPDATE snapshot SET role = 'restored' WHERE idx = ? AND NOT {IS_RESTORE}"), values![at])
}

/// Makes the oldest row the base. If another row was the base, it now follows a gap.
pub(crate) fn choose_base(conn: &Connection) -> Result<()> {
    let oldest = "(SELECT id FROM snapshot ORDER BY idx, id LIMIT 1)";
    conn.run(&format!("UPDATE snapshot SET role = 'gap' WHERE {IS_BASE} AND id != {oldest}"), [])?;
    conn.run(&format!("UPDATE snapshot SET role = 'base' WHERE NOT {IS_BASE} AND id = {oldest}"), [])
}

/// Returns the rules of the state after the entry `at`, if other rules have replaced them since.
pub(crate) fn earlier_rules(conn: &Connection, at: Index) -> Result<Option<String>> {
    let sql = format!(
        "SELECT rules FROM snapshot
          WHERE idx <= ?1 AND EXISTS (SELECT 1 FROM snapshot WHERE {CHANGES_RULES} AND idx > ?1)
          ORDER BY idx DESC, id DESC LIMIT 1"
    );
    conn.value(&sql, values![at])
}

/// Returns true if the ledger has a snapshot with this index and term.
pub(crate) fn has_position(conn: &Connection, at: Index, term: Term) -> Result<bool> {
    conn.has("SELECT 1 FROM snapshot WHERE idx = ? AND term = ?", values![at, term])
}
