//! Reads the file `server/node-id`, which has the server's raft ID (docs/nomad/storage.md 1).

use super::place::Dir;

/// This is ample for a UUID and white space.
const MAX_LEN: usize = 128;

/// Returns the ID in the file beside a directory named `raft`. A directory with another name gets no ID, because it may
/// have belonged to an earlier server.
pub(super) fn beside(raft: &Dir) -> Option<String> {
    let raft = match raft {
        Dir::Disk(path) => Dir::Disk(std::path::absolute(path).ok()?),
        Dir::Parcel(..) => raft.clone(),
    };
    if raft.name() != "raft" {
        return None;
    }
    let bytes = raft.parent()?.file("node-id")?.open().ok()?.read_up_to(0, MAX_LEN).ok()?;
    Some(std::str::from_utf8(&bytes).ok()?.trim().to_owned())
}
