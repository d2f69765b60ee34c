//! Each run seeds its hash tables anew, and no answer may depend on their order.

use crate::support::commands::{fixture, run};

#[track_caller]
fn assert_same_in(runs: usize, arguments: &[&str], phrase: &str) {
    let first = run(arguments).stdout;
    assert!(first.matches(phrase).count() > 1, "{first}");
    for _ in 1..runs {
        assert_eq!(run(arguments).stdout, first);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_purge_lists_its_allocations_in_the_same_order_in_every_run() {
    let log = fixture("nomad_restart/overlaps.tar.xz");
    assert_same_in(2, &["history", "--all", &log], "deleted by the purge");
}

#[test]
#[ignore = "runs in CI"]
fn evaluations_of_a_purged_job_are_reported_in_the_same_order_in_every_run() {
    let log = fixture("replay/tables/simulated-1.5.6/raft.tar.xz");
    assert_same_in(8, &["audit", "--all", "--json", &log], "its job has been gone");
}
