//! What keeps a log, and which file of a raft directory does (storage.md 1).

use super::bolt::Bolt;
use super::bolt::meta::{self, Metas};
use super::describe::describe;
use super::file::File;
use super::json::JsonLog;
use super::log::{EvidenceError, Log, Remarks, last_entry};
use super::place::{Dir, DirEntry, PlacedFile};
use super::product::Product;
use super::raftdb::RaftDb;
use super::wal::{self, Wal};
use crate::types::Position;

/// The marker of a migration from `raft.db` to a write-ahead log that has not ended.
const MIGRATING: &str = ".migration-in-progress";

#[derive(Debug)]
pub enum Store {
    RaftDb(Box<RaftDb>),
    Wal(Box<Wal>),
    Json(JsonLog),
    /// Nothing: there are only snapshots. The path that was given.
    None(String),
    /// There should be a log beside the snapshots of this directory.
    Missing(String),
    /// A file whose log cannot be read; only carving finds something in it.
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

/// The log of a `raft/` directory as Nomad 2.0 chooses it: the write-ahead log before `raft.db`. `None` without either.
pub fn log_of_raft_dir(raft: &Dir, remarks: &mut Remarks) -> Option<Result<Store, EvidenceError>> {
    let wal = raft.dir("wal").filter(wal::is_wal);
    match (wal, raft.file("raft.db")) {
        (None, None) => None,
        (None, Some(file)) => {
            note_others_beside(raft, &file, remarks);
            Some(file.open().and_then(open_raft_db))
        }
        (Some(wal), None) => Some(open_wal(&wal)),
        (Some(wal), Some(file)) => Some(choose_backend(raft, &wal, &file, remarks)),
    }
}

fn choose_backend(raft: &Dir, wal: &Dir, file: &PlacedFile, remarks: &mut Remarks) -> Result<Store, EvidenceError> {
    let told = |store: &Store| match store.last_entry() {
        Some((index, term)) => format!("{}, which ends at entry {index} of term {term}", store.path()),
        None => format!("{}, which is empty", store.path()),
    };
    let or_why =
        |store: Result<Store, EvidenceError>| store.map_or_else(|error| error.to_string(), |store| told(&store));
    let migrating = raft.file(MIGRATING).is_some();
    let (chosen, other) = match (open_wal(wal), file.open().and_then(open_raft_db)) {
        (Ok(wal), db) if !migrating || db.is_err() => (wal, or_why(db)),
        (wal, Ok(db)) => (db, or_why(wal)),
        (wal, Err(_)) => return wal,
    };
    let why = match &chosen {
        Store::Wal(_) => "as a server with both does",
        _ if migrating => "because the migration to a write-ahead log did not end",
        _ => "because the write-ahead log cannot be read",
    };
    remarks.notes.push(format!("reading {}, {why}; ignoring {other}", told(&chosen)));
    Ok(chosen)
}

/// Says which other files of a raft dir hold a log as well.
fn note_others_beside(raft: &Dir, chosen: &PlacedFile, remarks: &mut Remarks) {
    let chosen = chosen.shown();
    let others = raft.list().into_iter().filter_map(|(_, entry)| match entry {
        DirEntry::File(file) if file.shown() != chosen => Some(file),
        _ => None,
    });
    let logs = others.filter(|file| file.open().is_ok_and(|file| is_bolt(&file)));
    let names: Vec<String> = logs.map(|file| file.shown()).collect();
    if !names.is_empty() {
        let names = names.join(", ");
        remarks.notes.push(format!("reading {chosen}, as a server does; ignoring {names}"));
    }
}
