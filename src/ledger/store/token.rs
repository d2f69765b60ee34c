//! Reads and writes the table `token`, which has each name of each ACL token. The table `unknown_token` lists the
//! entries whose acts still lack the name of a token.
//!
//! A *token reference* is either an accessor, or the hash of a secret with which a request was sent.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, insert, json_list, values};
use crate::cluster::acts::secrets::BOOTSTRAP_TOKEN;
use crate::cluster::acts::senders::TokenOwner;
use crate::types::Index;

pub(crate) struct TokenRow<'r> {
    /// The first entry that is known to have given the token this name.
    pub index: Index,
    pub accessor: &'r str,
    pub name: &'r str,
    pub secret_hash: &'r str,
}

/// Saves a name of a token. Returns false if the ledger knew it already, since the same entry or an earlier one.
pub(crate) fn add(conn: &Connection, row: &TokenRow<'_>) -> Result<bool> {
    let sql = "INSERT INTO token (idx, accessor, name, secret_hash) VALUES (?1, ?2, ?3, ?4)
               ON CONFLICT DO UPDATE SET idx = ?1, secret_hash = ?4 WHERE idx > ?1";
    conn.run(sql, values![row.index, row.accessor, row.name, row.secret_hash])?;
    Ok(conn.changes() > 0)
}

/// Notes that a token was deleted by the entry `at`, unless an earlier deletion is known.
pub(crate) fn end(conn: &Connection, accessor: &str, at: Index) -> Result<()> {
    let sql = "UPDATE token SET until_idx = ?1 WHERE accessor = ?2 AND (until_idx IS NULL OR until_idx > ?1)";
    conn.run(sql, values![at, accessor])
}

/// Ends the tokens that a snapshot lacks. A deleted token that it has lives again, because a restore has brought it
/// back.
pub(crate) fn follow_snapshot<'a>(
    conn: &Connection,
    at: Index,
    accessors: impl Iterator<Item = &'a str>,
) -> Result<()> {
    let sql = "UPDATE token SET until_idx = iif(until_idx IS NULL, ?1, NULL)
                WHERE coalesce(until_idx, idx) <= ?1
                  AND (until_idx NOT NULL) = (accessor IN (SELECT value FROM json_each(?2)))";
    conn.run(sql, values![at, json_list(accessors)])
}

/// Returns every token under each of its names.
pub(crate) fn owners(conn: &Connection) -> Result<Vec<TokenOwner>> {
    conn.rows("SELECT name, accessor FROM token", [], |row| Ok(TokenOwner { name: row.get(0)?, accessor: row.get(1)? }))
}

/// Returns the token that a reference meant at the entry `at`, under its name of that time. A token without a name goes
/// by its accessor.
///
/// Bootstrap tokens can share a secret, so one counts only during its known life and until the next restore. The newest
/// one wins. Among other tokens, the first one that is not yet deleted wins, because Nomad ignores the secret in an
/// update.
pub(crate) fn owner_at(conn: &Connection, reference: &str, at: Index) -> Result<Option<TokenOwner>> {
    let sql = "
        SELECT accessor FROM token
         WHERE accessor = ?1
            OR secret_hash = ?1
               AND (name != ?3
                    OR ?2 BETWEEN idx AND coalesce(until_idx, ?2)
                       AND NOT EXISTS (SELECT 1 FROM event
                                        WHERE event.idx BETWEEN token.idx AND ?2 AND verb = 'restored'))
         ORDER BY coalesce(until_idx < ?2, 0), iif(name = ?3, -idx, idx) LIMIT 1";
    let Some(accessor) = conn.value::<String>(sql, values![reference, at, BOOTSTRAP_TOKEN])? else { return Ok(None) };
    let sql = "SELECT nullif(name, '') FROM token WHERE accessor = ?1 ORDER BY idx > ?2, abs(idx - ?2) LIMIT 1";
    let name = conn.value(sql, values![accessor, at])?.unwrap_or_else(|| accessor.clone());
    Ok(Some(TokenOwner { accessor, name }))
}

/// Notes that the acts of an entry wait for the name of a token.
pub(crate) fn add_waiting(conn: &Connection, reference: &str, entry: Index) -> Result<()> {
    insert!(conn, "INSERT OR IGNORE INTO unknown_token", { token: reference, idx: entry })
}

pub(crate) fn waiting_entries(conn: &Connection, reference: &str) -> Result<Vec<Index>> {
    conn.find_indexes("SELECT idx FROM unknown_token WHERE token = ?", [reference])
}

pub(crate) fn remove_waiting(conn: &Connection, reference: &str, entry: Index) -> Result<()> {
    conn.run("DELETE FROM unknown_token WHERE token = ? AND idx = ?", values![reference, entry])
}
