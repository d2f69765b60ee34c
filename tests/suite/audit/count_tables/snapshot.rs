//! Saves the parts of a state on which the counts of children depend.

use raftscope::fsm::row::{Indexes, Job};
use raftscope::fsm::state::State;
use raftscope::replay::reconstruct::{AnchoredJob, CountAnchor};
use raftscope::types::{Index, JobKey};
use serde_json::{Value, json};

use crate::support::synth::wire::{encode_value, merge};

// These are the types of the records in a snapshot (docs/nomad/fsm.md).
const JOB: u8 = 1;
const EVAL: u8 = 3;
const ALLOC: u8 = 4;
const JOB_SUMMARY: u8 = 7;
const JOB_VERSION: u8 = 9;

/// Returns the `state.bin` of a snapshot.
pub fn encode(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_value(&json!({}), &mut bytes);
    let mut add = |kind: u8, row: Value| {
        bytes.push(kind);
        encode_value(&row, &mut bytes);
    };
    for job in state.jobs() {
        add(JOB, job_row(job));
    }
    for (_, version) in state.all_versions() {
        add(JOB_VERSION, job_row(version));
    }
    for eval in state.evals() {
        add(EVAL, row(&eval.job, eval.indexes, json!({"ID": eval.id, "Status": eval.status.as_str()})));
    }
    for alloc in state.allocs() {
        let fields = json!({
            "ID": alloc.id, "EvalID": alloc.eval_id,
            "DesiredStatus": alloc.desired_status.as_str(), "ClientStatus": alloc.client_status.as_str(),
        });
        add(ALLOC, row(&alloc.job_key, alloc.indexes, fields));
    }
    for (job, summary) in state.summaries() {
        let children =
            summary.children.map(|own| json!({"Pending": own.pending, "Running": own.running, "Dead": own.dead}));
        add(JOB_SUMMARY, row(job, summary.indexes, json!({"Children": children, "Summary": {"work": {}}})));
    }
    bytes
}

/// Returns a `state.bin` with one more job, which cannot be decoded.
pub fn damaged(state: &State) -> Vec<u8> {
    let mut bytes = encode(state);
    bytes.push(JOB);
    encode_value(&json!({"ID": ["not a text"]}), &mut bytes);
    bytes
}

pub fn job_row(job: &Job) -> Value {
    let fields = json!({
        "ID": &*job.key.id, "ParentID": &*job.parent_id, "Type": job.kind.as_str(), "Status": job.status.as_str(),
        "Stop": job.stop, "Version": job.version, "JobModifyIndex": job.job_modify_index,
        "Periodic": job.periodic.map(|enabled| json!({"Enabled": enabled})), "TaskGroups": [{"Name": "work"}],
    });
    row(&job.key, job.indexes, fields)
}

fn row(job: &JobKey, indexes: Indexes, fields: Value) -> Value {
    let mut row = json!({
        "Namespace": &*job.namespace, "JobID": &*job.id, "CreateIndex": indexes.create, "ModifyIndex": indexes.modify,
    });
    merge(&mut row, fields);
    row
}

/// Returns what a ledger would have recorded of the state.
pub fn anchor(index: Index, state: &State) -> CountAnchor {
    let jobs = state.jobs().map(|job| {
        let children = state.summary(&job.key).and_then(|summary| summary.children);
        (job.key.clone(), AnchoredJob { parent: job.parent(), status: job.status.clone(), children })
    });
    CountAnchor { index, jobs: jobs.collect() }
}
