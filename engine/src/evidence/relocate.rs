//! Finds the files of a followed server again at each read, since it can change its log store (storage.md 1).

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

/// File systems round modification times, so a younger one does not prove that a file is unchanged.
const TIME_RESOLUTION: Duration = Duration::from_secs(3);

pub(super) struct Relocator {
    path: PathBuf,
    numbers: TypeNumber,
    /// As of the last read; it knows which batches are verified.
    wal: Option<Box<Wal>>,
    /// The [`Relocator::settled_time`] before the last complete read. An archive is too costly to open for nothing.
    pub last_read: Option<SystemTime>,
}

impl Relocator {
    pub fn new(path: &Path, numbers: TypeNumber) -> Self {
        Relocator { path: path.to_path_buf(), numbers, wal: None, last_read: None }
    }

    /// A store that was named by itself stands for its directory once the other store is there.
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

    /// When the path was last changed, if it names a file and a further change would show.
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
        // Nomad's own places come first, in case the earlier log was found where somebody had moved it.
        let above = parent.clone().filter(|_| earlier.dir.shown() != self.path.display().to_string());
        for raft in raft_dirs(&Dir::Disk(target)).chain(above) {
            if let Some(stores) = stores_of(&raft, Some(earlier), &mut remarks) {
                return Ok(Located::new(stores?, snapshot::beside(&raft), remarks));
            }
        }
        let snapshots = parent.map(|raft| snapshot::beside(&raft)).unwrap_or_default();
        Ok(Located::new(Store::Wal(Box::new(earlier.reopen()?)), snapshots, remarks))
    }

    /// Keeps a write-ahead log for the next read. One that is gone stays open while it is the `source` of the last entry.
    pub fn remember(&mut self, found: Located, source: StoreKind) {
        let wal = [Some(found.store), found.retired].into_iter().find_map(|store| match store {
            Some(Store::Wal(wal)) if matches!(wal.dir, Dir::Disk(_)) => Some(wal),
            _ => None,
        });
        self.wal = wal.or(self.wal.take().filter(|_| source == StoreKind::Wal));
    }

    /// The write-ahead log of the last read with what was appended since, even if it is gone.
    pub fn earlier_wal(&self) -> Option<Wal> {
        self.wal.as_deref().map(Wal::read_on)
    }
}
