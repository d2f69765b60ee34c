//! The numbers of working allocations, of failures and of seconds are those that the task events give.

use super::{DOCKER, HARMFUL, lines_about, open_of, paragraphs_about, problem, problems, problems_at, sentences};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

/// Nothing has been repaired yet. The two instances of `thumbs` have run out of memory four and three times.
const BEFORE_REPAIRS: u64 = 1067;

#[test]
#[ignore = "runs in CI"]
fn a_prestart_task_that_runs_is_not_a_working_service() {
    snapshot!(sentences(&problems("incidents/frozen-server/raft.tar.xz", &["stuck"])[0]));
}

#[test]
#[ignore = "slow"]
fn a_poststart_task_that_retries_is_no_outage() {
    let failed = problem(HARMFUL, "task_failed warm");
    assert!(failed["outage"] == false && failed["shortfall"].is_null(), "{failed}");
}

/// The text must not limit the failures to one of the two allocations.
#[test]
#[ignore = "slow"]
fn a_slow_crash_loop_has_all_its_outages_and_instances() {
    let crash_loop = &open_of("thumbs", problems_at(DOCKER, BEFORE_REPAIRS))[0];
    // By the clients' clocks, the seven outages took 147 seconds.
    assert!(crash_loop["shortfall"]["seconds"].as_u64().unwrap().abs_diff(147) <= 1, "{crash_loop}");
    snapshot!(sentences(crash_loop));
}

#[test]
#[ignore = "slow"]
fn the_failure_that_ends_a_crash_loop_counts() {
    snapshot!(sentences(&problem(DOCKER, "crash_loop dump")));
}

/// Entry 976 reports an exit, and entry 978 reports its restart.
#[test]
#[ignore = "runs in CI"]
fn a_history_has_each_exit_once() {
    let table = run(&["history", "thumbs", &format!("--until={BEFORE_REPAIRS}"), &fixture(DOCKER)]).stdout;
    snapshot!(lines_about(&["memory"], &table));
}

#[test]
#[ignore = "runs in CI"]
fn the_worst_count_of_a_backup_is_a_bound() {
    let report = run(&["report", "--format=markdown", &fixture("incidents/late-arrival/final.snap")]).stdout;
    let summary = paragraphs_about("**", &report);
    snapshot!(format!(
        "{}\n{}",
        summary.lines().next().unwrap(),
        lines_about(&["| prod/search |", "| prod/gateway |"], &report)
    ));
}

#[test]
fn a_report_sums_the_outages_within_another_problem() {
    // Three outages of 3 to 5 seconds overlap the warning about frequent rollbacks.
    let report = run(&["report", "--format=markdown", &fixture("reports/gate-verdicts/raft.tar.gz")]).stdout;
    snapshot!(lines_about(&["| web |"], &report));
}
