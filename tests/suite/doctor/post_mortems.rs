//! What `doctor --all` and `report` say of problems that have ended. `fixtures/README.md` has the right answers.

use crate::support::cases::fixture;
use crate::support::commands::run;

const REPORT: &str = "report --format markdown";

/// Runs a command on a file below `reports/`, and checks which phrases its answer has and lacks.
#[track_caller]
fn check_file(file: &str, command: &str, present: &[&str], absent: &[&str]) {
    let path = fixture(&format!("reports/{file}"));
    let text = run(&Vec::from_iter(command.split(' ').chain([path.to_str().unwrap()]))).stdout;
    for phrase in present {
        assert!(text.contains(phrase), "`{phrase}` is missing:\n{text}");
    }
    for phrase in absent {
        assert!(!text.contains(phrase), "`{phrase}` is wrong:\n{text}");
    }
}

#[track_caller]
fn check(case: &str, command: &str, present: &[&str], absent: &[&str]) {
    check_file(&format!("{case}/raft.tar.xz"), command, present, absent);
}

#[test]
fn a_count_has_its_own_time() {
    check("degraded-since-too-early", "doctor encoder", &["1 of 2 running since 12:32:31"], &[]);
    check("impact-hides-group-outage", REPORT, &["| 0 of 1 in group queue | 1 min 24 s |"], &[]);
    check("unhealthy-time-at-count", REPORT, &["| 1 of 2 | 46 s to 1 min |"], &[]);
}

#[test]
fn a_canary_that_nomad_gives_up_has_taken_nothing_away_and_has_not_recovered() {
    check(
        "drain-dip-blamed-on-canary",
        "doctor --all gallery",
        &["gallery failed in a canary"],
        &["1 of 2", "Recovered"],
    );
}

#[test]
fn a_problem_is_no_older_than_its_registration_or_deployment() {
    check("returning-client-stale-services", "doctor --all", &["node oak"], &["still pointed"]);
    check("revert-invents-failed-checks", "doctor --all", &["noor reverted"], &["version 2"]);
}

#[test]
fn a_system_job_names_its_failing_node_and_the_act_that_started_it_there() {
    check("recovery-credited-to-other-node", "doctor --all collector", &["; on oak", "entry 59)"], &["elm"]);
}

#[test]
fn a_slow_replacement_is_still_the_work_of_nomad() {
    check("replacement-called-outside-change", "doctor --all journal", &["once Nomad had started"], &[]);
}

#[test]
fn the_loss_of_a_node_says_what_its_figures_leave_out() {
    check("lost-jobs-miscounted", "doctor --all", &["not counting system jobs", "lower bounds"], &[]);
}

#[test]
fn a_correction_that_joins_two_shortfalls_counts_their_time_once() {
    check("finished-run-called-starting", "history brief", &["0 of 1 known to work for 20 s"], &[]);
}

#[test]
fn a_run_ends_with_its_allocations() {
    check("finished-run-called-starting", "doctor sync", &["0 runs under way", "succeeded at"], &[]);
    check("dead-sysbatch-old-reason", "doctor rotate/periodic-1798805550", &["never ran"], &[]);
    check("dead-sysbatch-old-reason", "doctor --all rotate", &["2 other runs"], &[]);
}

#[test]
fn the_failure_of_a_run_is_listed_once() {
    check("periodic-start-failure-ended", "doctor --all", &["Cause: noor"], &["Ended", "What came before"]);
}

#[test]
fn a_restore_that_revives_a_run_or_repeats_a_launch_is_named() {
    let case = "restore-revives-ended-run";
    for command in ["doctor etl", "doctor etl/dispatch-1798804425-e91f0d1d", "history etl"] {
        check(case, command, &["succeeded", "restore", "as unfinished"], &["has been running"]);
    }
    check(case, "history billing", &["to repeat a launch"], &["late"]);
}

#[test]
fn a_backup_allows_for_the_changes_that_it_does_not_show() {
    check_file("fixed-variable-shifts-blame/backup.snap", "doctor", &["variable nomad/jobs/invoicer"], &[]);
    check_file("dead-sysbatch-old-reason/backup.snap", "doctor patch", &["is old", "nomad job eval patch"], &[]);
}

#[test]
#[ignore = "runs in CI"]
fn faults_that_overlap_with_the_loss_of_a_node_stay_apart_from_it() {
    let present = [
        "other incidents: ledger, mailer, search",
        "| 522 | problem began | cedar",
        "| 459 | problem began | ledger",
        "The cause of the crash loop is unknown. Cause of the later loss of allocations: node cedar",
        "stopped sending heartbeats (01:07:52, entry 522 or earlier)",
        "down for 41 s, and unknown for 2 min",
        "in a canary. What came before: ci-deploy updated storefront",
    ];
    check("overlapping-faults", REPORT, &present, &["| 746 | problem ended | probe", "lost contact"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_problem_is_described_by_its_whole_course() {
    let present = [
        "restarts; on birch, cedar",
        "rollup skipped at least 2 launches",
        "Recovered 8 s after ingrid updated search",
        "### Incident 7: birch and 1 other",
        "1 of 2 nodes for at least 77 s, and at some point 1 of 3",
        "ledger had nothing running (the incident lasted from 04:36:54",
        "ledger recovered 1 s after node alder came back",
        "node alder stopped sending heartbeats | 5 |",
    ];
    check("faults-around-a-drain", REPORT, &present, &["only on node cedar", "for orders", "for quorum,"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_symptom_that_spreads_or_returns_is_not_known_by_one_moment() {
    let present = [
        "24 failures in a row; in 2 of 3 allocations",
        "was blocked (04:20:58 to 04:22:30; the incident went on until 04:24:31)",
        "Cause of the earlier loss of allocations: node tagus",
    ];
    check("symptoms-that-return", REPORT, &present, &["routine"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_count_of_one_moment_does_not_stand_for_the_problem() {
    let present = [
        "payouts is crash-looping; at worst 0 of 2 working for at least 58 s",
        "2 of 7 running for less than a second; it lacked allocations for 64 s",
        "1 of 3 running for at least 7 s",
    ];
    check("drain-beside-a-canary", REPORT, &present, &[]);
}

#[test]
#[ignore = "runs in CI"]
fn an_unhealthy_canary_does_not_explain_a_migration() {
    check("drain-beside-a-canary", "doctor --all ranker", &["aeaaa537 unhealthy"], &["failed its health checks"]);
}

#[test]
#[ignore = "runs in CI"]
fn the_cause_of_a_later_symptom_is_not_that_of_the_incident() {
    check("faults-around-a-drain", &format!("{REPORT} --filter job=feed"), &["**further cause** | node alder"], &[]);
}

#[test]
#[ignore = "runs in CI"]
fn a_node_neither_causes_nor_repairs_a_fault_that_its_loss_exposed() {
    let present = [
        "it is unknown why the tasks of coupons failed",
        "The cause of the crash loop is unknown",
        "coupons recovered for an unknown reason",
    ];
    check("faults-that-a-move-exposes", "doctor --all", &present, &["Exposed by: a drain"]);
    check("faults-that-a-move-exposes", REPORT, &["**repair** | node lugano came back"], &[]);
}

#[test]
#[ignore = "runs in CI"]
fn a_deployment_that_failed_during_an_outage_has_no_full_count() {
    check("faults-that-a-move-exposes", "doctor --all newsletter", &["(progress deadline)"], &["deadline); 2 of 2"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_second_failed_deployment_has_its_own_start() {
    check("symptoms-that-return", REPORT, &["| symptom | gateway: failed deployment"], &["| 264 | symptom | gateway"]);
}

#[test]
#[ignore = "runs in CI"]
fn the_times_of_a_crash_loop_are_bounds() {
    let present = [
        "1 of 5 running since 08:53:10 or earlier (the problem began at 08:44:56)",
        "0 of 2 running for at least 75 s",
        "stubdns is crash-looping; at worst 0 of 3 working",
    ];
    check("starts-that-do-not-last", REPORT, &present, &["stubdns is degraded"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_replacement_that_fails_at_once_is_no_recovery() {
    check("starts-that-do-not-last", "doctor --all farefinder", &["lost 1 allocation"], &["once Nomad had started"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_canary_that_nomad_gives_up_does_not_end_its_incident() {
    check("starts-that-do-not-last", "doctor --all timetable", &["entry 1386; the incident is still open"], &[]);
    check("starts-that-do-not-last", REPORT, &["problem began | timetable"], &["problem ended | timetable"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_system_job_counts_on_a_draining_node_until_it_is_stopped() {
    check("system-job-in-a-slow-drain", "doctor --all auditship", &["1 of 2 nodes for at least 14 s"], &[]);
}

#[test]
#[ignore = "runs in CI"]
fn the_nodes_of_a_failure_that_moves_have_no_order() {
    check("starts-that-do-not-last", "doctor --all timetable", &["on arles, bruges, cadiz at different times"], &[]);
}
