//! The ledger is a SQLite file with what every entry of a log was, what it changed, and what the audit found.
//!
//! The file grows with each *run*, which is one replay of one *copy* of the log, while the server itself keeps only its
//! last entries. `writer/` merges a run into the ledger, `reader/` answers questions from it, and `store/` has all SQL.
//! This file opens a ledger for writing, and ends its transactions.

mod alarms;
mod companions;
mod coverage;
mod disputed;
mod error;
mod excerpt;
mod export;
mod file;
mod findings;
mod handover;
mod lock;
mod older;
mod output;
pub mod owner;
#[cfg(feature = "parquet")]
pub mod parquet;
#[cfg(not(feature = "parquet"))]
#[path = "no_parquet.rs"]
pub mod parquet;
pub(crate) mod ranges;
mod reader;
#[doc(hidden)]
pub mod record;
mod retention;
mod store;
mod summary;
mod triggers;
mod unrecorded;
mod write_claim;
mod writer;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::Connection;

use companions::{LedgerFiles, OldCompanions};
use file::NewLedger;
use lock::RecorderLock;
use write_claim::WriteConnection;

#[doc(hidden)]
pub use alarms::ReportedFindings;
#[doc(hidden)]
pub use coverage::{CountGap, RangeCoverage};
pub use coverage::{LedgerGap, LedgerInfo};
pub use error::{LedgerError, LedgerProblem};
pub use export::ExportTable;
pub(crate) use file::has_blocking_reader;
pub(crate) use findings::FindingBatch;
pub use output::OutputFile;
#[doc(hidden)]
pub use reader::StoredEntry;
#[doc(hidden)]
pub use reader::counts::StoredCounts;
pub(crate) use reader::job_phases::{JobPhase, PhaseEvent};
pub(crate) use reader::period::{RecordedPeriod, RecordedRange};
pub use reader::{LedgerFile, LedgerReader, LedgerSpan, SpecDoubts};
pub use retention::Retention;
#[doc(hidden)]
pub use summary::LedgerSummary;
pub use writer::LedgerWriter;

/// The version of the schema, kept in `PRAGMA user_version`.
pub const SCHEMA_VERSION: i64 = 17;

/// Large pages are faster for a run that writes everything at once.
const PAGE_BYTES: i64 = 16384;

/// A recorder's flush adds a few rows to each of many tables and indexes, and writes a whole page for each of them.
const RECORDER_PAGE_BYTES: i64 = 4096;

/// When a commit reaches the file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Durability {
    /// The commit is written to the file at once.
    Flushed,
    /// Readers see the commit after the next flush, and a process that is killed before then loses it.
    Deferred,
}

/// An open ledger, in one transaction until [`LedgerWriter::finish`] ends it.
#[derive(Debug)]
pub struct Ledger {
    /// This must be dropped before the recorder's lock.
    conn: WriteConnection,
    path: PathBuf,
    /// This is set for a new ledger until its first commit, which gives the file its name.
    new: Option<NewLedger>,
    /// True if the file has an older schema until the transaction is committed.
    is_migrating: bool,
    /// True for a recorder, which begins another transaction after each commit.
    is_recording: bool,
    /// True if the open transaction has finished work before its savepoint, which the file lacks so far.
    has_unflushed: bool,
    /// A recorder holds this lock, and so does a single run that has taken over the lock of a killed recorder.
    lock: Option<RecorderLock>,
    /// This is `None` for a temporary ledger.
    files: Option<LedgerFiles>,
    /// The files that the first commit has moved aside, until the writer reports them.
    old_companions: OldCompanions,
}

impl Ledger {
    /// Opens the ledger in a file, or creates it. Nobody else can write to it until it is closed.
    pub fn open(path: &Path) -> Result<Self, LedgerError> {
        Self::open_as(path, false).map_err(|problem| LedgerError { file: path.display().to_string(), problem })
    }

    /// Opens or creates a ledger for a writer that commits again and again. Readers never wait for that writer.
    pub fn open_to_record(path: &Path) -> Result<Self, LedgerError> {
        Self::open_as(path, true).map_err(|problem| LedgerError { file: path.display().to_string(), problem })
    }

    fn open_as(path: &Path, is_recording: bool) -> Result<Self, LedgerProblem> {
        let is_new = !file::exists(path)?;
        let files = Some(LedgerFiles::reserve(path));
        let mut lock = if is_recording { Some(RecorderLock::take(path)?) } else { RecorderLock::take_existing(path)? };
        let page_bytes = if is_recording { RECORDER_PAGE_BYTES } else { PAGE_BYTES };
        let (conn, new) = if is_new {
            NewLedger::create(path, page_bytes).map(|(conn, new)| (WriteConnection::unclaimed(conn), Some(new)))?
        } else {
            let conn = WriteConnection::begin(path)?;
            file::check_and_adopt(&conn)?;
            (conn, None)
        };
        if lock.is_none() {
            // A recorder can have started while this run waited for the file.
            lock = RecorderLock::take_existing(path)?;
        }
        if is_recording {
            conn.busy_timeout(file::SHORT_WAIT)?;
        }
        let is_migrating = older::migrate(&conn).map_err(|problem| triggers::explain(&conn, problem))?;
        store::database::set_savepoint(&conn)?;
        Ok(Ledger {
            conn,
            path: path.to_owned(),
            new,
            is_migrating,
            is_recording,
            has_unflushed: false,
            lock,
            files,
            old_companions: OldCompanions::default(),
        })
    }

    /// Returns an empty ledger in a temporary file, which SQLite deletes when it is closed.
    pub fn temporary() -> Result<Self, LedgerError> {
        let name = "temporary ledger";
        match Connection::open("").and_then(|conn| store::database::create(&conn, PAGE_BYTES).map(|()| conn)) {
            Ok(conn) => Ok(Ledger::around(conn, name)),
            Err(error) => Err(LedgerError { file: name.to_owned(), problem: error.into() }),
        }
    }

    /// Wraps a connection whose file needs no lock and no care. Errors call the ledger by this `name`.
    fn around(conn: Connection, name: &str) -> Self {
        Ledger {
            conn: WriteConnection::unclaimed(conn),
            path: name.into(),
            new: None,
            is_migrating: false,
            is_recording: false,
            has_unflushed: false,
            lock: None,
            files: None,
            old_companions: OldCompanions::default(),
        }
    }

    /// Returns false for a temporary ledger.
    pub(crate) fn is_kept(&self) -> bool {
        self.conn.path().is_none_or(|path| !path.is_empty())
    }

    fn commit(&mut self, durability: Durability) -> Result<(), LedgerProblem> {
        if durability == Durability::Deferred && self.is_recording {
            store::database::advance_savepoint(&self.conn)?;
            self.has_unflushed = true;
            return Ok(());
        }
        if !self.is_recording {
            self.conn.release_claim();
        }
        store::database::commit(&self.conn).map_err(|error| match error.into() {
            LedgerProblem::Busy if !self.is_recording => error::blocked_by_reader(),
            other => other,
        })?;
        self.is_migrating = false;
        self.has_unflushed = false;
        let was_new = self.new.is_some();
        if let Some(new) = self.new.take() {
            self.old_companions = new.finish()?;
        }
        if self.is_recording { self.begin_next_transaction(was_new) } else { Ok(()) }
    }

    /// Lets a recorder go on after a commit. `was_new` is true if that commit has given the file its name.
    fn begin_next_transaction(&mut self, was_new: bool) -> Result<(), LedgerProblem> {
        if was_new {
            self.conn = WriteConnection::begin(&self.path)?;
            file::check_and_adopt(&self.conn)?;
            store::database::commit(&self.conn)?;
        }
        // This waits for the first commit, because a log that is refused must leave the file as it was.
        store::database::use_write_ahead_log(&self.conn)?;
        self.conn.busy_timeout(file::PATIENCE)?;
        store::database::continue_writing(&self.conn)?;
        if let Some(files) = &mut self.files {
            files.watch();
        }
        self.check_files()
    }

    /// Fails if one of a recorder's files was removed or replaced.
    fn check_files(&self) -> Result<(), LedgerProblem> {
        self.files.as_ref().map_or(Ok(()), LedgerFiles::check)
    }

    /// Drops what was written since the last commit.
    fn discard(&self) -> rusqlite::Result<()> {
        if self.conn.is_autocommit() { Ok(()) } else { store::database::roll_back_to_savepoint(&self.conn) }
    }

    /// Writes the deferred commits to the file. Nothing may have been written since the last of them.
    fn flush(&mut self) -> Result<(), LedgerProblem> {
        if self.has_unflushed { self.commit(Durability::Flushed) } else { Ok(()) }
    }

    pub fn connection(&self) -> &Connection {
        &self.conn
    }

    /// Lets nobody but the file's owner read it.
    fn make_private(&mut self) -> io::Result<()> {
        if let Some(new) = &mut self.new {
            new.output.is_private = true;
            return Ok(());
        }
        #[cfg(unix)]
        if let Some(path) = self.conn.path() {
            for file in ["", "-wal", "-journal"].map(|ending| PathBuf::from(format!("{path}{ending}"))) {
                if file.is_file() {
                    std::fs::set_permissions(file, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
                }
            }
        }
        Ok(())
    }

    fn failed(&self, problem: LedgerProblem) -> LedgerError {
        LedgerError { file: self.path.display().to_string(), problem: triggers::explain(&self.conn, problem) }
    }
}

impl Drop for Ledger {
    /// Makes a recorder's ledger a single file again. If a reader prevents that, it stays valid as it is.
    fn drop(&mut self) {
        if self.lock.is_none() || self.new.is_some() {
            return;
        }
        if self.has_unflushed && store::database::roll_back_to_savepoint(&self.conn).is_ok() {
            let _ = store::database::commit(&self.conn);
        }
        let _ = store::database::roll_back(&self.conn);
        let _ = self.conn.busy_timeout(Duration::from_secs(1));
        if self.check_files().is_ok() {
            let _ = store::database::remove_write_ahead_log(&self.conn);
        } else {
            // The open descriptors still reach the recorder's own files, but their names may now be another ledger's.
            let _ = store::database::empty_write_ahead_log(&self.conn);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::store::meta::{self, MetaKey};
    use super::*;

    #[test]
    fn a_recorder_that_fails_keeps_its_deferred_commits_and_nothing_later() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger.db");
        let mut ledger = Ledger::open_to_record(&path).unwrap();
        ledger.commit(Durability::Flushed).unwrap();
        meta::put(&ledger.conn, MetaKey::Rules, "committed").unwrap();
        ledger.commit(Durability::Deferred).unwrap();
        meta::put(&ledger.conn, MetaKey::Rules, "unfinished").unwrap();
        drop(ledger);
        assert_eq!(meta::get(&Connection::open(path).unwrap(), MetaKey::Rules).unwrap().unwrap(), "committed");
    }
}
