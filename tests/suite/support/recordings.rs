//! Finds and opens all recordings in a folder, for the tests that need no labels.

use std::fs;
use std::path::{Path, PathBuf};

use raftscope::replay::{Purpose, Replay, ReplayPlan, ReplaySource};

/// Its snapshot was made to disagree with its log.
const MADE_TO_DISAGREE: &str = "compacted_mismatch";

/// The archives and raft directories below `folder`.
pub fn logs(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let of = |path: PathBuf| {
        if path.is_dir() {
            let is_log = path.join("snapshots").exists() || path.join("raft.db").exists();
            if is_log { vec![path] } else { logs(&path) }
        } else if path.to_str().unwrap().contains(".tar.") {
            vec![path]
        } else {
            Vec::new()
        }
    };
    paths.flat_map(of).filter(|path| !path.ends_with("random.tar.xz") && !path.ends_with(MADE_TO_DISAGREE)).collect()
}

/// `None` for what is no log of Nomad, or is too damaged to replay.
pub fn open(path: &Path, purpose: Purpose) -> Option<Replay> {
    ReplaySource::open(path, ()).ok()?.replay(&ReplayPlan { purpose, ..ReplayPlan::default() }, ()).ok()?
}
