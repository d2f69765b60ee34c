//! An allocation that has outlived a disconnect counts, although it still names the replacement that Nomad has stopped.

use super::{all_problems, answer, assert_prints, open_of, problem, says};

const LOG: &str = "reports/outlives-its-replacement/raft.tar.xz";
const BACKUP: &str = "reports/outlives-its-replacement/backup.snap";
const COLLECTED: &str = "reports/outlives-its-replacement/collected.tar.xz";

#[test]
fn its_failure_is_an_error() {
    for evidence in [LOG, BACKUP, COLLECTED] {
        let pay = &open_of("pay", all_problems(evidence))[0];
        says(pay, "task t ended with exit code 1");
        assert_eq!(pay["severity"], "error", "{evidence}");
    }
}

#[test]
fn its_failure_does_not_wait_for_the_reschedule_delay() {
    let text = assert_prints("doctor pay", BACKUP, &["exit code 1"]);
    assert!(!text.contains("reschedule.delay"), "{text}");
}

#[test]
fn its_failure_passes_to_the_next_allocation() {
    says(&problem(LOG, "crash_loop cart"), "2 failures in a row");
}

#[test]
fn its_second_disconnect_is_a_loss() {
    says(&open_of("kiosk", all_problems(COLLECTED))[0], "lost contact with 1 allocation on birch");
}

#[test]
fn its_outage_does_not_begin_with_the_stop_of_the_replacement() {
    for job in ["pay", "loop"] {
        let outage = &open_of(job, all_problems(BACKUP))[0];
        assert!(outage["since"]["time"].as_str().unwrap() >= "2027-01-02T23:00:12", "{outage}");
    }
}

#[test]
fn a_restart_that_skips_it_is_complete_and_names_it() {
    let restarts = answer(&["restarts", "web"], LOG);
    assert!(restarts.stdout.contains("complete"), "{}", restarts.stdout);
    assert_eq!(restarts.stderr.matches("has outlived a disconnect, and was not restarted").count(), 2);
    assert_prints("restarts --plan --job web --json", BACKUP, &["the command treats it as replaced by 7a69aa93"]);
}
