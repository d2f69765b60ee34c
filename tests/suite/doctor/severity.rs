//! An ordinary day has no error, and every outage is listed.

use serde_json::Value;

use super::{
    EARLY_NIGHT, HARMFUL, LONG_NIGHT, ORDINARY_DAY, RENAMED_GROUP, SILENT_OUTAGES, all_of, all_problems, names,
    open_of, problem, problems, problems_at, report, sentences,
};
use crate::support::commands::fixture;
use crate::support::transcript::snapshot;

fn severities(problems: &[Value]) -> Vec<Value> {
    problems.iter().map(|problem| problem["severity"].clone()).collect()
}

#[test]
#[ignore = "slow"]
fn an_ordinary_day_has_errors_only_for_its_abandoned_jobs() {
    let all = all_problems(ORDINARY_DAY);
    let errors: Vec<_> = all.iter().filter(|problem| problem["severity"] == "error").cloned().collect();
    assert!(errors.iter().all(|error| error["never_worked"] == true), "{:?}", names(&errors));
    assert_eq!(errors.iter().filter(|error| error["open"] == true).count(), 4);
    assert_eq!(names(&all).iter().filter(|name| *name == "runs_failing build").count(), 1);
}

#[test]
#[ignore = "slow"]
fn each_replacement_of_a_single_allocation_is_listed() {
    let outages = all_of("bi-server", all_problems(ORDINARY_DAY));
    let [lost, updated, drained] = &outages[..] else { panic!("{:?}", names(&outages)) };
    snapshot!([lost, updated, drained].map(sentences).concat());
    assert!(outages.iter().all(|outage| outage["shortfall"]["seconds"] == 52));
}

#[test]
fn a_renamed_group_is_an_error_with_its_cause_and_no_revert() {
    let outage = &problems(RENAMED_GROUP, &["--until=31"])[0];
    snapshot!(sentences(outage));
    assert!(outage["severity"] == "error" && outage["cause"]["index"] == 25 && outage["repair"].is_null(), "{outage}");
    assert_eq!(problem(RENAMED_GROUP, "group_replaced web")["seconds"], 81);
}

#[test]
#[ignore = "slow"]
fn two_crashes_minutes_apart_are_a_warning() {
    assert_eq!(severities(&open_of("twice", problems_at(HARMFUL, 850))), ["warning"]);
}

#[test]
#[ignore = "slow"]
fn the_long_prestart_task_of_a_batch_job_is_its_work() {
    for job in ["nightly", "export"] {
        assert_eq!(names(&problems(HARMFUL, &["--until=473", job])), [""; 0]);
    }
}

#[test]
fn a_later_exit_with_0_does_not_hide_a_failure() {
    snapshot!(sentences(&problem("reports/upgrade-three-times/raft.tar.gz", "cannot_start ledger")));
}

#[test]
fn a_backup_shows_a_failed_deployment_after_its_collection() {
    assert_eq!(report("reports/failed-deployment-collected/backup.snap", &["ledger"])["condition"], "error");
}

#[test]
fn a_group_that_no_node_can_ever_take_does_not_wait_for_nodes() {
    for job in ["alpha", "export"] {
        assert_eq!(severities(&open_of(job, all_problems("incidents/unchecked-proofs/raft.tar.xz"))), ["error"]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn outages_without_a_failure_are_listed_and_judged_by_their_harm() {
    let all = problems(SILENT_OUTAGES, &["--all", "--until=405"]);
    let jobs = |severity: &str| {
        let outages = all.iter().filter(|problem| problem["outage"] == true && problem["severity"] == severity);
        let mut jobs: Vec<_> = outages.map(|problem| problem["object"].as_str().unwrap()).collect();
        jobs.sort_unstable();
        jobs
    };
    assert_eq!(jobs("error"), ["chat", "ledger", "mailer", "worker"]);
    assert_eq!(jobs("warning"), ["billing", "cache", "orders", "proxy", "shop", "stock", "wiki"]);
}

#[test]
#[ignore = "slow"]
fn tasks_that_end_together_are_one_incident_of_their_node() {
    let node = problem(SILENT_OUTAGES, "tasks_ended app-3");
    for name in ["interrupted cache", "interrupted proxy", "task_failed auth"] {
        assert_eq!(problem(SILENT_OUTAGES, name)["incident"], node["incident"], "{name}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_rare_success_does_not_end_the_error_of_runs_that_mostly_fail() {
    assert_eq!(severities(&open_of("build", all_problems(SILENT_OUTAGES))), ["error"]);
}

#[test]
#[ignore = "slow"]
fn exits_with_0_that_use_up_one_allocation_after_another_are_an_error() {
    assert_eq!(severities(&open_of("quota-indexer", all_problems("reports/clean-exits/raft.tar.xz"))), ["error"]);
}

#[test]
#[ignore = "slow"]
fn a_long_day_has_errors_for_its_faults_alone_and_lists_every_outage() {
    const LOG: &str = "incidents/long-day/raft.tar.xz";
    let answers: Value =
        serde_json::from_slice(&std::fs::read(fixture("incidents/long-day/answers.json")).unwrap()).unwrap();
    let all = all_problems(LOG);
    let is_about = |problem: &Value, answer: &Value| {
        answer["object"].as_str().unwrap().rsplit('/').next() == problem["object"].as_str()
    };
    let errors: Vec<_> = all.iter().filter(|problem| problem["severity"] == "error").collect();
    let pages = answers["pages"].as_array().unwrap();
    assert_eq!(errors.len(), pages.len());
    for page in pages {
        assert!(
            errors.iter().any(|error| is_about(error, page) && error["until"]["index"] == page["recovery"]["index"]),
            "{page}"
        );
    }
    for outage in answers["outages"].as_array().unwrap() {
        let start = outage["start"]["index"].as_u64().unwrap();
        let covers = |problem: &Value| {
            (problem["since"]["index"].as_u64().unwrap()..problem["until"]["index"].as_u64().unwrap()).contains(&start)
        };
        assert!(all.iter().any(|problem| is_about(problem, outage) && covers(problem)), "{outage}");
    }
    assert_eq!(severities(&problems(LOG, &["--until=02:01:00", "backup"])), ["error"]);
}

#[test]
#[ignore = "slow"]
fn a_worker_that_exits_with_0_never_has_a_problem() {
    for log in [EARLY_NIGHT, LONG_NIGHT] {
        assert_eq!(names(&all_of("queue-consumer", all_problems(log))), [""; 0]);
    }
}
