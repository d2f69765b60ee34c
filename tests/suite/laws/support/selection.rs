//! Finds the recordings that a run may try, and takes the samples of them.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::cases::{fixture, fixtures};
use crate::support::files::files_below;
use crate::support::full;
use crate::support::recordings::logs;

#[derive(Clone, Copy, PartialEq)]
pub enum Effort {
    Sample,
    /// `RAFTSCOPE_FULL` is set.
    Full,
    /// `RAFTSCOPE_RECORDINGS` names a folder, and no recording in it is too large.
    Everything,
}

impl Effort {
    pub fn of_run() -> Self {
        if chosen_folder().is_some() {
            Effort::Everything
        } else if full() {
            Effort::Full
        } else {
            Effort::Sample
        }
    }

    /// The bytes of log that one law may try. A limit on time would make the sample depend on the machine.
    fn budget(self) -> u64 {
        match self {
            Effort::Sample => 4 << 20,
            Effort::Full => 50 << 20,
            Effort::Everything => u64::MAX,
        }
    }

    /// Returns false for a log that alone would take more than a fifth of the budget.
    pub fn affords(self, log: &Path) -> bool {
        unpacked_size(log) <= self.budget() / 5
    }

    /// Opens the logs in order, as far as the budget allows. A log for which `open` returns `None` costs nothing.
    pub fn open_within_budget<R>(self, logs: &[PathBuf], open: impl Fn(&Path) -> Option<R>) -> Vec<R> {
        let mut left = self.budget();
        let mut chosen = Vec::new();
        for log in logs {
            let size = unpacked_size(log);
            if size <= left
                && self.affords(log)
                && let Some(recording) = open(log)
            {
                left -= size;
                chosen.push(recording);
            }
        }
        chosen
    }
}

/// Returns the folder that `RAFTSCOPE_RECORDINGS` names.
pub fn chosen_folder() -> Option<PathBuf> {
    std::env::var_os("RAFTSCOPE_RECORDINGS").map(|folder| fs::canonicalize(folder).unwrap())
}

fn searched_folder() -> PathBuf {
    chosen_folder().unwrap_or_else(fixtures)
}

pub fn all_logs() -> Vec<PathBuf> {
    logs(&searched_folder())
}

pub fn all_backups() -> Vec<PathBuf> {
    let mut files = files_below(&searched_folder());
    files.retain(|path| path.extension().is_some_and(|extension| extension == "snap"));
    files
}

/// Returns the logs in these folders of `fixtures/` for a sample, and otherwise all logs.
pub fn sampled_logs(sample: &[&str]) -> Vec<PathBuf> {
    if Effort::of_run() != Effort::Sample {
        return all_logs();
    }
    sample.iter().flat_map(|folder| logs(&fixture(folder))).collect()
}

/// Returns the logs and backups that take at most `limit` bytes when packed. A chosen folder has no limit.
pub fn small_recordings(limit: u64) -> Vec<PathBuf> {
    let mut paths = [all_logs(), all_backups()].concat();
    if Effort::of_run() != Effort::Everything {
        paths.retain(|path| packed_size(path) <= limit);
    }
    paths.sort();
    paths
}

/// Estimates the size of a recording as an archive. A raft directory shrinks to about a twelfth.
fn packed_size(path: &Path) -> u64 {
    let bytes: u64 = files_below(path).iter().map(|file| fs::metadata(file).unwrap().len()).sum();
    if path.is_dir() { bytes / 12 } else { bytes }
}

/// Estimates the size of a log. An archive is counted as twenty times its size.
fn unpacked_size(path: &Path) -> u64 {
    if path.is_file() {
        return path.metadata().unwrap().len() * 20;
    }
    fs::read_dir(path).unwrap().map(|entry| entry.unwrap().metadata().unwrap().len()).sum()
}
