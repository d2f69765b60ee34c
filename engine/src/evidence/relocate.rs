//! Finds the files of a followed server again for each read, because the server can change its log store
//! (storage.md 1).

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::backend::{RAFT_DB, WAL, stores_of};
use super::json::TypeNumber;
use super::locate::{Located, locate, raft_dirs};
use super::place::Dir;
use super::store::Store;
use super::wal::{self, Wal};
use super::window::StoreKind;
use super::{EvidenceError, Remarks, snapshot};

/// File systems round modification times, so a time that is more recent than this does not prove that a file is
/// unchanged.
const TIME_RESOLUTION: Duration = Duration::from_secs(3);

pub(super) struct Relocator {
    path: PathBuf,
    numbers: TypeNumber,
    /// The write-ahead log as of the last read. It knows which batches have been verified.
    wal: Option<Box<Wal>>,
    /// The [`Relocator::settled_time`] before the last complete read. It saves opening an unchanged archive again.
    pub last_read: Option<SystemTime>,
}

impl Relocator {
    pub fn new(path: &Path, numbers: TypeNumber) -> Self {
        Relocator { path: path.to_path_buf(), numbers, wal: None, last_read: None }
    }

    /// Returns the path to open. If the user gave the path of one store, and the other store has appeared beside it,
    /// that is their directory.
    fn target(&self) -> PathBuf {
        let has_other = |raft: &Dir| match self.path.file_name().and_then(|name| name.to_str()) {
            Some(RAFT_DB) => raft.dir(WAL).is_some_and(|dir| wal::is_wal(&dir)),
            Some(WAL) => raft.file(RAFT_DB).is_some(),
            _ => false,
        };
        match Dir::Disk(self.path.clone()).parent().filter(has_other) {
            Some(Dir::Disk(raft)) => raft,
            _ => self.path.clone(),
        }
    }

    fn modified(&self) -> Option<SystemTime> {
        fs::metadata(self.target()).ok().filter(fs::Metadata::is_file)?.modified().ok()
    }

    /// Returns the modification time of the path, if it is a file and a further change would give it another time.
    pub fn settled_time(&self) -> Option<SystemTime> {
        self.modified().filter(|time| time.elapsed().is_ok_and(|age| age > TIME_RESOLUTION))
    }

    pub fn is_unchanged(&self) -> bool {
        self.last_read.is_some() && self.last_read == self.modified()
    }

    pub fn open(&self) -> Result<Located, EvidenceError> {
        let target = self.target();
        let Some(earlier) = self.wal.as_deref().filter(|earlier| wal::is_wal(&earlier.dir)) else {
            return Ok(locate(&target, self.numbers)?);
        };
        let mut remarks = Remarks::default();
        let parent = earlier.dir.parent();
        let mut candidates: Vec<Dir> = raft_dirs(&Dir::Disk(target)).collect();
        // Nomad's usual directories come first, in case the earlier log was found where somebody had moved it.
        if let Some(parent) = &parent
            && earlier.dir.shown() != self.path.display().to_string()
        {
            candidates.push(parent.clone());
        }
        for raft in candidates {
            if let Some(stores) = stores_of(&raft, Some(earlier), &mut remarks) {
                return Ok(Located::new(stores?, snapshot::beside(&raft), remarks).in_raft_dir(&raft));
            }
        }
        let snapshots = parent.map(|raft| snapshot::beside(&raft)).unwrap_or_default();
        Ok(Located::new(Store::Wal(Box::new(earlier.reopen()?)), snapshots, remarks))
    }

    /// Keeps the write-ahead log of `located` for the next read. If the server no longer has one, the earlier one stays
    /// open for as long as it is the `source` of the last entry.
    pub fn remember(&mut self, located: Located, source: StoreKind) {
        let wal = [Some(located.store), located.retired].into_iter().find_map(|store| match store {
            Some(Store::Wal(wal)) if matches!(wal.dir, Dir::Disk(_)) => Some(wal),
            _ => None,
        });
        if wal.is_some() || source != StoreKind::Wal {
            self.wal = wal;
        }
    }

    /// Returns the write-ahead log of the last read with the entries that were appended since, even if it was deleted.
    pub fn earlier_wal(&self) -> Option<Wal> {
        self.wal.as_deref().map(Wal::with_new_entries)
    }
}
