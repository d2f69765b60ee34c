//! Keeps other writers out between the commits of a recorder.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::Connection;

use super::companions::{LOCK_SUFFIX, beside};
use super::{LedgerProblem, store};

use crate::evidence::reserved::FileIdentity;

/// A writer tries this often to lock the file, because each recorder that ends removes it.
const ATTEMPTS: usize = 5;

/// SQLite's lock on the empty file `LEDGER-lock`. The system releases it if the process is killed.
#[derive(Debug)]
pub(super) struct RecorderLock {
    path: PathBuf,
    _holder: Connection,
}

impl RecorderLock {
    pub(super) fn take(ledger: &Path) -> Result<Self, LedgerProblem> {
        let path = beside(ledger, LOCK_SUFFIX);
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder)?;
        }
        // The first attempt creates a missing file, so only the second can be sure of having locked it.
        for _ in 0..ATTEMPTS {
            let identity = FileIdentity::at(&path);
            let holder = Connection::open(&path)?;
            if lock_unless_replaced(&holder, &path, identity)? {
                return Ok(RecorderLock { path, _holder: holder });
            }
        }
        Err(LedgerProblem::Busy)
    }

    /// Takes over the lock that a killed recorder left. Fails while a recorder runs.
    pub(super) fn take_existing(ledger: &Path) -> Result<Option<Self>, LedgerProblem> {
        if is_lock(&beside(ledger, LOCK_SUFFIX)) { Self::take(ledger).map(Some) } else { Ok(None) }
    }
}

impl Drop for RecorderLock {
    fn drop(&mut self) {
        if is_lock(&self.path) {
            // A file that stays does no harm.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Locks the file that `holder` has opened. Returns false unless the path still leads to the file that it led to
/// before.
///
/// A recorder that ends removes the file before it lets go. Whoever has waited for it then locks a file without a name,
/// which keeps nobody out.
fn lock_unless_replaced(holder: &Connection, path: &Path, before: Option<FileIdentity>) -> rusqlite::Result<bool> {
    holder.busy_timeout(Duration::from_secs(1))?;
    let locked = store::database::lock_empty_file(holder);
    if FileIdentity::at(path) != before || before.is_none() {
        return Ok(false);
    }
    locked.map(|()| true)
}

/// A file of that name that is not empty belongs to somebody else.
fn is_lock(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_lock_file_that_its_holder_has_removed_is_not_taken() {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("ledger.db");
        let first = RecorderLock::take(&ledger).unwrap();
        let path = first.path.clone();
        let identity = FileIdentity::at(&path);
        let waiting = Connection::open(&path).unwrap();
        drop(first);
        assert!(!lock_unless_replaced(&waiting, &path, identity).unwrap());
        let _second = RecorderLock::take(&ledger).unwrap();
        assert!(is_lock(&path));
    }
}
