//! This module finds the log stores and snapshots at a path, and reads their raft entries in order of index.
//!
//! `open` is the entry point. It uses `locate` to find the files, and `parcel` to unpack archives. Each log format has
//! a reader: `raftdb` (on top of `bolt`) for `raft.db`, `wal` for the write-ahead log, and `json` for a log printed as
//! JSON. The `Log` trait hides the format from callers, and reports entries and the damage between them. `snapshot`
//! reads snapshots, and `listed` makes one from a printed state or a debug bundle, whose `coverage` says what it lacks.
//! `backups` finds the snapshots that the user adds, `salvage` recovers entries that are no longer in the log,
//! `excerpt` hides deliberate gaps, and `mirror` follows a running server. A `layer` wraps a log and keeps its facts.
//!
//! This module knows pages and raft's envelope, and only enough of Nomad to recognise its files. It checks every length
//! before use, opens files read-only, takes no lock and writes nothing but temporary files.
//!
//! # Limits
//!
//! These bound what a hostile file can cost. `docs/security.md` has the limits of archives and folders.
//!
//! | what | limit | beyond it |
//! | --- | --- | --- |
//! | nesting of a msgpack value | 128 | the entry is undecodable |
//! | items of a map or array | the bytes that are left | the entry is undecodable |
//! | the decoded lists of an entry | 64 MiB | the entry is undecodable |
//! | keys that are containers, within a key | 1 level as JSON; each level doubles the escapes | base64 of the msgpack |
//! | a compressed payload (snappy) | 64 times its size, and 8 MiB | shown as it is |
//! | a body printed as JSON | 32 MiB, 8 MiB for one string, 2,097,152 keys and values | reported as too large |
//! | levels of a bolt tree; visits to one page | 32; once | the keys below are lost and reported |
//! | a value in a bolt file | 64 MiB | lost and reported |
//! | an entry in a segment | 64 MiB | the batch is damaged |
//! | the search for the next batch after damage | 64 times the segment's length | the rest is lost and reported |
//! | a record of a snapshot | 32 MiB | the snapshot is damaged |
//! | an object of a JSON log | 32 MiB | skipped and reported |
//! | a row of a printed state or a debug bundle | 32 MiB; 4 MiB for a bundle's job, allocation or node | the print is refused; the list is not used |
//! | the description of a snapshot | 4 MiB | the snapshot is not used |

mod backend;
pub(crate) mod backups;
pub mod bolt;
mod clusters;
pub mod configuration;
#[doc(hidden)]
pub mod coverage;
mod describe;
#[doc(hidden)]
pub mod excerpt;
pub mod file;
mod joined;
pub mod json;
mod layer;
mod listed;
mod locate;
mod log;
mod loose;
pub(crate) mod mirror;
pub mod msgpack;
mod node_id;
mod noops;
mod omitted;
pub mod parcel;
mod pinned;
mod pipe;
pub mod place;
mod product;
pub mod raft_log;
mod raftdb;
mod relocate;
#[doc(hidden)]
pub mod reserved;
mod restores;
pub mod salvage;
mod search;
mod sector;
mod sequence;
pub mod snapshot;
mod spool;
mod store;
pub mod time;
pub mod wal;
pub mod window;

use std::path::Path;

use crate::types::{Index, Term};
use joined::GapFills;
use json::TypeNumber;
use locate::{Located, LogSurroundings, locate};
use log::LogDoubts;

#[doc(hidden)]
pub use layer::LogLayer;
#[doc(hidden)]
pub use listed::answers;
#[doc(hidden)]
pub use log::LogFacts;
pub use log::{
    Damage, DamageKind, EvidenceError, Log, LogSink, LogType, NoLog, Record, Remarks, Scanned, at_or_after,
    check_empty, damage_outside, last_entry as last_entry_of,
};

/// Everything that a path holds, opened for reading.
pub struct Evidence {
    /// The log; an empty one where the evidence is only a snapshot.
    pub log: Box<dyn Log>,
    /// The snapshots beside the log, by index; those that cannot be used as well, which say why.
    pub snapshots: Vec<snapshot::Snapshot>,
    pub window: window::Window,
}

impl Evidence {
    /// What a print or a debug bundle says that it holds. It is `None` for a log and for a server's snapshots.
    #[doc(hidden)]
    pub fn coverage(&self) -> Option<&coverage::StateCoverage> {
        self.snapshots.iter().find_map(|snapshot| snapshot.coverage()).map(|coverage| &**coverage)
    }
}

impl From<Located> for Evidence {
    fn from(mut found: Located) -> Self {
        found.check_log_reaches_snapshots();
        let fills = found.fills();
        let (window, doubts) = found.window(&fills);
        let log = found.store.into_log(!found.snapshots.is_empty());
        let mut evidence = Evidence { log, snapshots: found.snapshots, window };
        if let Some(retired) = found.retired
            && !fills.is_empty()
        {
            evidence.wrap_log(GapFills::new(&*evidence.log, retired.into_log(false), fills));
        }
        if !doubts.is_empty() {
            evidence.wrap_log(LogDoubts(doubts));
        }
        evidence.wrap_log(LogSurroundings { node_id: found.node_id, warnings: found.warnings });
        evidence.with_lost_entries()
    }
}

/// Opens what `path` names: a data directory or a part of one, a copy, an archive, a snapshot, the log as JSON, a
/// printed state or a debug bundle; `-` is standard input. Nothing is written beside it and no lock is taken.
pub fn open(path: &Path, numbers: TypeNumber) -> Result<Evidence, EvidenceError> {
    let mut found = locate(path, numbers)?;
    if found.has_snapshot_after_log() && path.is_dir() {
        found = locate(path, numbers)?;
    }
    Ok(found.only_nomads()?.into())
}

/// What tells one state of a log from another: its last entry, whose payload has this digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEnd {
    pub index: Index,
    pub term: Term,
    pub hash: u64,
}

/// The end of the log that `path` names. `None` for an empty log.
pub fn last_entry(path: &Path) -> Result<Option<LogEnd>, EvidenceError> {
    // Any type will do where nobody reads the message.
    let store = locate(path, |_| Some(0))?.store;
    let mut end = None;
    if let (Some(log), Some((last, _))) = (store.log(), store.last_entry()) {
        log.entries(last..=last, &mut |record| {
            end = Some(LogEnd { index: record.index, term: record.term, hash: record.hash() });
        })?;
    }
    Ok(end)
}

impl crate::error::RoomError for EvidenceError {}
