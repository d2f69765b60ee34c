//! Keeps two processes from writing one ledger under different names.
//!
//! A hard link, or a bind mount of the single file, gives a ledger a second name. SQLite keeps its write-ahead log and
//! the locks for it beside the name, so two such writers would not see each other, and would damage the file. A writer
//! therefore also locks one byte of the ledger itself, which SQLite never uses. Only Linux has a suitable lock.

use std::fs::File;
use std::io;
use std::path::Path;

/// Closing this file drops SQLite's locks in the same process, so a claim must outlive the ledger's connection.
#[derive(Debug)]
pub(super) struct WriteClaim(Option<File>);

impl WriteClaim {
    /// The caller must be in a write transaction, which keeps out any other writer under the same name.
    pub fn take(ledger: &Path) -> io::Result<Self> {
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
    pub fn release(&self) {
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
