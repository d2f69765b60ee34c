//! Tests the sentences that `audit` and `why` have for less common situations.

use serde_json::{Value, json};

use crate::support::commands::{run_line, run_to};
use crate::support::parts::RecordedLog;
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, at, barrier, command, launch, launch_as_running, parent, purge};

#[test]
fn why_distinguishes_the_entry_that_broke_a_count_from_one_that_made_it_worse() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2), launch_as_running("cron", 3)]);
    snapshot!(["why 2", "why 3"].map(|line| log.run_line(0, line).paragraphs(1).to_string()).concat());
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
    snapshot!(TypedLog::new(entries).run_line(1, "audit"));
}

#[test]
fn a_long_list_of_ranges_is_shortened() {
    let launches = (5..=40).step_by(5).map(|index| at(index, launch("cron", index)));
    snapshot!(TypedLog::new([parent("cron")].into_iter().chain(launches)).run_line(3, "audit"));
}

#[test]
fn the_verdict_on_a_purged_job_does_not_deny_the_other_jobs() {
    snapshot!(TypedLog::new([parent("cron"), parent("other"), purge("cron")]).run_line(0, "audit cron"));
}

#[test]
fn the_preview_of_a_reconcile_precedes_the_faults() {
    let log = TypedLog::new([parent("cron"), launch_as_running("cron", 2)]);
    snapshot!(log.run_line(1, "audit --preview-reconcile"));
}

#[test]
fn a_summary_need_not_count_the_allocation_of_a_purged_job_with_the_same_id() {
    snapshot!(run_line(0, "audit --until 21 edge reports/purge-keeps-allocation/raft.tar.gz"));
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
    snapshot!("the_last_election_is_named_if_the_term_is_the_same", audit(3));
    snapshot!(audit(4));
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
