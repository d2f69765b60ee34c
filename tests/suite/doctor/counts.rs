//! The numbers of working allocations, of failures and of seconds are those that the task events give.

use super::{DOCKER, HARMFUL, open_of, problem, problems, problems_at, says};
use crate::support::commands::{fixture, run};

/// Nothing has been repaired yet. The two instances of `thumbs` have run out of memory four and three times.
const BEFORE_REPAIRS: u64 = 1067;

#[test]
#[ignore = "runs in CI"]
fn a_prestart_task_that_runs_is_not_a_working_service() {
    says(&problems("incidents/frozen-server/raft.tar.xz", &["stuck"])[0], "0 of 1 working");
}

#[test]
#[ignore = "slow"]
fn a_poststart_task_that_retries_is_no_outage() {
    let failed = problem(HARMFUL, "task_failed warm");
    assert!(failed["outage"] == false && failed["shortfall"].is_null(), "{failed}");
}

#[test]
#[ignore = "slow"]
fn a_slow_crash_loop_has_all_its_outages_and_instances() {
    let crash_loop = &open_of("thumbs", problems_at(DOCKER, BEFORE_REPAIRS))[0];
    // By the clients' clocks, the seven outages took 147 seconds.
    assert!(crash_loop["shortfall"]["seconds"].as_u64().unwrap().abs_diff(147) <= 1, "{crash_loop}");
    assert!(!crash_loop["text"].as_str().unwrap().contains("in 1 of 2 allocations"), "{crash_loop}");
}

#[test]
#[ignore = "slow"]
fn the_failure_that_ends_a_crash_loop_counts() {
    says(&problem(DOCKER, "crash_loop dump"), "8 failures in a row");
}

#[test]
#[ignore = "runs in CI"]
fn a_history_has_each_exit_once() {
    let table = run(&["history", "thumbs", &format!("--until={BEFORE_REPAIRS}"), &fixture(DOCKER)]).stdout;
    let exits = Vec::from_iter(table.lines().filter(|line| line.contains("ran out of memory")));
    // Entry 976 reports an exit, and entry 978 reports its restart.
    let [restarted, first, second] = exits[..] else { panic!("{table}") };
    assert!(restarted.contains("it restarts (5 times"), "{table}");
    assert!([first, second].iter().all(|line| line.contains("it is not restarted again")), "{table}");
}

#[test]
#[ignore = "runs in CI"]
fn the_worst_count_of_a_backup_is_a_bound() {
    let report = run(&["report", "--format=markdown", &fixture("incidents/late-arrival/final.snap")]).stdout;
    for words in ["at least 8 of them had no", "| prod/search | at most 2 of 7 |", "| prod/gateway | 0 of 3 |"] {
        assert!(report.contains(words), "no {words:?} in {report}");
    }
}

#[test]
fn a_report_sums_the_outages_within_another_problem() {
    // Three outages of 3 to 5 seconds overlap the warning about frequent rollbacks.
    let report = run(&["report", "--format=markdown", &fixture("reports/gate-verdicts/raft.tar.gz")]).stdout;
    assert!(report.contains("| web | 0 of 1 | 11 s |"), "{report}");
}
