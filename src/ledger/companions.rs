//! Looks after the *companions* of a ledger, which are the files that SQLite and a recorder keep beside it. This module
//! reserves them, notices if somebody removes or replaces one, and moves those of a removed ledger out of a new one's
//! way.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::LedgerProblem;
use crate::evidence::reserved::{FileIdentity, FileReservation};
use crate::replay::notes::Notes;

pub(super) const LOCK_SUFFIX: &str = "-lock";

const SQLITE_SUFFIXES: [&str; 3] = ["-wal", "-shm", "-journal"];

/// Returns the path of a file beside the ledger. Like SQLite, it follows a link to the ledger first.
pub(super) fn beside(ledger: &Path, suffix: &str) -> PathBuf {
    let mut name = ledger.canonicalize().unwrap_or_else(|_| ledger.to_owned()).into_os_string();
    name.push(suffix);
    name.into()
}

/// Keeps other code in this process from opening a ledger or its companions. Closing such a file again would drop
/// SQLite's locks on it.
#[derive(Debug)]
pub(super) struct LedgerFiles {
    reservation: FileReservation,
    /// The files that existed when a recorder began to watch them.
    watched: Vec<(PathBuf, FileIdentity)>,
}

impl LedgerFiles {
    pub fn reserve(ledger: &Path) -> Self {
        let suffixes = [""].into_iter().chain(SQLITE_SUFFIXES).chain([LOCK_SUFFIX]);
        let paths = suffixes.map(|suffix| beside(ledger, suffix)).chain([ledger.to_owned()]);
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
            let change = match FileIdentity::at(path) {
                Some(current) if current == *watched => continue,
                Some(_) => "replaced",
                None => "removed or renamed",
            };
            let text =
                format!("{} was {change} while the recorder was using it; start the recorder again", path.display());
            return Err(io::Error::other(text).into());
        }
        Ok(())
    }
}

/// The files that an earlier database has left beside a name. SQLite would write their pages into any new database of
/// that name. They can hold the only copy of some entries, so they are renamed and never deleted.
#[derive(Debug, Default)]
pub(super) struct OldCompanions(Vec<MovedFile>);

#[derive(Debug)]
struct MovedFile {
    from: PathBuf,
    to: PathBuf,
}

impl OldCompanions {
    /// Moves all companions of a database, or none of them.
    pub fn move_aside(database: &Path) -> io::Result<Self> {
        let mut moved = OldCompanions::default();
        for from in SQLITE_SUFFIXES.map(|suffix| beside(database, suffix)) {
            if !from.is_file() {
                continue;
            }
            match rename_as_old(&from) {
                Ok(to) => moved.0.push(MovedFile { from, to }),
                Err(error) => {
                    moved.put_back();
                    let text = format!(
                        "{} belongs to an earlier database and cannot be moved aside ({error}); move it, or name \
                         another file",
                        from.display()
                    );
                    return Err(io::Error::other(text));
                }
            }
        }
        Ok(moved)
    }

    /// Undoes the moves after a failure. A file that cannot be moved back is still safe under its new name.
    pub fn put_back(self) {
        for MovedFile { from, to } in self.0 {
            let _ = rename_without_overwriting(&to, &from);
        }
    }

    pub fn report(self, mut notes: impl Notes) {
        for MovedFile { from, to } in self.0 {
            notes.warn(format!(
                "moved {} aside to {}, because it belongs to an earlier database and could damage the new one",
                from.display(),
                to.display()
            ));
        }
    }
}

/// Appends `.old` to the name, or `.old-2` and so on if that is taken. Returns the new path.
fn rename_as_old(path: &Path) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let mut name = path.as_os_str().to_owned();
        name.push(if number == 1 { ".old".to_owned() } else { format!(".old-{number}") });
        match rename_without_overwriting(path, name.as_ref()) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            renamed => return renamed.map(|()| name.into()),
        }
    }
}

/// An empty file claims the name first, because a rename replaces whatever has it.
fn rename_without_overwriting(from: &Path, to: &Path) -> io::Result<()> {
    File::create_new(to)?;
    let renamed = fs::rename(from, to);
    if renamed.is_err() {
        let _ = fs::remove_file(to);
    }
    renamed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_rename_leaves_no_empty_file() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(rename_as_old(&folder.path().join("gone.db-wal")).unwrap_err().kind(), ErrorKind::NotFound);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
