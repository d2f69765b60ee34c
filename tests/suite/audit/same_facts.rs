//! The text, the JSON, the ledger and the library give the same facts. `fixtures/README.md` describes the recordings.

use std::fs;

use raftscope::auditor::audit_path;
use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::production::report;
use crate::ledger::queries::rows;
use crate::support::commands::{fixture, run_to};
use crate::support::findings::all;
use crate::support::run::raftscope_in;
use crate::support::transcript::snapshot;

const COMPACTED: &str = "reports/negative-without-child/raft.tar.xz";
const TURNED: &str = "reports/error-changes-its-sign/raft.tar.xz";

fn ledger_in(dir: &TempDir) -> String {
    dir.path().join("ledger.db").display().to_string()
}

fn first_negative(db: &str, parent: &str) -> String {
    let columns = "idx, entry, substr(child, -8), status_before, status_after";
    rows(&Connection::open(db).unwrap(), &format!("SELECT {columns} FROM v_negative WHERE parent = '{parent}' LIMIT 1"))
}

fn facts(answer: &Value) -> Vec<Value> {
    let counts = all(answer).into_iter().filter(|finding| finding["counter"].is_string());
    counts.map(|one| json!([one["kind"], one["index"], one["until"], one["cause"]["index"], one["children"]])).collect()
}

#[test]
fn a_negative_count_that_may_not_be_the_first_has_its_child_everywhere() {
    let dir = tempdir().unwrap();
    let db = ledger_in(&dir);
    let answer = report(1, &["--db", &db, &fixture(COMPACTED)]);
    assert_eq!(first_negative(&db, "invoices"), "33|AllocClientUpdateRequestType|a9ff581b|running|dead\n");
    assert_eq!(facts(&report(1, &[&db])), facts(&answer));
    assert_eq!(facts(&run_to(1, &[&fixture(COMPACTED), "--json"]).json()), facts(&answer));
}

#[test]
fn the_library_names_a_first_negative_entry_only_if_it_is_known_to_be_the_first() {
    let dir = tempdir().unwrap();
    let db = ledger_in(&dir);
    report(1, &["--db", &db, &fixture(COMPACTED)]);
    for path in [fixture(COMPACTED), db] {
        let answer = audit_path(path).unwrap();
        let first = |job| answer.faults().find(|fault| &*fault.job().id == job).unwrap().first_negative();
        assert!(first("invoices").is_none());
        assert_eq!(first("thumbs").unwrap().children()[0].counted_as(), "running");
    }
    assert!(audit_path(dir.path().join("missing")).is_err());
}

fn older_and_newer() -> [String; 2] {
    ["older", "newer"].map(|copy| fixture(&format!("reports/cause-from-older-copy-not-stored/{copy}.tar.xz")))
}

#[test]
fn the_latest_older_copy_adds_its_findings_in_any_order() {
    let [older, newer] = older_and_newer();
    let dir = tempdir().unwrap();
    let db = ledger_in(&dir);
    let oldest = dir.path().join("oldest.json").display().to_string();
    fs::write(&oldest, run_to(0, &["logs", "--json", "--unsafe-show-secrets", "--until", "30", &older]).stdout)
        .unwrap();
    // The oldest copy ends before entry 31, so this answer cannot name the first negative count.
    snapshot!(run_to(1, &["audit", "--db", &db, &newer, &oldest]).paragraphs(3));
    assert_eq!(facts(&report(1, &["--db", &db, &newer, &oldest, &older])), facts(&report(1, &[&newer, &older])));
    assert!(first_negative(&db, "etl").starts_with("31|"));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_keeps_what_an_older_path_has_shown() {
    let [older, newer] = older_and_newer();
    let without_ledger = report(1, &[&newer, &older]);
    let mut answers = Vec::new();
    for earlier_run in [&[][..], &[&*newer], &[&newer, &older], &["--until", "20", &older]] {
        let dir = tempdir().unwrap();
        let db = ledger_in(&dir);
        if !earlier_run.is_empty() {
            report(0, &[&["--exit-zero", "--db", &db], earlier_run].concat());
        }
        let answer = report(1, &["--db", &db, &newer, &older]);
        let stored = report(1, &[&db]);
        assert_eq!(stored["faults"][0]["causes"][0]["index"], 29);
        assert_eq!(facts(&answer), facts(&without_ledger), "{earlier_run:?}");
        assert!(stored["faults"][0]["since"]["time"].as_str().unwrap().contains("20:01:33"), "{stored}");
        assert_eq!(facts(&stored), facts(&answer));
        assert_eq!(first_negative(&db, "etl"), "31|AllocClientUpdateRequestType|196783d4|running|dead\n");
        let doctor = raftscope_in(dir.path(), ["doctor", "ledger.db"]).expect_code(1).grep("entry 29");
        let audit = raftscope_in(dir.path(), ["audit", "--all", "ledger.db"]).expect_code(1);
        answers.push(format!("{doctor}{audit}"));
    }
    answers.dedup();
    snapshot!(answers.concat());
}

#[test]
fn an_entry_that_turns_the_sign_of_an_error_is_a_cause() {
    let answer = report(1, &[&fixture(TURNED)]);
    let causes = answer["faults"][0]["causes"].as_array().unwrap().iter();
    assert_eq!(
        causes.map(|cause| json!([cause["index"], cause["rule"]])).collect::<Vec<_>>(),
        [json!([25, "parent_recreated"]), json!([28, "reconcile_merged_namespaces"])]
    );
}

/// Running is negative after entry 1609, and again from entry 1614 to the end.
#[test]
#[ignore = "runs in CI"]
fn the_retention_keeps_the_first_negative_count_of_an_open_fault() {
    let dir = tempdir().unwrap();
    let db = ledger_in(&dir);
    report(1, &["--db", &db, "--retention", "5min", &fixture("horizontal_hey")]);
    assert_eq!(first_negative(&db, "horizontal_hey"), "1609|JobRegisterRequestType|10940918||pending\n");
    assert_eq!(audit_path(&db).unwrap().faults().next().unwrap().first_negative().unwrap().index().0, 1609);
}
