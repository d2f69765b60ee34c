//! Writes a short raft log from steps that a reader can follow, such as "submit a job" or "its task crashes".
//!
//! A story writes entries, and does not schedule: nothing is placed, restarted or stopped unless a step says so. The
//! program reads the log as it reads a server's. Steps refer to jobs and nodes by name, and to allocations by [`Alloc`].

mod allocs;
mod deployments;
mod job_spec;
mod jobs;
mod nodes;
mod server_files;
mod servers;
mod snapshots;
mod storage;
mod tasks;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Span};
use serde_json::{Value, json};

use super::run::{Output, raftscope};
use super::synth::bolt::Layout;
use super::synth::dice::Dice;
use super::synth::history::{Entry, LogType};
pub use super::synth::wire;
use super::synth::write_entries;
pub use allocs::Alloc;
pub use job_spec::{JobSpec, batch, periodic, service, system};
use wire::Request;

const SECOND: i64 = 1_000_000_000;
/// Every story begins at 2026-01-01T00:00:00Z.
const START: i64 = 1_767_225_600 * SECOND;
const TIME_PER_ENTRY: i64 = SECOND / 100;

#[derive(Clone, Default)]
pub struct Story {
    entries: Vec<Entry>,
    term: u64,
    /// The time of the next entry, in nanoseconds since 1970.
    now: i64,
    ids_made: u64,
    /// The name of every object that has appeared.
    names: BTreeSet<String>,
    nodes: BTreeMap<String, Value>,
    jobs: BTreeMap<String, jobs::SubmittedJob>,
    allocs: Vec<allocs::PlacedAlloc>,
    /// The files beside the log, by their paths below the server's directory. Without any, the log is alone.
    files: BTreeMap<String, Vec<u8>>,
}

impl Story {
    /// Begins with three servers, and with the nodes `ash` and `birch`.
    pub fn new() -> Self {
        let names = BTreeSet::from(["scheduler", "server", "servers"].map(String::from));
        let mut story = Story { term: 1, now: START, names, ..Story::default() };
        story.set_voters(3).elect_leader().join("ash").join("birch");
        story
    }

    /// Lets time pass. It writes an entry that changes nothing, because a log shows no time after its last entry.
    pub fn wait(&mut self, time: Span) -> &mut Self {
        self.now += nanos(time);
        self.append(LogType::Barrier, Vec::new())
    }

    /// Runs raftscope on the log so far.
    pub fn answer_to(&self, arguments: &[&str]) -> Output {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join(if self.files.is_empty() { "raft.db" } else { "raft/raft.db" });
        self.write_files(folder.path());
        write_entries(&log, Layout::default(), &self.entries, self.term).unwrap();
        raftscope([arguments, &[log.to_str().unwrap()]].concat())
    }

    /// Returns a command line on the log so far with its output and its exit code, for a snapshot.
    pub fn printed(&self, command: &str) -> String {
        let arguments: Vec<_> = command.split(' ').collect();
        self.answer_to(&arguments).to_string()
    }

    pub fn has_object(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    pub fn next_index(&self) -> u64 {
        self.entries.len() as u64 + 1
    }

    fn new_id(&mut self) -> String {
        self.ids_made += 1;
        Dice(self.ids_made).id()
    }

    fn write(&mut self, request: Request, mut body: Value) -> &mut Self {
        wire::merge(&mut body, json!({"Namespace": "default", "Region": "global"}));
        self.append(LogType::Command, request.encode(&body))
    }

    fn append(&mut self, kind: LogType, data: Vec<u8>) -> &mut Self {
        self.entries.push(Entry { index: self.next_index(), term: self.term, kind, data, appended_at: Some(self.now) });
        self.now += TIME_PER_ENTRY;
        self
    }
}

fn nanos(time: Span) -> i64 {
    SignedDuration::try_from(time).unwrap().as_nanos().try_into().unwrap()
}

/// Returns the ID of an object that the story knows by name.
fn id_of(name: &str) -> String {
    Dice(crc32c::crc32c(name.as_bytes()).into()).id()
}
