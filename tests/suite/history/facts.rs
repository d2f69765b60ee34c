//! An act keeps what its entry says, and is listed where people look for it.

use serde_json::json;

use crate::history::command::{lines, listing, listing_at, listing_where};
use crate::support::commands::run_to;
use crate::support::restart_log::RestartLog;
use crate::support::transcript::snapshot;

const INCIDENT: &str = "post-mortem/acl.tar.xz";

/// A node that registers again without a change must have no line.
#[test]
fn the_cluster_has_what_people_changed_on_nodes() {
    snapshot!(listing_where(INCIDENT, |event| event["kind"] == "node" || event["index"] == 171));
}

#[test]
fn the_cluster_has_nodes_that_are_lost_or_set_aside() {
    snapshot!(listing_at(&[23, 36, 37], "reports/plans-rejected/raft.tar.gz"));
}

#[test]
fn a_pool_has_the_nodes_that_enter_and_leave_it() {
    snapshot!(
        ["amber", "blue"].map(|pool| listing(&format!("pool:{pool} reports/node-changed-pool/raft.tar.gz"))).concat()
    );
}

/// Entry 28 deletes a policy that only `ines` has, so `maren` must lack it.
#[test]
fn a_token_has_the_acts_on_the_policies_of_its_roles() {
    snapshot!(
        ["ines", "maren"].map(|token| listing(&format!("{token} reports/role-lost-policy/raft.tar.gz"))).concat()
    );
}

#[test]
fn a_job_has_the_messages_and_errors_of_its_scalings() {
    snapshot!(listing_at(&[25, 86], "shopfront reports/autoscaler/raft.tar.gz"));
}

#[test]
fn a_key_has_the_rotation_that_replaced_it() {
    snapshot!(listing("e3984685 reports/key-stuck-rekeying/raft.tar.gz"));
}

#[test]
fn a_snapshot_shows_the_tag_of_a_version() {
    snapshot!(listing_at(&[31], "pricing reports/role-lost-policy/tagged.snap"));
}

#[test]
#[ignore = "runs in CI"]
fn a_run_says_that_it_timed_out() {
    snapshot!(listing_at(&[616, 617], "--all post-mortem/timeouts.tar.xz"));
}

/// The scheduled launches of `tick` must have no lines.
#[test]
fn the_cluster_has_forced_launches_and_expired_tokens() {
    snapshot!(listing_where("history/acts/1.11.3.tar.xz", |event| event["kind"] == "launched" || event["index"] == 155));
}

/// Only the launch at entry 39 is late.
#[test]
fn a_launch_that_a_new_leader_makes_up_for_is_late() {
    snapshot!(listing_where("--all reports/periodic-missed/raft.tar.gz", |event| event["kind"] == "launched"));
}

#[test]
fn a_job_has_the_reason_of_a_failed_evaluation_without_credentials() {
    let mut log = RestartLog::new("web", 1, 1);
    let eval = json!({"ID": "abcdef01-0000-0000-0000-000000000000", "Namespace": "default", "JobID": "web", "Type": "service",
        "Status": "failed", "StatusDescription": "no answer from https://me:hunter2@host"});
    let index = log.command("EvalUpdateRequestType", json!({"Evals": [eval]}));
    let listings =
        ["web", "--all"].map(|selection| listing_at(&[index], &format!("{selection} {}", log.path()))).concat();
    assert!(!listings.contains("hunter2"), "{listings}");
    snapshot!(listings);
}

#[test]
fn only_a_table_folds_repeats() {
    let mut log = RestartLog::new("web", 1, 1);
    let event = json!({"Namespace": "default", "JobID": "web", "TaskGroup": "g", "ScalingEvent": {"Error": true, "Message": "no data"}});
    for _ in 0..4 {
        log.command("ScalingEventRegisterRequestType", event.clone());
    }
    snapshot!(run_to(0, &["history", "web", &log.path()]).grep("no data"));
    assert_eq!(lines(&["web", &log.path()]).iter().filter(|line| line.ends_with("no data")).count(), 4);
}

#[test]
fn a_system_job_is_absent_from_a_drained_node_until_it_is_placed_again() {
    snapshot!(listing("shipper reports/system-not-restored/raft.tar.gz"));
}

#[test]
fn a_job_has_the_allocations_of_a_silent_node() {
    snapshot!(listing_at(&[29], "till reports/reconnect-kills-1.10/raft.tar.gz"));
}

/// The revert of the run must not be called a launch.
#[test]
fn a_person_who_restarts_a_run_is_its_sender() {
    snapshot!(listing("--by ines digest reports/run-restarted-by-hand/raft.tar.xz"));
}
