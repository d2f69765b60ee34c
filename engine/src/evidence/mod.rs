//! This module finds the log stores and snapshots at a path, and reads their raft entries in order of index.
//!
//! `open` is the entry point. It uses `locate` to find the files, `folder` to choose among those of a folder, and
//! `parcel` to unpack archives.
//!
//! Each log format has a reader: `raftdb` (on top of `bolt`) for `raft.db`, `wal` for the write-ahead log, and `json`
//! for a log printed as JSON. The `Log` trait hides the format from callers, and reports entries and the damage between
//! them. `snapshot` reads snapshots, and `listed` makes one from a printed state or a debug bundle, whose `coverage`
//! says what it lacks. `backups` finds the snapshots that the user adds, `salvage` recovers entries that are no longer
//! in the log, `excerpt` hides deliberate gaps, and `mirror` follows a running server. A `layer` wraps a log and keeps
//! its facts. `server_files` lists what else the server has, such as `peers.json` and its keystore.
//!
//! This module knows bolt's pages and raft's encoding of an entry, and only enough of Nomad to recognise its files. It
//! checks every length before use, opens files read-only, takes no lock and writes nothing but temporary files.
//!
//! # Limits
//!
//! These limits bound what a hostile file can cost. `docs/security.md` has the limits of archives and folders.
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
//! | `peers.json` | 256 KiB | its content is unknown |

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
mod folder;
mod joined;
pub mod json;
mod layer;
mod listed;
mod locate;
mod log;
mod log_or_state;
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
#[doc(hidden)]
pub mod server_files;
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
pub use folder::logs_in;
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
    /// The log, which is empty if the evidence is only a snapshot.
    pub log: Box<dyn Log>,
    /// The snapshots beside the log, in order of index. This includes unusable ones, each of which says what is wrong.
    pub snapshots: Vec<snapshot::Snapshot>,
    /// A summary of the log and its store.
    pub window: window::Window,
}

impl Evidence {
    /// Returns how much of each table a printed state or a debug bundle holds. It is `None` for a log and for a
    /// server's snapshots.
    #[doc(hidden)]
    pub fn coverage(&self) -> Option<&coverage::StateCoverage> {
        self.snapshots.iter().find_map(|snapshot| snapshot.coverage()).map(|coverage| &**coverage)
    }

    /// Verifies the snapshots, and returns why each unusable one cannot be used. Several unfinished ones are left out.
    #[doc(hidden)]
    pub fn snapshot_problems(&self) -> impl Iterator<Item = &str> {
        let has_several_unfinished = self.failed_snapshots().is_some();
        self.snapshots.iter().filter_map(move |snapshot| match snapshot.verify() {
            snapshot::Integrity::Bad(_) if has_several_unfinished && snapshot.info().unfinished_folder().is_some() => {
                None
            }
            snapshot::Integrity::Bad(why) => Some(why.as_str()),
            snapshot::Integrity::Good | snapshot::Integrity::NoChecksum => None,
        })
    }

    /// Returns the one warning for several unfinished snapshots, which `snapshot_problems` leaves out.
    #[doc(hidden)]
    pub fn failed_snapshots_warning(&self) -> Option<String> {
        let count = self.failed_snapshots()?.count;
        let unfinished = self.snapshots.iter().find(|snapshot| snapshot.info().unfinished_folder().is_some())?;
        let dir = Path::new(&unfinished.info().path).parent()?;
        Some(format!("{}: {count} snapshots were never finished, and are left out", dir.display()))
    }

    /// Returns all unfinished snapshots if there are several, even those before a finished one.
    fn failed_snapshots(&self) -> Option<snapshot::FailedSnapshots> {
        let folders: Vec<_> =
            self.snapshots.iter().filter_map(|snapshot| snapshot.info().unfinished_folder()).collect();
        snapshot::FailedSnapshots::of(&folders)
    }
}

impl From<Located> for Evidence {
    fn from(mut located: Located) -> Self {
        located.check_log_reaches_snapshots();
        let listing = located.list_files();
        let fills = located.fills();
        let (window, doubts) = located.window(&fills);
        let log = located.store.into_log(!located.snapshots.is_empty());
        let mut evidence = Evidence { log, snapshots: located.snapshots, window };
        if let Some(retired) = located.retired
            && !fills.is_empty()
        {
            evidence.wrap_log(GapFills::new(&*evidence.log, retired.into_log(false), fills));
        }
        if !doubts.is_empty() {
            evidence.wrap_log(LogDoubts(doubts));
        }
        evidence.wrap_log(LogSurroundings { node_id: located.node_id, warnings: located.warnings });
        if let Some(listing) = listing {
            evidence.wrap_log(listing);
        }
        evidence.with_lost_entries()
    }
}

/// Opens the evidence at `path`: a data directory or a part of one, a copy, an archive, a snapshot, a log in JSON, a
/// printed state or a debug bundle. `-` means standard input. Nothing is written beside it, and no lock is taken.
pub fn open(path: &Path, numbers: TypeNumber) -> Result<Evidence, EvidenceError> {
    let mut located = locate(path, numbers)?;
    // A running server may have taken that snapshot after its log was opened.
    if located.has_snapshot_after_log() && path.is_dir() {
        located = locate(path, numbers)?;
    }
    Ok(located.refuse_other_products()?.into())
}

/// The last entry of a log, which distinguishes one state of that log from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEnd {
    pub index: Index,
    pub term: Term,
    /// The [`Record::hash`] of the entry's payload.
    pub hash: u64,
}

/// Returns the last entry of the log at `path`, or `None` for an empty log.
pub fn last_entry(path: &Path) -> Result<Option<LogEnd>, EvidenceError> {
    // The message is not decoded, so any number will do for its type.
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
