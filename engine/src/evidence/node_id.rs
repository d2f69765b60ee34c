//! Reads the file `server/node-id`, which has the server's raft ID (docs/nomad/storage.md 1).

use super::place::Dir;

/// This is ample for a UUID and white space.
const MAX_LEN: usize = 128;

/// Returns the ID of the server to which the directory `raft` belongs.
pub(super) fn beside(raft: &Dir) -> Option<String> {
    let bytes = server_dir(raft)?.file("node-id")?.open().ok()?.read_up_to(0, MAX_LEN).ok()?;
    Some(std::str::from_utf8(&bytes).ok()?.trim().to_owned())
}

/// Returns the parent of a directory named `raft`. A directory with another name may have belonged to an earlier
/// server, so the files beside it do not count.
pub(super) fn server_dir(raft: &Dir) -> Option<Dir> {
    let raft = match raft {
        Dir::Disk(path) => Dir::Disk(std::path::absolute(path).ok()?),
        Dir::Parcel(..) => raft.clone(),
    };
    if raft.name() == "raft" { raft.parent() } else { None }
}
