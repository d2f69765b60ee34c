//! `rules`: the list of switches, and what differs between two versions.

use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::shown::{joined, messages_of, refusal};
use crate::support::transcript::snapshot;
use serde_json::json;

#[test]
fn every_switch_is_listed_with_its_versions_and_pull_requests() {
    let rows = run_to(0, &["rules", "--json"]).json();
    check_schema("rules", &rows);
    let find = |name: &str| rows.as_array().unwrap().iter().find(|r| r["switch"] == name).unwrap().clone();
    assert_eq!(find("new_job_status_kept")["pull_requests"], json!(["#9768", "#9884"]));
    assert_eq!(find("purge_cleans_up")["since"], json!(["1.8.0", "1.7.3", "1.6.6", "1.5.13"]));
    let table = run_to(0, &["rules"]).stdout;
    assert_eq!(table.lines().count(), rows.as_array().unwrap().len() + 1);
    assert!(table.contains("#27353"));
}

#[test]
fn two_versions_are_compared_and_one_is_described() {
    let rows = run_to(0, &["rules", "1.0.3", "1.0.4", "--json"]).json();
    check_schema("rules", &rows);
    assert_eq!(rows.as_array().unwrap().len(), 1);
    assert_eq!(
        (&rows[0]["switch"], &rows[0]["a"], &rows[0]["b"]),
        (&json!("new_job_status_kept"), &json!(false), &json!(true))
    );
    let one = run_to(0, &["rules", "1.0.4", "--json"]).json();
    check_schema("rules", &one);
    assert!(one.as_array().unwrap().iter().any(|r| r["switch"] == "sysbatch" && r["a"] == false));
    snapshot!(run_to(0, &["rules", "1.0.4", "1.0.4"]));
}

#[test]
fn what_is_no_version_is_refused() {
    snapshot!(joined([
        refusal(&["rules", "1.0", "1.0.4"]),
        refusal(&["timeline", "--rules", "1.0.3", "--rules", "1.0.4"])
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn the_rules_are_mentioned_only_if_others_are_possible_and_would_count_differently() {
    let hey = fixture("horizontal_hey");
    assert_eq!(run_to(1, &["audit", &hey]).stderr, "", "the last line of an audit has the version");
    let mut shown = Vec::new();
    for command in ["timeline", "state"] {
        shown.push(messages_of(run_to(0, &[command, &hey])));
        shown.push(messages_of(run_to(0, &[command, "-v", &hey])));
        for case in ["oracles/healthy", "oracles/compacted_mismatch", "oracles/compacted_old_rules"] {
            shown.push(messages_of(run_to(0, &[command, &fixture(case)])));
        }
        shown.push(messages_of(run_to(0, &[command, "--rules", "1.0.4", &hey])));
    }
    snapshot!(joined(shown));
}

#[test]
#[ignore = "runs in CI"]
fn a_version_that_differs_only_in_a_status_is_mentioned_where_the_status_is_shown() {
    let log = fixture("reports/group-down/raft.tar.xz");
    let has_note = |args: &[&str]| run(&[args, &[&log]].concat()).stderr.contains("replaying as");
    assert!(has_note(&["state"]) && has_note(&["timeline"]) && has_note(&["doctor", "--verbose"]));
    for args in [&["doctor"][..], &["history"], &["spec", "shop"], &["report", "--format=markdown"]] {
        assert!(!run(&[args, &[&log]].concat()).stderr.contains("replaying as"), "{args:?}");
    }
}

#[test]
fn a_number_that_is_named_for_another_table_tells_nothing_of_the_writer() {
    // The log is of a build of 1.2 with a message of its own under 47, which 1.3 has as something else.
    let case = fixture("oracles/job_restart_request");
    let named = ["audit", "--json", "--exit-zero", "--message-type", "47=JobRestartRequestType", &case];
    assert_eq!(run_to(0, &named).json()["evidence"]["rules"], "1.2.3");
    let info = run_to(0, &["info", "--message-type", "47=JobRestartRequestType", "--json", &case]).json();
    assert_eq!((&info["writer"]["at_least"], &info["writer"]["before"]), (&json!("1.1.3"), &json!("1.2.4")));
}
