//! Keeps other writers out between the commits of a recorder.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::Connection;

use super::companions::{LOCK_SUFFIX, beside};
use super::{LedgerProblem, store};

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
        let holder = Connection::open(&path)?;
        holder.busy_timeout(Duration::from_secs(1))?;
        store::database::lock_empty_file(&holder)?;
        Ok(RecorderLock { path, _holder: holder })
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

/// A file of that name that is not empty belongs to somebody else.
fn is_lock(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0)
}
