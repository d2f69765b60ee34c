//! A table folds acts that keep returning, and does not hide what is new.

use serde_json::json;

use crate::support::commands::{run_line, run_to};
use crate::support::restart_log::RestartLog;
use crate::support::transcript::snapshot;

const NODE: &str = "0a0a0a0a-0000-0000-0000-000000000000";

fn node_status(log: &mut RestartLog, status: &str) -> u64 {
    log.tick(300.0);
    log.command("NodeUpdateStatusRequestType", json!({"NodeID": NODE, "Status": status}))
}

fn flap(log: &mut RestartLog, times: usize) {
    for _ in 0..times {
        node_status(log, "down");
        node_status(log, "ready");
    }
}

fn log_with_node() -> RestartLog {
    let mut log = RestartLog::new("web", 1, 1);
    log.command("NodeRegisterRequestType", json!({"Node": {"ID": NODE, "Name": "elm", "Status": "ready"}}));
    log
}

#[test]
#[ignore = "runs in CI"]
fn hourly_dips_are_one_line_with_their_total_time() {
    snapshot!(run_line(0, "history web reports/hourly-dips-not-folded/log.ndjson.xz"));
}

#[test]
fn acts_that_take_turns_are_folded_and_the_last_line_is_the_last_act() {
    let mut log = log_with_node();
    flap(&mut log, 9);
    node_status(&mut log, "down");
    snapshot!(run_to(0, &["history", &log.path()]).grep("elm"));
}

#[test]
fn a_new_act_divides_the_repeats() {
    let mut log = log_with_node();
    flap(&mut log, 8);
    log.command("NodeUpdateEligibilityRequestType", json!({"NodeID": NODE, "Eligibility": "ineligible"}));
    flap(&mut log, 9);
    snapshot!(run_to(0, &["history", &log.path()]).grep("elm"));
}

#[test]
fn a_few_rounds_keep_their_lines() {
    let mut log = log_with_node();
    flap(&mut log, 7);
    assert_eq!(run_to(0, &["history", &log.path()]).grep("elm").stdout.lines().count(), 14);
}
