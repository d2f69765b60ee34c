//! The cost of an entry or a row must not depend on the size or the age of the cluster. These tests count bytes and
//! allocations, and `benches/growth.rs` measures the time at a large scale.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use allocation_counter::measure;
use tempfile::{TempDir, tempdir};

use crate::support::run::raftscope;
use crate::support::synth::bolt::Layout;
use crate::support::synth::cluster::{ClusterSize, cluster_entries};
use crate::support::synth::history::Entry;
use crate::support::synth::write_entries;
use raftscope::entry::message_type::MessageTypes;
use raftscope::entry::message_type::numbers::{CLIENT_UPDATE, NODE_REGISTER, NODE_STATUS};
use raftscope::evidence::{EvidenceError, Log, LogSink};
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;
use raftscope::ledger::Ledger;
use raftscope::record::{LedgerOptions, Recorder};
use raftscope::replay::{ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::rows::{self, LogBodies};
use raftscope::types::{Index, Term};

fn open(entries: &[Entry], dir: &TempDir) -> ReplaySource {
    let path = dir.path().join("raft.db");
    write_entries(&path, Layout::default(), entries, 1).unwrap();
    ReplaySource::open(&path, ()).unwrap()
}

/// Counts the bytes of the entries that are looked up one by one.
struct CountingLog {
    log: Box<dyn Log>,
    bytes: Arc<AtomicUsize>,
}

impl Log for CountingLog {
    fn bounds(&self) -> Option<(Index, Index)> {
        self.log.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.log.scan(range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let data = self.log.data(index)?;
        self.bytes.fetch_add(data.as_ref().map_or(0, Vec::len), Relaxed);
        Ok(data)
    }
}

/// Notes what the recorder allocates for each entry of one type.
struct MeasuredRecorder<'b> {
    recorder: Recorder<'b>,
    entry_type: u8,
    costs: Vec<u64>,
}

impl Subscriber for MeasuredRecorder<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.recorder.base(state, index, term);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        let cost = measure(|| self.recorder.entry(entry));
        if entry.record.data.first() == Some(&self.entry_type) {
            self.costs.push(cost.bytes_total);
        }
    }
}

fn median(mut values: Vec<u64>) -> u64 {
    values.sort_unstable();
    values[values.len() / 2]
}

/// Returns the bytes that the recorder allocates for each entry of this type.
fn recorder_bytes(entries: &[Entry], entry_type: u8) -> Vec<u64> {
    let dir = tempdir().unwrap();
    let mut replay = open(entries, &dir).replay(&ReplayPlan::default(), ()).unwrap().unwrap();
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let ledger = Ledger::open(&dir.path().join("ledger.db")).unwrap();
    let recorder = Recorder::new(ledger, &replay, &bodies, &MessageTypes::default(), LedgerOptions::default()).unwrap();
    let mut measured = MeasuredRecorder { recorder, entry_type, costs: Vec::new() };
    replay.run(&mut [&mut measured]).unwrap();
    measured.costs
}

#[test]
#[ignore = "runs in CI"]
fn the_rows_of_a_large_plan_read_it_once() {
    let entries = cluster_entries(ClusterSize { allocs_of_job: 150, ..ClusterSize::IDLE });
    let dir = tempdir().unwrap();
    let bytes = Arc::new(AtomicUsize::new(0));
    let mut source = open(&entries, &dir);
    source.evidence.log = Box::new(CountingLog { log: source.evidence.log, bytes: bytes.clone() });
    let mut replay = source.replay(&ReplayPlan::default(), ()).unwrap().unwrap();
    replay.run(&mut []).unwrap();

    let allocs = rows::all(TableName::Allocs, replay.state());
    let mut built = Vec::new();
    rows::build_all(&allocs, &replay.evidence, |row| row.map(|row| built.push(row))).unwrap();

    let read = bytes.load(Relaxed);
    let written: usize = entries.iter().map(|entry| entry.data.len()).sum();
    assert!(read < written, "{read} bytes were read from a log of {written}");
    let bodies = LogBodies::of(&replay.evidence);
    assert_eq!(built.len(), 300);
    assert!(allocs.iter().map(|(_, row)| row.build(&bodies).unwrap()).eq(built));
}

#[test]
#[ignore = "runs in CI"]
fn a_report_during_a_deployment_does_not_visit_the_other_allocations() {
    let [small, large] = [150, 600].map(|allocs_of_job| {
        let entries = cluster_entries(ClusterSize { allocs_of_job, ..ClusterSize::IDLE });
        median(recorder_bytes(&entries[..50], CLIENT_UPDATE))
    });
    assert!(large < small + 1000, "a report takes {small} bytes with 150 allocations, and {large} with 600");
}

#[test]
#[ignore = "runs in CI"]
fn a_node_without_news_does_not_describe_the_blocked_jobs_again() {
    let [few, many] = [3, 30].map(|blocked_jobs| {
        median(recorder_bytes(&cluster_entries(ClusterSize { blocked_jobs, ..ClusterSize::IDLE }), NODE_REGISTER))
    });
    assert!(many < few * 3 / 2, "a registration takes {few} bytes with 3 blocked jobs, and {many} with 30");
}

#[test]
fn a_ledger_describes_a_blocked_job_again_when_a_node_goes_down() {
    let entries = cluster_entries(ClusterSize { blocked_jobs: 1, nodes: 5, dead_nodes: 5, ..ClusterSize::IDLE });
    let dir = tempdir().unwrap();
    let [log, ledger] = ["raft.db", "ledger.db"].map(|name| dir.path().join(name).display().to_string());
    write_entries(log.as_ref(), Layout::default(), &entries, 1).unwrap();
    raftscope(["audit", "--db", &ledger, &log]).expect_code(0);
    let placement = |path: &str, index: u64| {
        let answer = raftscope(["doctor", "--json", "--until", &index.to_string(), "blocked-0", path]).json();
        answer["problems"][0]["placement"].clone()
    };
    let down = entries.iter().rfind(|entry| entry.data.first() == Some(&NODE_STATUS)).unwrap().index;
    let nearest = [down - 1, down].map(|index| placement(&ledger, index)[0]["nearest"][0]["nodes"]["count"].clone());
    assert_eq!(nearest, [6, 5]);
    assert_eq!(placement(&ledger, down), placement(&log, down));
}

#[test]
#[ignore = "runs in CI"]
fn a_lost_node_does_not_compare_a_blocked_job_with_all_nodes() {
    let [few, many] = [10, 100].map(|nodes| {
        let entries = cluster_entries(ClusterSize { nodes, blocked_jobs: 2, dead_nodes: 9, ..ClusterSize::IDLE });
        let mut costs = recorder_bytes(&entries, NODE_STATUS);
        median(costs.split_off(costs.len() - 9))
    });
    assert!(many < few * 5 / 4, "a lost node takes {few} bytes among 10 others, and {many} among 100");
}

/// Returns the bytes that the recorder allocates for a client's report in the middle of a history, and at its end.
fn report_bytes_by_age(size: ClusterSize) -> [u64; 2] {
    let costs = recorder_bytes(&cluster_entries(size), CLIENT_UPDATE);
    [costs.len() / 2, costs.len()].map(|end| median(costs[end - 20..end].to_vec()))
}

#[test]
#[ignore = "runs in CI"]
fn a_report_does_not_judge_the_earlier_restarts_again() {
    let [middle, end] = report_bytes_by_age(ClusterSize { job_restarts: 100, ..ClusterSize::IDLE });
    assert!(end < middle * 5 / 4, "a report takes {middle} bytes after 50 restarts, and {end} after 100");
}

#[test]
#[ignore = "runs in CI"]
fn a_report_does_not_describe_the_earlier_shortfalls_again() {
    let [middle, end] = report_bytes_by_age(ClusterSize { node_losses: 160, ..ClusterSize::IDLE });
    assert!(end < middle * 5 / 4, "a report takes {middle} bytes after 80 lost nodes, and {end} after 160");
}
