//! Keeps two processes from writing one ledger under different names.
//!
//! A hard link, or a bind mount of the single file, gives a ledger a second name. SQLite keeps its write-ahead log and
//! the locks for it beside the name, so two such writers would not see each other, and would damage the file. A writer
//! therefore also locks one byte of the ledger itself, which SQLite never uses. Only Linux has a suitable lock.

use std::fs::File;
use std::io;
use std::ops::Deref;
use std::path::Path;

use rusqlite::Connection;

use super::{LedgerProblem, file};

/// A writer's connection, with its claim on the ledger's file.
#[derive(Debug)]
pub(super) struct WriteConnection {
    conn: Connection,
    /// Closing the claim's file drops SQLite's locks in the same process, so this field must follow the connection.
    claim: WriteClaim,
}

impl WriteConnection {
    /// Opens an existing ledger, begins a transaction, and claims the file.
    pub fn begin(ledger: &Path) -> Result<Self, LedgerProblem> {
        let conn = file::begin_writing(ledger)?;
        let claim = WriteClaim::take(ledger)?;
        Ok(WriteConnection { conn, claim })
    }

    /// Wraps a connection that only reads, or whose file no other process can open.
    pub fn unclaimed(conn: Connection) -> Self {
        WriteConnection { conn, claim: WriteClaim(None) }
    }

    /// This must come before the end of the last transaction. A writer that waits under the same name gets the file
    /// at that moment, and must not find it claimed.
    pub fn release_claim(&self) {
        self.claim.release();
    }
}

impl Deref for WriteConnection {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.conn
    }
}

impl Drop for WriteConnection {
    /// Releases the claim before the connection closes, which ends the transaction of a run that has failed.
    fn drop(&mut self) {
        self.release_claim();
    }
}

#[derive(Debug)]
struct WriteClaim(Option<File>);

impl WriteClaim {
    /// The caller must be in a write transaction, which keeps out any other writer under the same name.
    fn take(ledger: &Path) -> io::Result<Self> {
        if !cfg!(target_os = "linux") {
            return Ok(WriteClaim(None));
        }
        let file = File::options().write(true).open(ledger)?;
        // A file system without such locks gives another error, and the ledger is then written without a claim.
        if set_lock(&file, true).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            return Err(io::Error::other(
                "another process is writing this ledger under another name, as through a hard link or a mount of the \
                 single file; use the same path, or mount the ledger's folder",
            ));
        }
        Ok(WriteClaim(Some(file)))
    }

    /// Lets the next writer in, but keeps the file open.
    fn release(&self) {
        if let Some(file) = &self.0 {
            // The lock also ends when the file is closed.
            let _ = set_lock(file, false);
        }
    }
}

/// This lock belongs to the open file and not to the process, so it is independent of SQLite's.
#[cfg(target_os = "linux")]
fn set_lock(file: &File, is_locked: bool) -> io::Result<()> {
    use nix::fcntl::{FcntlArg, fcntl};
    use nix::libc;

    let kind = if is_locked { libc::F_WRLCK } else { libc::F_UNLCK };
    // SQLite stores nothing in the page at the offset of one gibibyte, and locks only its first 512 bytes. A lock on
    // a byte with data would fail SQLite's reads and writes on a file system whose locks are mandatory.
    let l_start = 0x4000_0000 + 512;
    let byte = libc::flock { l_type: kind as _, l_whence: libc::SEEK_SET as _, l_start, l_len: 1, l_pid: 0 };
    fcntl(file, FcntlArg::F_OFD_SETLK(&byte))?;
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn set_lock(_: &File, _: bool) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use crate::ledger::{Durability, Ledger, ReportedFindings};
    use crate::types::Index;

    fn create_ledger(path: &Path) {
        Ledger::open(path).unwrap().commit(Durability::Flushed).unwrap();
    }

    #[test]
    fn reported_findings_are_not_saved_in_a_claimed_ledger() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger.db");
        create_ledger(&path);
        let reported = ReportedFindings { findings: Vec::new(), last: Index(0) };
        let claim = WriteClaim::take(&path).unwrap();
        assert!(reported.save(&path).unwrap_err().to_string().contains("under another name"));
        claim.release();
        reported.save(&path).unwrap();
    }

    #[test]
    fn a_run_that_fails_releases_its_claim_before_its_files_close() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger.db");
        create_ledger(&path);
        let ledger = Ledger::open(&path).unwrap();
        // This descriptor keeps the lock unless it is released explicitly.
        let _duplicate = ledger.conn.claim.0.as_ref().unwrap().try_clone().unwrap();
        assert!(WriteClaim::take(&path).is_err());
        drop(ledger);
        WriteClaim::take(&path).unwrap();
    }
}
