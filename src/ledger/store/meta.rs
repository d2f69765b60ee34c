//! Reads and writes the table `meta`, which has one value for each key. `schema.sql` describes the keys.

use rusqlite::{Connection, Result};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::snapshot::IS_BASE;
use super::sql::{CachedQueries, ReadColumns, json_list, values};
use super::{schema, stored_json};
use crate::types::Index;

/// The keys whose value is a text.
#[derive(Clone, Copy)]
pub(crate) enum MetaKey {
    /// The version of raftscope that last wrote the ledger.
    Release,
    /// The version of Nomad as which the last entries were replayed.
    Rules,
    /// If that version is a guess, these versions would answer differently.
    RivalsOfGuess,
    ClusterId,
    /// The JSON of what was assumed for a log that was read with `--ignore-gaps`.
    Excerpt,
}

impl MetaKey {
    fn name(self) -> &'static str {
        match self {
            MetaKey::Release => "raftscope",
            MetaKey::Rules => "rules",
            MetaKey::RivalsOfGuess => "rivals_of_guess",
            MetaKey::ClusterId => "cluster_id",
            MetaKey::Excerpt => "excerpt",
        }
    }
}

const VALUE_OF_KEY: &str = "SELECT value FROM meta WHERE key = ?";

pub(crate) fn get(conn: &Connection, key: MetaKey) -> Result<Option<String>> {
    conn.value(VALUE_OF_KEY, [key.name()])
}

pub(crate) fn put(conn: &Connection, key: MetaKey, value: &str) -> Result<()> {
    put_text(conn, key.name(), value)
}

fn put_text(conn: &Connection, key: &str, value: &str) -> Result<()> {
    conn.run("INSERT OR REPLACE INTO meta VALUES (?, ?)", [key, value])
}

/// Returns true if the cluster has this ID, or had it before a restore.
pub(crate) fn knows_cluster_id(conn: &Connection, id: &str) -> Result<bool> {
    conn.has("SELECT 1 FROM meta WHERE key GLOB 'cluster_id*' AND value = ?", [id])
}

/// Saves an ID that a restore has replaced. The cluster still had that ID at the index `last_seen`.
pub(crate) fn put_earlier_cluster_id(conn: &Connection, id: &str, last_seen: Index) -> Result<()> {
    put_text(conn, &format!("cluster_id_before_{}", last_seen.next()), id)
}

/// Returns the last entry that the retention has removed.
pub(crate) fn expired_through(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index(VALUE_OF_KEY, ["expired_through"])
}

/// Notes that two copies of the log disagreed on an entry. Each entry has its own key, so that the retention and a
/// rebuild can remove the key together with the entry.
pub(crate) fn add_disputed(conn: &Connection, entry: Index) -> Result<()> {
    conn.run("INSERT OR IGNORE INTO meta VALUES ('disputed_' || ?1, ?1)", values![entry])
}

/// Returns the entries up to `last` on which two copies disagreed, in order.
pub(crate) fn disputed(conn: &Connection, last: Index) -> Result<Vec<Index>> {
    conn.find_indexes("SELECT value FROM meta WHERE key GLOB 'disputed_*' AND value <= ? ORDER BY value", values![last])
}

/// Returns the list of the faults that are still new to `--fail-on new`.
pub(crate) fn unreported<T: DeserializeOwned>(conn: &Connection) -> Result<Vec<T>> {
    Ok(conn.first_row(VALUE_OF_KEY, ["unreported"], |row| row.json_at(0))?.unwrap_or_default())
}

/// Saves that list only if it has changed, so that a run without news leaves the file alone.
pub(crate) fn put_unreported(conn: &Connection, alarms: &[impl Serialize]) -> Result<()> {
    if alarms.is_empty() {
        return conn.run("DELETE FROM meta WHERE key = 'unreported'", []);
    }
    let sql = "INSERT INTO meta VALUES ('unreported', ?1) ON CONFLICT DO UPDATE SET value = ?1 WHERE value != ?1";
    conn.run(sql, [serde_json::to_string(alarms).map_err(stored_json::failed)?])
}

/// Returns the last entry for which an older schema did not record something. `key` names that thing.
pub(crate) fn unrecorded_through(conn: &Connection, key: &str) -> Result<Option<Index>> {
    conn.find_index(VALUE_OF_KEY, [key])
}

/// Notes that a run has recorded the thing that `key` names for the entries after `after`, up to `last`. The key goes
/// once no entry lacks it.
pub(crate) fn reduce_unrecorded(conn: &Connection, key: &str, after: Index, last: Index) -> Result<()> {
    conn.run("UPDATE meta SET value = ?2 WHERE key = ?1 AND value > ?2 AND value <= ?3", values![key, after, last])?;
    conn.run("DELETE FROM meta WHERE key = ? AND value < (SELECT min(idx) FROM entry)", [key])
}

/// Returns a query for the rows of `stored`, which is the table `meta` of an older schema. The query adds a row with
/// the last entry for each of the `keys`.
pub(crate) fn query_with_unrecorded(stored: &str, keys: &[&str]) -> String {
    let keys = json_list(keys.iter().copied());
    // Without the inner query, SQLite adds a caller's condition to the maximum, and then reads every entry.
    format!(
        "SELECT key, value FROM {stored} WHERE key NOT IN (SELECT value FROM json_each('{keys}'))
             UNION ALL
             SELECT value, last FROM json_each('{keys}'), (SELECT (SELECT max(idx) FROM entry) AS last)
              WHERE last NOT NULL"
    )
}

/// Updates the keys that repeat the ledger's first entry, last entry and base for people who query the file. It also
/// forgets the retention once an older copy has brought the removed entries back.
pub(crate) fn update_bounds(conn: &Connection) -> Result<()> {
    conn.run("INSERT OR REPLACE INTO meta SELECT 'first_idx', min(idx) FROM entry", [])?;
    conn.run("INSERT OR REPLACE INTO meta SELECT 'last_idx', max(idx) FROM entry", [])?;
    let base = format!(
        "INSERT OR REPLACE INTO meta
         SELECT 'base_kind', iif(idx = 0, 'empty', 'snapshot') FROM snapshot WHERE {IS_BASE}
         UNION ALL SELECT 'base_idx', idx FROM snapshot WHERE {IS_BASE}
         UNION ALL SELECT 'base_term', term FROM snapshot WHERE {IS_BASE}"
    );
    conn.run(&base, [])?;
    conn.run("DELETE FROM meta WHERE key = 'expired_through' AND value >= (SELECT min(idx) FROM entry)", [])
}

/// Returns true if `raftscope export` wrote the file, and so may replace it.
pub(crate) fn is_export(conn: &Connection) -> Result<bool> {
    if schema::version(conn)? < crate::ledger::older::WITH_EVENTS {
        // In schema 4, only `--db` saved states to continue from.
        return Ok(!conn.has("SELECT 1 FROM image", [])?);
    }
    conn.has(VALUE_OF_KEY, ["export"])
}

pub(crate) fn mark_as_export(conn: &Connection) -> Result<()> {
    conn.execute_batch("INSERT OR REPLACE INTO meta VALUES ('export', 1)")
}

pub(crate) fn unmark_as_export(conn: &Connection) -> Result<()> {
    conn.execute_batch("DELETE FROM meta WHERE key = 'export'")
}

/// Returns true if the history was altered. The alterations follow the version, as in `1.0.4, skip 16`.
pub(crate) fn has_altered_rules(conn: &Connection) -> Result<bool> {
    conn.has("SELECT 1 FROM meta WHERE key = 'rules' AND value GLOB '*, [a-z]* *'", [])
}
