//! The ledger: a SQLite file with what every entry of a log was, what it changed, and what the audit found.
//!
//! `schema.sql` declares the tables, [`LedgerWriter`] fills them during a replay, and views answer what people ask. The
//! file grows from run to run, while the server itself keeps only its last entries. The ledger can tell its own cluster's
//! log from another one's; it must not know what a command prints.

mod error;
mod export;
mod file;
mod findings;
mod migrate;
mod output;
pub mod owner;
#[cfg(feature = "parquet")]
pub mod parquet;
#[cfg(not(feature = "parquet"))]
#[path = "no_parquet.rs"]
pub mod parquet;
mod reader;
mod unrecorded;
mod writer;

use std::io;
use std::path::Path;

use rusqlite::Connection;

use file::NewLedger;

pub use error::{LedgerError, LedgerProblem};
pub use export::ExportTable;
pub use output::OutputFile;
pub use reader::LedgerReader;
pub use writer::LedgerWriter;

/// The version of the schema, kept in `PRAGMA user_version`.
pub const SCHEMA_VERSION: i64 = 8;

/// Marks a SQLite file as a ledger of raftscope (`PRAGMA application_id`): "rfsc".
const APPLICATION_ID: i64 = 0x7266_7363;

const TABLES: &str = include_str!("schema.sql");
const VIEWS: &str = include_str!("views.sql");

/// An open ledger, in one transaction until [`LedgerWriter::finish`] ends it.
#[derive(Debug)]
pub struct Ledger {
    conn: Connection,
    /// For messages.
    name: String,
    new: Option<NewLedger>,
    /// The file has an older schema until the transaction is committed.
    is_migrating: bool,
}

impl Ledger {
    /// Opens the ledger in a file, or creates it. Nobody else can write to it until it is closed.
    pub fn open(path: &Path) -> Result<Self, LedgerError> {
        let name = path.display().to_string();
        let is_new = !path.exists() || path.metadata().is_ok_and(|found| found.is_file() && found.len() == 0);
        let opened = match is_new {
            true => NewLedger::create(path).map(|(conn, new)| (conn, Some(new))),
            false => file::open(path).map(|conn| (conn, None)),
        };
        match opened.and_then(|(conn, new)| Ok((migrate::to_newest(&conn)?, conn, new))) {
            Ok((is_migrating, conn, new)) => Ok(Ledger { conn, name, new, is_migrating }),
            Err(problem) => Err(LedgerError { file: name, problem }),
        }
    }

    /// An empty ledger in a temporary file, which SQLite deletes when it is closed.
    pub fn temporary() -> Result<Self, LedgerError> {
        let name = "temporary ledger".to_owned();
        match Connection::open("").and_then(|conn| create(&conn).map(|()| conn)) {
            Ok(conn) => Ok(Ledger { conn, name, new: None, is_migrating: false }),
            Err(error) => Err(LedgerError { file: name, problem: error.into() }),
        }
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
            std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
        }
        Ok(())
    }

    fn failed(&self, problem: LedgerProblem) -> LedgerError {
        LedgerError { file: self.name.clone(), problem }
    }
}

/// Begins the transaction of a new ledger, which nobody else can see yet.
fn create(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch(
        "PRAGMA page_size = 16384; PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA cache_size = -32000;
         BEGIN",
    )?;
    conn.execute_batch(TABLES)?;
    conn.execute_batch(VIEWS)?;
    conn.pragma_update(None, "application_id", APPLICATION_ID)?;
    conn.pragma_update(None, "user_version", SCHEMA_VERSION)
}
