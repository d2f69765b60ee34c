//! These tests check what the program says about the slots that it owes, against the stand-in server. The simulation in
//! `src/simulation.rs` checks its decisions.

use serde_json::json;

use crate::options::{for_each_released_record, interrupt, run, start};
use crate::program::{has, lacks};
use crate::stand_in::{Cluster, Stop};

fn system_job() -> Cluster {
    let cluster = Cluster::new("system", 2);
    cluster.state().allocs[1].node = "n2";
    cluster
}

/// Returns a system job whose allocation on `n1` has failed in a restart, and has then been collected.
fn with_collected_failure() -> Cluster {
    let cluster = system_job();
    cluster.state().fails_at_restart = Some(0);
    has(&start(&cluster, "-batch-size=1").exits(1), "nomad-restart --cancel web");
    cluster.state().fails_at_restart = None;
    cluster.state().allocs.remove(0);
    cluster
}

#[test]
fn the_next_run_owes_a_slot_until_it_is_given_up() {
    let cluster = with_collected_failure();
    cluster.state().can_read_nodes = false;
    let text = start(&cluster, "-healthy-deadline=1s").exits(1);
    has(&text, "front on node n1 is still owed");
    has(&text, "cannot tell if node n1 is down, drained or removed");
    has(&text, "keeping 1 of 2");
    assert_eq!(cluster.state().calls.len(), 1);
    has(&run(&cluster, "-cancel web").exits(0), "will not wait for front on node n1");
    has(&start(&cluster, "-batch-size=1").exits(0), "done: 1 of 1");
}

#[test]
fn only_the_state_of_its_node_settles_the_slot_of_a_system_job() {
    let cluster = with_collected_failure();
    let old_drain = json!({ "Status": "complete", "UpdatedAt": "2020-01-01T00:00:00Z" });
    cluster.state().first_node =
        Some(json!({ "ID": "n1", "SchedulingEligibility": "ineligible", "LastDrain": old_drain }));
    has(&run(&cluster, "-resume -healthy-deadline=1s web").exits(1), "node n1 is ineligible");
    cluster.state().first_node = None;
    has(&run(&cluster, "-resume -healthy-deadline=5m web").exits(0), "node n1 was removed");
}

#[test]
fn a_system_allocation_on_an_ineligible_node_is_not_stopped() {
    let cluster = Cluster::new("system", 1);
    cluster.state().first_node = Some(json!({ "ID": "n1", "SchedulingEligibility": "ineligible" }));
    has(
        &start(&cluster, "-replace -healthy-deadline=1s").exits(1),
        "node n1 is ineligible, so Nomad would not replace 00000000",
    );
    assert!(cluster.state().calls.is_empty());
}

#[test]
fn a_preempted_service_is_not_done() {
    let cluster = Cluster::new("service", 2);
    cluster.state().count = Some(2);
    cluster.hold(0);
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the first restart", |state| state.calls.len() == 1);
    cluster.state().preempt_all();
    interrupt(driver.until("00000001 was preempted during a batch"));
    has(&run(&cluster, "-resume -healthy-deadline=1s web").exits(1), "00000000 was preempted and has no replacement");
    has(&start(&cluster, "-batch-size=1").exits(1), "0 of 2 run");
}

#[test]
fn a_shortfall_that_the_restart_does_not_owe_gets_a_warning() {
    let cluster = Cluster::new("service", 1);
    cluster.state().count = Some(2);
    has(&start(&cluster, "-min-running=0").exits(0), "warning: front: 1 of 2 are healthy (1 not placed)");
}

#[test]
fn a_released_record_owes_its_collected_allocation() {
    for_each_released_record(|cluster| {
        cluster.state().count = Some(3);
        cluster.state().stop(1, Stop::Update);
        let replacement = cluster.state().allocs.pop().unwrap();
        cluster.state().allocs.remove(1);
        has(&run(&cluster, "-resume -healthy-deadline=0 web").exits(1), "no longer exists and has no replacement");
        cluster.state().allocs.push(replacement);
        has(&run(&cluster, "-resume -healthy-deadline=5m -min-healthy-time=0 web").exits(0), "done: 3 of 3");
    });
}

#[test]
fn a_repeated_command_does_not_excuse_the_readiness_check_that_the_restart_broke() {
    let cluster = Cluster::new("service", 1);
    cluster.state().check_mode = "readiness";
    cluster.hold(0);
    for _ in 0..3 {
        start(&cluster, "-healthy-deadline=4s").exits(1);
    }
    cluster.release(0);
    start(&cluster, "-batch-size=1").exits(0);
}

#[test]
fn an_owed_slot_that_nomad_will_not_fill_is_not_waited_for() {
    let cluster = system_job();
    cluster.state().fails_at_restart = Some(0);
    start(&cluster, "-batch-size=1").exits(1);
    let text = start(&cluster, "-min-running=0").exits(1);
    has(&text, "stopped: 1 of 1 restarted");
    lacks(&text, "gave up");
}

#[test]
fn the_floor_of_a_system_job_outlasts_a_collected_failure_outside_the_batch() {
    let cluster = system_job();
    interrupt(start(&cluster, "-batch-wait=1h").until("between batches"));
    cluster.state().allocs.remove(0);
    let text = run(&cluster, "-resume -batch-wait=0 -healthy-deadline=1s web").exits(1);
    has(&text, "for node n1. To give that up: nomad-restart --cancel web");
    assert_eq!(cluster.state().calls.len(), 1);
}

#[test]
fn a_slot_without_a_position_still_counts_as_wanted() {
    let cluster = with_collected_failure();
    let mut items = cluster.record();
    items.remove("slots").unwrap();
    items.remove("nodes").unwrap();
    cluster.state().put("nomad-restart/web", items);
    has(&start(&cluster, "-healthy-deadline=1s").exits(1), "keeping 1 of 2");
}

#[test]
fn the_replacement_in_a_resumed_batch_is_no_overlap() {
    let cluster = Cluster::new("service", 1);
    interrupt(start(&cluster, "-replace -verbose -min-healthy-time=1h").until("it has to stay up"));
    let driver = run(&cluster, "-resume -verbose web").until("waiting: it has to stay up");
    cluster.state().allocs[1].has_failed = true;
    lacks(&driver.exits(1), "during a batch");
}

#[test]
fn a_skipped_slot_counts_once_after_a_resume() {
    let cluster = Cluster::new("batch", 2);
    cluster.state().fails_at_restart = Some(0);
    start(&cluster, "-on-error=ask -healthy-deadline=1s").exits(1);
    has(&run(&cluster, "-resume -yes web").exits(1), "keeping 1 of 2");
}
