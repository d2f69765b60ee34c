//! An endless log of dispatches with a steady number of waiting children, and its snapshots.

use std::collections::VecDeque;

use serde_json::json;

use super::history::{Entry, LogType};
use super::msgpack::{Encode, with};
use super::requests::{self, Eval, Job, Sort};

/// The number of children that the garbage collector removes at a time.
const COLLECTED: usize = 50;

/// Types of a snapshot's records.
const JOB: u8 = 1;
const EVAL: u8 = 3;
const SUMMARY: u8 = 7;
const VERSION: u8 = 9;

#[derive(Clone)]
pub struct Dispatches {
    /// Of the last entry.
    pub index: u64,
    pub term: u64,
    alive: usize,
    /// The entry that dispatched each child.
    children: VecDeque<u64>,
    purged: usize,
}

/// Ten entries a second.
fn time(index: u64) -> i64 {
    1_770_090_000_000_000_000 + index as i64 * 100_000_000
}

/// The job that an entry registers; the first one registers the parent.
fn job(index: u64) -> Job {
    let is_parent = index == 1;
    Job {
        sort: if is_parent { Sort::Parameterized } else { Sort::Dispatched },
        namespace: "default".into(),
        id: if is_parent { "param".into() } else { format!("param/dispatch-1770090000-{index:08x}") },
        parent: if is_parent { "" } else { "param" }.into(),
        group: "work".into(),
        count: 1,
        status: "",
        create_index: index,
        modify_index: index,
        version: 0,
        submitted: time(index),
        idempotency_token: String::new(),
    }
}

fn eval(index: u64) -> Eval {
    let Job { namespace, id: job, submitted: created, .. } = job(index);
    let id = format!("{index:08x}-0000-4000-8000-000000000000");
    Eval { id, namespace, job, job_type: "batch", triggered_by: "job-register", created, ..Eval::default() }
}

impl Dispatches {
    pub fn new(alive: usize) -> Self {
        Dispatches { index: 0, term: 2, alive, children: VecDeque::new(), purged: 0 }
    }

    /// Generates the entries of `count` dispatches. Any garbage collection that is due comes before each dispatch.
    pub fn take(&mut self, count: usize) -> Vec<Entry> {
        let mut entries = Vec::new();
        for _ in 0..count {
            if self.index == 0 {
                entries.push(self.entry(requests::register(&job(1), None, false)));
            }
            if self.children.len() == self.alive + COLLECTED {
                let (evals, jobs): (Vec<_>, Vec<_>) = self
                    .children
                    .drain(..COLLECTED)
                    .map(eval)
                    .map(|eval| (eval.id, (eval.namespace, eval.job)))
                    .unzip();
                entries.push(self.entry(requests::collect_evals(&evals, &[])));
                entries.push(self.entry(requests::collect_jobs(&jobs)));
                self.purged += COLLECTED;
            }
            let index = self.index + 1;
            self.children.push_back(index);
            entries.push(self.entry(requests::register(&job(index), Some(&eval(index)), false)));
        }
        entries
    }

    fn entry(&mut self, data: Vec<u8>) -> Entry {
        self.index += 1;
        Entry { index: self.index, term: self.term, kind: LogType::Command, data, appended_at: Some(time(self.index)) }
    }

    /// The `state.bin` after the last entry.
    pub fn state(&self) -> Vec<u8> {
        let mut state = vec![0x80];
        let mut record = |kind: u8, value: &dyn Encode| {
            state.push(kind);
            value.encode(&mut state);
        };
        for &index in [&1].into_iter().chain(&self.children) {
            let (status, pending, dead) =
                if index == 1 { ("running", self.children.len(), self.purged) } else { ("pending", 0, 0) };
            let job = Job { status, ..job(index) };
            for kind in [JOB, VERSION] {
                record(kind, &with(|out| requests::job_body(&job, out)));
            }
            let summary = json!({
                "JobID": job.id, "Namespace": job.namespace, "CreateIndex": index, "ModifyIndex": index,
                "Summary": {"work": {"Queued": 0}}, "Children": {"Pending": pending, "Running": 0, "Dead": dead},
            });
            record(SUMMARY, &summary);
            if index > 1 {
                record(EVAL, &with(|out| requests::pending(&eval(index), out)));
            }
        }
        state
    }
}
