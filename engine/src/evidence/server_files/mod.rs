//! Lists the files beside a server's log that decide how the server runs and starts (docs/nomad/storage.md 1 and 9).
//!
//! The files have no history, so they describe only the server's last entry. `peers` reads `peers.json`. Of the
//! keystore and the snapshots, only the names are read.

mod peers;

use std::collections::BTreeSet;

use super::layer::LogLayer;
use super::log::LogFacts;
use super::node_id;
use super::place::Dir;
use super::snapshot::{FailedSnapshots, SNAPSHOTS, SnapshotFolder, UNFINISHED};
use crate::types::Index;

pub use peers::{Peer, PeersFile};

const PEERS: &str = "peers.json";
const PEERS_INFO: &str = "peers.info";
const PROTOCOL: &str = "version";
const KEYSTORE: &str = "keystore";
const KEY_SUFFIX: &str = ".nks.json";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerFiles {
    /// The text of the file `node-id`.
    pub node_id: Option<String>,
    /// The raft protocol of the server's last start, from the file `version`.
    pub raft_protocol: Option<u32>,
    pub peers: Option<PeersFile>,
    pub has_peers_info: bool,
    /// False if there is no directory `snapshots`, or it cannot be listed.
    pub are_snapshots_listed: bool,
    /// The unfinished snapshots that are newer than the newest finished one, if there are several.
    pub failed_snapshots: Option<FailedSnapshots>,
    /// The IDs of the root keys that have a file. This is `None` if there is no keystore, or it cannot be listed.
    pub keystore: Option<BTreeSet<String>>,
}

/// A layer that adds a server's files to the facts of its log.
#[derive(Clone, Debug)]
pub struct FileListing {
    pub files: ServerFiles,
    /// The server's last entry when the files were listed. It can be that of a snapshot.
    pub last_entry: Index,
}

impl LogLayer for FileListing {
    fn add_facts<'l>(&'l self, facts: &mut LogFacts<'l>) {
        facts.server_files = Some(self);
    }
}

impl FileListing {
    /// Lists the files in and beside `raft`, whose log ends at `log_end`. Returns `None` if the log was copied alone.
    pub(super) fn read(raft: &Dir, log_end: Index) -> Option<Self> {
        let server = node_id::server_dir(raft);
        let snapshots = raft.dir(SNAPSHOTS);
        let peers = read_peers(raft);
        let has_peers_info = raft.file(PEERS_INFO).is_some();
        if server.is_none() && snapshots.is_none() && peers.is_none() && !has_peers_info {
            return None;
        }
        let listed_folders = snapshots.as_ref().and_then(snapshot_folders);
        let are_snapshots_listed = listed_folders.is_some();
        let mut folders = listed_folders.unwrap_or_default();
        let failed_start = folders.iter().rposition(|folder| folder.is_finished).map_or(0, |newest| newest + 1);
        let failed_snapshots = FailedSnapshots::of(&folders.split_off(failed_start));
        let files = ServerFiles {
            node_id: node_id::beside(raft),
            raft_protocol: read_protocol(raft),
            peers,
            has_peers_info,
            are_snapshots_listed,
            failed_snapshots,
            keystore: server.and_then(|server| key_ids(&server.dir(KEYSTORE)?)),
        };
        Some(FileListing { files, last_entry: folders.last().map_or(log_end, |newest| newest.index.max(log_end)) })
    }
}

/// Returns true if the directory at this path of an archive is evidence even if it has no files.
pub(super) fn counts_when_empty(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    name == KEYSTORE || name == PEERS || (name.ends_with(UNFINISHED) && SnapshotFolder::parse(name).is_some())
}

fn read_peers(raft: &Dir) -> Option<PeersFile> {
    match raft.file(PEERS) {
        Some(file) => Some(PeersFile::read(&file)),
        None => raft.dir(PEERS).map(|_| PeersFile::Directory),
    }
}

fn read_protocol(raft: &Dir) -> Option<u32> {
    const MAX_LEN: usize = 16;
    let bytes = raft.file(PROTOCOL)?.open().ok()?.read_up_to(0, MAX_LEN).ok()?;
    std::str::from_utf8(&bytes).ok()?.trim().parse().ok()
}

/// Returns the folders of a server's snapshots, oldest first, or `None` if they cannot be listed.
fn snapshot_folders(snapshots: &Dir) -> Option<Vec<SnapshotFolder>> {
    let names = snapshots.names()?;
    let mut folders: Vec<_> = names.iter().filter_map(|name| SnapshotFolder::parse(name)).collect();
    folders.sort_by_key(|folder| (folder.index, folder.time));
    Some(folders)
}

/// The files of a keystore are secret, so they are never opened.
fn key_ids(keystore: &Dir) -> Option<BTreeSet<String>> {
    let names = keystore.names()?;
    let key_files = names.iter().filter(|name| name.ends_with(KEY_SUFFIX));
    Some(key_files.filter_map(|name| name.split('.').next()).map(str::to_ascii_lowercase).collect())
}
