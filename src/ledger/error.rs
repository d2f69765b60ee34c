//! The errors of a ledger. Those of SQLite are turned into messages that say what to do.

use std::env;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use rusqlite::{ErrorCode, ffi};

#[derive(Debug, thiserror::Error)]
#[error("{file}: {problem}")]
pub struct LedgerError {
    pub file: String,
    pub problem: LedgerProblem,
}

impl crate::error::RoomError for LedgerError {}

#[derive(Debug, thiserror::Error)]
pub enum LedgerProblem {
    #[error("{0}")]
    Sqlite(rusqlite::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(
        "another process is using this ledger, which takes one writer at a time; stop it, try again later, or name another file"
    )]
    Busy,
    #[error("not a ledger of raftscope ({0}); name another file")]
    NotALedger(&'static str),
    #[error("the ledger has schema version {}, {}", .0, version_advice(*.0))]
    OtherVersion(i64),
    #[error(
        "this raftscope was built without Parquet; build it with `cargo install --path . --features parquet`, or keep a \
         ledger with `audit --db FILE`, which DuckDB reads too"
    )]
    WithoutParquet,
    #[error(
        "this ledger keeps no specifications, as they were not recorded; `raftscope audit --keep-specs --db FILE` adds \
         those that the log still has"
    )]
    WithoutSpecs,
    #[error("the ledger belongs to another cluster: {0}; name another file")]
    OtherCluster(String),
}

fn version_advice(version: i64) -> &'static str {
    if version > super::SCHEMA_VERSION {
        "which a newer raftscope wrote; upgrade raftscope to use it"
    } else {
        "which no release of raftscope wrote; name another file"
    }
}

/// SQLite gives these codes if a file cannot grow, unless it knows that the disk is full.
const WRITE_FAILURES: [i32; 2] = [ffi::SQLITE_IOERR_WRITE, ffi::SQLITE_IOERR_SHMSIZE];

/// A folder without room for this many bytes counts as full. SQLite has already deleted the file that did not fit.
const PROBE_BYTES: usize = 8 << 20;

/// Returns the folder in which SQLite keeps sorted rows and the journals of statements.
fn temporary_folder() -> PathBuf {
    let named = ["SQLITE_TMPDIR", "TMPDIR"].into_iter().filter_map(env::var_os).map(PathBuf::from);
    named.chain(["/var/tmp".into()]).find(|folder| folder.is_dir()).unwrap_or_else(env::temp_dir)
}

fn is_full(folder: &Path) -> bool {
    let written = tempfile::tempfile_in(folder).and_then(|mut file| file.write_all(&vec![1; PROBE_BYTES]));
    written.is_err_and(|error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
}

/// SQLite does not say which of its files could not grow, so this tries the temporary folder.
fn cannot_grow(reason: &str) -> LedgerProblem {
    let folder = temporary_folder();
    let advice = if is_full(&folder) {
        format!("the temporary folder {} has no space left (set TMPDIR to move it)", folder.display())
    } else {
        format!("check the ledger's folder and the temporary folder {}", folder.display())
    };
    let text = format!("{reason}: {advice}; everything saved earlier is intact, so free some space and run again");
    io::Error::new(io::ErrorKind::StorageFull, text).into()
}

pub(super) fn blocked_by_reader() -> LedgerProblem {
    io::Error::other("a reader has kept a transaction open, so nothing was saved; end it, and run again").into()
}

pub(super) fn damaged(detail: &str) -> LedgerProblem {
    let text = format!(
        "the ledger is damaged ({detail}); use a backup, or copy what is left with `sqlite3 FILE .recover | sqlite3 NEW`"
    );
    io::Error::new(io::ErrorKind::InvalidData, text).into()
}

impl From<rusqlite::Error> for LedgerProblem {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => LedgerProblem::Busy,
            Some(ErrorCode::NotADatabase) => LedgerProblem::NotALedger("not a SQLite file"),
            Some(ErrorCode::DatabaseCorrupt) => damaged(&error.to_string()),
            Some(ErrorCode::DiskFull) => cannot_grow("the disk is full"),
            _ if error.sqlite_error().is_some_and(|error| WRITE_FAILURES.contains(&error.extended_code)) => {
                cannot_grow("a write failed, as on a full disk or at a quota")
            }
            _ => LedgerProblem::Sqlite(error),
        }
    }
}
