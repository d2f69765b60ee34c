//! An all-clear needs evidence, and covers only what was examined.

use serde_json::Value;

use super::{LONG_NIGHT, VERDICTS, problem, problems, report, sentences};
use crate::support::commands::{fixture, run_to};
use crate::support::transcript::snapshot;

/// Checks the condition of a job, and returns its summary or else the text of its first problem.
#[track_caller]
fn verdict(evidence: &str, options: &[&str], condition: &str) -> String {
    let report = report(evidence, options);
    assert_eq!(report["condition"], condition, "{report}");
    let text = report["summary"].as_str().or(report["problems"][0]["text"].as_str()).unwrap();
    format!("{text}\n\n")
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
    snapshot!(
        [
            verdict(VERDICTS, &["rotated"], "warning"),
            verdict("reports/template-restarts/raft.tar.gz", &["storefront"], "warning"),
            verdict(LONG_NIGHT, &["gateway"], "healthy"),
        ]
        .concat()
    );
}

#[test]
#[ignore = "runs in CI"]
fn a_batch_job_has_finished_only_if_it_succeeded() {
    let killed = "reports/batch-killed-by-drain/raft.tar.gz";
    snapshot!(
        [
            verdict(VERDICTS, &["once-ok", "--until", "100"], "finished"),
            verdict(VERDICTS, &["once-bad", "--until", "100"], "error"),
            verdict(killed, &["reindex"], "error"),
            verdict(killed, &["export"], "warning"),
        ]
        .concat()
    );
}

#[test]
#[ignore = "slow"]
fn garbage_collection_does_not_hide_how_a_job_ended() {
    snapshot!(
        [
            verdict(VERDICTS, &["once-ok"], "idle"),
            verdict(VERDICTS, &["once-bad"], "idle"),
            verdict(VERDICTS, &["collected"], "error"),
            verdict(VERDICTS, &["prod/bad"], "error"),
            report(VERDICTS, &["node:b"])["summary"].as_str().unwrap().to_owned(),
        ]
        .concat()
    );
}

#[test]
#[ignore = "slow"]
fn a_job_that_wants_nothing_says_why_and_what_still_runs() {
    snapshot!(
        [
            verdict(VERDICTS, &["zero"], "idle"),
            verdict(VERDICTS, &["scaled"], "idle"),
            verdict(VERDICTS, &["stubborn"], "idle"),
            sentences(&problem("reports/dispatched-schedule/raft.tar.gz", "still_running renew")),
            sentences(&problem("reports/stop-not-finished/raft.tar.gz", "still_running mailer")),
        ]
        .concat()
    );
}

#[test]
fn a_late_launch_is_marked() {
    let log = "reports/periodic-missed/raft.tar.gz";
    let acts = run_to(0, &["history", "--json", "export", &fixture(log)]).json();
    let late = acts.as_array().unwrap().iter().find(|act| act["text"].as_str().unwrap().contains(" late")).unwrap();
    snapshot!(verdict(log, &["export", "--until", &late["index"].to_string()], "healthy"));
}

#[test]
#[ignore = "runs in CI"]
fn a_namespace_means_its_jobs() {
    assert_eq!(problems(VERDICTS, &["prod"]).iter().map(|problem| &problem["object"]).collect::<Vec<_>>(), ["bad"]);
}

#[test]
fn an_object_that_no_check_looks_at_gets_no_all_clear() {
    snapshot!(run_to(3, &["doctor", "oncall", &fixture("reports/role-lost-policy/raft.tar.gz")]));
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

    let rolled_back = verdict("reports/gate-verdicts/rolled-back.snap", &["web"], "rolled_back");
    let submitted_again = verdict("reports/gate-verdicts/git-revert.snap", &["prod/gb"], "healthy");
    snapshot!(rolled_back + &submitted_again);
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
    snapshot!(verdict("reports/gate-verdicts/periodic-repair.snap", &["prod/gp"], "untried"));
}

#[test]
#[ignore = "runs in CI"]
fn a_rolling_update_without_a_deployment_is_deploying() {
    snapshot!(verdict(DEPLOYS, &["agent", "--until", "70"], "deploying") + &verdict(DEPLOYS, &["agent"], "healthy"));
}
