//! The law of the copies for compacted copies, which leave gaps. Each true fact that the ledger of one copy has is also in
//! the ledger of all copies, in any order, and nothing false is added.

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;

use serde_json::json;
use tempfile::TempDir;

use super::{DISPUTED, TestLedger};
use crate::support::commands::{fixture, run_to};
use crate::support::dice::{Dice, seed};
use crate::support::fact_tally::FactKind::{Cause, Counts, End, Negative, Start};
use crate::support::fact_tally::FactTally;
use crate::support::parts::RecordedLog;
use crate::support::sampling;

/// Each row of these queries is a fact.
const FACTS: [&str; 5] = [
    "WITH RECURSIVE every (at) AS (SELECT 1 UNION ALL SELECT at + 1 FROM every WHERE at < (SELECT max(idx) FROM entry))
     SELECT 'counts', at, namespace, parent, pending, running, dead
       FROM v_children CROSS JOIN every ON at >= from_idx AND (until_idx IS NULL OR at < until_idx)",
    "SELECT 'negative', idx, namespace, parent, counter, value, child, status_before, status_after
       FROM v_negative WHERE child NOT NULL",
    "SELECT 'cause', entry.value, namespace, job, cause.value ->> 'rule'
       FROM fault, json_each(causes) cause, json_each(cause.value, '$.entries') entry
      WHERE groups = '{}' AND cause.value ->> 'rule' != 'base'",
    "SELECT 'start', idx, namespace, job FROM fault WHERE groups = '{}' AND entry != 'snapshot'",
    "SELECT 'end', until_idx, namespace, job FROM fault WHERE groups = '{}' AND until_entry NOT IN ('snapshot', 'unknown')",
];

const FAULTS: &str =
    "SELECT namespace, job, idx, until_idx, iif(cause_rule IN ('base', 'unexplained'), NULL, cause_idx)
                        FROM fault ORDER BY 1, 2, 3";

const WRONG_COUNTS: &str = "SELECT namespace, object, idx, until_idx, cause_idx FROM problem
                             WHERE check_name = 'wrong_count' ORDER BY 1, 2, 3";

fn facts(ledger: &TestLedger) -> BTreeSet<String> {
    FACTS.iter().flat_map(|sql| ledger.query(sql).lines().map(str::to_owned).collect::<Vec<_>>()).collect()
}

/// The recordings are of this version, and a short copy would leave it to a guess.
fn ledger_of<'c>(copies: impl IntoIterator<Item = &'c TempDir>) -> TestLedger {
    let ledger = TestLedger::new();
    for copy in copies {
        add(&ledger, copy);
    }
    ledger
}

fn add(ledger: &TestLedger, copy: &TempDir) {
    ledger.add(&["--rules", "1.11.3", copy.path().to_str().unwrap()]);
}

#[derive(Debug)]
struct CompactedCopy {
    entries: RangeInclusive<u64>,
    snapshot: u64,
}

impl CompactedCopy {
    fn draw(snapshots: &[u64], dice: &mut Dice) -> Self {
        let snapshot = snapshots[dice.below(snapshots.len())];
        let first = snapshot.saturating_sub(20 + dice.below(snapshot as usize / 2) as u64).max(25);
        CompactedCopy { entries: first..=snapshot + 2 + dice.below(60) as u64, snapshot }
    }

    fn cut_from(&self, log: &RecordedLog) -> TempDir {
        log.part(|index| self.entries.contains(&index), &[self.snapshot])
    }
}

/// Adds the facts of all copies together to `recovered`, and returns the number of true facts that they proved alone.
fn try_law(log: &RecordedLog, truth: &BTreeSet<String>, copies: &[CompactedCopy], recovered: &mut FactTally) -> usize {
    let folders: Vec<_> = copies.iter().map(|copy| copy.cut_from(log)).collect();
    let ledger = ledger_of(&folders);
    let together = facts(&ledger);
    let alone: BTreeSet<_> = folders.iter().flat_map(|folder| facts(&ledger_of([folder]))).collect();
    let proven = &alone & truth;
    assert_eq!(&proven - &together, BTreeSet::new(), "lost with {copies:?}");
    assert_eq!(&together - truth, BTreeSet::new(), "false with {copies:?}");
    assert_eq!(ledger.query(WRONG_COUNTS), ledger.query(FAULTS), "{copies:?}");
    assert_eq!(ledger.query(DISPUTED), "", "{copies:?}");
    recovered.add_rows(together.iter().map(String::as_str));
    proven.len()
}

fn truth(log: &RecordedLog, last: u64) -> BTreeSet<String> {
    facts(&ledger_of([&log.part(|index| index <= last, &[])]))
}

#[test]
#[ignore = "runs in CI"]
fn an_older_copy_that_ends_among_reconstructed_entries_removes_nothing() {
    let log = RecordedLog::open("compacted/parts/busy.tar.xz");
    let [older, newer] = [200, 300].map(|index| *log.snapshots.range(index..).next().unwrap().0);
    let copies = [
        CompactedCopy { entries: 100..=newer + 5, snapshot: newer },
        CompactedCopy { entries: 150..=older + 20, snapshot: older },
    ];
    let mut recovered = FactTally::default();
    let proven = try_law(&log, &truth(&log, newer + 5), &copies, &mut recovered);
    assert!(proven >= 300, "{proven}");
    recovered.assert_at_least(&[(Counts, 1412)]);
}

#[test]
fn two_short_copies_keep_their_causes_and_negative_counts() {
    let log = RecordedLog::open("compacted/parts/random.tar.xz");
    let copies = [CompactedCopy { entries: 70..=112, snapshot: 111 }, CompactedCopy { entries: 25..=65, snapshot: 64 }];
    let mut recovered = FactTally::default();
    try_law(&log, &truth(&log, 112), &copies, &mut recovered);
    recovered.assert_at_least(&[(Counts, 850), (Cause, 2), (Start, 2), (Negative, 1)]);
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_three_copies_in_any_order() {
    const SEED: u64 = 133;
    const SAMPLED_ROUNDS: usize = 2;
    let rounds = sampling::size(SAMPLED_ROUNDS, 40);
    for (name, expected) in [
        ("compacted/parts/busy.tar.xz", [(Counts, 9704), (Cause, 3), (Start, 3), (Negative, 29)]),
        ("compacted/parts/random.tar.xz", [(Counts, 13804), (Cause, 24), (Start, 16), (End, 15)]),
    ] {
        let log = RecordedLog::open(name);
        let truth = truth(&log, u64::MAX);
        let snapshots: Vec<_> = log.snapshots.range(100..).map(|(index, _)| *index).collect();
        let mut dice = Dice(seed(SEED));
        let mut proven = 0;
        let mut recovered = FactTally::default();
        for round in 1..=rounds {
            let copies = [(); 3].map(|()| CompactedCopy::draw(&snapshots, &mut dice));
            proven += try_law(&log, &truth, &copies, &mut recovered);
            if round == SAMPLED_ROUNDS && seed(SEED) == SEED {
                recovered.assert_at_least(&expected);
            }
        }
        println!("{name}: the copies proved {proven} facts in {rounds} rounds");
        assert!(proven >= 200 * rounds, "{name}: {proven}");
    }
}

fn ledger_of_fixtures(folder: &str, copies: &[&str]) -> TestLedger {
    let ledger = TestLedger::new();
    for copy in copies {
        ledger.add(&[&fixture(&format!("compacted/{folder}/{copy}.tar.xz"))]);
    }
    ledger
}

#[test]
fn an_older_copy_keeps_an_exact_end_and_the_ids() {
    let ledger = ledger_of_fixtures("purge", &["healed"]);
    let faults = "SELECT id, idx, until_idx, until_entry FROM fault WHERE job = 'etl'";
    let ids = ".problems[] | select(.object == \"etl\") | .id";
    let problems = || ledger.answer(0, &["doctor", "--all", "--allow-incomplete", "--jq", ids]).stdout;
    let before = (ledger.query(faults), problems());
    assert!(before.0.contains("|62|71|ReconcileJobSummaries"), "{before:?}");
    ledger.add(&[&fixture("compacted/purge/raft.tar.xz")]);
    assert_eq!((ledger.query(faults), problems()), before);
}

#[test]
fn a_copy_that_adds_no_fact_leaves_the_file_alone() {
    let ledger = ledger_of_fixtures("purge", &["night-1", "healed"]);
    let before = fs::read(&ledger.path).unwrap();
    for copy in ["healed", "night-1"] {
        ledger.add(&[&fixture(&format!("compacted/purge/{copy}.tar.xz"))]);
    }
    assert!(fs::read(&ledger.path).unwrap() == before);
}

/// `ops` purges `slow` at entry 166, and `ci` does so again at entry 650, which only the second copy has.
#[test]
#[ignore = "runs in CI"]
fn a_copy_inside_a_gap_gives_doctor_and_audit_the_later_purge() {
    for order in [["first", "third", "second"], ["third", "first", "second"], ["third", "second", "first"]] {
        let ledger = ledger_of_fixtures("two-purges", &order);
        let of_audit =
            ledger.answer(1, &["audit", "--jq", "[.faults[] | select(.wrong_now) | .causes[] | [.index, .by]]"]).json();
        let open = "[.problems[] | select(.open and .check == \"wrong_count\") | .cause | [.index, .by]]";
        assert_eq!(of_audit, json!([[650, "ci"]]), "{order:?}");
        assert_eq!(ledger.answer(1, &["doctor", "--jq", open]).json(), of_audit, "{order:?}");
        assert_eq!(ledger.query(WRONG_COUNTS), ledger.query(FAULTS), "{order:?}");
    }
}

/// Only Dead of `two` is wrong from entry 1130 to 1208.
#[test]
fn a_wrong_dead_goes_on_across_a_gap() {
    let log = RecordedLog::open("compacted/parts/random.tar.xz");
    let copies = [
        CompactedCopy { entries: 1038..=1140, snapshot: 1038 },
        CompactedCopy { entries: 1160..=1207, snapshot: 1207 },
    ];
    let ledger = ledger_of(&copies.map(|copy| copy.cut_from(&log)));
    assert_eq!(ledger.query("SELECT idx FROM fault WHERE job = 'two' AND lasts"), "1130\n");
}

/// Running of `cron` is too low in the first copy. A child that lost its parent in the gap leaves it too high.
#[test]
fn an_error_with_the_opposite_sign_is_a_new_fault() {
    let second = fixture("compacted/opposite-errors/second.tar.xz");
    let in_order = ledger_of_fixtures("opposite-errors", &["first"]);
    run_to(1, &["audit", "--db", &in_order.path, "--fail-on", "new", &second]);
    for ledger in [in_order, ledger_of_fixtures("opposite-errors", &["second", "first"])] {
        assert_eq!(ledger.query("SELECT idx, lasts FROM fault WHERE job = 'cron' ORDER BY idx"), "166|0\n258|1\n");
        assert!(ledger.answer(1, &["audit"]).stdout.contains("periodic-1798920135"));
    }
}

#[test]
fn an_error_with_the_opposite_sign_after_a_hole_is_a_new_fault() {
    let [mut log, later] =
        ["first", "second"].map(|copy| RecordedLog::open(&format!("compacted/opposite-errors/{copy}.tar.xz")));
    log.entries.extend(later.entries.iter().cloned());
    log.snapshots.extend(later.snapshots.clone());
    for first_after_hole in [0, 318] {
        let joined = log.part(|index| index <= 227 || index >= first_after_hole, &[225, 317]);
        let ends = "[.faults[] | select(.parent == \"cron\") | .wrong_now] | sort";
        let answer = run_to(1, &["audit", "--jq", ends, joined.path().to_str().unwrap()]);
        assert_eq!(answer.json(), json!([false, true]));
    }
}

/// Entries 924 and 925 purge `twice` and register it again, which gives it known counts without a snapshot.
#[test]
fn the_counts_after_a_last_hole_are_saved_until_a_whole_copy_replaces_them() {
    let log = RecordedLog::open("compacted/parts/busy.tar.xz");
    let part = |holes: &[u64]| log.part(|index| (900..=940).contains(&index) && !holes.contains(&index), &[915]);
    let truth = facts(&ledger_of([&part(&[])]));
    let ledger = ledger_of([&part(&[920])]);
    let counts = "SELECT running, until_idx FROM v_children WHERE parent = 'twice' AND from_idx = 925";
    assert_eq!(ledger.query(counts), "0|929\n");
    assert_eq!(ledger_of([&part(&[920, 927])]).query(counts), "0|927\n", "another hole ends the counts");
    assert_eq!(&facts(&ledger) - &truth, BTreeSet::new());
    add(&ledger, &part(&[]));
    assert_eq!(facts(&ledger), truth);
}
