//! Reads what the name of a snapshot's folder says (docs/nomad/storage.md 6.1).

use jiff::Timestamp;

use crate::types::{Index, Term};

/// The name of the directory that holds a server's snapshots.
pub(in crate::evidence) const SNAPSHOTS: &str = "snapshots";

/// The name of a snapshot's folder ends with this until its server has finished it.
pub(in crate::evidence) const UNFINISHED: &str = ".tmp";

#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotFolder {
    pub term: Term,
    pub index: Index,
    /// When the server began to write the snapshot, by its own clock.
    pub time: Timestamp,
    pub is_finished: bool,
}

/// Several unfinished snapshots, which are reported together.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedSnapshots {
    pub first: SnapshotFolder,
    pub last: SnapshotFolder,
    pub count: usize,
}

impl FailedSnapshots {
    /// Returns `None` unless there are several folders, because a single snapshot may still be being written.
    pub(in crate::evidence) fn of(unfinished: &[SnapshotFolder]) -> Option<Self> {
        let [first, .., last] = *unfinished else { return None };
        Some(FailedSnapshots { first, last, count: unfinished.len() })
    }
}

impl SnapshotFolder {
    /// Returns `None` unless the name is `<term>-<index>-<milliseconds>`, with or without `.tmp`.
    pub(in crate::evidence) fn parse(name: &str) -> Option<Self> {
        let (term, rest) = name.strip_suffix(UNFINISHED).unwrap_or(name).split_once('-')?;
        let (index, milliseconds) = rest.split_once('-')?;
        Some(SnapshotFolder {
            term: Term(term.parse().ok()?),
            index: Index(index.parse().ok()?),
            time: Timestamp::from_millisecond(milliseconds.parse().ok()?).ok()?,
            is_finished: !name.ends_with(UNFINISHED),
        })
    }
}
