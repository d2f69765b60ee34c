//! Opens and creates ledgers without harming any other file.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, OpenFlags, ffi};
use tempfile::NamedTempFile;

use super::output::OutputFile;
use super::{APPLICATION_ID, CACHED_STATEMENTS, LedgerProblem, create, export, migrate};

/// How long readers wait for the commit of a single run, and that commit for readers.
const PATIENCE: Duration = Duration::from_secs(60);

/// A new ledger. It has no name before it is complete, so whatever ends the run leaves nothing behind.
#[derive(Debug)]
pub(super) struct NewLedger {
    content: NamedTempFile,
    pub(super) output: OutputFile,
}

impl NewLedger {
    pub(super) fn create(path: &Path) -> Result<(Connection, Self), LedgerProblem> {
        let output = OutputFile::create(path, |_| false)?;
        let content = NamedTempFile::new_in(&output.folder)?;
        let conn = Connection::open(content.path())?;
        // Windows keeps the name for as long as the file is open.
        #[cfg(unix)]
        std::fs::remove_file(content.path())?;
        create(&conn)?;
        Ok((conn, NewLedger { content, output }))
    }

    pub(super) fn finish(mut self) -> Result<(), LedgerProblem> {
        self.output.file = self.content.as_file().try_clone()?;
        self.output.finish().map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => LedgerProblem::Busy,
            _ => error.into(),
        })
    }
}

/// Opens a ledger and begins the transaction of a run. While it lasts, SQLite keeps a journal beside the file. After
/// a killed run, the next program that opens the ledger restores it from there.
pub(super) fn open(path: &Path) -> Result<Connection, LedgerProblem> {
    if path.is_dir() {
        return Err(LedgerProblem::NotALedger("a directory"));
    }
    if !is_sqlite(path)? {
        return Err(LedgerProblem::NotALedger("not a SQLite file"));
    }
    let conn = connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    conn.busy_timeout(Duration::from_secs(2))?;
    conn.execute_batch("PRAGMA synchronous = NORMAL; PRAGMA cache_size = -32000; BEGIN IMMEDIATE")?;
    conn.busy_timeout(PATIENCE)?;
    check(&conn)?;
    export::adopt(&conn)?;
    Ok(conn)
}

/// Opens a ledger to read it. `None` if the file is not of SQLite.
pub(super) fn open_to_read(path: &Path) -> Result<Option<Connection>, LedgerProblem> {
    // A look into a pipe would consume its first bytes.
    if !path.is_file() || !is_sqlite(path)? {
        return Ok(None);
    }
    let conn = connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    let needs_rollback = |error: rusqlite::Error| {
        error.sqlite_error().is_some_and(|error| error.extended_code == ffi::SQLITE_READONLY_ROLLBACK)
    };
    if migrate::version(&conn).is_err_and(needs_rollback) {
        // A killed run left its journal, and only a connection that may write can restore the file from it.
        migrate::version(&connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?)?;
    }
    check(&conn)?;
    Ok(Some(conn))
}

/// SQLite itself takes a short file of any kind for an empty database and would write over it.
fn is_sqlite(path: &Path) -> io::Result<bool> {
    const MAGIC: &[u8] = b"SQLite format 3\0";
    let mut head = Vec::new();
    File::open(path)?.take(MAGIC.len() as u64).read_to_end(&mut head)?;
    Ok(head == MAGIC)
}

fn connect(path: &Path, how: OpenFlags) -> rusqlite::Result<Connection> {
    let conn = Connection::open_with_flags(path, how | OpenFlags::SQLITE_OPEN_NO_MUTEX)?;
    conn.busy_timeout(PATIENCE)?;
    conn.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
    Ok(conn)
}

fn check(conn: &Connection) -> Result<(), LedgerProblem> {
    let pragma = |pragma| conn.pragma_query_value(None, pragma, |row| row.get::<_, i64>(0));
    match (pragma("application_id")?, pragma("user_version")?) {
        (APPLICATION_ID, version) if migrate::RELEASED.contains(&version) => Ok(()),
        (APPLICATION_ID, version) => Err(LedgerProblem::OtherVersion(version)),
        _ => Err(LedgerProblem::NotALedger("another program's database")),
    }
}
