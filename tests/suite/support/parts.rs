//! Writes logs that have only some of the entries and snapshots of a recording.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftscope::evidence::LogType;
use raftscope::types::Index;
use tempfile::TempDir;

use super::archives::unpack_into;
use super::cases::fixture;
use super::synth::bolt::Layout;
use super::synth::history::{self, Entry};
use super::synth::write_entries;

pub struct RecordedLog {
    pub entries: Vec<Entry>,
    /// The folder of each snapshot, by its index.
    pub snapshots: BTreeMap<u64, PathBuf>,
    /// The folder with the whole `raft.db`.
    pub path: PathBuf,
    _unpacked: TempDir,
}

impl RecordedLog {
    /// Opens a fixture, which is a folder without snapshots or an archive.
    pub fn open(name: &str) -> Self {
        let unpacked = tempfile::tempdir().unwrap();
        let mut path = fixture(name);
        if path.is_file() {
            unpack_into(&path, unpacked.path());
            let nested = unpacked.path().join("raft");
            path = if nested.is_dir() { nested } else { unpacked.path().to_owned() };
        }
        let mut entries = Vec::new();
        let evidence = raftscope::replay::open(&path).unwrap();
        let read = evidence.log.entries(Index(1)..=Index(u64::MAX), &mut |record| {
            entries.push(Entry {
                index: record.index.0,
                term: record.term.0,
                kind: written_type(record.kind),
                data: record.data.to_vec(),
                appended_at: record.appended_at.map(|time| time.as_nanosecond() as i64),
            });
        });
        read.unwrap();
        let mut snapshots = BTreeMap::new();
        for folder in fs::read_dir(path.join("snapshots")).into_iter().flatten() {
            let folder = folder.unwrap();
            let index = folder.file_name().to_str().unwrap().split('-').nth(1).unwrap().parse().unwrap();
            snapshots.insert(index, folder.path());
        }
        RecordedLog { entries, snapshots, path, _unpacked: unpacked }
    }

    /// Writes the entries whose index `is_kept`, and the snapshots at these indexes.
    pub fn part(&self, is_kept: impl Fn(u64) -> bool, snapshots: &[u64]) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        let entries: Vec<_> = self.entries.iter().filter(|entry| is_kept(entry.index)).cloned().collect();
        let term = self.entries.last().unwrap().term;
        write_entries(&folder.path().join("raft.db"), Layout::default(), &entries, term).unwrap();
        for index in snapshots {
            copy_folder(&self.snapshots[index], &folder.path().join("snapshots"));
        }
        folder
    }
}

fn written_type(kind: LogType) -> history::LogType {
    match kind {
        LogType::Command => history::LogType::Command,
        LogType::Noop => history::LogType::Noop,
        LogType::Barrier => history::LogType::Barrier,
        LogType::Configuration => history::LogType::Configuration,
        other => panic!("no recording has an entry of the type {other:?}"),
    }
}

fn copy_folder(folder: &Path, into: &Path) {
    let copy = into.join(folder.file_name().unwrap());
    fs::create_dir_all(&copy).unwrap();
    for file in fs::read_dir(folder).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
}
