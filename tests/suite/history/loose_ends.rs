//! `history`, `why` and `info` say how things ended, and what changed without a request.

use crate::history::command::listing_at;
use crate::support::commands::run_line;
use crate::support::transcript::{snapshot, transcript_to};

fn recording(case: &str) -> String {
    format!("reports/{case}/raft.tar.xz")
}

#[test]
fn a_deployment_ends_with_its_collection() {
    let log = recording("collected-deployment-has-no-end");
    snapshot!(
        listing_at(&[71], &format!("29e345f3 {log}"))
            + &run_line(0, &format!("why 71 {log}")).paragraphs(1).to_string()
    );
}

#[test]
fn a_backup_shows_a_run_that_was_lost() {
    snapshot!(listing_at(&[61], "convert reports/lost-run-missing-from-history/backup.snap"));
}

#[test]
fn a_registration_that_cannot_be_compared_is_in_the_history_of_the_cluster() {
    snapshot!(listing_at(&[30], &recording("node-change-before-snapshot")));
}

/// `why` must not say that the promotion changed nothing.
#[test]
fn a_promotion_names_the_new_voter() {
    let log = recording("promotion-changed-nothing");
    snapshot!(listing_at(&[19], &log) + &transcript_to(0, &[&format!("why 18 {log}")]));
}

#[test]
fn the_peer_list_of_raft_protocol_2_names_the_servers() {
    let log = recording("old-peer-list-not-read");
    snapshot!(listing_at(&[1], &log) + &transcript_to(0, &[&format!("info {log} | grep 127.0.0.1")]));
}

#[test]
fn a_delayed_evaluation_says_until_when_it_waits() {
    snapshot!(run_line(0, &format!("why 9f6c1f16 {}", recording("stopped-job-stays-pending"))));
}

#[test]
fn the_reports_of_a_client_count_for_the_job_of_their_allocation() {
    let document = run_line(0, &format!("info --types --json {}", recording("log-filler-not-listed"))).json();
    let first = &document["busiest"][0];
    assert!(first["name"] == "poller" && first["bytes"].as_u64().unwrap() > 800_000, "{first}");
}
