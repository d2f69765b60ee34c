//! `diff` and `--jq` reach every table.

use serde_json::json;

use crate::support::commands::{check_schema, fixture, run_to};

#[test]
fn diff_shows_configurations_variables_and_whole_acl_rules() {
    let path = fixture("night-1/server.tar.gz");
    let change = |a, b, pointer: &str| {
        let patch = run_to(1, &["diff", a, b, "--json", &path]).json();
        check_schema("diff", &patch);
        patch.as_array().unwrap().iter().find(|op| op["path"].as_str().unwrap().contains(pointer)).unwrap().clone()
    };
    assert_eq!(change("412", "413", "/SchedulerConfig/0/RejectJobRegistration")["value"], true);
    let variable = change("207", "208", "/Variables/");
    assert_eq!(json!([variable["op"], variable["row"]]), json!(["remove", "prod/nomad/jobs/mailer"]));
    assert!(variable["was"]["Data"].as_str().unwrap().starts_with("[Data#"));
    assert!(change("204", "205", "/Rules")["value"].as_str().unwrap().contains(r#"capabilities=["write","read""#));
}

#[test]
fn jq_reaches_tables_that_state_does_not_print() {
    let path = fixture("reports/stale-service/raft.tar.gz");
    for (args, want) in [
        (&[".ServiceRegistrations[].Port"][..], json!(22834)),
        (&[". as $state | $state.ServiceRegistrations[].Port"], json!(22834)),
        (&[".[][] | .Port | values"], json!(22834)),
        (&[".row.Port | values", "--format", "ndjson"], json!(22834)),
        (&[".Variables"], json!([])),
    ] {
        assert_eq!(run_to(0, &[&["state", &path, "--jq"], args].concat()).json(), want, "{args:?}");
    }
    assert_eq!(run_to(0, &["state", &path]).json().get("ServiceRegistrations"), None);
    let stale = "[.Allocs[].ID] as $ids | .ServiceRegistrations[] | .AllocID | IN($ids[]) | not";
    assert_eq!(run_to(0, &["find", stale, "--json", &path]).json()[0]["index"], 21);
}

#[test]
fn find_sees_the_rows_that_a_restore_removes() {
    let path = fixture("servers/production/after-restore.tar.xz");
    let hits = run_to(0, &["find", "--changes", r#".Jobs[] | select(.ID == "late") | .ID"#, "--json", &path]).json();
    assert_eq!(json!([hits[1]["index"], hits[1]["entry"], hits[1]["value"]]), json!([92, "restore", null]));
}
