//! Compacts the log of a story. Its snapshots have only nodes and jobs, as if garbage collection had removed the rest.

use serde_json::{Value, json};

use super::wire::{encode_value, merge};
use super::{Output, Story, raftscope};
use crate::support::synth::server::{Backend, StandInServer};

// These are the types of the records in a snapshot (docs/nomad/fsm.md).
const NODE: u8 = 0;
const JOB: u8 = 1;
const JOB_VERSION: u8 = 9;

pub struct StorySnapshot {
    index: u64,
    term: u64,
    state: Vec<u8>,
}

impl Story {
    /// Returns a snapshot of the last entry, with the nodes and with every version of these jobs.
    pub fn snapshot(&self, jobs: &[&str]) -> StorySnapshot {
        let mut state = Vec::new();
        encode_value(&json!({}), &mut state);
        let mut add = |kind: u8, row: &Value, fields: Value| {
            let mut row = row.clone();
            merge(&mut row, fields);
            state.push(kind);
            encode_value(&row, &mut state);
        };
        for node in self.nodes.values() {
            add(NODE, node, json!({"Status": "ready", "SchedulingEligibility": "eligible", "CreateIndex": 1}));
        }
        for job in jobs.iter().map(|name| &self.jobs[*name]) {
            add(JOB, &job.spec.0, json!({"Status": "running"}));
            for version in job.earlier.iter().chain([&job.spec]) {
                add(JOB_VERSION, &version.0, json!({"Status": "running"}));
            }
        }
        StorySnapshot { index: self.next_index() - 1, term: self.term, state }
    }

    /// Runs raftscope on a snapshot, and on a log that begins with the entry `first`.
    pub fn ask_compacted(&self, first: u64, snapshot: &StorySnapshot, arguments: &[&str]) -> Output {
        let folder = tempfile::tempdir().unwrap();
        let mut server = StandInServer::new(folder.path(), Backend::Bolt);
        server.snapshot(snapshot.index, snapshot.term, &snapshot.state);
        server.append(&self.entries[first as usize - 1..]);
        raftscope([arguments, &[folder.path().to_str().unwrap()]].concat())
    }
}
