//! `history`, `why` and `info` say how things ended, and what changed without a request.

use crate::history::command::lines;
use crate::support::commands::{fixture, run_to};

fn recording(case: &str) -> String {
    fixture(&format!("reports/{case}/raft.tar.xz"))
}

#[track_caller]
fn assert_has(lines: &[String], expected: &str) {
    assert!(lines.iter().any(|line| line == expected), "{expected}: {lines:#?}");
}

#[test]
fn a_deployment_ends_with_its_collection() {
    let log = recording("collected-deployment-has-no-end");
    let removal = "deployment 29e345f3 removed by garbage collection";
    assert_has(&lines(&["29e345f3", &log]), &format!("71 | portal | {removal} | server"));
    assert!(run_to(0, &["why", "71", &log]).stdout.starts_with(&format!("portal {removal}\n")));
}

#[test]
fn a_backup_shows_a_run_that_was_lost() {
    let history = lines(&["convert", &fixture("reports/lost-run-missing-from-history/backup.snap")]);
    let loss = "run dispatch-1798920156-96143b25 was lost with its node, before the log begins";
    assert_has(&history, &format!("61 | convert | {loss} | server"));
}

#[test]
fn a_registration_that_cannot_be_compared_is_in_the_history_of_the_cluster() {
    let history = lines(&[&recording("node-change-before-snapshot")]);
    assert_has(&history, "30 | node oak registered again; the log does not show what changed | client");
}

#[test]
fn a_promotion_names_the_new_voter() {
    let log = recording("promotion-changed-nothing");
    assert_has(&lines(&[&log]), "19 | server 127.0.0.1:25476 became a voter | server");
    let answer = run_to(0, &["why", "18", &log]).stdout;
    assert!(answer.contains("25471 became a voter") && !answer.contains("changed nothing"), "{answer}");
}

#[test]
fn the_peer_list_of_raft_protocol_2_names_the_servers() {
    let log = recording("old-peer-list-not-read");
    assert_has(&lines(&[&log]), "1 | the servers are 127.0.0.1:25356 | server");
    assert!(run_to(0, &["info", &log]).stdout.contains("Voter 127.0.0.1:25356"));
}

#[test]
fn a_delayed_evaluation_says_until_when_it_waits() {
    let answer = run_to(0, &["why", "9f6c1f16", &recording("stopped-job-stays-pending")]).stdout;
    assert!(answer.contains("pending, and waits until 2027-01-03 20:02:"), "{answer}");
}

#[test]
fn the_reports_of_a_client_count_for_the_job_of_their_allocation() {
    let document = run_to(0, &["info", "--types", "--json", &recording("log-filler-not-listed")]).json();
    let first = &document["busiest"][0];
    assert!(first["name"] == "poller" && first["bytes"].as_u64().unwrap() > 800_000, "{first}");
}
