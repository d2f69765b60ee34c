//! The audit names the entries and the cause of each fault.

use serde_json::{Value, json};

use crate::report::page::{headline, passages_with};
use crate::support::commands::{check_schema, fixture, run_line, run_to};
use crate::support::transcript::snapshot;

pub(super) fn report(code: i32, args: &[&str]) -> Value {
    let report = run_to(code, &[&["audit", "--json"], args].concat()).json();
    check_schema("audit", &report);
    report
}

#[test]
fn text_and_page_name_the_cause_and_the_first_negative_count() {
    snapshot!(run_line(1, "audit oracles/hidden_behind_sibling"));
    let page = run_line(0, "report -o - oracles/hidden_behind_sibling").stdout;
    assert!(page.contains("<a href=\"#entry-17\">17</a>") && page.contains("<a href=\"#entry-38\">38</a>"));
    snapshot!(passages_with(&page, "05:45:44"));
}

#[test]
#[ignore = "runs in CI"]
fn collected_allocations_explain_wrong_group_counts() {
    let report = report(1, &["--prove", &fixture("history/real-1.10.5/raft.db.xz")]);
    let causes: Vec<&Value> = report["faults"].as_array().unwrap().iter().map(|fault| &fault["causes"][0]).collect();
    assert_eq!(causes.iter().filter(|cause| cause.is_object()).count(), 16);
    let collected: Vec<&Value> =
        causes.into_iter().filter(|cause| cause["rule"] == "collected_while_counted").collect();
    assert_eq!(
        Value::from_iter(collected.iter().map(|cause| cause["index"].clone())),
        json!([2882, 5810, 1401, 1922, 5808, 5808])
    );
    assert!(collected.iter().all(|cause| cause["proof"]["symptom"] == "gone" && cause["by"].is_null()));
    snapshot!(collected[0]["explanation"].as_str().unwrap());
}

#[test]
fn a_restore_ends_and_brings_back_faults_without_a_gap_or_an_election() {
    let path = fixture("servers/restored_fault/raft.tar.xz");
    let report = report(1, &[&path]);
    assert_eq!(json!([report["complete"], report["evidence"]["gaps"], report["restores"]]), json!([true, [], [30]]));
    let (back, undone) = (&report["faults"][0], &report["faults"][2]);
    assert_eq!(
        json!([back["parent"], back["since"]["entry"], back["leader_change"]]),
        json!(["back", "restore", null])
    );
    assert_eq!(undone["until"], back["since"]);
    snapshot!(run_to(1, &["audit", &path]));
    let page = run_to(0, &["report", "-o", "-", &path]).stdout;
    snapshot!(["01:40:26 UTC", "brought back", "election"].map(|subject| passages_with(&page, subject)).concat());
}

#[test]
#[ignore = "runs in CI"]
fn an_audit_of_nothing_is_no_all_clear_in_any_format() {
    let path = fixture("oracles/hidden_behind_sibling");
    for (args, reason) in
        [(["--since", "2030-01-01", &path], "no_entries"), (["--filter", "job!=*", &path], "no_match")]
    {
        let report = report(3, &args);
        assert_eq!(json!([report["verdict"], report["nothing_checked"]]), json!(["inconclusive", reason]));
        snapshot!(run_to(3, &[&["audit"], &args[..]].concat()));
        let junit = run_to(3, &[["audit", "--format", "junit"], args].concat()).stdout;
        assert!(junit.contains(r#"tests="1" failures="0" errors="1""#), "{junit}");
        let sarif = run_to(3, &[["audit", "--format", "sarif"], args].concat()).json();
        assert_eq!(sarif["runs"][0]["invocations"][0]["executionSuccessful"], false);
        snapshot!(headline(&run_to(3, &[["report", "-o", "-"], args].concat()).stdout));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_does_not_clear_the_jobs_that_it_hides() {
    let args = ["audit", "--filter", "parent=invoice_mailer", &fixture("horizontal_hey")];
    snapshot!(run_to(0, &args));
    let junit = run_to(0, &[&args[..], &["--format", "junit"]].concat()).stdout;
    assert!(junit.contains(r#"name="invoice_mailer""#) && !junit.contains(r#"name="horizontal_hey""#), "{junit}");
}

#[test]
fn the_audit_names_enterprise_entries_and_the_releases_that_fit() {
    let path = fixture("reports/enterprise-entry/logs.ndjson");
    snapshot!(run_to(3, &["audit", &path]));
    assert_eq!(report(3, &[&path])["versions"][0]["newest"], "1.7.7");
}

#[test]
fn each_counter_of_a_group_is_checked_in_the_first_state() {
    let printed = std::fs::read_to_string(fixture("servers/production/snapshot-state.json")).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    for counter in ["Starting", "Running", "Unknown"] {
        let mut state: Value = printed.parse().unwrap();
        state["JobSummaries"][0]["Summary"]["g"][counter] = json!(1);
        std::fs::write(&file, state.to_string()).unwrap();
        let report = report(0, &["--exit-zero", file.path().to_str().unwrap()]);
        assert_eq!(report["faults"][0]["groups"]["g"], json!({counter: {"now": 1, "should_be": 0, "worst": 1}}));
    }
}
