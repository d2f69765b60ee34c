//! Decides which of the two log stores in a `raft/` directory a server uses, `raft.db` or `wal/` (storage.md 1).
//!
//! The store in use is called live, and the other one retired. A server refuses to use `wal/` while `raft.db` exists,
//! so `raft.db` is live unless `wal/` continues it. Terms cannot decide this, because each store keeps its own term.

use super::log::{EvidenceError, Remarks, damage_outside};
use super::place::{Dir, DirEntry, PlacedFile};
use super::spool::EntryMark;
use super::store::{Store, is_bolt, open_raft_db};
use super::wal::{self, Wal};
use super::{Log, at_or_after};

pub(super) const RAFT_DB: &str = "raft.db";
pub(super) const WAL: &str = "wal";

/// This file exists while a migration from `raft.db` to a write-ahead log is unfinished.
const MIGRATING: &str = ".migration-in-progress";

/// The log stores of one `raft/` directory.
#[derive(Debug)]
pub struct RaftStores {
    pub live: Store,
    /// The store that the server used before the live one.
    pub retired: Option<Store>,
}

impl From<Store> for RaftStores {
    fn from(live: Store) -> Self {
        RaftStores { live, retired: None }
    }
}

/// Opens the stores in a `raft/` directory, or returns `None` if it has neither store. If the write-ahead log was
/// opened `earlier`, the parts that were verified then are not read again.
pub fn stores_of(
    raft: &Dir,
    earlier: Option<&Wal>,
    remarks: &mut Remarks,
) -> Option<Result<RaftStores, EvidenceError>> {
    let wal = raft.dir(WAL).filter(wal::is_wal).map(|dir| match earlier {
        Some(earlier) if earlier.path == dir.shown() => earlier.reopen(),
        _ => Wal::open(&dir),
    });
    match (wal, raft.file(RAFT_DB)) {
        (None, None) => None,
        (None, Some(file)) => {
            note_others_beside(raft, &file, remarks);
            Some(file.open().and_then(open_raft_db).map(RaftStores::from))
        }
        (Some(wal), None) => Some(wal.map(|wal| Store::Wal(Box::new(wal)).into())),
        (Some(wal), Some(file)) => Some(choose(raft, wal, &file, remarks)),
    }
}

/// Decides which store is live in a directory that has both.
fn choose(
    raft: &Dir,
    wal: Result<Wal, EvidenceError>,
    file: &PlacedFile,
    remarks: &mut Remarks,
) -> Result<RaftStores, EvidenceError> {
    let db = file.open().and_then(open_raft_db);
    let (mut wal, db) = match (wal, db) {
        (Ok(wal), Ok(db)) => (wal, db),
        (Err(error), Err(_)) => return Err(error),
        (Err(error), Ok(db)) => {
            remarks.notes.push(format!("reading {}; ignoring {error}", path_and_end(&db)));
            return Ok(db.into());
        }
        (Ok(mut wal), Err(error)) => {
            // A server that starts on an empty file has not logged anything there yet.
            if file.size() == 0 {
                remarks.notes.push(format!("reading {}; ignoring {error}", wal.path));
            } else {
                wal.remarks.doubts.push(format!("the server may be using raft.db, which cannot be read: {error}"));
            }
            return Ok(Store::Wal(Box::new(wal)).into());
        }
    };
    let is_migrating = raft.file(MIGRATING).is_some();
    let (live, retired, why) = match db.log() {
        Some(log) if !is_migrating && continues(&wal, log) => {
            if let Some(why) = damaged_end(&db) {
                wal.remarks.doubts.push(format!("the server may be using raft.db, whose end is lost: {why}"));
            }
            (Store::Wal(Box::new(wal)), db, "because raft.db has nothing newer")
        }
        _ if is_migrating => (db, Store::Wal(Box::new(wal)), "because the migration to a write-ahead log did not end"),
        _ => (db, Store::Wal(Box::new(wal)), "because a server with both stores uses raft.db"),
    };
    remarks.notes.push(format!(
        "reading {}, {why}; the other store is {}",
        path_and_end(&live),
        path_and_end(&retired)
    ));
    Ok(RaftStores { live, retired: Some(retired) })
}

fn path_and_end(store: &Store) -> String {
    match store.last_entry() {
        Some((index, term)) => format!("{}, which ends at entry {index} of term {term}", store.path()),
        None => format!("{}, which is empty", store.path()),
    }
}

/// Returns true if `wal` continues the log in `db`, so that `db` is only its beginning.
fn continues(wal: &Wal, db: &dyn Log) -> bool {
    let Some((_, wal_last)) = wal.bounds() else { return false };
    let Some(db_end) = db.bounds().and_then(|(_, last)| EntryMark::at(db, last)) else { return true };
    match at_or_after(wal, db_end.index).and_then(|(index, _)| EntryMark::at(wal, index)) {
        Some(wal_entry) if wal_entry.index == db_end.index => wal_entry == db_end && db_end.index < wal_last,
        // The write-ahead log has compacted the entries that both stores had.
        Some(later_entry) => db_end.precedes(&later_entry) != Some(false),
        None => false,
    }
}

/// Returns the reason why the last entries of a `raft.db` may be lost, if there is one.
fn damaged_end(db: &Store) -> Option<String> {
    let Store::RaftDb(db) = db else { return None };
    let (first, last) = db.bounds().unwrap_or_default();
    if let Some(doubt) = db.remarks.doubts.first() {
        return Some(doubt.clone());
    }
    match damage_outside(&**db, first) {
        Ok(damages) => {
            let at_end = damages.into_iter().find(|damage| damage.last.is_none_or(|last_lost| last_lost > last));
            at_end.map(|damage| damage.detail)
        }
        Err(error) => Some(error.to_string()),
    }
}

/// Adds a note if the user has given the path of `store`, but the server uses the other store in `raft`.
pub fn note_if_retired(store: &Store, raft: &Dir, remarks: &mut Remarks) {
    let (Some(wal), Some(db)) = (raft.dir(WAL), raft.file(RAFT_DB)) else { return };
    let is_either = [wal.shown(), db.shown()].iter().any(|path| is_same_path(path, store.path()));
    if is_either
        && let Some(Ok(RaftStores { live, .. })) = stores_of(raft, None, &mut Remarks::default())
        && !is_same_path(live.path(), store.path())
    {
        remarks.notes.push(format!("the server uses {}; give {} to read that", path_and_end(&live), raft.shown()));
    }
}

/// Returns true if `store` is the one that a server with the directory `raft` would use.
pub(super) fn is_live(store: &Store, raft: &Dir) -> bool {
    let live_path = match (raft.dir(WAL), raft.file(RAFT_DB)) {
        (Some(wal), None) => wal.shown(),
        (None, Some(db)) => db.shown(),
        _ => match stores_of(raft, None, &mut Remarks::default()) {
            Some(Ok(stores)) => stores.live.path().to_owned(),
            _ => return false,
        },
    };
    is_same_path(&live_path, store.path())
}

fn is_same_path(a: &str, b: &str) -> bool {
    let plain = |path| std::path::Path::new(path).components().filter(|part| *part != std::path::Component::CurDir);
    plain(a).eq(plain(b))
}

/// Adds a note that lists the other bolt files in a `raft/` directory, which are ignored.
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
