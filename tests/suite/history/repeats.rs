//! A table folds acts that keep returning, and does not hide what is new.

use serde_json::json;

use crate::support::commands::{fixture, run_to};
use crate::support::restart_log::RestartLog;

const NODE: &str = "0a0a0a0a-0000-0000-0000-000000000000";

fn table(arguments: &[&str]) -> String {
    run_to(0, &[&["history"], arguments].concat()).stdout
}

/// Returns the lines of a table that contain `part`.
fn lines_with<'t>(table: &'t str, part: &str) -> Vec<&'t str> {
    table.lines().filter(|line| line.contains(part)).collect()
}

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
    let table = table(&["web", &fixture("reports/hourly-dips-not-folded/log.ndjson.xz")]);
    let [dips] = lines_with(&table, "0 of 1")[..] else { panic!("{table}") };
    assert!(dips.contains("(60 times in 59 h, for ") && dips.contains(" s in all, the last at entry "), "{dips}");
}

#[test]
fn acts_that_take_turns_are_folded_and_the_last_line_is_the_last_act() {
    let mut log = log_with_node();
    flap(&mut log, 9);
    let last = node_status(&mut log, "down");
    let table = table(&[&log.path()]);
    let [down, ready, closing] = lines_with(&table, "node elm")[..] else { panic!("{table}") };
    assert!(down.contains("down (10 times") && ready.contains("ready again (9 times"), "{table}");
    assert!(closing.contains(&format!(" {last} ")) && closing.contains("down"), "{table}");
}

#[test]
fn a_new_act_divides_the_repeats() {
    let mut log = log_with_node();
    flap(&mut log, 8);
    log.command("NodeUpdateEligibilityRequestType", json!({"NodeID": NODE, "Eligibility": "ineligible"}));
    flap(&mut log, 9);
    let table = table(&[&log.path()]);
    let [before, _, news, after, _] = lines_with(&table, "node elm")[..] else { panic!("{table}") };
    assert!(before.contains("(8 times") && news.contains("ineligible") && after.contains("(9 times"), "{table}");
}

#[test]
fn a_few_rounds_keep_their_lines() {
    let mut log = log_with_node();
    flap(&mut log, 7);
    assert_eq!(lines_with(&table(&[&log.path()]), "node elm").len(), 14);
}
