//! An act keeps what its entry says, and is listed where people look for it.

use serde_json::json;

use crate::history::command::lines;
use crate::support::commands::{fixture, run_to};
use crate::support::restart_log::RestartLog;

const INCIDENT: &str = "post-mortem/acl.tar.xz";

fn of(arguments: &[&str], case: &str) -> Vec<String> {
    lines(&[arguments, &[&fixture(case)]].concat())
}

fn of_report(arguments: &[&str], report: &str) -> Vec<String> {
    of(arguments, &format!("reports/{report}/raft.tar.gz"))
}

#[track_caller]
fn assert_has(lines: &[String], expected: &[&str]) {
    for line in expected {
        assert!(lines.iter().any(|found| found == line), "{line}: {lines:#?}");
    }
}

#[test]
fn the_cluster_has_what_people_changed_on_nodes() {
    let cluster = of(&[], INCIDENT);
    let expected = [
        "156 | node srv-a registered again: meta pci true → false | client",
        "171 | node worker-b began draining: kernel patch CHG-1234 | alice@example.com",
    ];
    assert_has(&cluster, &expected);
    assert!(!cluster.iter().any(|line| line.contains("registered again |")), "{cluster:#?}");
}

#[test]
fn the_cluster_has_nodes_that_are_lost_or_set_aside() {
    let expected = [
        "23 | node birch disconnected | server",
        "36 | node birch ready again | client",
        "37 | node birch made ineligible: too many plans for it were rejected | server",
    ];
    assert_has(&of_report(&[], "plans-rejected"), &expected);
}

#[test]
fn a_pool_has_the_nodes_that_enter_and_leave_it() {
    let moved = "49 | node birch registered again: pool blue → amber | client";
    let amber = [moved, "49 | node pool amber created for node birch | client"];
    assert_eq!(of_report(&["pool:amber"], "node-changed-pool"), amber);
    let blue = ["9 | node birch joined | client", "9 | node pool blue created for node birch | client", moved];
    assert_eq!(of_report(&["pool:blue"], "node-changed-pool"), blue);
}

#[test]
fn a_token_has_the_acts_on_the_policies_of_its_roles() {
    let deleted = "28 | ACL policy shop-write deleted | tobias";
    assert_has(
        &of_report(&["ines"], "role-lost-policy"),
        &["18 | ACL token ines created with role oncall | maren", deleted],
    );
    assert!(!of_report(&["maren"], "role-lost-policy").iter().any(|line| line == deleted));
}

#[test]
fn a_job_has_the_messages_and_errors_of_its_scalings() {
    let expected = [
        "25 | shopfront | scaling event for main ×2: scaling up because load crossed its bound",
        "86 | shopfront | scaling error for main: metrics query failed: no such series",
    ];
    assert_has(&of_report(&["shopfront"], "autoscaler"), &expected);
}

#[test]
fn a_key_has_the_rotation_that_replaced_it() {
    let expected = "12 | root key e3984685 changed to rekeying by the rotation to key 1ad43d53 | maren";
    assert_has(&of_report(&["e3984685"], "key-stuck-rekeying"), &[expected]);
}

#[test]
fn a_snapshot_shows_the_tag_of_a_version() {
    let expected = "31 | pricing | version 1 (tag golden) created, before the log begins";
    assert_has(&of(&["pricing"], "reports/role-lost-policy/tagged.snap"), &[expected]);
}

#[test]
#[ignore = "runs in CI"]
fn a_run_says_that_it_timed_out() {
    let expected = [
        "616 | slow2 | allocation 791e2f88 timed out: it exceeded max_run_duration | client",
        "617 | slowper | run periodic-1798226476 timed out after 2 s: it exceeded max_run_duration | client",
    ];
    assert_has(&of(&["--all"], "post-mortem/timeouts.tar.xz"), &expected);
}

#[test]
fn the_cluster_has_forced_launches_and_expired_tokens() {
    let cluster = of(&[], "history/acts/1.11.3.tar.xz");
    let expected = [
        "70 | cron | launched periodic-1798162152 by force | server",
        "155 | ACL token short deleted after it expired | server",
    ];
    assert_has(&cluster, &expected);
    assert!(!cluster.iter().any(|line| line.contains("| tick | launched")), "{cluster:#?}");
}

#[test]
fn a_launch_that_a_new_leader_makes_up_for_is_late() {
    let all = of(&["--all"], "reports/periodic-missed/raft.tar.gz");
    let late = Vec::from_iter(all.iter().filter(|line| line.contains(" late, ")));
    assert_eq!(late, ["39 | export | launched periodic-1798223064 late, 9 s after it was last due | server"]);
}

#[test]
fn a_job_has_the_reason_of_a_failed_evaluation_without_credentials() {
    let mut log = RestartLog::new("web", 1, 1);
    let eval = json!({"ID": "abcdef01-0000-0000-0000-000000000000", "Namespace": "default", "JobID": "web", "Type": "service",
        "Status": "failed", "StatusDescription": "no answer from https://me:hunter2@host"});
    let index = log.command("EvalUpdateRequestType", json!({"Evals": [eval]}));
    let reason = "failed: no answer from https://[Credential#1]@host";
    assert_has(&lines(&["web", &log.path()]), &[&format!("{index} | web | evaluation abcdef01 {reason} | server")]);
    assert!(lines(&["--all", &log.path()]).iter().any(|line| line.contains(reason)));
}

#[test]
fn only_a_table_folds_repeats() {
    let mut log = RestartLog::new("web", 1, 1);
    let event = json!({"Namespace": "default", "JobID": "web", "TaskGroup": "g", "ScalingEvent": {"Error": true, "Message": "no data"}});
    let last = [(); 4].map(|()| log.command("ScalingEventRegisterRequestType", event.clone()))[3];
    let table = run_to(0, &["history", "web", &log.path()]).stdout;
    assert_eq!(table.matches("no data").count(), 1, "{table}");
    assert!(table.contains(&format!("(4 times in less than a second, the last at entry {last})")), "{table}");
    assert_eq!(lines(&["web", &log.path()]).iter().filter(|line| line.ends_with("no data")).count(), 4);
}

#[test]
fn a_system_job_is_absent_from_a_drained_node_until_it_is_placed_again() {
    let history = of_report(&["shipper"], "system-not-restored");
    let expected = [
        "33 | shipper | is now absent from node cedar: its drain stopped allocation c07a5758 | server",
        "36 | node cedar made eligible again | maren",
    ];
    assert_eq!(history[history.len() - 2..], expected);
}

#[test]
fn a_job_has_the_allocations_of_a_silent_node() {
    let lost = "29 | till | lost contact with allocation dddc1d39: node birch is disconnected | server";
    assert_has(&of_report(&["till"], "reconnect-kills-1.10"), &[lost]);
}

#[test]
fn a_person_who_restarts_a_run_is_its_sender() {
    let acts = of(&["--by", "ines", "digest"], "reports/run-restarted-by-hand/raft.tar.xz").join("\n");
    assert!(acts.contains("run periodic-1798369516 reverted to version 0") && !acts.contains("launched"), "{acts}");
}
