//! Half an hour of mostly healthy life, with incidents that no check was written for.

use serde_json::Value;

use super::{EARLY_NIGHT, LONG_NIGHT, all_of, all_problems, names, open_of, problem, problems_at, says, still_open};
use crate::support::cases::{fixture, read_text};

#[test]
fn the_log_and_the_backup_show_each_open_incident_and_nothing_else() {
    let truth: Value = serde_json::from_str(&read_text(&fixture("incidents/long-night").join("truth.json"))).unwrap();
    // A scaling to 0 is not a problem, and the token was used and deleted before the log begins.
    let is_expected = |label: &&Value| {
        label["open_at_end"] == true && !["payments", "ci-legacy"].contains(&label["object"].as_str().unwrap())
    };
    let labels = Vec::from_iter(truth["incidents"].as_array().unwrap().iter().filter(is_expected));
    for evidence in [LONG_NIGHT, "incidents/long-night/backup.snap"] {
        let found = still_open(all_problems(evidence));
        assert_eq!(found.len(), labels.len(), "{evidence}: {:?}", names(&found));
        for label in &labels {
            let own =
                found.iter().find(|problem| problem["object"] == label["object"]).unwrap_or_else(|| panic!("{label}"));
            assert!(own["cause"]["by"].is_null() || own["cause"]["by"] == label["by"], "{evidence}: {own}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_difference_says_what_the_job_waits_for() {
    for (name, since, words) in [
        ("too_few_running reporting", 2792, "task main waits for the prestart task wait-for-db"),
        ("deployment_stalled checkout", 2764, "has not passed its health checks; 0 of 2 healthy"),
        ("unplaceable log-shipper", 2555, "the driver raw_exec is undetected on dogwood"),
        ("unplaceable trainer", 503, "node pool gpu has no nodes"),
        ("unplaceable postgres-replica", 1998, "no node has the host volume pgdata-replica; 1 has pgdata"),
        ("crash_loop cart", 2337, "in 1 of 5 allocations"),
    ] {
        let found = problem(LONG_NIGHT, name);
        says(&found, words);
        assert_eq!((&found["since"]["index"], &found["severity"]), (&since.into(), &"error".into()), "{name}");
    }
}

#[test]
#[ignore = "slow"]
fn a_lost_driver_comes_before_the_submission_of_the_job_that_needs_it() {
    let (node, job) = (problem(LONG_NIGHT, "driver_unhealthy dogwood"), problem(LONG_NIGHT, "unplaceable edge-probe"));
    assert_eq!((&job["cause"]["index"], &job["incident"]), (&3432.into(), &node["incident"]));
}

#[test]
fn collected_predecessors_make_a_start_uncertain() {
    assert_eq!(problem(LONG_NIGHT, "crash_loop indexer")["since"]["or_earlier"], true);
}

#[test]
#[ignore = "slow"]
fn a_worker_that_exits_with_0_never_has_a_problem() {
    for log in [EARLY_NIGHT, LONG_NIGHT] {
        assert_eq!(names(&all_of("queue-consumer", all_problems(log))), [""; 0]);
    }
}

#[test]
#[ignore = "slow"]
fn a_first_failure_and_its_crash_loop_have_one_id() {
    let first = open_of("ledger-sync", problems_at(EARLY_NIGHT, 540));
    assert_eq!(names(&first), ["task_failed ledger-sync"]);
    let all = all_of("ledger-sync", all_problems(EARLY_NIGHT));
    assert_eq!(names(&all), ["crash_loop ledger-sync"]);
    assert_eq!([&all[0]["id"], &all[0]["incident"]], [&first[0]["id"], &first[0]["incident"]]);
}
