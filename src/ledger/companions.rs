//! Reserves a ledger and the files beside it for SQLite, and notices if somebody removes or replaces one.

use std::io;
use std::path::{Path, PathBuf};

use super::LedgerProblem;
use crate::evidence::reserved::{FileIdentity, FileReservation};

pub(super) const LOCK_SUFFIX: &str = "-lock";

const SUFFIXES: [&str; 5] = ["", "-wal", "-shm", "-journal", LOCK_SUFFIX];

/// Returns the path of a file beside the ledger. Like SQLite, it follows a link to the ledger first.
pub(super) fn beside(ledger: &Path, suffix: &str) -> PathBuf {
    let mut name = ledger.canonicalize().unwrap_or_else(|_| ledger.to_owned()).into_os_string();
    name.push(suffix);
    name.into()
}

#[derive(Debug)]
pub(super) struct LedgerFiles {
    reservation: FileReservation,
    watched: Vec<(PathBuf, FileIdentity)>,
}

impl LedgerFiles {
    pub fn reserve(ledger: &Path) -> Self {
        let paths = SUFFIXES.map(|suffix| beside(ledger, suffix)).into_iter().chain([ledger.to_owned()]);
        LedgerFiles { reservation: FileReservation::new(paths), watched: Vec::new() }
    }

    /// Remembers the files that exist now, unless that was done before.
    pub fn watch(&mut self) {
        if self.watched.is_empty() {
            let paths = self.reservation.paths().iter();
            self.watched.extend(paths.filter_map(|path| Some((path.clone(), FileIdentity::at(path)?))));
        }
    }

    /// Fails if a watched file is gone. Nobody could read what is written to it.
    pub fn check(&self) -> Result<(), LedgerProblem> {
        for (path, watched) in &self.watched {
            let fate = match FileIdentity::at(path) {
                Some(found) if found == *watched => continue,
                Some(_) => "replaced",
                None => "removed or renamed",
            };
            let text =
                format!("{} was {fate} while the recorder was using it; start the recorder again", path.display());
            return Err(io::Error::other(text).into());
        }
        Ok(())
    }
}
