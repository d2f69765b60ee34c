//! A second copy of the same entries completes or corrects the stored faults, and leaves their other facts alone.

use std::fs;

use serde_json::{Value, json};

use super::TestLedger;
use super::old_faults::{RULES, Story};
use crate::support::commands::Output;
use crate::support::transcript::snapshot;

/// A parent is purged at entries 4 and 9. It is wrong from entry 5 to 9, and since entry 10. Term 3 begins at entry 3.
fn two_purges() -> Vec<Value> {
    let cluster = json!({"ClusterID": "0ebc9057-9fba-aa82-a700-b98c7dacddfd"});
    let mut entries = vec![json!({"CommandType": "ClusterMetadataRequestType", "Body": cluster})];
    entries.extend((0..2).flat_map(|run| Story::ManyPurges.entries_of_run(run)));
    for (entry, index) in entries.iter_mut().zip(1..) {
        entry["Index"] = json!(index);
        entry["Term"] = json!(if index < 3 { 2 } else { 3 });
        entry["AppendedAt"] = json!(format!("2025-01-01T00:{index:02}:00.123456789Z"));
    }
    entries
}

fn without_first_purge() -> Vec<Value> {
    let mut entries = two_purges();
    entries[3]["Body"]["Purge"] = json!(false);
    entries
}

fn add(ledger: &TestLedger, entries: &[Value]) -> Output {
    let path = ledger.dir.path().join("log.json");
    fs::write(&path, json!(entries).to_string()).unwrap();
    ledger.add(&["--rules", RULES, path.to_str().unwrap()])
}

fn ledger_of_two_purges() -> TestLedger {
    TestLedger::recorded_once("two purges", |ledger| _ = add(ledger, &two_purges()))
}

#[test]
fn a_copy_without_times_leaves_the_times_of_faults_and_problems() {
    let mut undated = two_purges();
    for entry in &mut undated {
        entry.as_object_mut().unwrap().remove("AppendedAt");
    }
    let ledger = ledger_of_two_purges();
    add(&ledger, &undated);
    let times = |table| ledger.query(&format!("SELECT time, until_time FROM {table} WHERE idx = 5"));
    assert_eq!(times("fault"), "2025-01-01T00:05:00.123000000Z|2025-01-01T00:09:00.123000000Z\n");
    assert_eq!(times("problem"), "2025-01-01T00:05:00.123456789Z|2025-01-01T00:09:00.123456789Z\n");
}

#[test]
fn the_rest_of_a_refuted_fault_has_the_terms_of_its_entries() {
    let ledger = ledger_of_two_purges();
    add(&ledger, &without_first_purge()[..5]);
    let sql = "SELECT kind, term, cause_idx, cause_term, leader_idx FROM finding WHERE idx = 6 ORDER BY kind";
    assert_eq!(ledger.query(sql), "drift|3|6|3|\nnegative|3|6|3|3\n");
}

#[test]
fn a_refuted_problem_does_not_pass_its_id_to_a_later_one() {
    let ledger = ledger_of_two_purges();
    let open_ids = || ledger.answer(1, &["doctor", "--jq", ".problems[] | select(.open) | .id"]).stdout;
    let before = open_ids();
    add(&ledger, &without_first_purge());
    assert_eq!(ledger.query("SELECT idx FROM problem"), "10\n");
    assert_eq!(open_ids(), before);
}

#[test]
fn a_later_run_recalls_that_copies_disagreed() {
    let ledger = ledger_of_two_purges();
    add(&ledger, &without_first_purge());
    snapshot!(add(&ledger, &without_first_purge()).stderr);
}
