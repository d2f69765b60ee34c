//! The recorded cases: which folders there are, what evidence each holds, which answers stand beside it.
//!
//! `fixtures/README.md` describes the files. A new case is a new folder in `fixtures/oracles/`.

use std::fs;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde_json::Value;
use tempfile::TempDir;

use super::archives::unpack_into;

/// A store of raft data that a folder may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// `raft.db`
    Bolt,
    /// `wal/`
    Wal,
    /// `snapshots/`
    Snapshots,
}

/// A folder with recorded answers, in `fixtures/` or in an unpacked archive.
pub struct Case {
    /// The folder's name.
    pub name: String,
    /// The folder.
    pub dir: PathBuf,
    /// `case.json`, or `meta.json` of a random history.
    pub description: Value,
}

/// One log of a case with the answers recorded for it under one version's rules.
pub struct Recording {
    /// `case` or `case/server`, for messages.
    pub label: String,
    /// The server in a case of several.
    pub server: Option<String>,
    /// The Nomad version whose state machine answered.
    pub rules: String,
    /// The folder with the evidence.
    pub evidence: PathBuf,
    /// The stores that lie in it.
    pub stores: Vec<Store>,
    rows: PathBuf,
    /// Keeps an unpacked archive for as long as the recording is used.
    _unpacked: Option<TempDir>,
}

impl Recording {
    /// The rows of `oracle-V.ndjson`.
    pub fn rows(&self) -> Vec<Value> {
        read_ndjson(&self.rows)
    }

    /// The rows of `oracle-V.results.ndjson`: refusals, crashes, the snapshot that the recording started from.
    pub fn results(&self) -> Vec<Value> {
        read_ndjson(&self.rows.with_extension("results.ndjson"))
    }
}

/// The repository's `fixtures/`.
pub fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures")
}

/// A path below `fixtures/`.
pub fn fixture(path: &str) -> PathBuf {
    fixtures().join(path)
}

/// The folder of every case, by name. A case that the manual uses is directly in `fixtures/`.
pub fn folders() -> Vec<PathBuf> {
    let mut folders = [entries(&fixtures()), entries(&fixture("oracles"))].concat();
    folders.retain(|folder| folder.join("case.json").is_file());
    folders.sort_by(|a, b| a.file_name().cmp(&b.file_name()));
    folders
}

/// Every case in `fixtures/`, by name. `RAFTSCOPE_CASE=name` narrows it to one, for work on that one.
pub fn all() -> Vec<Case> {
    let cases = read_selected(folders());
    assert!(!cases.is_empty(), "no case found in {}", fixtures().display());
    cases
}

/// Every case folder directly below `root`, by name, narrowed by `RAFTSCOPE_CASE`.
pub fn below(root: &Path) -> Vec<Case> {
    read_selected(entries(root))
}

fn read_selected(folders: Vec<PathBuf>) -> Vec<Case> {
    let only = std::env::var("RAFTSCOPE_CASE").ok();
    let cases = folders.into_iter().filter_map(Case::read);
    cases.filter(|case| only.as_ref().is_none_or(|only| *only == case.name)).collect()
}

/// The case in this folder of `fixtures/`, which must exist.
#[track_caller]
pub fn named(name: &str) -> Case {
    Case::read(fixture(name)).unwrap_or_else(|| panic!("fixtures/{name} is not a case"))
}

impl Case {
    fn read(dir: PathBuf) -> Option<Self> {
        let name = dir.file_name()?.to_str()?.to_owned();
        let description = [dir.join("case.json"), dir.join("meta.json")].into_iter().find(|path| path.is_file())?;
        let description = serde_json::from_slice(&fs::read(description).unwrap()).unwrap();
        Some(Case { name, dir, description })
    }

    /// Every log of this case with recorded rows, one for each version and server.
    pub fn recordings(&self) -> Vec<Recording> {
        entries(&self.dir)
            .iter()
            .filter_map(|path| {
                let file = path.file_name()?.to_str()?;
                let stem = file.strip_suffix(".gz").unwrap_or(file);
                let (rules, server) = rows_of(stem)?;
                let (evidence, unpacked) = self.evidence(server.as_deref());
                Some(Recording {
                    label: server.iter().fold(self.name.clone(), |label, server| format!("{label}/{server}")),
                    server,
                    rules,
                    stores: stores(&evidence),
                    evidence,
                    rows: self.dir.join(stem),
                    _unpacked: unpacked,
                })
            })
            .collect()
    }

    /// The folder of a server, unpacked where it is kept as `server.tar.gz`; the case's own without one.
    pub fn evidence(&self, server: Option<&str>) -> (PathBuf, Option<TempDir>) {
        let Some(server) = server else { return (self.dir.clone(), None) };
        let plain = self.dir.join(server);
        if plain.is_dir() {
            return (plain, None);
        }
        let archive = self.dir.join(format!("{server}.tar.gz"));
        let target = tempfile::tempdir().unwrap();
        unpack_into(&archive, target.path());
        (target.path().join(server), Some(target))
    }
}

/// The rules version and server of a file name such as `oracle-2.0.5.s1.ndjson`; none for its companions.
fn rows_of(file: &str) -> Option<(String, Option<String>)> {
    let middle = file.strip_prefix("oracle-")?.strip_suffix(".ndjson")?;
    let mut parts = middle.splitn(4, '.');
    let version = [parts.next()?, parts.next()?, parts.next()?].join(".");
    match parts.next() {
        None => match version.rsplit('.').next()?.parse::<u32>() {
            Ok(_) => Some((version, None)),
            Err(_) => None,
        },
        Some(server) if server.starts_with('s') && server[1..].parse::<u32>().is_ok() => {
            Some((version, Some(server.to_owned())))
        }
        Some(_) => None,
    }
}

/// The stores that lie in a folder.
fn stores(dir: &Path) -> Vec<Store> {
    [("raft.db", Store::Bolt), ("wal", Store::Wal), ("snapshots", Store::Snapshots)]
        .into_iter()
        .filter(|(name, _)| dir.join(name).exists())
        .map(|(_, store)| store)
        .collect()
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(dir)
        .unwrap_or_else(|error| panic!("{}: {error}", dir.display()))
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    paths
}

/// The text of a fixture, or of its gzipped form beside which it would stand.
pub fn read_text(path: &Path) -> String {
    if path.is_file() {
        return fs::read_to_string(path).unwrap();
    }
    let mut packed = path.as_os_str().to_owned();
    packed.push(".gz");
    let file = fs::File::open(&packed).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    std::io::read_to_string(GzDecoder::new(file)).unwrap()
}

/// One JSON value a line.
pub fn read_ndjson(path: &Path) -> Vec<Value> {
    parse_ndjson(&read_text(path))
}

/// One JSON value a line.
pub fn parse_ndjson(text: &str) -> Vec<Value> {
    text.lines().map(|line| line.parse::<Value>().unwrap_or_else(|error| panic!("{error}: {line}"))).collect()
}

/// The random histories, unpacked: a directory with one folder a seed.
pub fn random() -> TempDir {
    let unpacked = tempfile::tempdir().unwrap();
    let archive = fs::File::open(fixtures().join("oracles/random.tar.xz")).unwrap();
    for entry in tar::Archive::new(lzma_rust2::XzReader::new(archive, false)).entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().into_owned();
        let below: PathBuf = path.components().skip(1).collect();
        if entry.header().entry_type().is_file() {
            let target = unpacked.path().join(below);
            fs::create_dir_all(target.parent().unwrap()).unwrap();
            entry.unpack(target).unwrap();
        }
    }
    unpacked
}
