//! What `doctor --all` and `report` say of problems that have ended. `fixtures/README.md` has the right answers.

use super::{answer, lines_about, paragraphs_about, printed};
use crate::support::transcript::{snapshot, transcript};

fn log_of(case: &str) -> String {
    format!("reports/{case}/raft.tar.xz")
}

/// Returns the whole answer of a command on the log of a case.
fn whole(command: &str, case: &str) -> String {
    printed(command, &log_of(case))
}

fn markdown(case: &str) -> &'static str {
    &answer(&["report", "--format", "markdown"], &log_of(case)).stdout
}

/// Fails if a report has any of the phrases. This covers the part of a long report that its snapshot leaves out.
#[track_caller]
fn assert_lacks(report: &str, phrases: &[&str]) {
    for phrase in phrases {
        assert!(!report.contains(phrase), "`{phrase}` is wrong:\n{report}");
    }
}

#[test]
fn a_count_has_its_own_time() {
    snapshot!(
        [
            whole("doctor encoder", "degraded-since-too-early"),
            lines_about(&["| forum |"], markdown("impact-hides-group-outage")),
            lines_about(&["| 1 of 2 |"], markdown("unhealthy-time-at-count")),
        ]
        .concat()
    );
}

/// The answer must have neither a count of 1 of 2 nor a recovery.
#[test]
fn a_canary_that_nomad_gives_up_has_taken_nothing_away_and_has_not_recovered() {
    snapshot!(whole("doctor --all gallery", "drain-dip-blamed-on-canary"));
}

/// The first answer must have no stale service, and the second no problem of version 2.
#[test]
fn a_problem_is_no_older_than_its_registration_or_deployment() {
    snapshot!(
        whole("doctor --all", "returning-client-stale-services")
            + &whole("doctor --all", "revert-invents-failed-checks")
    );
}

/// The job fails on `oak`, so the answer must not mention `elm`.
#[test]
fn a_system_job_names_its_failing_node_and_the_act_that_started_it_there() {
    snapshot!(whole("doctor --all collector", "recovery-credited-to-other-node"));
}

#[test]
fn a_slow_replacement_is_still_the_work_of_nomad() {
    snapshot!(whole("doctor --all journal", "replacement-called-outside-change"));
}

#[test]
fn the_loss_of_a_node_says_what_its_figures_leave_out() {
    snapshot!(whole("doctor --all", "lost-jobs-miscounted"));
}

/// The time is 20 seconds.
#[test]
fn a_correction_that_joins_two_shortfalls_counts_their_time_once() {
    snapshot!(whole("history brief", "finished-run-called-starting"));
}

#[test]
fn a_run_ends_with_its_allocations() {
    snapshot!(
        [
            whole("doctor sync", "finished-run-called-starting"),
            whole("doctor rotate/periodic-1798805550", "dead-sysbatch-old-reason"),
            whole("doctor --all rotate", "dead-sysbatch-old-reason"),
        ]
        .concat()
    );
}

/// The answer must have a proven cause, and no problem that has ended.
#[test]
fn the_failure_of_a_run_is_listed_once() {
    snapshot!(whole("doctor --all", "periodic-start-failure-ended"));
}

/// No answer may call the run of `etl` running, or the repeated launch of `billing` late.
#[test]
fn a_restore_that_revives_a_run_or_repeats_a_launch_is_named() {
    let commands = ["doctor etl", "doctor etl/dispatch-1798804425-e91f0d1d", "history etl", "history billing"];
    snapshot!(commands.map(|command| whole(command, "restore-revives-ended-run")).concat());
}

#[test]
fn a_backup_allows_for_the_changes_that_it_does_not_show() {
    snapshot!(transcript(&[
        "doctor reports/fixed-variable-shifts-blame/backup.snap",
        "doctor patch reports/dead-sysbatch-old-reason/backup.snap",
    ]));
}

/// The return of `cedar` at entry 746 must not end the problem of `probe`.
#[test]
#[ignore = "runs in CI"]
fn faults_that_overlap_with_the_loss_of_a_node_stay_apart_from_it() {
    let report = markdown("overlapping-faults");
    assert_lacks(report, &["lost contact"]);
    snapshot!(lines_about(&["cedar", "| ledger:", "| probe:", "storefront to version 1"], report));
}

#[test]
#[ignore = "runs in CI"]
fn a_problem_is_described_by_its_whole_course() {
    let report = markdown("faults-around-a-drain");
    assert_lacks(report, &["only on node cedar", "for orders", "for quorum,"]);
    snapshot!(lines_about(&["birch", "edge", "rollup", "search to version 2", "ledger", "| 294 |"], report));
}

#[test]
#[ignore = "runs in CI"]
fn a_symptom_that_spreads_or_returns_is_not_known_by_one_moment() {
    let report = markdown("symptoms-that-return");
    assert_lacks(report, &["routine"]);
    snapshot!(lines_about(&["profile", "statement/", "tagus"], report));
}

#[test]
#[ignore = "runs in CI"]
fn a_count_of_one_moment_does_not_stand_for_the_problem() {
    snapshot!(lines_about(&["payouts", "tilecache", "ingress"], markdown("drain-beside-a-canary")));
}

/// The answer must not say that the job failed its health checks.
#[test]
#[ignore = "runs in CI"]
fn an_unhealthy_canary_does_not_explain_a_migration() {
    snapshot!(whole("doctor --all ranker", "drain-beside-a-canary"));
}

#[test]
#[ignore = "runs in CI"]
fn the_cause_of_a_later_symptom_is_not_that_of_the_incident() {
    let report = whole("report --format markdown --filter job=feed", "faults-around-a-drain");
    snapshot!(lines_about(&["alder"], &report));
}

/// The return of `lugano` repairs its own incident, but not the crash loop of `coupons`.
#[test]
#[ignore = "runs in CI"]
fn a_node_neither_causes_nor_repairs_a_fault_that_its_loss_exposed() {
    let case = "faults-that-a-move-exposes";
    let text = whole("doctor --all", case);
    assert_lacks(&text, &["Exposed by: a drain"]);
    snapshot!(paragraphs_about("coupons", &text) + &lines_about(&["| node lugano"], markdown(case)));
}

/// No count of 2 of 2 may follow the failed deployment.
#[test]
#[ignore = "runs in CI"]
fn a_deployment_that_failed_during_an_outage_has_no_full_count() {
    snapshot!(whole("doctor --all newsletter", "faults-that-a-move-exposes"));
}

/// The second failed deployment must not be dated by entry 264.
#[test]
#[ignore = "runs in CI"]
fn a_second_failed_deployment_has_its_own_start() {
    snapshot!(lines_about(&["| gateway:"], markdown("symptoms-that-return")));
}

/// `stubdns` must not be called degraded.
#[test]
#[ignore = "runs in CI"]
fn the_times_of_a_crash_loop_are_bounds() {
    snapshot!(lines_about(&["portico", "giftcards", "stubdns"], markdown("starts-that-do-not-last")));
}

#[test]
#[ignore = "runs in CI"]
fn a_replacement_that_fails_at_once_is_no_recovery() {
    snapshot!(whole("doctor --all farefinder", "starts-that-do-not-last"));
}

/// The timeline must have no end for `timetable`. The job failed on three nodes, which the answer gives in no order of
/// time.
#[test]
#[ignore = "runs in CI"]
fn a_canary_that_nomad_gives_up_does_not_end_its_incident() {
    let case = "starts-that-do-not-last";
    snapshot!(whole("doctor --all timetable", case) + &lines_about(&["| timetable:"], markdown(case)));
}

#[test]
#[ignore = "runs in CI"]
fn a_system_job_counts_on_a_draining_node_until_it_is_stopped() {
    snapshot!(whole("doctor --all auditship", "system-job-in-a-slow-drain"));
}
