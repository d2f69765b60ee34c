//! Changes a raft directory the way a running server does.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::bolt::{Db, Layout, Transaction};
use super::history::Entry;
use super::put;
use super::wal::Wal;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backend {
    Bolt,
    Wal { segment_bytes: u64 },
}

enum Store {
    Bolt(Db),
    Wal(Wal),
}

/// Sets the size and the checksum in a snapshot's `meta.json`.
pub fn describe_state(meta: &mut serde_json::Value, state: &[u8]) {
    let mut crc = crc64fast::Digest::new();
    crc.write(state);
    meta["Size"] = state.len().into();
    meta["CRC"] = STANDARD.encode(crc.sum64().to_be_bytes()).into();
}

pub struct StandInServer {
    dir: PathBuf,
    store: Store,
    /// The indexes of its log.
    held: Range<u64>,
    snapshots: Vec<PathBuf>,
}

impl StandInServer {
    pub fn new(dir: &Path, backend: Backend) -> Self {
        let store = match backend {
            Backend::Bolt => Store::Bolt(Db::create(&dir.join("raft.db"), Layout::default()).unwrap()),
            Backend::Wal { segment_bytes } => Store::Wal(Wal::create(&dir.join("wal"), segment_bytes).unwrap()),
        };
        StandInServer { dir: dir.to_owned(), store, held: 1..1, snapshots: Vec::new() }
    }

    /// Overwrites any entries from the first of these. After a gap, a write-ahead log begins anew.
    pub fn append(&mut self, entries: &[Entry]) {
        let first = entries[0].index;
        let end = entries[entries.len() - 1].index + 1;
        match &mut self.store {
            Store::Bolt(db) => {
                let mut transaction = deleting(end..self.held.end);
                for entry in entries {
                    put(&mut transaction, entry);
                }
                db.commit(transaction).unwrap();
            }
            Store::Wal(wal) => {
                if first < self.held.end {
                    wal.drop_after(first - 1).unwrap();
                } else if first > self.held.end {
                    wal.begin_anew(first).unwrap();
                }
                wal.append(entries).unwrap();
            }
        }
        self.held.end = end;
    }

    /// Deletes all but the last `trailing` entries.
    pub fn compact(&mut self, trailing: u64) {
        let first = self.held.end.saturating_sub(trailing).max(self.held.start);
        match &mut self.store {
            Store::Bolt(db) => db.commit(deleting(self.held.start..first)).unwrap(),
            Store::Wal(wal) => wal.drop_before(first).unwrap(),
        }
        self.held.start = first;
    }

    /// Writes a snapshot, and deletes all but the last two.
    pub fn snapshot(&mut self, index: u64, term: u64, state: &[u8]) {
        self.snapshot_with_id(format!("{term}-{index}-1770090000000"), index, term, state);
    }

    /// The ID of a snapshot ends with the time at which it was taken.
    pub fn snapshot_with_id(&mut self, id: String, index: u64, term: u64, state: &[u8]) {
        let done = self.dir.join("snapshots").join(&id);
        let unfinished = done.with_extension("tmp");
        let mut meta = json!({"ID": id, "Index": index, "Term": term});
        describe_state(&mut meta, state);
        fs::create_dir_all(&unfinished).unwrap();
        fs::write(unfinished.join("state.bin"), state).unwrap();
        fs::write(unfinished.join("meta.json"), meta.to_string()).unwrap();
        fs::rename(unfinished, &done).unwrap();
        self.snapshots.push(done);
        if self.snapshots.len() > 2 {
            fs::remove_dir_all(self.snapshots.remove(0)).unwrap();
        }
    }
}

fn deleting(indexes: Range<u64>) -> Transaction {
    let mut transaction = Transaction::default();
    for index in indexes {
        transaction.delete("logs", &index.to_be_bytes());
    }
    transaction
}
