//! An all-clear needs evidence, and covers only what was examined.

use serde_json::Value;

use super::{LONG_NIGHT, VERDICTS, problem, problems, report, says};
use crate::support::commands::{fixture, run_to};

#[track_caller]
fn assert_verdict(evidence: &str, options: &[&str], condition: &str, words: &str) {
    let report = report(evidence, options);
    let text = report["summary"].as_str().or(report["problems"][0]["text"].as_str()).unwrap();
    assert!(report["condition"] == condition && text.contains(words), "{report}");
}

#[test]
#[ignore = "slow"]
fn a_job_is_healthy_since_the_end_of_its_last_outage() {
    for (job, since) in [("steady", 57), ("morph", 293), ("moved", 209), ("reverted", 195)] {
        assert_eq!(report(VERDICTS, &[job])["healthy_since"]["index"], since, "{job}");
    }
}

#[test]
#[ignore = "slow"]
fn restarts_by_a_template_are_a_problem_unless_they_are_far_apart() {
    assert_verdict(
        VERDICTS,
        &["rotated"],
        "warning",
        "restarted 4 times in 41 s, each time because a template changed",
    );
    assert_verdict("reports/template-restarts/raft.tar.gz", &["storefront"], "warning", "restarted 12 times");
    assert_verdict(LONG_NIGHT, &["gateway"], "healthy", "because a template changed");
}

#[test]
#[ignore = "runs in CI"]
fn a_batch_job_has_finished_only_if_it_succeeded() {
    assert_verdict(VERDICTS, &["once-ok", "--until", "100"], "finished", "it succeeded at");
    assert_verdict(VERDICTS, &["once-bad", "--until", "100"], "error", "exit code 3");
    let killed = "reports/batch-killed-by-drain/raft.tar.gz";
    assert_verdict(
        killed,
        &["reindex"],
        "error",
        "was killed by the drain of node alder, and Nomad will not run it again",
    );
    assert_verdict(killed, &["export"], "warning", "was killed by the drain of node alder");
}

#[test]
#[ignore = "slow"]
fn garbage_collection_does_not_hide_how_a_job_ended() {
    assert_verdict(VERDICTS, &["once-ok"], "idle", "it succeeded");
    assert_verdict(VERDICTS, &["once-bad"], "idle", "it failed: task app ended with exit code 3");
    assert_verdict(VERDICTS, &["collected"], "error", "exit code 7");
    assert_verdict(VERDICTS, &["prod/bad"], "error", "exit code 2");
    let node = report(VERDICTS, &["node:b"]);
    assert_eq!(node["summary"], "node b was removed at 2026-12-26 17:41:14 UTC, entry 320");
}

#[test]
#[ignore = "slow"]
fn a_job_that_wants_nothing_says_why_and_what_still_runs() {
    assert_verdict(VERDICTS, &["zero"], "idle", "was registered with a count of 0");
    assert_verdict(VERDICTS, &["scaled"], "idle", "was scaled to 0");
    assert_verdict(VERDICTS, &["stubborn"], "idle", "1 allocation has not ended yet");
    let renew = problem("reports/dispatched-schedule/raft.tar.gz", "still_running renew");
    says(&renew, "dispatch-1798283092-3f52feae still launches runs");
    let mailer = problem("reports/stop-not-finished/raft.tar.gz", "still_running mailer");
    says(&mailer, "Waiting 8m0s before force killing");
}

#[test]
fn a_late_launch_is_marked() {
    let log = "reports/periodic-missed/raft.tar.gz";
    let acts = run_to(0, &["history", "--json", "export", &fixture(log)]).json();
    let late = acts.as_array().unwrap().iter().find(|act| act["text"].as_str().unwrap().contains(" late")).unwrap();
    assert_verdict(log, &["export", "--until", &late["index"].to_string()], "healthy", "last scheduled launch was");
}

#[test]
#[ignore = "runs in CI"]
fn a_namespace_means_its_jobs() {
    assert_eq!(Vec::from_iter(problems(VERDICTS, &["prod"]).iter().map(|problem| &problem["object"])), ["bad"]);
}

#[test]
fn an_object_that_no_check_looks_at_gets_no_all_clear() {
    let answer = run_to(3, &["doctor", "oncall", &fixture("reports/role-lost-policy/raft.tar.gz")]).stdout;
    assert!(answer.contains("was not examined") && !answer.contains("No matching problem"), "{answer}");
}

const DEPLOYS: &str = "reports/gate-verdicts/raft.tar.gz";

/// The keys `condition` and `standing`.
fn conditions(evidence: &str, options: &[&str]) -> [Value; 2] {
    let report = report(evidence, options);
    ["condition", "standing"].map(|key| report[key].clone())
}

#[test]
#[ignore = "runs in CI"]
fn a_rollback_is_reported_until_the_restored_version_is_submitted_again() {
    let at = |index| conditions(DEPLOYS, &["web", "--until", index]);
    assert_eq!(at("75"), ["rolled_back"; 2]);
    // Entry 76 is `nomad job eval`.
    assert_eq!(at("79"), ["rolled_back"; 2]);
    // The third rollback is a warning of its own.
    assert_eq!(at("111"), ["warning", "rolled_back"]);
    assert_eq!(at("114"), ["healthy"; 2]);

    assert_verdict("reports/gate-verdicts/rolled-back.snap", &["web"], "rolled_back", "was reverted to version 4");
    assert_verdict("reports/gate-verdicts/git-revert.snap", &["prod/gb"], "healthy", "was reverted to version 0");
}

#[test]
#[ignore = "runs in CI"]
fn the_failed_runs_of_an_older_version_stay_an_open_problem_but_do_not_decide_the_condition() {
    let at = |index| conditions(DEPLOYS, &["nightly", "--until", index]);
    assert_eq!(at("19"), ["healthy", "untried"]);
    assert_eq!(at("31"), ["error", "healthy"]);
    // The new version is submitted at entry 32, and launched at entry 33. That run fails at entry 42.
    assert_eq!([at("32"), at("41")], [["untried"; 2]; 2]);
    assert_eq!(at("42"), ["error", "healthy"]);
    assert_verdict("reports/gate-verdicts/periodic-repair.snap", &["prod/gp"], "untried", "failed in its last 2 runs");
}

#[test]
#[ignore = "runs in CI"]
fn a_rolling_update_without_a_deployment_is_deploying() {
    assert_verdict(DEPLOYS, &["agent", "--until", "70"], "deploying", "is being deployed");
    assert_verdict(DEPLOYS, &["agent"], "healthy", "runs on 2 of 2 nodes");
}
