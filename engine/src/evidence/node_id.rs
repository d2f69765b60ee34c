//! Reads the file `server/node-id`, which has the server's raft ID (docs/nomad/storage.md 1).

use super::place::Dir;

/// This is ample for a UUID and white space.
const MOST_BYTES: usize = 128;

/// Returns the ID beside a raft directory. A directory that was renamed may be that of an earlier server.
pub(super) fn beside(raft: &Dir) -> Option<String> {
    let raft = match raft {
        Dir::Disk(path) => Dir::Disk(std::path::absolute(path).ok()?),
        Dir::Parcel(..) => raft.clone(),
    };
    if raft.name() != "raft" {
        return None;
    }
    let bytes = raft.parent()?.file("node-id")?.open().ok()?.read_up_to(0, MOST_BYTES).ok()?;
    Some(std::str::from_utf8(&bytes).ok()?.trim().to_owned())
}
