//! Which of `raft.db` and `wal/` a server uses (storage.md 1).
//!
//! A server refuses to use `wal/` while `raft.db` exists, so `raft.db` is the live one unless `wal/` continues it. Terms
//! do not decide: each store keeps its own.

use super::log::{EvidenceError, Remarks, damage_outside};
use super::place::{Dir, DirEntry, PlacedFile};
use super::spool::EntryMark;
use super::store::{Store, is_bolt, open_raft_db};
use super::wal::{self, Wal};
use super::{Log, at_or_after};

pub(super) const RAFT_DB: &str = "raft.db";
pub(super) const WAL: &str = "wal";

/// The marker of a migration from `raft.db` to a write-ahead log that has not ended.
const MIGRATING: &str = ".migration-in-progress";

/// The log stores of one `raft/` directory.
#[derive(Debug)]
pub struct RaftStores {
    pub live: Store,
    /// The one that the server used before.
    pub retired: Option<Store>,
}

impl From<Store> for RaftStores {
    fn from(live: Store) -> Self {
        RaftStores { live, retired: None }
    }
}

/// `None` without either store. What was verified of an `earlier` write-ahead log is not read again.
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
            remarks.notes.push(format!("reading {}; ignoring {error}", extent(&db)));
            return Ok(db.into());
        }
        (Ok(mut wal), Err(error)) => {
            // A server that starts on an empty file has not logged anything there yet.
            match file.size() {
                0 => remarks.notes.push(format!("reading {}; ignoring {error}", wal.path)),
                _ => wal.remarks.doubts.push(format!("the server may be using raft.db, which cannot be read: {error}")),
            }
            return Ok(Store::Wal(Box::new(wal)).into());
        }
    };
    let is_migrating = raft.file(MIGRATING).is_some();
    let (live, retired, why) = match db.log() {
        Some(log) if !is_migrating && continues(&wal, log) => {
            let doubt =
                damaged_end(&db).map(|why| format!("the server may be using raft.db, whose end is lost: {why}"));
            wal.remarks.doubts.extend(doubt);
            (Store::Wal(Box::new(wal)), db, "because raft.db has nothing newer")
        }
        _ if is_migrating => (db, Store::Wal(Box::new(wal)), "because the migration to a write-ahead log did not end"),
        _ => (db, Store::Wal(Box::new(wal)), "because a server with both stores uses raft.db"),
    };
    remarks.notes.push(format!("reading {}, {why}; the other store is {}", extent(&live), extent(&retired)));
    Ok(RaftStores { live, retired: Some(retired) })
}

fn extent(store: &Store) -> String {
    match store.last_entry() {
        Some((index, term)) => format!("{}, which ends at entry {index} of term {term}", store.path()),
        None => format!("{}, which is empty", store.path()),
    }
}

/// Whether `db` is only the beginning of `wal`.
fn continues(wal: &Wal, db: &dyn Log) -> bool {
    let Some((_, wal_last)) = wal.bounds() else { return false };
    let Some(end) = db.bounds().and_then(|(_, last)| EntryMark::at(db, last)) else { return true };
    match at_or_after(wal, end.index).and_then(|(index, _)| EntryMark::at(wal, index)) {
        Some(same) if same.index == end.index => same == end && end.index < wal_last,
        // The write-ahead log has compacted what both had.
        Some(later) => end.precedes(&later) != Some(false),
        None => false,
    }
}

fn damaged_end(db: &Store) -> Option<String> {
    let Store::RaftDb(db) = db else { return None };
    let (first, last) = db.bounds().unwrap_or_default();
    db.remarks.doubts.first().cloned().or_else(|| match damage_outside(&**db, first) {
        Ok(damage) => damage.into_iter().find(|d| d.last.is_none_or(|lost| lost > last)).map(|damage| damage.detail),
        Err(error) => Some(error.to_string()),
    })
}

/// For a store that was named by itself: says so if the server uses the other one in `raft`.
pub fn note_if_retired(store: &Store, raft: &Dir, remarks: &mut Remarks) {
    let (Some(wal), Some(db)) = (raft.dir(WAL), raft.file(RAFT_DB)) else { return };
    let is_either = [wal.shown(), db.shown()].iter().any(|path| is_same_path(path, store.path()));
    if let Some(Ok(RaftStores { live, .. })) =
        is_either.then(|| stores_of(raft, None, &mut Remarks::default())).flatten()
        && !is_same_path(live.path(), store.path())
    {
        remarks.notes.push(format!("the server uses {}; give {} to read that", extent(&live), raft.shown()));
    }
}

fn is_same_path(a: &str, b: &str) -> bool {
    let plain = |path| std::path::Path::new(path).components().filter(|part| *part != std::path::Component::CurDir);
    plain(a).eq(plain(b))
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
