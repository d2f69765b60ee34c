//! Looks through a directory for logs where Nomad's own paths lead to none.

use std::collections::VecDeque;

use super::backend::{RaftStores, stores_of};
use super::describe::no_log_in;
use super::listed::bundle;
use super::locate::Located;
use super::log::{EvidenceError, Remarks};
use super::loose::{self, LooseFile};
use super::place::{Dir, DirEntry};
use super::product::Product;
use super::snapshot::{self, Snapshot};
use super::store::{Store, is_bolt, open_raft_db, open_wal};
use super::wal;

pub const CLOSED: &str = "permission denied; run as a user who may read it, or give a copy";

/// How deep and how far a directory is looked through.
pub(super) const MAX_DEPTH: usize = 8;
pub(super) const MAX_ENTRIES: usize = 20_000;
const MAX_CANDIDATES: usize = 32;

pub(super) enum SearchResult {
    Opened(Box<Located>),
    /// A file that still has to be unpacked or parsed.
    File(LooseFile, Remarks),
}

#[derive(Default)]
struct Findings {
    /// Logs, with the directory whose snapshots belong to them.
    logs: Vec<(RaftStores, Dir)>,
    snapshots: Vec<Snapshot>,
    /// Unpacked debug bundles, which matter only if there is nothing better.
    bundles: Vec<Dir>,
    /// All other files, which matter only if there is no log.
    files: Vec<LooseFile>,
    /// The first directory with snapshots in which no log has its usual name.
    without_log: Option<String>,
    /// Why the first log that cannot be read is none.
    refusal: Option<EvidenceError>,
    /// The first directory that may not be listed.
    closed: Option<String>,
    /// True if a directory was skipped because it lies deeper than [`MAX_DEPTH`].
    is_too_deep: bool,
    remarks: Remarks,
}

/// Looks through everything below `root`, breadth first and in order of name.
pub(super) fn search(root: &Dir, remarks: Remarks) -> Result<SearchResult, EvidenceError> {
    let mut found = Findings { remarks, ..Findings::default() };
    let mut queue = VecDeque::from([(root.clone(), 0)]);
    let mut left = MAX_ENTRIES;
    while let Some((dir, depth)) = queue.pop_front() {
        if found.take_raft_dir(&dir) {
            continue;
        }
        let entries = dir.list();
        if entries.is_empty() && found.closed.is_none() && dir.is_closed() {
            found.closed = Some(dir.shown());
        }
        for (name, entry) in entries {
            if left == 0 || found.logs.len() >= MAX_CANDIDATES {
                found
                    .remarks
                    .notes
                    .push(format!("{} holds more than could be looked through; give the raft.db itself", root.shown()));
                return found.finish(root);
            }
            left -= 1;
            match entry {
                DirEntry::Dir(inner) if depth < MAX_DEPTH => queue.push_back((inner, depth + 1)),
                DirEntry::Dir(_) => found.is_too_deep = true,
                DirEntry::File(file) => {
                    if let Some(file) = file.open().ok().filter(is_bolt) {
                        found.take(open_raft_db(file), &dir);
                    } else if !name.starts_with('.') {
                        found.files.push(LooseFile { file, dir: dir.clone() });
                    }
                }
            }
        }
    }
    found.finish(root)
}

impl Findings {
    /// True when the directory is a raft dir, a write-ahead log, a snapshot or a debug bundle, and needs no further look.
    fn take_raft_dir(&mut self, dir: &Dir) -> bool {
        if let Some(stores) = stores_of(dir, None, &mut self.remarks) {
            self.take(stores, dir);
        } else if wal::is_wal(dir) {
            self.take(open_wal(dir), dir);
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

    fn take(&mut self, stores: Result<impl Into<RaftStores>, EvidenceError>, raft: &Dir) {
        match stores {
            Ok(stores) => self.logs.push((stores.into(), raft.clone())),
            Err(error) => self.refusal = self.refusal.take().or(Some(error)),
        }
    }

    fn finish(mut self, root: &Dir) -> Result<SearchResult, EvidenceError> {
        // An old backup must not stand in for a log that is damaged.
        let is_damaged = matches!(self.refusal, Some(EvidenceError::Unreadable { .. } | EvidenceError::Io { .. }));
        if self.logs.is_empty() && !is_damaged {
            let files = std::mem::take(&mut self.files);
            if let Some(file) = loose::choose(root, files, !self.snapshots.is_empty(), &mut self.remarks)? {
                self.remarks.notes.extend(self.refusal.map(|refusal| format!("ignoring {refusal}")));
                self.remarks.notes.extend(self.closed.map(|closed| format!("ignoring {closed}: {CLOSED}")));
                return Ok(SearchResult::File(file, self.remarks));
            }
        }
        // Consul and Vault often run on the same machine.
        let is_foreign = |(stores, _): &(RaftStores, Dir)| stores.live.product().is_some_and(Product::is_foreign);
        if !self.logs.iter().all(is_foreign) {
            self.logs.retain(|log| !is_foreign(log));
        }
        Ok(SearchResult::Opened(Box::new(self.choose(root)?)))
    }

    /// Of several logs the one that knows most: the highest last term, then the highest last index, then the first found.
    fn choose(mut self, root: &Dir) -> Result<Located, EvidenceError> {
        let reach = |store: &Store| store.last_entry().map(|(index, term)| (term, index));
        let ranked =
            self.logs.iter().enumerate().map(|(n, (stores, _))| ((reach(&stores.live), std::cmp::Reverse(n)), n));
        let Some((_, best)) = ranked.max() else {
            if self.snapshots.is_empty() {
                return self.only_bundle(root);
            }
            self.snapshots.sort_by_key(|snapshot| (snapshot.info().index, snapshot.info().term));
            let store = match self.without_log {
                Some(raft) => {
                    self.remarks.doubts.push(format!(
                        "the log is missing: neither raft.db nor wal/ lies beside the snapshots; to read only these, \
                         give {raft}/snapshots"
                    ));
                    Store::Missing(raft)
                }
                None => Store::None(root.shown()),
            };
            return Ok(Located::new(store, self.snapshots, self.remarks));
        };
        let (stores, raft) = self.logs.remove(best);
        if !self.logs.is_empty() {
            let names: Vec<&str> = self.logs.iter().map(|(stores, _)| stores.live.path()).collect();
            self.remarks.notes.push(format!(
                "{} logs were found; reading {}, which has the newest entry, and ignoring {}",
                names.len() + 1,
                stores.live.path(),
                names.join(", ")
            ));
        }
        let snapshots = snapshot::beside(&raft);
        Ok(Located::new(stores, snapshots, self.remarks).with_node_id(&raft))
    }

    fn only_bundle(mut self, root: &Dir) -> Result<Located, EvidenceError> {
        match self.bundles.as_slice() {
            [] => Err(self.nothing_in(root)),
            [only] => {
                let snapshot = bundle::read(only, &mut self.remarks)?;
                Ok(Located::new(Store::None(only.shown()), vec![snapshot], self.remarks))
            }
            several => {
                let names = Vec::from_iter(several.iter().map(Dir::shown)).join(", ");
                let detail = format!("it holds several debug bundles; give one of {names}");
                Err(EvidenceError::NotEvidence { path: root.shown(), detail })
            }
        }
    }

    fn nothing_in(self, root: &Dir) -> EvidenceError {
        let path = root.shown();
        let detail = match (self.closed, self.refusal) {
            (Some(closed), _) if closed == path => CLOSED.into(),
            (Some(closed), _) => format!("no raft log in what may be read here; {closed}: {CLOSED}"),
            (None, Some(refusal)) => format!("{} ({refusal})", no_log_in(root)),
            (None, None) if self.is_too_deep => {
                format!("{} (the search stops {MAX_DEPTH} levels down, and there are deeper folders)", no_log_in(root))
            }
            (None, None) => no_log_in(root),
        };
        EvidenceError::NotEvidence { path, detail }
    }
}
