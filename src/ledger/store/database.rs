//! Handles the transactions and the settings of a ledger's SQLite file.
//!
//! A writer is always inside a transaction, and keeps a savepoint in it. The savepoint marks the end of the work that
//! is complete, so a recorder can drop unfinished work without losing what it has not flushed yet.

use std::path::Path;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, Result};

use super::schema;
use crate::ledger::SCHEMA_VERSION;

/// This `PRAGMA application_id` marks a SQLite file as a ledger of raftscope. Its bytes spell "rfsc".
const APPLICATION_ID: i64 = 0x7266_7363;

/// The cache has room for more statements than a writer uses.
pub(crate) const CACHED_STATEMENTS: usize = 256;

/// Creates the tables, and begins the transaction of a new ledger. Nobody else can see the file yet, so it needs no
/// journal on the disk.
pub(crate) fn create(conn: &Connection, page_bytes: i64) -> Result<()> {
    conn.pragma_update(None, "page_size", page_bytes)?;
    conn.execute_batch("PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA cache_size = -16000; BEGIN")?;
    conn.execute_batch(schema::SQL)?;
    conn.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
    conn.pragma_update(None, "application_id", APPLICATION_ID)?;
    conn.pragma_update(None, "user_version", SCHEMA_VERSION)
}

pub(crate) fn is_ledger(conn: &Connection) -> Result<bool> {
    Ok(pragma(conn, "application_id")? == APPLICATION_ID)
}

pub(crate) fn size_in_bytes(conn: &Connection) -> Result<i64> {
    Ok(pragma(conn, "page_count")? * pragma(conn, "page_size")?)
}

fn pragma(conn: &Connection, name: &str) -> Result<i64> {
    conn.pragma_query_value(None, name, |row| row.get(0))
}

/// Returns SQLite's description of the first damage in the file.
///
/// A query that uses a damaged index returns too few rows and no error. `quick_check` does not find that either.
pub(crate) fn find_damage(conn: &Connection) -> Result<Option<String>> {
    let result: String = conn.query_row("PRAGMA main.integrity_check(1)", [], |row| row.get(0))?;
    if result == "ok" {
        return Ok(None);
    }
    Ok(Some(result.lines().last().unwrap_or_default().to_owned()))
}

/// Writes a compact copy of the database to an empty file.
pub(crate) fn copy_to(conn: &Connection, path: &Path) -> Result<()> {
    conn.execute("VACUUM INTO ?", [path.as_os_str().to_string_lossy()]).map(drop)
}

pub(crate) fn begin_reading(conn: &Connection) -> Result<()> {
    conn.execute_batch("BEGIN")
}

/// Begins the first transaction of a writer on an existing file.
pub(crate) fn begin_writing(conn: &Connection) -> Result<()> {
    // With a rollback journal, anything less than FULL can damage the file in a power failure.
    conn.execute_batch("PRAGMA synchronous = FULL; PRAGMA cache_size = -32000; BEGIN IMMEDIATE")
}

/// Begins a recorder's next transaction.
pub(crate) fn continue_writing(conn: &Connection) -> Result<()> {
    conn.execute_batch("BEGIN IMMEDIATE")?;
    set_savepoint(conn)
}

/// Gives up the open transaction, and takes the lock that a commit needs. That fails while somebody reads.
pub(crate) fn exclude_readers(conn: &Connection) -> Result<()> {
    conn.execute_batch("ROLLBACK; BEGIN EXCLUSIVE")
}

/// Locks an empty file until the connection is closed, and writes nothing to it.
pub(crate) fn lock_empty_file(conn: &Connection) -> Result<()> {
    conn.execute_batch("PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE")
}

pub(crate) fn commit(conn: &Connection) -> Result<()> {
    conn.execute_batch("COMMIT")
}

pub(crate) fn roll_back(conn: &Connection) -> Result<()> {
    conn.execute_batch("ROLLBACK")
}

pub(crate) fn set_savepoint(conn: &Connection) -> Result<()> {
    conn.execute_batch("SAVEPOINT uncommitted")
}

/// Moves the savepoint past all that has been written.
pub(crate) fn advance_savepoint(conn: &Connection) -> Result<()> {
    conn.execute_batch("RELEASE uncommitted; SAVEPOINT uncommitted")
}

pub(crate) fn roll_back_to_savepoint(conn: &Connection) -> Result<()> {
    conn.execute_batch("ROLLBACK TO uncommitted")
}

/// Gives the file a write-ahead log, so that a recorder and its readers do not wait for each other.
pub(crate) fn use_write_ahead_log(conn: &Connection) -> Result<()> {
    if conn.pragma_query_value(None, "journal_mode", |row| row.get::<_, String>(0))? != "wal" {
        conn.pragma_update(None, "journal_mode", "wal")?;
    }
    // A power failure can now lose the last commits, but cannot damage the file.
    conn.pragma_update(None, "synchronous", "normal")?;
    conn.pragma_update(None, "journal_size_limit", 32 << 20)?;
    // For the savepoint, SQLite would otherwise copy each page that changes to a temporary file.
    conn.pragma_update(None, "temp_store", "memory")
}

/// Moves the write-ahead log into the database, and deletes its file.
pub(crate) fn remove_write_ahead_log(conn: &Connection) -> Result<()> {
    conn.pragma_update(None, "synchronous", "full")?;
    conn.pragma_update(None, "journal_mode", "delete")
}

/// Moves the write-ahead log into the database, and keeps SQLite from deleting any file when the connection closes.
pub(crate) fn empty_write_ahead_log(conn: &Connection) -> Result<()> {
    let emptied = conn.pragma_update(None, "wal_checkpoint", "truncate");
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    emptied
}
