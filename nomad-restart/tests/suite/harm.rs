//! A run answers for what it has restarted, until it ends. These tests use the stand-in server.

use crate::options::{interrupt, run, start};
use crate::program::{Running, has, lacks};
use crate::stand_in::{Cluster, Stop};

/// Returns a driver that has restarted the first allocation, and waits for the next batch.
fn after_first_batch(cluster: &Cluster, args: &str) -> Running {
    start(cluster, &format!("-batch-wait=1h -min-running=0 {args}")).until("between batches")
}

#[test]
fn a_crash_between_batches_stops_the_run_until_it_is_resumed() {
    let cluster = Cluster::new("service", 2);
    let driver = after_first_batch(&cluster, "-batch-size=1");
    cluster.state().crash(0);
    has(&driver.exits(1), "00000000 task srv crashed after the restart");
    assert_eq!(cluster.state().calls.len(), 1);

    let driver = run(&cluster, "-resume -batch-wait=0 web").until("waiting: web.front[0] is still owed");
    cluster.state().allocs[0].restart_delay = None;
    has(&driver.exits(0), "done: 2 of 2");
}

#[test]
fn a_crash_during_a_pause_stops_the_next_driver() {
    let cluster = Cluster::new("service", 2);
    interrupt(after_first_batch(&cluster, "-batch-size=1"));
    cluster.state().crash(0);
    has(&run(&cluster, "-resume -batch-wait=0 web").exits(1), "00000000 task srv crashed after the restart");
    assert_eq!(cluster.state().calls.len(), 1);
}

#[test]
fn a_pause_does_not_excuse_a_crash_in_the_batch_but_a_failure_does() {
    let cluster = Cluster::new("service", 1);
    interrupt(start(&cluster, "-verbose -min-healthy-time=1h").until("it has to stay up"));
    cluster.state().crash(0);
    has(&run(&cluster, "-resume -healthy-deadline=2h web").exits(1), "task srv crashed after the restart");
    for _ in 0..2 {
        interrupt(run(&cluster, "-resume -verbose web").until("waiting: task srv is pending"));
    }
}

#[test]
fn a_crash_in_the_batch_is_not_waited_out() {
    let cluster = Cluster::new("service", 1);
    let driver = start(&cluster, "-verbose -min-healthy-time=1h").until("it has to stay up");
    cluster.state().crash(0);
    has(&driver.exits(1), "task srv crashed after the restart");
}

#[test]
fn checks_that_fail_during_the_last_batch_fail_the_run() {
    let cluster = Cluster::new("service", 2);
    cluster.hold(1);
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the second request", |state| state.calls.len() == 2);
    cluster.state().allocs[0].is_down = true;
    has(&driver.exits(1), "00000000 fails its checks after the restart");
}

#[test]
fn a_run_answers_for_a_replacement_too() {
    let cluster = Cluster::new("service", 2);
    let driver = after_first_batch(&cluster, "-replace");
    cluster.state().allocs[2].is_down = true;
    has(&driver.exits(1), "fails its checks after the restart");
    assert_eq!(cluster.state().calls.len(), 1);
}

#[test]
fn a_lost_readiness_is_waited_for_until_it_passes_again() {
    let cluster = Cluster::new("service", 2);
    cluster.state().check_mode = "readiness";
    cluster.hold(1);
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the second request", |state| state.calls.len() == 2);
    cluster.state().allocs[0].is_down = true;
    cluster.release(1);
    let driver = driver.until("waiting for the next result of 00000000");
    interrupt(driver);
    let driver = run(&cluster, "-resume web").until("waiting for the next result of 00000000");
    cluster.state().allocs[0].is_unreachable = true;
    cluster.state().allocs[0].is_down = false;
    let requests = cluster.state().requests;
    cluster.until("more readings", |state| state.requests > requests + 20);
    cluster.state().allocs[0].is_unreachable = false;
    lacks(&driver.exits(0), "have no result");
}

#[test]
fn the_user_can_go_on_but_the_run_still_fails() {
    let cluster = Cluster::new("service", 3);
    cluster.hold(1);
    let driver = start(&cluster, "-on-error=ask -min-running=1");
    cluster.until("the second request", |state| state.calls.len() == 2);
    cluster.state().crash(0);
    let driver = driver.until("left as it is");
    cluster.release(1);
    has(&driver.exits(1), "00000000 failed or did not come back");
    assert_eq!(cluster.state().calls.len(), 3);
}

#[test]
fn a_stop_or_a_restart_by_somebody_else_is_no_failure() {
    let cluster = Cluster::new("service", 3);
    cluster.hold(2);
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the last request", |state| state.calls.len() == 3);
    cluster.state().stop(0, Stop::Migration);
    cluster.state().restart(1);
    let driver = driver.until("was restarted by somebody else");
    cluster.release(2);
    has(&driver.exits(0), "done: 3 of 3");
}
