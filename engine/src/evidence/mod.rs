//! Files: finds the stores that a path holds and hands out raft entries in order of index.
//!
//! Knows bytes, pages and raft's envelope, and of Nomad only how to recognise its files. It distrusts every byte,
//! opens read-only, takes no lock and writes nothing but temporary files.

mod backend;
pub mod bolt;
pub mod configuration;
mod describe;
pub mod file;
mod joined;
pub mod json;
mod locate;
mod log;
mod loose;
pub(crate) mod mirror;
pub mod msgpack;
mod omitted;
pub mod parcel;
mod pinned;
mod pipe;
pub mod place;
mod product;
pub mod raft_log;
mod raftdb;
mod relocate;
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
use joined::JoinedLog;
use json::TypeNumber;
use locate::{Located, locate};
use log::DoubtfulLog;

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

impl From<Located> for Evidence {
    fn from(mut found: Located) -> Self {
        found.check_log_reaches_snapshots();
        let fills = found.fills();
        let (window, doubts) = found.window(&fills);
        let mut log = found.store.into_log(!found.snapshots.is_empty());
        if let Some(retired) = found.retired.filter(|_| !fills.is_empty()) {
            log = Box::new(JoinedLog { live: log, retired: retired.into_log(false), fills });
        }
        let log = if doubts.is_empty() { log } else { Box::new(DoubtfulLog { log, doubts }) };
        Evidence { log, snapshots: found.snapshots, window }.with_lost_entries()
    }
}

/// Opens what `path` names: a data directory or a part of one, a copy, an archive, a snapshot, or the log as JSON; `-`
/// is standard input. Nothing is written beside it and no lock is taken.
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
