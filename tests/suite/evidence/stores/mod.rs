//! Tests that raftscope finds the store that a server uses. The tests also cover what the server's libraries, or a
//! switch to another store, leave in a raft directory.

mod both;
#[cfg(unix)]
mod following;
mod gaps;
mod libraries;
mod old_log;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run_to};
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};

fn recording(name: &str) -> String {
    fixture(&format!("servers/stores/{name}.tar.xz"))
}

fn unpacked(name: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    unpack_into(recording(name), dir.path());
    dir
}

#[track_caller]
fn info(code: i32, path: impl AsRef<Path>, expression: &str) -> Value {
    run_to(code, &["info", "--jq", expression, path.as_ref().to_str().unwrap()]).json()
}

/// A server that changes its store. Each entry is later than all before it, also where an index is used again.
struct Migrating {
    dir: TempDir,
    raft: PathBuf,
    log: Dispatches,
    /// The log as of the newest snapshot.
    saved: Dispatches,
    bolt: StandInServer,
    wal: Option<StandInServer>,
    written: Vec<Entry>,
}

impl Migrating {
    /// On `raft.db`, with entries 1 to 5 of term 2.
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = Dispatches::new(1000);
        let raft = dir.path().join("raft");
        fs::create_dir(&raft).unwrap();
        let bolt = StandInServer::new(&raft, Backend::Bolt);
        let mut server = Migrating { dir, raft, saved: log.clone(), log, bolt, wal: None, written: Vec::new() };
        server.dispatch(4);
        server
    }

    fn store(&mut self) -> &mut StandInServer {
        self.wal.as_mut().unwrap_or(&mut self.bolt)
    }

    fn append(&mut self, mut entries: Vec<Entry>) {
        for entry in &mut entries {
            entry.appended_at = Some(1_770_090_000_000_000_000 + self.written.len() as i64 * 10_000_000);
            self.written.push(entry.clone());
        }
        self.store().append(&entries);
    }

    fn dispatch(&mut self, count: usize) {
        let entries = self.log.take(count);
        self.append(entries);
    }

    fn append_empty(&mut self, kind: LogType) {
        self.log.index += 1;
        let Dispatches { index, term, .. } = self.log;
        self.append(vec![Entry { index, term, kind, data: Vec::new(), appended_at: None }]);
    }

    /// Two entries.
    fn elect(&mut self, term: u64) {
        self.log.term = term;
        self.append_empty(LogType::Noop);
        self.append_empty(LogType::Barrier);
    }

    fn snapshot(&mut self) {
        self.saved = self.log.clone();
        self.bolt.snapshot(self.log.index, self.log.term, &self.log.state());
    }

    /// Entries 6 and 7 begin term 3, and 8 to 10 are dispatches.
    fn migrate(&mut self) {
        let marker = self.raft.join(".migration-in-progress");
        fs::write(&marker, "").unwrap();
        self.wal.insert(StandInServer::new(&self.raft, Backend::Wal { segment_bytes: 1 << 20 })).append(&self.written);
        fs::rename(self.raft.join("raft.db"), self.raft.join("raft.db.migrated")).unwrap();
        fs::remove_file(marker).unwrap();
        self.elect(3);
        self.dispatch(3);
    }

    /// The server goes on from its newest snapshot, with an election.
    fn go_back(&mut self, way: WayBack) {
        self.wal = None;
        if way.moves_wal {
            fs::rename(self.raft.join("wal"), self.dir.path().join("wal")).unwrap();
        }
        if way.has_old_db {
            fs::rename(self.raft.join("raft.db.migrated"), self.raft.join("raft.db")).unwrap();
        } else {
            self.bolt = StandInServer::new(&self.raft, Backend::Bolt);
        }
        self.log = self.saved.clone();
        self.elect(way.term());
    }
}

#[derive(Clone, Copy, Debug)]
struct WayBack {
    /// Otherwise the server makes a new one.
    has_old_db: bool,
    moves_wal: bool,
}

impl WayBack {
    const OLD_DB: Self = WayBack { has_old_db: true, moves_wal: false };
    const NEW_DB: Self = WayBack { has_old_db: false, moves_wal: false };
    const ALL: [Self; 4] = [
        Self::OLD_DB,
        Self::NEW_DB,
        WayBack { moves_wal: true, ..Self::OLD_DB },
        WayBack { moves_wal: true, ..Self::NEW_DB },
    ];

    /// The one after that which `raft.db` remembers.
    fn term(self) -> u64 {
        if self.has_old_db { 3 } else { 1 }
    }
}
