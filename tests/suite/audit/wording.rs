//! Tests the sentences that `audit` and `why` have for less common situations.

use serde_json::{Value, json};

use crate::support::commands::{fixture, run_to};
use crate::support::parts::RecordedLog;
use crate::support::printed::assert_has;
use crate::support::typed_log::{RULES, TypedLog, at, barrier, command, launch, launch_as_running, parent, purge};

#[test]
fn why_distinguishes_the_entry_that_broke_a_count_from_one_that_made_it_worse() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2), launch_as_running("cron", 3)]);
    assert_has(&log.run(0, "why 2").stdout, "this entry broke a count of cron: Running is -1, should be 0");
    assert_has(&log.run(0, "why 3").stdout, "this entry added to the error in Running of cron");
}

#[test]
fn a_negative_count_names_ten_children_and_counts_the_others() {
    let jobs = (1..=12).map(|second| (format!("default.cron/periodic-{}", 10 + second), json!({"Purge": true})));
    let mut entries = vec![parent("cron")];
    entries.extend((1..=12).map(|second| launch("cron", 10 + second)));
    entries.extend([
        purge("cron"),
        parent("cron"),
        command("JobBatchDeregister", json!({"Jobs": Value::from_iter(jobs)})),
    ]);
    assert_has(
        &TypedLog::new(entries).run(1, "audit").stdout,
        "Entry 16 (term 2) took Pending to -12: the children periodic-11, periodic-12, periodic-13, periodic-14, \
         periodic-15, periodic-16, periodic-17, periodic-18, periodic-19 and periodic-20 went from pending to purged; \
         it also subtracted 2 others.",
    );
}

#[test]
fn a_long_list_of_ranges_is_shortened() {
    let launches = (5..=40).step_by(5).map(|index| at(index, launch("cron", index)));
    assert_has(
        &TypedLog::new([parent("cron")].into_iter().chain(launches)).run(3, "audit").stdout,
        "No wrong count was found. 1 entry, replayed as Nomad 1.0.4. 8 entries were only counted, and 31 are missing. \
         The replay ended at entry 1. Some entries are missing or unreadable, so a fault could hide there. Note: for \
         entries 5, 10, 15, 20, 25, 30 and 2 more, only the counts of children were reconstructed,",
    );
}

#[test]
fn the_verdict_on_a_purged_job_does_not_deny_the_other_jobs() {
    assert_eq!(
        TypedLog::new([parent("cron"), parent("other"), purge("cron")]).run(0, "audit cron").stdout,
        "No job was checked, because no matching job exists now. 3 entries, replayed as Nomad 1.0.4.\n"
    );
}

#[test]
fn the_preview_of_a_reconcile_precedes_the_faults() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    assert_has(
        &log.run(1, "audit --preview-reconcile").stdout,
        "`nomad system reconcile summaries` would change these counts: cron: from Pending 1, Running -1, Dead 0 to \
         Pending 1, Running 0, Dead 0 ✗ cron: Running is -1, should be 0 since 2026-01-01 00:02:00 UTC, entry 2 \
         (term 2, JobRegister) This entry registered the child periodic-2 with status \"running\" already set. Nomad \
         then subtracted a running child that it had never counted. That took Running to -1: the child arrived as \
         running and became pending.",
    );
}

#[test]
fn a_summary_need_not_count_the_allocation_of_a_purged_job_with_the_same_id() {
    let log = fixture("reports/purge-keeps-allocation/raft.tar.gz");
    assert_has(
        &run_to(0, &["audit", "--until", "21", "edge", &log]).stdout,
        "Starting 0 current Running 0 current Failed 0 total Complete 0 total Lost 0 total Unknown 0 current",
    );
}

#[test]
fn the_last_election_is_not_named_if_a_gap_hides_it() {
    let audit = |term_after_gap: u64| {
        let election = json!({"LogType": "LogNoop", "Term": 3});
        let after_gap = json!({"LogType": "LogBarrier", "Index": 10, "Term": term_after_gap});
        let log =
            TypedLog::new([barrier(), barrier(), election, after_gap, parent("cron"), launch_as_running("cron", 1)]);
        let server = log.with_empty_snapshot(9, term_after_gap);
        run_to(1, &["audit", RULES, server.path().to_str().unwrap()]).stdout
    };
    assert_has(&audit(3), "It usually follows a leader election; the last one was at entry 3.");
    assert_has(&audit(4), "write such entries. To repair:");
}

#[test]
fn an_election_among_counted_entries_is_not_the_last_if_the_snapshot_has_a_later_term() {
    let election = json!({"LogType": "LogNoop", "Term": 3});
    let after_gap = json!({"LogType": "LogBarrier", "Index": 10, "Term": 4});
    let before_gap = [barrier(), barrier(), election, at(5, barrier())];
    let log = TypedLog::new(before_gap.into_iter().chain([after_gap, parent("cron"), launch_as_running("cron", 1)]));
    let server = log.with_empty_snapshot(9, 4);
    let backup = server.path().join("snapshots");
    let answer = run_to(1, &["audit", "--json", RULES, "--backup", backup.to_str().unwrap(), &log.path]).json();
    assert_eq!(answer["faults"][0].get("leader_change"), Some(&Value::Null));
}

#[test]
fn a_negative_count_of_an_older_copy_has_ended_if_the_count_goes_negative_again() {
    // Running is negative from entry 55 to entry 78, and again from entry 81.
    let log = RecordedLog::open("oracles/compacted_with_overlap");
    let copies = [log.part(|index| index <= 60, &[]), log.part(|index| (79..=91).contains(&index), &[90])];
    let [older, newer] = copies.each_ref().map(|copy| copy.path().to_str().unwrap());
    assert_eq!(
        run_to(1, &["audit", "--jq", "[.faults[].findings[] | [.kind, .index, .until]]", older, newer]).json(),
        json!([["drift", 49, null], ["negative", 55, 81], ["negative", 81, null]])
    );
}
