//! Lists what may be evidence below a directory, within limits and always in the same order. `folder` then chooses
//! among these findings.

use std::collections::VecDeque;
use std::fmt;
use std::path::PathBuf;

use super::backend::{RaftStores, stores_of};
use super::clusters::ClusterCopy;
use super::listed::bundle;
use super::locate::{LocateFailure, Located};
use super::log::{EvidenceError, Remarks};
use super::loose::{self, Candidate, LooseFile, Opened};
use super::place::{Dir, DirEntry, PlacedFile};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::store::{is_bolt, open_raft_db, open_wal};
use super::wal;

/// The advice for a path that the user may not read.
pub const PERMISSION_DENIED: &str = "permission denied; run as a user who may read it, or give a copy";

/// The limits of a search: the levels of directories, the files and directories, and the logs that it opens.
pub(super) const MAX_DEPTH: usize = 8;
pub(super) const MAX_ENTRIES: usize = 20_000;
const MAX_LOGS: usize = 32;

/// The directories of version control systems hold no evidence, but enough files to cut a search short. The files of
/// a keystore are secret, so they must not be opened.
const SKIPPED_DIRS: [&str; 4] = [".git", ".hg", ".svn", "keystore"];

/// A limit that ends a search before it has seen the whole directory.
#[derive(Clone, Copy)]
pub(super) enum SearchLimit {
    Entries,
    Logs,
}

impl fmt::Display for SearchLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SearchLimit::Entries => write!(f, "{MAX_ENTRIES} files"),
            SearchLimit::Logs => write!(f, "{MAX_LOGS} logs"),
        }
    }
}

/// A raft store that the search has opened.
pub(super) struct FoundLog {
    /// The path that a user would give to read this log.
    pub path: PathBuf,
    pub stores: RaftStores,
    raft: Dir,
    snapshots: Vec<Snapshot>,
    remarks: Remarks,
}

impl FoundLog {
    pub fn as_copy(&self) -> Option<ClusterCopy<'_>> {
        let is_in_server_dir =
            self.raft.name() == "raft" && self.raft.parent().is_some_and(|dir| dir.name() == "server");
        Some(ClusterCopy { log: self.stores.live.log()?, snapshots: &self.snapshots, is_preferred: is_in_server_dir })
    }

    /// Turns the log into evidence, whose own remarks follow `remarks`.
    pub fn open(self, mut remarks: Remarks) -> Opened {
        remarks.extend(self.remarks);
        Opened { path: self.path, located: Located::new(self.stores, self.snapshots, remarks).in_raft_dir(&self.raft) }
    }
}

/// A directory that is still to be searched.
struct PendingDir {
    dir: Dir,
    depth: usize,
    /// True if its name, or that of a directory between it and the root, begins with a dot.
    is_hidden: bool,
}

#[derive(Default)]
pub(super) struct Findings {
    pub logs: Vec<FoundLog>,
    /// The logs of Consul and Vault, which often run on the same machine as Nomad.
    pub logs_of_other_products: Vec<FoundLog>,
    /// The snapshot directories that lie beside no log.
    pub snapshots: Vec<Snapshot>,
    /// The unpacked debug bundles.
    pub bundles: Vec<Dir>,
    files: Vec<LooseFile>,
    files_in_hidden_dirs: Vec<LooseFile>,
    /// The number of loose files, whether or not they are evidence.
    pub file_count: usize,
    /// The first directory that has snapshots, but no log under the usual names.
    pub without_log: Option<String>,
    /// The error of the first log that could not be opened.
    pub refusal: Option<LocateFailure>,
    /// The first directory that the user may not list.
    pub closed: Option<String>,
    /// True if a directory was skipped because it lies deeper than [`MAX_DEPTH`].
    pub is_too_deep: bool,
    pub reached_limit: Option<SearchLimit>,
}

impl Findings {
    /// Searches everything below `root`, breadth first and in order of name.
    pub fn below(root: &Dir) -> Self {
        let mut findings = Findings::default();
        let mut queue = VecDeque::from([PendingDir { dir: root.clone(), depth: 0, is_hidden: false }]);
        let mut entry_count = 0;
        while let Some(PendingDir { dir, depth, is_hidden }) = queue.pop_front() {
            if findings.add_evidence_dir(&dir) {
                continue;
            }
            let entries = dir.list();
            if entries.is_empty() && findings.closed.is_none() && dir.is_closed() {
                findings.closed = Some(dir.shown());
            }
            for (name, entry) in entries {
                findings.reached_limit = findings.limit_after(entry_count);
                if findings.reached_limit.is_some() {
                    return findings;
                }
                entry_count += 1;
                match entry {
                    DirEntry::Dir(_) if SKIPPED_DIRS.contains(&name.as_str()) => {}
                    DirEntry::Dir(_) if depth >= MAX_DEPTH => findings.is_too_deep = true,
                    DirEntry::Dir(dir) => {
                        let is_hidden = is_hidden || name.starts_with('.');
                        queue.push_back(PendingDir { dir, depth: depth + 1, is_hidden });
                    }
                    DirEntry::File(file) => findings.add_file(&name, file, &dir, is_hidden),
                }
            }
        }
        findings
    }

    /// Removes the loose files, and returns those that may be evidence. The files in hidden directories, such as a
    /// trash folder, count only if no other file does.
    pub fn take_candidates(&mut self) -> Vec<Candidate> {
        let candidates = loose::recognise(std::mem::take(&mut self.files));
        if candidates.is_empty() {
            loose::recognise(std::mem::take(&mut self.files_in_hidden_dirs))
        } else {
            candidates
        }
    }

    fn limit_after(&self, entry_count: usize) -> Option<SearchLimit> {
        if entry_count >= MAX_ENTRIES {
            Some(SearchLimit::Entries)
        } else if self.logs.len() + self.logs_of_other_products.len() >= MAX_LOGS {
            Some(SearchLimit::Logs)
        } else {
            None
        }
    }

    /// Adds the directory if it is a raft dir, a write-ahead log, a snapshot or a debug bundle. Returns true in that
    /// case, because the directory then needs no further search.
    fn add_evidence_dir(&mut self, dir: &Dir) -> bool {
        let mut remarks = Remarks::default();
        if let Some(stores) = stores_of(dir, None, &mut remarks) {
            self.add_log(dir.path(), stores, dir, remarks);
        } else if wal::is_wal(dir) {
            self.add_log(dir.path(), open_wal(dir).map(RaftStores::from), dir, remarks);
        } else if let Some(snapshot) = snapshot::in_searched_dir(dir) {
            self.snapshots.push(snapshot);
        } else if bundle::is_bundle(dir) {
            self.bundles.push(dir.clone());
        } else {
            if self.without_log.is_none() && !snapshot::beside(dir).is_empty() {
                self.without_log = Some(dir.shown());
            }
            return false;
        }
        true
    }

    fn add_file(&mut self, name: &str, file: PlacedFile, dir: &Dir, is_in_hidden_dir: bool) {
        if let Some(bolt) = file.open().ok().filter(is_bolt) {
            self.add_log(file.path(), open_raft_db(bolt).map(RaftStores::from), dir, Remarks::default());
        } else if !name.starts_with('.') {
            let files = if is_in_hidden_dir { &mut self.files_in_hidden_dirs } else { &mut self.files };
            files.push(LooseFile { file, dir: dir.clone() });
            self.file_count += 1;
        }
    }

    fn add_log(&mut self, path: PathBuf, stores: Result<RaftStores, EvidenceError>, raft: &Dir, remarks: Remarks) {
        match stores {
            Ok(stores) => {
                let is_foreign = stores.live.product().is_some_and(Product::is_foreign);
                let logs = if is_foreign { &mut self.logs_of_other_products } else { &mut self.logs };
                logs.push(FoundLog { path, stores, raft: raft.clone(), snapshots: snapshot::beside(raft), remarks });
            }
            Err(error) => {
                self.refusal.get_or_insert(error.into());
            }
        }
    }
}
