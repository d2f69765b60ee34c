//! An allocation that has outlived a disconnect counts, although it still names the replacement that Nomad has stopped.

use super::{all_problems, open_of, printed, problem, sentences};
use crate::support::transcript::snapshot;

const LOG: &str = "reports/outlives-its-replacement/raft.tar.xz";
const BACKUP: &str = "reports/outlives-its-replacement/backup.snap";
const COLLECTED: &str = "reports/outlives-its-replacement/collected.tar.xz";

#[test]
fn its_failure_is_an_error() {
    let mut text = String::new();
    for evidence in [LOG, BACKUP, COLLECTED] {
        let pay = &open_of("pay", all_problems(evidence))[0];
        assert_eq!(pay["severity"], "error", "{evidence}");
        text += &sentences(pay);
    }
    snapshot!(text);
}

#[test]
fn its_failure_does_not_wait_for_the_reschedule_delay() {
    snapshot!(printed("doctor pay", BACKUP));
}

#[test]
fn its_failure_passes_to_the_next_allocation() {
    snapshot!(sentences(&problem(LOG, "crash_loop cart")));
}

#[test]
fn its_second_disconnect_is_a_loss() {
    snapshot!(sentences(&open_of("kiosk", all_problems(COLLECTED))[0]));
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
    snapshot!(printed("restarts web", LOG) + &printed("restarts --plan --job web --json", BACKUP));
}
