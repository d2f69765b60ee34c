//! The answers of a ledger say which entries it lacks, and claim nothing about them.

use std::ops::RangeInclusive;

use raftscope::ledger::LedgerFile;

use super::TestLedger;
use crate::support::parts::RecordedLog;
use crate::support::printed::assert_has;
use crate::support::typed_log::{RULES, TypedLog, at, barrier, parent};

/// Entry 39 begins a drain that takes `api` down. The log has 51 entries, and a snapshot at 49.
const DRAIN: &str = "servers/disasters/one-server-old.tar.xz";
const REPORT: [&str; 4] = ["report", "--format=md", "-o", "-"];

/// Returns the notes of the run.
fn add(ledger: &TestLedger, log: &RecordedLog, entries: RangeInclusive<u64>, snapshots: &[u64]) -> String {
    ledger.add(&[log.part(|index| entries.contains(&index), snapshots).path().to_str().unwrap()]).stderr
}

fn late_ledger() -> TestLedger {
    TestLedger::recorded_once("after the drain", |ledger| _ = add(ledger, &RecordedLog::open(DRAIN), 45..=51, &[49]))
}

fn ledger_without_the_drain() -> TestLedger {
    TestLedger::recorded_once("without the drain", |ledger| {
        let log = RecordedLog::open(DRAIN);
        add(ledger, &log, 1..=38, &[]);
        add(ledger, &log, 45..=51, &[49]);
    })
}

#[test]
fn a_range_before_the_ledger_is_not_taken_for_a_quiet_time() {
    let ledger = late_ledger();
    assert_eq!(ledger.answer(0, &["history", "--since=20"]).stderr, "note: the ledger begins at entry 45\n");
    assert_eq!(ledger.answer(3, &["history", "--until=30"]).stderr, "warning: the ledger lacks entries 1 to 44\n");
}

#[test]
fn a_token_that_only_a_snapshot_shows_can_be_looked_up() {
    let ledger = late_ledger();
    let events = LedgerFile::open(ledger.path.as_ref()).unwrap().unwrap().haystack("viewer", None).unwrap();
    assert!(events.iter().any(|event| event.by == "viewer"), "{events:?}");
}

#[test]
fn a_report_leaves_the_time_of_a_gap_out_of_its_shares() {
    let report = ledger_without_the_drain().answer(3, &REPORT).stdout;
    assert_has(&report, "The ledger covers 20 s of it. The rest is unknown: 8 s in gaps.");
    assert_has(&report, "| api | 83.27% of 18 s | 3 s | under 1 s | none | 1 (1 open) | 1 | none |");
    assert_has(&report, "The time from 01:36:03 to 01:36:11 (entries 39 to 49) was not examined.");
}

#[test]
fn a_report_says_that_the_entries_after_the_last_state_were_not_examined() {
    let ledger = TestLedger::new();
    ledger.add(&[RULES, &TypedLog::new([parent("cron"), at(3, parent("other")), barrier()]).path]);
    assert_has(
        &ledger.answer(3, &REPORT).stdout,
        "The time from 00:01:00 to 00:04:00 (entries 2 to 4) was not examined.",
    );
}

#[test]
fn filling_a_gap_without_a_state_says_that_counts_are_still_missing() {
    assert_has(
        &add(&ledger_without_the_drain(), &RecordedLog::open(DRAIN), 39..=51, &[49]),
        "note: filled the ledger's gap, entries 39 to 44 (2026-12-26 01:36:03 to 01:36:10 UTC) \
         note: entries 39 to 49 could not be replayed; a copy with an older snapshot adds all counts",
    );
}

#[test]
fn the_last_acts_before_a_gap_are_unproven_only_if_it_hides_an_election() {
    let unproven = |ledger: &TestLedger| {
        let history = ledger.answer(3, &["history", "--format=ndjson", "--until=40"]).ndjson();
        history.iter().filter(|act| act["standing"] == "unproven").map(|act| act["index"].clone()).collect::<Vec<_>>()
    };
    assert!(unproven(&ledger_without_the_drain()).is_empty());

    let mut log = RecordedLog::open(DRAIN);
    let ledger = TestLedger::new();
    add(&ledger, &log, 1..=37, &[]);
    for entry in &mut log.entries {
        entry.term += 1;
    }
    add(&ledger, &log, 45..=51, &[49]);
    assert_eq!(unproven(&ledger), [33, 34, 35, 37]);
}

#[test]
fn a_job_that_is_gone_after_a_gap_does_not_keep_its_last_health() {
    let log = RecordedLog::open("reports/parent-counts-skip-restore/raft.tar.xz");
    let ledger = TestLedger::new();
    add(&ledger, &log, 1..=31, &[]);
    add(&ledger, &log, 34..=35, &[33]);
    assert_has(
        &ledger.answer(3, &["doctor", "etl/dispatch-1798805645-5f544627"]).stdout,
        "etl/dispatch-1798805645-5f544627 was removed Detail: the entry that did it is unknown",
    );
}
