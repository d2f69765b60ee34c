//! Reads the file `server/node-id`, which has the server's raft ID (docs/nomad/storage.md 1).

use std::ops::RangeInclusive;

use super::place::Dir;
use super::{EvidenceError, Log, LogSink};
use crate::types::{Index, IndexSpan};

/// This is ample for a UUID and white space.
const MOST_BYTES: usize = 128;

/// Returns the ID beside a raft directory. A directory that was renamed may be that of an earlier server.
pub(super) fn beside(raft: &Dir) -> Option<String> {
    let raft = match raft {
        Dir::Disk(path) => Dir::Disk(std::path::absolute(path).ok()?),
        Dir::Parcel(..) => raft.clone(),
    };
    if raft.name() != "raft" {
        return None;
    }
    let bytes = raft.parent()?.file("node-id")?.open().ok()?.read_up_to(0, MOST_BYTES).ok()?;
    Some(std::str::from_utf8(&bytes).ok()?.trim().to_owned())
}

/// A log whose server's ID is known.
pub(super) struct IdentifiedLog {
    pub log: Box<dyn Log>,
    pub node_id: String,
}

impl Log for IdentifiedLog {
    fn bounds(&self) -> IndexSpan {
        self.log.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.log.scan(range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.log.data(index)
    }

    fn node_id(&self) -> Option<&str> {
        Some(&self.node_id)
    }
}
