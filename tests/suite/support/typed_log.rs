//! Writes short logs in JSON, whose entries have only the keys that a test needs.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::run::{Output, raftscope_in, split};
use super::synth::history::Entry;
use super::synth::server::{Backend, StandInServer};
use super::synth::wire::merge;
use crate::follow::recordings::Playback;

/// This version miscounts a child that is registered with a status.
pub const RULES: &str = "--rules=1.0.4";
/// The state of a snapshot that has only its header.
pub const EMPTY_STATE: &[u8] = &[0x80];

const FILE_NAME: &str = "log.ndjson";

pub struct TypedLog {
    pub path: String,
    folder: TempDir,
}

impl TypedLog {
    /// Unless an entry says otherwise, it has the next index and the same term, and its index is its minute.
    pub fn new(entries: impl IntoIterator<Item = Value>) -> Self {
        let mut index = 0;
        let mut term = 2;
        let mut text = String::new();
        for keys in entries {
            index = keys["Index"].as_u64().unwrap_or(index + 1);
            term = keys["Term"].as_u64().unwrap_or(term);
            let mut entry =
                json!({"Index": index, "Term": term, "AppendedAt": format!("2026-01-01T00:{index:02}:00Z")});
            merge(&mut entry, keys);
            text += &format!("{entry}\n");
        }
        let folder = TempDir::new().unwrap();
        let path = folder.path().join(FILE_NAME).to_str().unwrap().to_owned();
        std::fs::write(&path, text).unwrap();
        TypedLog { path, folder }
    }

    /// Runs a command line on this log under [`RULES`], and expects exit code `code`.
    #[track_caller]
    pub fn run_line(&self, code: i32, line: &str) -> Output {
        raftscope_in(self.folder.path(), split(&format!("{line} {RULES} {FILE_NAME}"))).expect_code(code)
    }

    pub fn entries(&self) -> Vec<Entry> {
        Vec::from_iter(Playback::of(&[&self.path]).entries.into_values())
    }

    /// Writes the entries as a server's directory, beside a snapshot without any job.
    pub fn with_empty_snapshot(&self, index: u64, term: u64) -> TempDir {
        let folder = TempDir::new().unwrap();
        let mut server = StandInServer::new(folder.path(), Backend::Bolt);
        server.append(&self.entries());
        server.snapshot(index, term, EMPTY_STATE);
        folder
    }
}

pub fn at(index: u64, mut entry: Value) -> Value {
    entry["Index"] = index.into();
    entry
}

pub fn barrier() -> Value {
    json!({"LogType": "LogBarrier"})
}

pub fn command(name: &str, mut body: Value) -> Value {
    body["Namespace"] = "default".into();
    json!({"CommandType": format!("{name}RequestType"), "Body": body})
}

/// A ledger needs this entry to recognise copies of one log that differ.
pub fn cluster_id() -> Value {
    command("ClusterMetadata", json!({"ClusterID": "0ebc9057-9fba-aa82-a700-b98c7dacddfd"}))
}

pub fn register(mut job: Value) -> Value {
    merge(&mut job, json!({"Namespace": "default", "Type": "batch"}));
    command("JobRegister", json!({"Job": job}))
}

pub fn parent(name: &str) -> Value {
    register(json!({"ID": name, "Periodic": {"Enabled": true}}))
}

pub fn launch(parent: &str, second: u64) -> Value {
    register(json!({"ID": format!("{parent}/periodic-{second}"), "ParentID": parent, "Status": ""}))
}

/// Under [`RULES`], this lowers Running of the parent by one.
pub fn launch_as_running(parent: &str, second: u64) -> Value {
    let mut entry = launch(parent, second);
    entry["Body"]["Job"]["Status"] = "running".into();
    entry
}

pub fn purge(job: &str) -> Value {
    command("JobDeregister", json!({"JobID": job, "Purge": true}))
}

pub fn undecodable() -> Value {
    command("JobRegister", json!({"Job": 7}))
}
