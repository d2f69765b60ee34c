//! Keeps the `raft.db` of a running server readable for as long as a command takes.
//!
//! The server reuses the pages of compacted entries at once, so its log is copied before it is read. Snapshots and
//! segments of a write-ahead log need no copy: an open file outlives its deletion.

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::time::Duration;

use super::raftdb::RaftDb;
use super::spool::Spool;
use super::{EvidenceError, Log, LogSink};
use crate::types::{Index, IndexSpan};

/// A file that changed less than this long ago may belong to a running server. By default, a server compacts within
/// four minutes of the entry that made a snapshot due.
const RECENT: Duration = Duration::from_secs(300);

/// A `raft.db` that is copied at the first scan if a server may be using it.
pub(super) struct PinnedLog {
    db: Box<RaftDb>,
    has_server: bool,
    /// The copy, once it has been attempted. It is `None` if the attempt failed, as it does on a full disk.
    copy: OnceLock<Option<Spool>>,
}

impl PinnedLog {
    pub fn new(db: Box<RaftDb>, has_snapshots: bool) -> Self {
        let file = db.bolt().file();
        // The lock alone is not enough. It is not visible from another container, and a restarting server has none.
        let has_server = file.is_locked() || (has_snapshots && file.age().is_some_and(|age| age < RECENT));
        PinnedLog { has_server, db, copy: OnceLock::new() }
    }

    /// Returns the copy if it is complete, and otherwise the file itself.
    fn log(&self) -> &dyn Log {
        match self.copy.get() {
            Some(Some(copy)) if copy.bounds().is_some() && copy.bounds() == self.db.bounds() => copy,
            _ => &self.db,
        }
    }
}

impl Log for PinnedLog {
    fn bounds(&self) -> IndexSpan {
        self.db.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        if self.copy.get().is_none() && (self.has_server || !self.db.bolt().is_unchanged()) {
            let copy = Spool::default();
            let copy = match copy.extend(&self.db, Index(u64::MAX), None) {
                Ok(()) => Some(copy),
                Err(error) if error.is_overtaken() => return Err(error),
                Err(_) => None,
            };
            self.copy.get_or_init(|| copy);
        }
        self.log().scan(range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.log().data(index)
    }
}
