//! Finds the files of snapshots and reads their descriptions (storage.md 6.1, 6.2).
//!
//! A snapshot's description is its `meta.json` and, in an archive, its `SHA256SUMS`. A damaged snapshot is still
//! returned, with a sentence for each of its problems.

use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use super::super::EvidenceError;
use super::super::coverage::StateCoverage;
use super::super::file::File;
use super::super::place::{Dir, DirEntry};
use super::{ExpectedState, Integrity, SNAPSHOTS, Snapshot, SnapshotInfo, UNFINISHED, highest_index};
use crate::evidence::configuration::Server;
use crate::types::{Index, Term};

const META: &str = "meta.json";
const STATE: &str = "state.bin";
const SUMS: &str = "SHA256SUMS";

const MAX_DESCRIPTION_LEN: u64 = 4 << 20;

/// The content of `meta.json`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::evidence) struct Meta {
    #[serde(rename = "ID")]
    id: String,
    index: u64,
    term: u64,
    configuration: Option<Configuration>,
    configuration_index: u64,
    size: u64,
    #[serde(rename = "CRC")]
    crc: Option<String>,
}

impl Meta {
    /// Returns a description for a state at `index` and `time`. The time is part of the ID, as in raft's own snapshots.
    pub fn taken_at(index: u64, time: jiff::Timestamp) -> Self {
        let index = index.max(1);
        Meta { id: format!("0-{index}-{}", time.as_millisecond()), index, ..Meta::default() }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Configuration {
    servers: Option<Vec<Server>>,
}

/// Returns the snapshots that belong to the log in a raft directory.
pub fn beside(raft: &Dir) -> Vec<Snapshot> {
    let Some(dir) = raft.dir(SNAPSHOTS) else { return Vec::new() };
    if dir.is_closed() {
        let path = dir.shown();
        let problem = format!("{path}: permission denied; its snapshots are not read");
        return vec![without_meta(path, 0, File::from_memory("", Vec::new()), vec![problem])];
    }
    list(&dir)
}

/// Returns the snapshots in a `snapshots/` directory, in order of index. This includes unfinished and damaged ones.
pub fn list(dir: &Dir) -> Vec<Snapshot> {
    in_subdirs(dir, in_dir)
}

/// Works like [`list`] for a directory that may hold anything, and so uses [`in_searched_dir`].
pub(in crate::evidence) fn in_searched_subdirs(dir: &Dir) -> Vec<Snapshot> {
    in_subdirs(dir, in_searched_dir)
}

fn in_subdirs(dir: &Dir, read: fn(&Dir) -> Option<Snapshot>) -> Vec<Snapshot> {
    let dirs = dir.list().into_iter().filter_map(|(_, entry)| match entry {
        DirEntry::Dir(dir) => Some(dir),
        DirEntry::File(_) => None,
    });
    let mut snapshots: Vec<Snapshot> = dirs.filter_map(|dir| read(&dir)).collect();
    snapshots.sort_by(|a, b| (a.info.index, a.info.term, &a.info.id).cmp(&(b.info.index, b.info.term, &b.info.id)));
    // A server removes old snapshots file by file, so an older snapshot without a state is not damaged.
    for older in snapshots.iter_mut().rev().skip(1) {
        older.is_leftover |= older.state.is_empty();
    }
    snapshots
}

/// Works like [`in_dir`] for a directory that may hold anything. Other programs write a `meta.json` too, so without a
/// state, valid JSON that gives no index is not taken for a snapshot.
pub(in crate::evidence) fn in_searched_dir(dir: &Dir) -> Option<Snapshot> {
    let snapshot = in_dir(dir)?;
    let is_unrelated = snapshot.info.index == Index(0) && dir.file(STATE).is_none() && has_json_meta(dir);
    if is_unrelated { None } else { Some(snapshot) }
}

fn has_json_meta(dir: &Dir) -> bool {
    let Some(Ok(file)) = dir.file(META).map(|file| file.open()) else { return false };
    read_text(file).is_ok_and(|text| serde_json::from_slice::<serde::de::IgnoredAny>(&text).is_ok())
}

/// Returns the snapshot in a directory or an open archive, or `None` if it has neither `state.bin` nor `meta.json`.
pub fn in_dir(dir: &Dir) -> Option<Snapshot> {
    let read = |name| dir.file(name).map(|file| file.open().map_err(|error| error.to_string()).and_then(read_text));
    let meta_text = read(META);
    let state = dir.file(STATE);
    if meta_text.is_none() && state.is_none() {
        return None;
    }
    let path = dir.shown();
    let mut problems = Vec::new();
    let state = match state {
        Some(state) => state.open().map_err(|error| error.to_string()),
        None => Err(format!("{path}: there is no {STATE}")),
    };
    let state = state.unwrap_or_else(|problem| {
        problems.push(problem);
        File::from_memory(&path, Vec::new())
    });
    let Some(meta_text) = meta_text else {
        let index = highest_index(&state).unwrap_or_default();
        return Some(without_meta(path, index, state, problems));
    };
    let meta_text = meta_text.unwrap_or_else(|error| {
        problems.push(error);
        Vec::new()
    });
    let meta = serde_json::from_slice(&meta_text).unwrap_or_else(|error| {
        problems.push(format!("{path}: {META} cannot be decoded: {error}"));
        Meta::default()
    });
    let name = dir.name();
    // An archive has no directory name and no CRC, but a file with checksums.
    let expected = match read(SUMS) {
        Some(sums) => expected_in_archive(&meta, &meta_text, sums, &path, &mut problems),
        // This is an archive that was cut off before its checksums.
        None if name.is_empty() && meta.crc.is_none() => {
            if state.len() < meta.size {
                let end = state.len();
                let size = meta.size;
                problems.push(format!("{path}: it is truncated: {STATE} ends at byte {end} of {size}"));
            }
            ExpectedState { size: Some(meta.size), crc: None, sha256: None }
        }
        None => expected_in_directory(&meta, &name, &path, &mut problems),
    };
    let is_leftover = name.ends_with(UNFINISHED);
    let info = info(path, meta, &state, problems);
    Some(Snapshot {
        info,
        state,
        expected,
        is_leftover,
        verdict: OnceLock::new(),
        record_offsets: OnceLock::new(),
        backup_source: None,
        coverage: None,
    })
}

/// Returns the snapshot of a `state.bin` alone. It has no description, so it gets the highest index of its tables.
pub fn bare(state: File) -> Result<Snapshot, EvidenceError> {
    let path = state.path().to_string();
    let index = highest_index(&state).map_err(|source| EvidenceError::Io { path: path.clone(), source })?;
    Ok(without_meta(path, index, state, Vec::new()))
}

/// Returns a snapshot whose records were made from a printed state or a debug bundle. Without `meta`, its index is
/// `highest_index`.
pub(in crate::evidence) fn converted(
    state: File,
    meta: Option<Meta>,
    highest_index: u64,
    coverage: StateCoverage,
) -> Snapshot {
    let path = state.path().to_owned();
    let mut snapshot = without_meta(path.clone(), highest_index.max(1), state, Vec::new());
    if let Some(meta) = meta.filter(|meta| meta.index > 0) {
        snapshot.info = info(path, meta, &snapshot.state, Vec::new());
    }
    Snapshot { verdict: OnceLock::from(Integrity::NoChecksum), coverage: Some(Arc::new(coverage)), ..snapshot }
}

fn without_meta(path: String, index: u64, state: File, problems: Vec<String>) -> Snapshot {
    let meta = Meta { index, ..Meta::default() };
    let info = SnapshotInfo { id: None, ..info(path, meta, &state, problems) };
    Snapshot {
        info,
        state,
        expected: ExpectedState::default(),
        is_leftover: false,
        verdict: OnceLock::new(),
        record_offsets: OnceLock::new(),
        backup_source: None,
        coverage: None,
    }
}

fn info(path: String, meta: Meta, state: &File, problems: Vec<String>) -> SnapshotInfo {
    SnapshotInfo {
        path,
        id: Some(meta.id),
        index: Index(meta.index),
        term: Term(meta.term),
        configuration_index: Index(meta.configuration_index),
        servers: meta.configuration.and_then(|configuration| configuration.servers).unwrap_or_default(),
        size: state.len(),
        problems,
    }
}

fn read_text(file: File) -> Result<Vec<u8>, String> {
    if file.len() > MAX_DESCRIPTION_LEN {
        return Err(format!("{}: {} bytes are too many for a description", file.path(), file.len()));
    }
    file.read_up_to(0, MAX_DESCRIPTION_LEN as usize).map_err(|error| format!("{}: {error}", file.path()))
}

/// Returns what `meta` says about the state in the snapshot directory `name`, and adds any contradictions to
/// `problems`.
fn expected_in_directory(meta: &Meta, name: &str, path: &str, problems: &mut Vec<String>) -> ExpectedState {
    // An ID has the form `<term>-<index>-<milliseconds>`, and is also the directory's name unless that was renamed.
    let looks_like_id = |text: &str| text.matches('-').count() == 2;
    if name.ends_with(UNFINISHED) {
        problems.push(format!("{path}: it was never finished"));
    } else if meta.id != name && looks_like_id(&meta.id) && looks_like_id(name) {
        problems.push(format!("{path}: {META} calls it {}", meta.id));
    }
    let numbers: Vec<_> = name.split('-').map(str::parse::<u64>).collect();
    if let [Ok(term), Ok(index), Ok(_)] = numbers[..]
        && (term, index) != (meta.term, meta.index)
    {
        problems.push(format!("{path}: {META} says term {} and index {}", meta.term, meta.index));
    }
    if meta.configuration_index > meta.index {
        let index = meta.index;
        let configuration = meta.configuration_index;
        problems.push(format!("{path}: its configuration is of entry {configuration}, after its own {index}"));
    }
    let crc = meta.crc.as_deref().and_then(decode_crc);
    if meta.crc.is_some() && crc.is_none() {
        problems.push(format!("{path}: the CRC in {META} is no CRC"));
    } else if meta.crc.is_none() && problems.is_empty() {
        problems.push(format!("{path}: {META} has no CRC, so it was never finished"));
    }
    ExpectedState { size: Some(meta.size), crc, sha256: None }
}

fn decode_crc(base64: &str) -> Option<u64> {
    let bytes = STANDARD.decode(base64).ok()?;
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}

/// Returns what `meta` and the checksums in an archive say about its state. The checksum of `meta.json` is verified
/// at once.
fn expected_in_archive(
    meta: &Meta,
    meta_text: &[u8],
    sums: Result<Vec<u8>, String>,
    path: &str,
    problems: &mut Vec<String>,
) -> ExpectedState {
    use sha2::{Digest, Sha256};
    let sums = sums.unwrap_or_else(|error| {
        problems.push(error);
        Vec::new()
    });
    let sums = String::from_utf8_lossy(&sums);
    let sum_of = |name: &str| {
        let mut lines = sums.lines().filter_map(|line| line.split_once(' '));
        lines.find(|(_, file)| file.trim_start_matches([' ', '*']) == name).map(|(sum, _)| sum.to_ascii_lowercase())
    };
    match sum_of(META) {
        None => problems.push(format!("{path}: {SUMS} does not name {META}")),
        Some(sum) if sum != super::hex(&Sha256::digest(meta_text)) => {
            problems.push(format!("{path}: the SHA-256 of {META} does not fit"));
        }
        Some(_) => {}
    }
    let sha256 = sum_of(STATE);
    if sha256.is_none() {
        problems.push(format!("{path}: {SUMS} does not name {STATE}"));
    }
    ExpectedState { size: Some(meta.size), crc: None, sha256 }
}
