//! A temporary copy of a log, which is kept if it shows a violation.

use std::cell::OnceCell;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::diagnosis::{command, try_diagnose};
use super::recording::Recording;
use crate::follow::recordings::Playback;
use crate::follow::server;
use crate::support::commands::copy_tree;
use crate::support::doctor_json::Answer;
use crate::support::synth::server::Backend;

pub struct LogCopy {
    _dir: TempDir,
    path: PathBuf,
    name: String,
    kept: OnceCell<PathBuf>,
}

impl LogCopy {
    /// `variant` tells this copy from the other copies of the recording.
    pub fn write(recording: &Recording, variant: &str, log: Playback) -> Self {
        let (dir, mut server) = server(Backend::Bolt);
        for (index, snapshot) in log.snapshots {
            server.snapshot_with_id(snapshot.id, index, snapshot.term, &snapshot.state);
        }
        let mut path = dir.path().to_owned();
        if log.entries.is_empty() {
            fs::remove_file(path.join("raft.db")).unwrap();
            path.push("snapshots");
        } else {
            server.append(&log.entries.into_values().collect::<Vec<_>>());
        }
        LogCopy { _dir: dir, path, name: format!("{}/{variant}", recording.name), kept: OnceCell::new() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn diagnose(&self, until: Option<u64>) -> Answer {
        self.try_diagnose(until).unwrap_or_else(|| panic!("no answer from {}", self.command()))
    }

    /// Returns `None` if the copy has no state at that entry.
    pub fn try_diagnose(&self, until: Option<u64>) -> Option<Answer> {
        try_diagnose(&self.path, until)
    }

    /// Keeps the copy below `target/`, and returns the command line that diagnoses it.
    pub fn command(&self) -> String {
        command(self.kept.get_or_init(|| self.keep()), None)
    }

    fn keep(&self) -> PathBuf {
        let kept = Path::new(env!("CARGO_TARGET_TMPDIR")).join("laws").join(&self.name);
        if kept.exists() {
            fs::remove_dir_all(&kept).unwrap();
        }
        copy_tree(&self.path, &kept);
        kept
    }
}
