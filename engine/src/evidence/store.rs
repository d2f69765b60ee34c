//! The kinds of files that hold a log, which are called stores (storage.md 1).

use super::bolt::Bolt;
use super::bolt::meta::{self, Metas};
use super::describe::describe;
use super::file::File;
use super::json::JsonLog;
use super::log::{EvidenceError, Log, NoLog, last_entry};
use super::pinned::PinnedLog;
use super::place::Dir;
use super::product::Product;
use super::raftdb::RaftDb;
use super::wal::Wal;
use crate::types::Position;

#[derive(Debug)]
pub enum Store {
    RaftDb(Box<RaftDb>),
    Wal(Box<Wal>),
    Json(JsonLog),
    /// The evidence at this path has only snapshots, and no log is expected.
    None(String),
    /// This directory has snapshots, but the log that should be beside them is missing.
    Missing(String),
    /// The log in this file cannot be read. Only `salvage` can find entries in it.
    Lost(File),
}

impl Store {
    pub fn log(&self) -> Option<&dyn Log> {
        match self {
            Store::RaftDb(db) => Some(&**db),
            Store::Wal(wal) => Some(&**wal),
            Store::Json(json) => Some(json),
            Store::None(_) | Store::Missing(_) | Store::Lost(_) => None,
        }
    }

    pub(super) fn into_log(self, has_snapshots: bool) -> Box<dyn Log> {
        match self {
            Store::RaftDb(db) => Box::new(PinnedLog::new(db, has_snapshots)),
            Store::Wal(wal) => wal,
            Store::Json(json) => Box::new(json),
            Store::None(_) | Store::Missing(_) | Store::Lost(_) => Box::new(NoLog),
        }
    }

    /// Returns the reasons why a server's store may lack entries.
    pub(super) fn doubts(&self) -> &[String] {
        match self {
            Store::RaftDb(db) => &db.remarks.doubts,
            Store::Wal(wal) => &wal.remarks.doubts,
            Store::Json(_) | Store::None(_) | Store::Missing(_) | Store::Lost(_) => &[],
        }
    }

    pub fn path(&self) -> &str {
        match self {
            Store::RaftDb(db) => db.bolt().file().path(),
            Store::Wal(wal) => &wal.path,
            Store::Json(json) => json.file.path(),
            Store::None(path) | Store::Missing(path) => path,
            Store::Lost(file) => file.path(),
        }
    }

    pub(super) fn product(&self) -> Option<Product> {
        Product::of_log(self.log()?)
    }

    pub fn last_entry(&self) -> Option<Position> {
        last_entry(self.log()?)
    }
}

/// Returns true if the file begins with bolt's magic number, or has a valid meta page.
pub fn is_bolt(file: &File) -> bool {
    file.read_up_to(0, 64).is_ok_and(|head| meta::has_magic(&head)) || Metas::read(file).is_ok()
}

pub fn open_raft_db(file: File) -> Result<Store, EvidenceError> {
    let path = file.path().to_string();
    if !is_bolt(&file) {
        let head = file.read_up_to(0, 4096).unwrap_or_default();
        return Err(EvidenceError::NotEvidence { path, detail: describe(&head, Some(file.len())) });
    }
    let bolt = Bolt::open(file).map_err(|error| {
        let detail = format!("neither meta page of this bolt file is valid (page 0: {error}); try `logs --salvage`");
        EvidenceError::Unreadable { path, detail }
    })?;
    RaftDb::open(&bolt).map(|db| Store::RaftDb(Box::new(db)))
}

pub fn open_wal(dir: &Dir) -> Result<Store, EvidenceError> {
    Wal::open(dir).map(|wal| Store::Wal(Box::new(wal)))
}
