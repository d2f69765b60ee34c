//! Keeps this process from opening the files on which SQLite holds its locks.
//!
//! Closing any descriptor of a file drops all POSIX locks that the process has on it. If a search for evidence merely
//! looked into an open ledger, the next reader would take that ledger for unused and delete its write-ahead log. Such
//! locks belong to the whole process, so this list is global.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::{fs, io};

/// The name of an unfinished output begins with this. Such a file can become a ledger while a search has it open.
pub const DRAFT_PREFIX: &str = ".raftscope-";

/// The paths of each reservation. The entry of a dropped reservation is removed when the next one is made.
static RESERVED: Mutex<Vec<Weak<[PathBuf]>>> = Mutex::new(Vec::new());

/// Identifies a file under all its names and links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileIdentity {
    #[cfg(unix)]
    device_and_inode: (u64, u64),
    #[cfg(not(unix))]
    path: PathBuf,
}

impl FileIdentity {
    /// Returns `None` if there is no such file. It does not open the file.
    #[cfg(unix)]
    pub fn at(path: &Path) -> Option<Self> {
        use std::os::unix::fs::MetadataExt;
        let metadata = fs::metadata(path).ok()?;
        Some(FileIdentity { device_and_inode: (metadata.dev(), metadata.ino()) })
    }

    #[cfg(not(unix))]
    pub fn at(path: &Path) -> Option<Self> {
        Some(FileIdentity { path: path.canonicalize().ok()? })
    }
}

/// While this value exists, the files at its paths are reserved, also if they are created later.
#[derive(Debug)]
pub struct FileReservation(Arc<[PathBuf]>);

impl FileReservation {
    pub fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        let paths: Arc<[_]> = paths.into_iter().collect();
        let mut reserved = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
        reserved.retain(|paths| paths.strong_count() > 0);
        reserved.push(Arc::downgrade(&paths));
        FileReservation(paths)
    }

    pub fn paths(&self) -> &[PathBuf] {
        &self.0
    }
}

pub fn is_reserved(path: &Path) -> bool {
    let reserved: Vec<_> =
        RESERVED.lock().unwrap_or_else(PoisonError::into_inner).iter().filter_map(Weak::upgrade).collect();
    if reserved.is_empty() {
        return false;
    }
    let Some(file) = FileIdentity::at(path) else { return false };
    reserved.iter().flat_map(|paths| paths.iter()).any(|path| FileIdentity::at(path).as_ref() == Some(&file))
}

/// Opens a file for reading, unless it is reserved.
pub fn open_unreserved(path: &Path) -> io::Result<fs::File> {
    if is_reserved(path) {
        return Err(io::Error::other("this file belongs to the ledger that the command is using; name another file"));
    }
    fs::File::open(path)
}
