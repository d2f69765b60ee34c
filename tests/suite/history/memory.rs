//! The memory that a history needs beside its acts, counted in allocated bytes.

use allocation_counter::measure;
use raftscope::history::{ActHistory, Scope, fold};
use raftscope::replay::{ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;
use tempfile::tempdir;

use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{History, Plot};
use crate::support::synth::write_bolt;

/// Nearly every line of this log launches a job, which is garbage-collected soon after.
#[test]
#[ignore = "slow"]
fn history_needs_less_memory_beside_its_acts_than_for_them() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("raft.db");
    write_bolt(&path, Layout::default(), &mut History::new(Plot::default()), 6_000).unwrap();
    let source = ReplaySource::open(&path, ()).unwrap();
    let mut replay = source.replay(&ReplayPlan::default(), ()).unwrap().unwrap();
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut history = ActHistory::of_log(&replay, &bodies, Scope::Cluster);
    replay.run(&mut [&mut history]).unwrap();
    let acts = history.finish();
    assert!(acts.len() > 1_000);
    let of_acts = size_of_val(acts.as_slice()) as u64;

    let kept = measure(|| drop(history)).bytes_current.unsigned_abs();
    let folding = measure(|| assert!(fold(acts).count() > 0)).bytes_max;
    assert!(kept < of_acts, "the history kept {kept} bytes beside {of_acts} bytes of acts");
    assert!(folding < of_acts / 2, "folding took {folding} bytes for {of_acts} bytes of acts");
}
