//! `audit`, `state` and `logs` infer the version during their replay, and answer as if they had inferred it first.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raftscope::evidence::{EvidenceError, Log, LogSink};
use raftscope::replay::range::{LogMoment, Range};
use raftscope::replay::{Purpose, Replay, ReplayPlan, ReplaySource, StartOptions, Subscriber, TrialReader};
use raftscope::types::Index;
use tempfile::tempdir;

use crate::support::cases;
use crate::support::commands::{fixture, run_to};
use crate::support::synth::cluster::{ClusterSize, write_cluster};

/// The keys of this log suggest 1.11.3, but its first snapshot shows that 1.11.2 wrote the entries up to 17.
const HIDDEN_UPGRADE: &str = "replay/versions/1.11.2-to-1.11.3/raft.tar.xz";

/// The keys of this log fit 1.0.4 too, but its snapshot at index 90 has the counts of 1.0.3.
const OLD_RULES: &str = "oracles/compacted_old_rules";

/// Counts the entries that all scans deliver.
struct CountingLog {
    log: Box<dyn Log>,
    entries: Arc<AtomicU64>,
}

impl Log for CountingLog {
    fn bounds(&self) -> Option<(Index, Index)> {
        self.log.bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        self.log.scan(range, &mut |scanned| {
            self.entries.fetch_add(1, Relaxed);
            sink(scanned)
        })
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.log.data(index)
    }
}

/// Records whether a replay has started over.
#[derive(Debug, PartialEq)]
enum TrialOutcome {
    Confirmed,
    Refuted,
}

impl TrialReader for TrialOutcome {
    type Error = EvidenceError;

    fn trial_subscribers(&mut self) -> Vec<&mut dyn Subscriber> {
        Vec::new()
    }

    fn start_over(&mut self, _: &Replay) -> Result<(), EvidenceError> {
        *self = TrialOutcome::Refuted;
        Ok(())
    }
}

/// Replays a log that begins with entry 1. Returns the outcome of the trial, and how many entries were applied.
fn replay_lazily(name: &str, plan: &ReplayPlan) -> (TrialOutcome, u64) {
    let entries = Arc::new(AtomicU64::new(0));
    let mut source = ReplaySource::open(&cases::fixture(name), ()).unwrap();
    source.evidence.log = Box::new(CountingLog { log: source.evidence.log, entries: entries.clone() });
    let options = StartOptions { infers_lazily: true, ..StartOptions::default() };
    let mut replay = source.start(plan, options, ()).unwrap().unwrap();
    let end = replay.range.1;
    let mut outcome = TrialOutcome::Confirmed;
    replay.settle_rules(end, &mut outcome, ()).unwrap();
    replay.run_to(end, &mut []).unwrap();
    assert_eq!(replay.reached.index, end);
    // The first pass only reads the keys.
    (outcome, entries.load(Relaxed) - replay.last().0)
}

fn state_at(index: u64) -> ReplayPlan {
    let range = Range { until: Some(LogMoment::At(index)), ..Range::default() };
    ReplayPlan { purpose: Purpose::State, range, ..ReplayPlan::default() }
}

#[test]
fn an_early_state_applies_no_later_entry() {
    // The probe, the two sets of rules that fit and the replay itself each apply 14 of the 3,045 entries.
    assert_eq!(replay_lazily("horizontal_hey", &state_at(14)).1, 4 * 14);
}

#[test]
fn a_state_on_which_versions_disagree_waits_for_the_whole_probe() {
    // Nomad 1.0.3 counts the child of entry 15 differently.
    assert_eq!(replay_lazily("horizontal_hey", &state_at(20)).1, 3045 + 3 * 20);
}

#[test]
fn confirmed_rules_need_one_replay() {
    assert_eq!(replay_lazily("horizontal_hey", &ReplayPlan::default()), (TrialOutcome::Confirmed, 3045));
}

#[test]
fn a_state_has_the_rules_that_only_later_evidence_shows() {
    let log = fixture(OLD_RULES);
    for index in ["12", "20", "89"] {
        let state = |rules| run_to(0, &["state", "--last-index", index, "--rules", rules, &log]).stdout;
        assert_eq!(state("auto"), state("1.0.3"), "{index}");
        assert_ne!(state("auto"), state("1.0.4"), "{index}");
    }
}

#[test]
fn an_audit_forgets_a_refuted_trial() {
    assert_eq!(replay_lazily(HIDDEN_UPGRADE, &ReplayPlan::default()).0, TrialOutcome::Refuted);
    let log = fixture(HIDDEN_UPGRADE);
    let dir = tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let inferred_first = run_to(0, &["audit", "--all", "--json", "--db", ledger.to_str().unwrap(), &log]);
    assert_eq!(run_to(0, &["audit", "--all", "--json", &log]).json(), inferred_first.json());
}

#[test]
fn logs_prints_no_row_of_a_refuted_trial() {
    let log = fixture(HIDDEN_UPGRADE);
    let table = |rules| run_to(0, &["logs", "--resolve", "--until", "17", "--rules", rules, &log]).stdout;
    assert_eq!(table("auto"), table("1.11.2"));
    assert_ne!(table("auto"), table("1.11.3"));
}

#[test]
#[ignore = "runs in CI"]
fn a_long_table_continues_after_the_rows_that_were_held_back() {
    let dir = tempdir().unwrap();
    let log = dir.path().join("raft.db");
    write_cluster(&log, ClusterSize { children_of_parent: 1300, ..ClusterSize::SMALL }).unwrap();
    let log = log.to_str().unwrap();
    let audit = run_to(0, &["audit", "--json", log]).json();
    let table = |rules| run_to(0, &["logs", "--resolve", "--filter", "parent=parent", "--rules", rules, log]).stdout;
    let inferred = table("auto");
    assert!(inferred.lines().count() > 4200);
    assert_eq!(inferred, table(audit["evidence"]["rules"].as_str().unwrap()));
}
