//! A printed state or a snapshot has no history, but it must not contradict what the log says about starts and causes.

use serde_json::Value;

use crate::support::commands::{fixture, run};

const UNMET_NEEDS: &str = "reports/unmet-needs/raft.tar.xz";

/// Returns the first problem of a job in the state at an entry.
fn problem_in_state(evidence: &str, index: u64, job: &str) -> Value {
    let printed =
        run(&["state", "--json", "--unsafe-show-secrets", "--last-index", &index.to_string(), &fixture(evidence)]);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("state.json");
    std::fs::write(&file, printed.stdout).unwrap();
    first_problem(&[job, file.to_str().unwrap()])
}

fn first_problem(arguments: &[&str]) -> Value {
    run(&[&["doctor", "--json"], arguments].concat()).json()["problems"][0].clone()
}

#[test]
#[ignore = "runs in CI"]
fn an_outage_is_dated_by_a_drained_allocation_until_its_replacement_starts() {
    for (evidence, index, job, span) in [
        ("reports/drain-during-crash-loop/raft.tar.gz", 71, "pay", "2026-12-27T01:03:24".."2026-12-27T01:03:31"),
        ("post-mortem/noacl.tar.xz", 200, "tmpl", "2026-12-25T18:19:43".."2026-12-25T18:19:45"),
    ] {
        let since = &problem_in_state(evidence, index, job)["since"];
        assert!(span.contains(&since["time"].as_str().unwrap()), "{job}: {since}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_refusal_after_failed_evaluations_is_not_called_the_first() {
    let problem = problem_in_state(UNMET_NEEDS, 165, "shards");
    let refusal = problem["stages"].as_array().unwrap().iter().find(|stage| stage["check"] == "unplaceable");
    assert_eq!(refusal.unwrap()["since"]["or_earlier"], true, "{problem}");
}

#[test]
#[ignore = "runs in CI"]
fn the_drain_of_the_only_node_with_a_volume_is_proven_in_the_log_and_in_the_state() {
    let logged = first_problem(&["--until", "165", "notes", &fixture(UNMET_NEEDS)]);
    for problem in [logged, problem_in_state(UNMET_NEEDS, 165, "notes")] {
        assert!(problem["cause"]["basis"] == "proven" && problem["cause"]["index"] == 147, "{problem}");
    }
}

#[test]
fn the_drain_of_an_unhealthy_allocation_begins_no_new_outage() {
    let problem = first_problem(&["sick", &fixture("reports/task-outcomes/1.7.7-compacted.tar.xz")]);
    assert!(problem["outage"] == true && problem["since"]["index"] == 101, "{problem}");
}
