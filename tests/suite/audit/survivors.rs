//! The audit explains a count that is too low because allocations survived a purge.

use raftscope::audit::finding::{Cause, Rule};
use raftscope::audit::mechanism::Mechanism;
use serde_json::{Value, json};

use super::production::report;
use crate::compare::separations::entries_of;
use crate::report::page::passages_with;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run_to};
use crate::support::printed::assert_has;
use crate::support::synth::bolt::Layout;
use crate::support::synth::write_entries;
use crate::support::transcript::snapshot;

fn case(name: &str) -> String {
    fixture(&format!("reports/purge-keeps-allocation/{name}"))
}

/// The one cause of the one fault.
fn only_cause(report: &Value) -> &Value {
    let [fault] = &report["faults"].as_array().unwrap()[..] else { panic!("{report}") };
    let [cause] = &fault["causes"].as_array().unwrap()[..] else { panic!("{fault}") };
    cause
}

#[test]
fn the_purge_and_its_sender_are_the_proven_cause() {
    let report = report(1, &["--prove", &case("raft.tar.gz")]);
    let cause = only_cause(&report);
    assert_eq!(
        json!([cause["rule"], cause["index"], cause["by"], cause["status"], cause["proof"]["symptom"]]),
        json!(["survived_purge", 20, "deploy-bot", null, "gone"])
    );
    assert_eq!(report["faults"][0]["remedy"]["checked"], "repairs");
    let read: Cause = serde_json::from_value(cause.clone()).unwrap();
    assert_eq!((read.rule, read.mechanism()), (Rule::Unexplained, Mechanism::SurvivedPurge));
}

#[test]
#[ignore = "runs in CI"]
fn every_output_has_the_explanation() {
    let (log, dir) = (case("raft.tar.gz"), tempfile::tempdir().unwrap());
    let explanation = only_cause(&report(1, &[&log]))["explanation"].as_str().unwrap().to_owned();
    // The formats escape the quotes around the sender in their own ways.
    let first_sentence = explanation.split(". ").next().unwrap();
    for format in ["table", "ndjson", "csv", "sarif", "junit"] {
        assert_has(&run_to(1, &["audit", "--format", format, &log]).stdout, first_sentence);
    }
    snapshot!(passages_with(&run_to(0, &["report", "-o", "-", &log]).stdout, "survived"));

    let ledger = dir.path().join("ledger.db");
    run_to(1, &["audit", "--db", ledger.to_str().unwrap(), &log]);
    let sql = "SELECT cause_rule, cause_idx FROM fault";
    let row = rusqlite::Connection::open(&ledger).unwrap().query_row(sql, [], |row| Ok((row.get(0)?, row.get(1)?)));
    assert_eq!(row.unwrap(), ("survived_purge".to_owned(), 20_i64));
    // The backup cannot show the purge, but the ledger remembers it.
    let recalled = report(1, &["--db", ledger.to_str().unwrap(), &case("backup.snap")]);
    assert_eq!(only_cause(&recalled)["rule"], "survived_purge");
}

#[test]
fn the_cause_stays_when_one_of_several_survivors_is_replaced() {
    let report = report(1, &["--prove", &case("service.tar.gz")]);
    assert_eq!(report["faults"][0]["groups"], json!({"g": {"Running": {"now": 1, "should_be": 3, "worst": 0}}}));
    let cause = only_cause(&report);
    assert_eq!(json!([cause["entries"], cause["namespace"], cause["proof"]["symptom"]]), json!([[29], "shop", "gone"]));
    snapshot!(cause["explanation"].as_str().unwrap());
}

#[test]
fn the_plan_is_named_if_the_purge_is_older_than_the_log() {
    let (dir, log) = (tempfile::tempdir().unwrap(), case("service.tar.gz"));
    unpack_into(&log, &dir);
    // The server has a snapshot at entry 30, which registered the job again.
    let store = dir.path().join("raft/raft.db");
    std::fs::remove_file(&store).unwrap();
    write_entries(&store, Layout::default(), &entries_of(&log)[30..], 2).unwrap();
    let report = report(1, &["--prove", dir.path().to_str().unwrap()]);
    let cause = only_cause(&report);
    assert_eq!(
        json!([cause["rule"], cause["index"], cause["proof"]["symptom"]]),
        json!(["survived_purge", 32, "gone"])
    );
}

#[test]
fn a_backup_only_suggests_the_purge() {
    let report = report(1, &[&case("backup.snap")]);
    let cause = only_cause(&report);
    assert_eq!(cause["rule"], "base");
    snapshot!(cause["explanation"].as_str().unwrap());
}

#[test]
fn an_allocation_that_a_plan_creates_as_running_is_not_blamed_on_the_purge() {
    let patch = r#"23: .AllocsUpdated[0].ID = "00000000-0000-0000-0000-000000000001""#;
    let report = report(1, &["--patch", patch, &case("raft.tar.gz")]);
    assert_eq!(report["faults"][0]["causes"], json!([]));
}
