//! Keeps other writers out between the commits of a recorder.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::Connection;

use super::LedgerProblem;
use super::companions::{LOCK_SUFFIX, beside};

/// SQLite's lock on the empty file `LEDGER-lock`. The system releases it if the process is killed.
#[derive(Debug)]
pub(super) struct RecorderLock {
    path: PathBuf,
    _holder: Connection,
}

impl RecorderLock {
    pub(super) fn take(ledger: &Path) -> Result<Self, LedgerProblem> {
        let path = beside(ledger, LOCK_SUFFIX);
        path.parent().map(fs::create_dir_all).transpose()?;
        let holder = Connection::open(&path)?;
        holder.busy_timeout(Duration::from_secs(1))?;
        holder.execute_batch("PRAGMA journal_mode = OFF; BEGIN EXCLUSIVE")?;
        Ok(RecorderLock { path, _holder: holder })
    }

    /// Takes over the lock that a killed recorder left. Fails while a recorder runs.
    pub(super) fn take_existing(ledger: &Path) -> Result<Option<Self>, LedgerProblem> {
        is_lock(&beside(ledger, LOCK_SUFFIX)).then(|| Self::take(ledger)).transpose()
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

fn is_lock(path: &Path) -> bool {
    path.metadata().is_ok_and(|found| found.is_file() && found.len() == 0)
}
