//! Opens and creates ledgers without harming any other file.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, OpenFlags, ffi};
use tempfile::NamedTempFile;

use super::companions::{LedgerFiles, OldCompanions};
use super::error::damaged;
use super::output::OutputFile;
use super::store::database::CACHED_STATEMENTS;
use super::{LedgerProblem, export, older, store};
use crate::evidence::reserved::is_reserved;

/// Readers wait this long for the commit of a single run, and that commit waits this long for readers.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// A writer waits this long for another writer, and a starting recorder for readers. New readers wait during that time.
pub(super) const SHORT_WAIT: Duration = Duration::from_secs(2);

/// A ledger up to this size is checked whenever it is opened. Checking a larger one would take far longer than an
/// answer, and would keep a restarted recorder waiting while the server compacts its log.
const ALWAYS_CHECKED_BYTES: i64 = 16 << 20;

/// A new ledger. It has no name before it is complete, so whatever ends the run leaves nothing behind.
#[derive(Debug)]
pub(super) struct NewLedger {
    content: NamedTempFile,
    pub(super) output: OutputFile,
}

impl NewLedger {
    /// Returns a connection to an empty ledger, inside its first transaction.
    pub(super) fn create(path: &Path, page_bytes: i64) -> Result<(Connection, Self), LedgerProblem> {
        let output = OutputFile::create(path, |_| false)?;
        let content = NamedTempFile::new_in(&output.folder)?;
        let conn = Connection::open(content.path())?;
        // Windows keeps the name for as long as the file is open.
        #[cfg(unix)]
        std::fs::remove_file(content.path())?;
        store::database::create(&conn, page_bytes)?;
        Ok((conn, NewLedger { content, output }))
    }

    /// Gives the committed ledger its name. Returns the files of an earlier database that it has moved aside.
    pub(super) fn finish(mut self) -> Result<OldCompanions, LedgerProblem> {
        self.output.file = self.content.as_file().try_clone()?;
        self.output.finish_database().map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => LedgerProblem::Busy,
            _ => error.into(),
        })
    }
}

/// Returns false if there is no such file or it is empty, and fails if it cannot be a ledger.
pub(super) fn exists(path: &Path) -> Result<bool, LedgerProblem> {
    if !path.exists() || path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0) {
        return Ok(false);
    }
    if path.is_dir() {
        return Err(LedgerProblem::NotALedger("a directory"));
    }
    if !is_sqlite(path)? {
        return Err(LedgerProblem::NotALedger("not a SQLite file"));
    }
    Ok(true)
}

/// Checks a ledger that is about to get new rows, and takes it over if it was an export.
pub(super) fn check_and_adopt(conn: &Connection) -> Result<(), LedgerProblem> {
    if is_small(conn)? {
        check_integrity(conn)?;
    }
    export::adopt(conn)
}

/// Opens a ledger and begins the transaction of a run. While it lasts, SQLite keeps a journal beside the file. After
/// a killed run, the next program that opens the ledger restores it from there.
pub(super) fn begin_writing(path: &Path) -> Result<Connection, LedgerProblem> {
    let conn = connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    conn.busy_timeout(SHORT_WAIT)?;
    store::database::begin_writing(&conn)?;
    conn.busy_timeout(PATIENCE)?;
    check_readable(&conn)?;
    Ok(conn)
}

/// Returns true if a reader's open transaction would keep a commit waiting. It returns false after any other error,
/// which the caller meets again when it opens the ledger.
///
/// Every 50th `attempt` holds back new readers for a moment, because overlapping queries would never leave an opening.
pub(crate) fn has_blocking_reader(path: &Path, attempt: usize) -> bool {
    if !exists(path).unwrap_or(false) {
        return false;
    }
    let _files = LedgerFiles::reserve(path);
    let Ok(conn) = begin_writing(path) else { return false };
    let wait = if attempt.is_multiple_of(50) { SHORT_WAIT } else { Duration::ZERO };
    let locked = conn.busy_timeout(wait).and_then(|()| store::database::exclude_readers(&conn));
    locked.is_err_and(|error| error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy))
}

/// Opens a ledger to read it. Returns `None` if the path is not a SQLite file.
pub(super) fn open_to_read(path: &Path) -> Result<Option<Connection>, LedgerProblem> {
    // A look into a pipe would consume its first bytes.
    if !path.is_file() || !is_sqlite(path)? {
        return Ok(None);
    }
    let mut conn = connect(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    // The first query shows whether SQLite can read the file in this way.
    match store::schema::version(&conn).err().as_ref().and_then(rusqlite::Error::sqlite_error) {
        // A killed run left its journal, and only a connection that may write can restore the file from it.
        Some(error) if error.extended_code == ffi::SQLITE_READONLY_ROLLBACK => {
            store::schema::version(&connect(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?)?;
        }
        Some(error) if matches!(error.code, ErrorCode::ReadOnly | ErrorCode::CannotOpen) => {
            conn = connect_immutable(path)?;
        }
        _ => {}
    }
    check_readable(&conn)?;
    if is_small(&conn)? {
        check_integrity(&conn)?;
    }
    Ok(Some(conn))
}

/// Reads a copy of a recorder's ledger where SQLite cannot create the files that it keeps beside one. No recorder is
/// using it, or those files would exist.
fn connect_immutable(path: &Path) -> Result<Connection, LedgerProblem> {
    let path = path.canonicalize()?.into_os_string();
    for ending in ["-wal", "-journal"] {
        let mut beside = path.clone();
        beside.push(ending);
        if Path::new(&beside).metadata().is_ok_and(|file| file.len() > 0) {
            let text = format!("a part of the ledger is in its {ending} file; copy both to a folder that is writable");
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, text).into());
        }
    }
    let escaped: String = path.as_encoded_bytes().iter().map(|byte| format!("%{byte:02x}")).collect();
    let uri = format!("file:{escaped}?immutable=1");
    Ok(connect(Path::new(&uri), OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI)?)
}

/// Checks a ledger that was too large to be checked when it was opened.
pub(super) fn check_large(conn: &Connection) -> Result<(), LedgerProblem> {
    if is_small(conn)? { Ok(()) } else { check_integrity(conn) }
}

fn is_small(conn: &Connection) -> rusqlite::Result<bool> {
    Ok(store::database::size_in_bytes(conn)? <= ALWAYS_CHECKED_BYTES)
}

fn check_integrity(conn: &Connection) -> Result<(), LedgerProblem> {
    store::database::find_damage(conn)?.map_or(Ok(()), |detail| Err(damaged(&detail)))
}

/// SQLite itself takes a short file of any kind for an empty database and would write over it.
fn is_sqlite(path: &Path) -> io::Result<bool> {
    const MAGIC: &[u8] = b"SQLite format 3\0";
    if is_reserved(path) {
        // This process has the file open, and must leave it to SQLite.
        return Ok(true);
    }
    let mut head = Vec::new();
    File::open(path)?.take(MAGIC.len() as u64).read_to_end(&mut head)?;
    Ok(head == MAGIC)
}

fn connect(path: &Path, flags: OpenFlags) -> rusqlite::Result<Connection> {
    let conn = Connection::open_with_flags(path, flags | OpenFlags::SQLITE_OPEN_NO_MUTEX)?;
    conn.busy_timeout(PATIENCE)?;
    conn.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
    Ok(conn)
}

/// Fails unless the database is a ledger with a schema that this release can read.
fn check_readable(conn: &Connection) -> Result<(), LedgerProblem> {
    if !store::database::is_ledger(conn)? {
        return Err(LedgerProblem::NotALedger("another program's database"));
    }
    let version = store::schema::version(conn)?;
    if older::READABLE.contains(&version) { Ok(()) } else { Err(LedgerProblem::OtherVersion(version)) }
}
