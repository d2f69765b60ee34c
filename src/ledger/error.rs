use std::io;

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
        "another process is using this ledger, which takes one writer at a time; stop it, try again later, or name another --db file"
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
    #[error("the ledger belongs to another cluster: {0}; name another --db file")]
    OtherCluster(String),
}

fn version_advice(version: i64) -> &'static str {
    if version > super::SCHEMA_VERSION {
        "which a newer raftscope wrote; upgrade raftscope to use it"
    } else {
        "which no release of raftscope wrote; name another file"
    }
}

const WRITE_FAILURES: [i32; 2] = [ffi::SQLITE_IOERR_WRITE, ffi::SQLITE_IOERR_SHMSIZE];

fn cannot_grow(reason: &str) -> LedgerProblem {
    let text = format!("{reason}; everything saved earlier is intact, so free some space and run again");
    io::Error::new(io::ErrorKind::StorageFull, text).into()
}

impl From<rusqlite::Error> for LedgerProblem {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => LedgerProblem::Busy,
            Some(ErrorCode::NotADatabase) => LedgerProblem::NotALedger("not a SQLite file"),
            Some(ErrorCode::DiskFull) => cannot_grow("the disk is full"),
            _ if error.sqlite_error().is_some_and(|error| WRITE_FAILURES.contains(&error.extended_code)) => {
                cannot_grow("a write failed, as on a full disk or at a quota")
            }
            _ => LedgerProblem::Sqlite(error),
        }
    }
}
