//! Finds the files of snapshots and reads their descriptions (storage.md 6.1, 6.2).

use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use super::super::EvidenceError;
use super::super::coverage::StateCoverage;
use super::super::file::File;
use super::super::place::{Dir, DirEntry};
use super::{Integrity, Promise, Snapshot, SnapshotInfo, highest_index};
use crate::evidence::configuration::Server;
use crate::types::{Index, Term};

const META: &str = "meta.json";
const STATE: &str = "state.bin";
const SUMS: &str = "SHA256SUMS";

/// How the name of a directory ends while its server writes the snapshot.
const UNFINISHED: &str = ".tmp";

const LONGEST_TEXT: u64 = 4 << 20;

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
    /// Raft puts the time at which it took a snapshot into the snapshot's ID.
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

/// The snapshots that belong to the log of a raft directory.
pub fn beside(raft: &Dir) -> Vec<Snapshot> {
    let Some(dir) = raft.dir("snapshots") else { return Vec::new() };
    if dir.is_closed() {
        let path = dir.shown();
        let problem = format!("{path}: permission denied; its snapshots are not read");
        return vec![without_meta(path, 0, File::from_memory("", Vec::new()), vec![problem])];
    }
    list(&dir)
}

/// The snapshots of a `snapshots/` directory, by index; abandoned ones (`.tmp`) and damaged ones with their problems.
pub fn list(dir: &Dir) -> Vec<Snapshot> {
    let dirs = dir.list().into_iter().filter_map(|(_, entry)| match entry {
        DirEntry::Dir(dir) => Some(dir),
        DirEntry::File(_) => None,
    });
    let mut found: Vec<Snapshot> = dirs.filter_map(|dir| in_dir(&dir)).collect();
    found.sort_by(|a, b| (a.info.index, a.info.term, &a.info.id).cmp(&(b.info.index, b.info.term, &b.info.id)));
    // A server removes old snapshots file by file.
    for older in found.iter_mut().rev().skip(1) {
        older.is_leftover |= older.state.is_empty();
    }
    found
}

/// The snapshot of a directory or of an unpacked archive; `None` where it holds no `state.bin` or `meta.json`.
pub fn in_dir(dir: &Dir) -> Option<Snapshot> {
    let read = |name| dir.file(name).map(|file| file.open().map_err(|error| error.to_string()).and_then(read_text));
    let text = read(META);
    let state = dir.file(STATE);
    if text.is_none() && state.is_none() {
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
    let Some(text) = text else {
        let index = highest_index(&state).unwrap_or_default();
        return Some(without_meta(path, index, state, problems));
    };
    let text = text.unwrap_or_else(|error| {
        problems.push(error);
        Vec::new()
    });
    let meta = serde_json::from_slice(&text).unwrap_or_else(|error| {
        problems.push(format!("{path}: {META} cannot be decoded: {error}"));
        Meta::default()
    });
    let name = dir.name();
    // An archive has neither the directory's name nor a CRC of its own.
    let promise = match read(SUMS) {
        Some(sums) => archive_promise(&meta, &text, sums, &path, &mut problems),
        // An archive whose end is missing.
        None if name.is_empty() && meta.crc.is_none() => {
            if state.len() < meta.size {
                let end = state.len();
                let size = meta.size;
                problems.push(format!("{path}: it is truncated: {STATE} ends at byte {end} of {size}"));
            }
            Promise { size: Some(meta.size), crc: None, sha256: None }
        }
        None => directory_promise(&meta, &name, &path, &mut problems),
    };
    let is_leftover = name.ends_with(UNFINISHED);
    let info = info(path, meta, &state, problems);
    Some(Snapshot {
        info,
        state,
        promise,
        is_leftover,
        verdict: OnceLock::new(),
        record_offsets: OnceLock::new(),
        backup_source: None,
        coverage: None,
    })
}

/// A `state.bin` alone: what is before it in the log cannot be told, so the index is that of its tables.
pub fn bare(state: File) -> Result<Snapshot, EvidenceError> {
    let path = state.path().to_string();
    let index = highest_index(&state).map_err(|source| EvidenceError::Io { path: path.clone(), source })?;
    Ok(without_meta(path, index, state, Vec::new()))
}

/// A snapshot whose records were made from a print or a debug bundle. Without `meta`, it gets `highest_index`.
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
        promise: Promise::default(),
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
    if file.len() > LONGEST_TEXT {
        return Err(format!("{}: {} bytes are too many for a description", file.path(), file.len()));
    }
    file.read_up_to(0, LONGEST_TEXT as usize).map_err(|error| format!("{}: {error}", file.path()))
}

/// What the description in a snapshot directory promises.
fn directory_promise(meta: &Meta, name: &str, path: &str, problems: &mut Vec<String>) -> Promise {
    if name.ends_with(UNFINISHED) {
        problems.push(format!("{path}: it was never finished"));
    } else if !name.is_empty() && meta.id != name && meta.id.matches('-').count() == 2 && name.matches('-').count() == 2
    {
        problems.push(format!("{path}: {META} calls it {}", meta.id));
    }
    let mut parts = name.split('-').map(str::parse::<u64>);
    if let (Some(Ok(term)), Some(Ok(index)), Some(Ok(_)), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
        && (term, index) != (meta.term, meta.index)
    {
        problems.push(format!("{path}: {META} says term {} and index {}", meta.term, meta.index));
    }
    if meta.configuration_index > meta.index {
        let index = meta.index;
        let configuration = meta.configuration_index;
        problems.push(format!("{path}: its configuration is of entry {configuration}, after its own {index}"));
    }
    let crc = meta.crc.as_deref().map(|text| {
        let bytes = STANDARD.decode(text).ok().and_then(|bytes| <[u8; 8]>::try_from(bytes).ok());
        bytes.map(u64::from_be_bytes)
    });
    match crc {
        Some(None) => problems.push(format!("{path}: the CRC in {META} is no CRC")),
        None if problems.is_empty() => problems.push(format!("{path}: {META} has no CRC, so it was never finished")),
        _ => {}
    }
    Promise { size: Some(meta.size), crc: crc.flatten(), sha256: None }
}

/// What the sums in an archive promise; the one of the description is compared at once.
fn archive_promise(
    meta: &Meta,
    meta_text: &[u8],
    sums: Result<Vec<u8>, String>,
    path: &str,
    problems: &mut Vec<String>,
) -> Promise {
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
    Promise { size: Some(meta.size), crc: None, sha256 }
}
