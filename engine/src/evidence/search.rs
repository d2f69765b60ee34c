//! Searches a directory for evidence if Nomad's usual paths in it lead to no log.
//!
//! In order of preference, the result is a log store, a file that `loose` chooses, a server's snapshots, or a debug
//! bundle.

use std::cmp::Reverse;
use std::collections::VecDeque;

use super::backend::{RaftStores, stores_of};
use super::clusters::{self, ClusterCopy};
use super::describe::{first_paths, no_log_in};
use super::listed::bundle;
use super::locate::Located;
use super::log::{EvidenceError, Remarks};
use super::loose::{self, LooseFile};
use super::place::{Dir, DirEntry};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::store::{Store, is_bolt, open_raft_db, open_wal};
use super::wal;

/// The advice for a path that the user may not read.
pub const PERMISSION_DENIED: &str = "permission denied; run as a user who may read it, or give a copy";

/// The limits of a search: the levels of directories, the files and directories, and the logs that it opens.
pub(super) const MAX_DEPTH: usize = 8;
pub(super) const MAX_ENTRIES: usize = 20_000;
const MAX_CANDIDATES: usize = 32;

pub(super) enum SearchResult {
    Opened(Box<Located>),
    /// A file that still has to be unpacked or parsed.
    File {
        file: LooseFile,
        remarks: Remarks,
        warnings: Vec<String>,
    },
}

struct FoundLog {
    stores: RaftStores,
    raft: Dir,
    snapshots: Vec<Snapshot>,
}

impl FoundLog {
    fn as_copy(&self) -> Option<ClusterCopy<'_>> {
        let is_in_server_dir =
            self.raft.name() == "raft" && self.raft.parent().is_some_and(|dir| dir.name() == "server");
        Some(ClusterCopy { log: self.stores.live.log()?, snapshots: &self.snapshots, is_in_server_dir })
    }
}

fn paths(logs: &[FoundLog]) -> String {
    first_paths(logs.iter().map(|log| log.stores.live.path()))
}

#[derive(Default)]
struct Findings {
    logs: Vec<FoundLog>,
    snapshots: Vec<Snapshot>,
    /// Unpacked debug bundles, which matter only if there is nothing better.
    bundles: Vec<Dir>,
    /// All other files, which matter only if there is no log.
    files: Vec<LooseFile>,
    /// The first directory that has snapshots, but no log under the usual names.
    without_log: Option<String>,
    /// The error of the first log that could not be opened.
    refusal: Option<EvidenceError>,
    /// The first directory that the user may not list.
    closed: Option<String>,
    /// True if a directory was skipped because it lies deeper than [`MAX_DEPTH`].
    is_too_deep: bool,
    remarks: Remarks,
    warnings: Vec<String>,
}

/// Searches everything below `root`, breadth first and in order of name.
pub(super) fn search(root: &Dir, remarks: Remarks) -> Result<SearchResult, EvidenceError> {
    let mut findings = Findings { remarks, ..Findings::default() };
    let mut queue = VecDeque::from([(root.clone(), 0)]);
    let mut entries_left = MAX_ENTRIES;
    while let Some((dir, depth)) = queue.pop_front() {
        if findings.add_evidence_dir(&dir) {
            continue;
        }
        let entries = dir.list();
        if entries.is_empty() && findings.closed.is_none() && dir.is_closed() {
            findings.closed = Some(dir.shown());
        }
        for (name, entry) in entries {
            if entries_left == 0 || findings.logs.len() >= MAX_CANDIDATES {
                let limit =
                    if entries_left == 0 { format!("{MAX_ENTRIES} files") } else { format!("{MAX_CANDIDATES} logs") };
                findings.warnings.push(format!(
                    "the search stops after {limit}, and {} has more; give the log's own folder",
                    root.shown()
                ));
                return findings.finish(root);
            }
            entries_left -= 1;
            match entry {
                DirEntry::Dir(inner) if depth < MAX_DEPTH => queue.push_back((inner, depth + 1)),
                DirEntry::Dir(_) => findings.is_too_deep = true,
                DirEntry::File(file) => {
                    if let Some(file) = file.open().ok().filter(is_bolt) {
                        findings.add_log(open_raft_db(file), &dir);
                    } else if !name.starts_with('.') {
                        findings.files.push(LooseFile { file, dir: dir.clone() });
                    }
                }
            }
        }
    }
    findings.finish(root)
}

impl Findings {
    /// Adds the directory if it is a raft dir, a write-ahead log, a snapshot or a debug bundle. Returns true in that
    /// case, because the directory then needs no further search.
    fn add_evidence_dir(&mut self, dir: &Dir) -> bool {
        if let Some(stores) = stores_of(dir, None, &mut self.remarks) {
            self.add_log(stores, dir);
        } else if wal::is_wal(dir) {
            self.add_log(open_wal(dir), dir);
        } else if let Some(snapshot) = snapshot::in_dir(dir) {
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

    fn add_log(&mut self, stores: Result<impl Into<RaftStores>, EvidenceError>, raft: &Dir) {
        match stores {
            Ok(stores) => {
                self.logs.push(FoundLog {
                    stores: stores.into(),
                    raft: raft.clone(),
                    snapshots: snapshot::beside(raft),
                });
            }
            Err(error) => {
                self.refusal.get_or_insert(error);
            }
        }
    }

    fn finish(mut self, root: &Dir) -> Result<SearchResult, EvidenceError> {
        if self.logs.is_empty() && self.is_too_deep {
            self.warnings.push(format!("the search stops {MAX_DEPTH} levels down, and there are deeper folders"));
        }
        // An old backup must not stand in for a log that is damaged.
        let is_damaged = matches!(self.refusal, Some(EvidenceError::Unreadable { .. } | EvidenceError::Io { .. }));
        if self.logs.is_empty() && !is_damaged {
            let files = std::mem::take(&mut self.files);
            if let Some(file) =
                loose::choose(root, files, !self.snapshots.is_empty(), &mut self.remarks, &mut self.warnings)?
            {
                if let Some(refusal) = self.refusal {
                    self.remarks.notes.push(format!("ignoring {refusal}"));
                }
                if let Some(closed) = self.closed {
                    self.remarks.notes.push(format!("ignoring {closed}: {PERMISSION_DENIED}"));
                }
                return Ok(SearchResult::File { file, remarks: self.remarks, warnings: self.warnings });
            }
        }
        // Consul and Vault often run on the same machine, so their logs are dropped unless there is no other.
        let is_foreign = |log: &FoundLog| log.stores.live.product().is_some_and(Product::is_foreign);
        if !self.logs.iter().all(is_foreign) {
            self.logs.retain(|log| !is_foreign(log));
        }
        Ok(SearchResult::Opened(Box::new(self.choose(root)?)))
    }

    /// Chooses the log to read. Among the logs of one cluster, that is the one with the highest last term, then the one
    /// with the highest last index, and then the one that was found first.
    fn choose(mut self, root: &Dir) -> Result<Located, EvidenceError> {
        if self.logs.is_empty() {
            return self.only_snapshots(root);
        }
        let foreign = clusters::remove_other_clusters(&mut self.logs, FoundLog::as_copy);
        self.logs.sort_by_cached_key(|log| Reverse(log.stores.live.last_entry().map(|(index, term)| (term, index))));
        let FoundLog { stores, raft, snapshots } = self.logs.remove(0);
        if !foreign.is_empty() {
            self.warnings.push(clusters::warning(stores.live.path(), &paths(&foreign)));
        }
        if !self.logs.is_empty() {
            self.remarks.notes.push(format!(
                "{} logs were found; reading {}, which has the newest entry, and ignoring {}",
                self.logs.len() + 1,
                stores.live.path(),
                paths(&self.logs)
            ));
        }
        Ok(Located { warnings: self.warnings, ..Located::new(stores, snapshots, self.remarks).with_node_id(&raft) })
    }

    fn only_snapshots(mut self, root: &Dir) -> Result<Located, EvidenceError> {
        if self.snapshots.is_empty() {
            return self.only_bundle(root);
        }
        self.snapshots.sort_by_key(|snapshot| (snapshot.info().index, snapshot.info().term));
        if let Some(warning) = clusters::keep_one_cluster(&mut self.snapshots) {
            self.warnings.push(warning);
        }
        let store = match self.without_log {
            Some(raft) => {
                self.remarks.doubts.push(format!(
                    "the log is missing: neither raft.db nor wal/ lies beside the snapshots; to read only these, give \
                     {raft}/snapshots"
                ));
                Store::Missing(raft)
            }
            None => Store::None(root.shown()),
        };
        Ok(Located { warnings: self.warnings, ..Located::new(store, self.snapshots, self.remarks) })
    }

    fn only_bundle(mut self, root: &Dir) -> Result<Located, EvidenceError> {
        match self.bundles.as_slice() {
            [] => Err(self.nothing_in(root)),
            [only] => {
                let snapshot = bundle::read(only, &mut self.remarks)?;
                Ok(Located {
                    warnings: self.warnings,
                    ..Located::new(Store::None(only.shown()), vec![snapshot], self.remarks)
                })
            }
            several => {
                let names = several.iter().map(Dir::shown).collect::<Vec<_>>().join(", ");
                let detail = format!("it holds several debug bundles; give one of {names}");
                Err(EvidenceError::NotEvidence { path: root.shown(), detail })
            }
        }
    }

    /// Returns the error for a search that found no evidence.
    fn nothing_in(self, root: &Dir) -> EvidenceError {
        let path = root.shown();
        let limits = [self.remarks.doubts, self.warnings].concat().join("; ");
        let detail = match (self.closed, self.refusal) {
            (Some(closed), _) if closed == path => PERMISSION_DENIED.into(),
            (Some(closed), _) => format!("no raft log in what may be read here; {closed}: {PERMISSION_DENIED}"),
            (None, None) if !limits.is_empty() => format!("the part that was read has no raft log; {limits}"),
            (None, Some(refusal)) => format!("{} ({refusal})", no_log_in(root)),
            (None, None) => no_log_in(root),
        };
        EvidenceError::NotEvidence { path, detail }
    }
}
