//! Restarts that are already under way, and what others do during a batch, against the stand-in server.

use std::time::Duration;

use jiff::Timestamp;

use crate::options::{run, start};
use crate::program::{has, lacks};
use crate::stand_in::{Cluster, Service, State, Stop};

fn with_delay(service: Service) -> Cluster {
    let cluster = Cluster::new("service", 2);
    cluster.state().shutdown_delay = Duration::from_secs(6);
    cluster.state().service = service;
    cluster
}

/// The lines before `done`, back to the last allocation's.
fn last_warnings(text: &str) -> String {
    let lines = text.lines().rev().skip_while(|line| !line.contains("done: ")).skip(1);
    lines.take_while(|line| line.contains("warning: ")).collect::<Vec<_>>().join("\n")
}

/// The next run begins with the allocation that the cancelled one had finished.
fn cancel_and_start_again(service: Service) -> String {
    let cluster = with_delay(service);
    // Neither run can end before it is cancelled.
    cluster.state().allocs[1].is_broken = true;
    let first = start(&cluster, "-batch-size=1");
    cluster.until("the second restart", |state| state.calls.len() == 2);
    run(&cluster, "-cancel web").exits(0);
    let second = start(&cluster, "-batch-size=1");
    cluster.until("the third restart", |state| state.calls.len() == 3);
    assert_eq!(cluster.state().lowest, 1);
    first.exits(3);
    run(&cluster, "-cancel web").exits(0);
    second.exits(3)
}

#[test]
fn a_cancelled_restart_shows_in_the_catalog() {
    has(&cancel_and_start_again(Service::OfGroup), "keeping 1 of 2 healthy");
}

#[test]
fn a_cancelled_restart_that_leaves_no_trace_is_waited_for() {
    has(&cancel_and_start_again(Service::OfTask), "front: its shutdown_delay of 6s could hide an earlier restart");
}

#[test]
fn a_restart_by_hand_just_before_is_not_up() {
    for cluster in [with_delay(Service::OfGroup), with_delay(Service::OfTask), Cluster::new("service", 2)] {
        cluster.state().restart(1);
        let _driver = start(&cluster, "-batch-size=1");
        cluster.until("the first restart", |state| state.calls.len() == 1);
        assert_eq!(cluster.state().lowest, 1);
    }
}

#[test]
fn a_restart_by_hand_holds_up_the_next_batch() {
    let cluster = Cluster::new("service", 3);
    cluster.state().allocs[0].is_broken = true;
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the first restart", |state| state.calls.len() == 1);
    cluster.state().shutdown_delay = Duration::from_secs(3600);
    cluster.state().restart(2);
    cluster.state().allocs[0].is_broken = false;
    let _driver = driver.until("00000002: its services are deregistered, so a restart may be under way");
    assert_eq!(cluster.state().calls.len(), 1);
    cluster.state().allocs[2].starts[1] = Timestamp::now();
    cluster.until("the second restart", |state| state.calls.len() == 2);
}

#[test]
fn a_lost_registration_does_not_block_the_restart_that_repairs_it() {
    let cluster = Cluster::new("service", 2);
    cluster.state().shutdown_delay = Duration::from_secs(1);
    cluster.state().allocs[1].is_unregistered = true;
    let text = start(&cluster, "-batch-size=1").exits(0);
    has(&text, "(1 now)");
    assert!(cluster.state().calls[0].starts_with("00000001"), "{text}");
}

#[test]
fn the_plan_warns_that_a_restart_in_place_skips_the_delay_of_a_task() {
    let cluster = Cluster::new("service", 2);
    cluster.state().task_shutdown_delay = Duration::from_secs(1);
    let text = start(&cluster, "-batch-size=1").exits(0);
    has(&text, "front: a restart in place skips the shutdown_delay of task srv");
    has(&text, "--replace avoids that");
    lacks(&start(&cluster, "-batch-size=1 --replace").exits(0), "shutdown_delay");
}

/// `act` happens to allocation 0, which is done, while allocation 1 restarts.
fn during_a_batch(count: usize, act: impl FnOnce(&mut State)) -> (Cluster, String) {
    let cluster = Cluster::new("service", count);
    cluster.state().allocs[1].is_broken = true;
    let driver = start(&cluster, "-batch-size=1").until("00000001 restarting");
    act(&mut cluster.state());
    let driver = driver.until("during a batch");
    cluster.state().allocs[1].is_broken = false;
    cluster.state().deployment = None;
    let text = driver.exits(0);
    (cluster, last_warnings(&text))
}

#[test]
fn a_deployment_during_a_batch_is_reported() {
    let (cluster, warnings) = during_a_batch(2, |state| {
        state.deployment = Some("running");
        state.stop(0, Stop::Update);
        state.allocs[2].is_down = true;
    });
    let text = "00000000 was stopped by deployment 3be8f164 during a batch; front had 0 of 2 up, below --min-running 1";
    has(&warnings, text);
    has(&run(&cluster, "-attach web").exits(0), text);
}

#[test]
fn a_drain_during_a_batch_is_reported() {
    let (_, warnings) = during_a_batch(3, |state| state.stop(0, Stop::Migration));
    has(&warnings, "00000000 was stopped by a drain or by `nomad alloc stop` during a batch; front had");
}

#[test]
fn a_restart_by_hand_during_a_batch_is_reported() {
    has(&during_a_batch(2, |state| state.restart(0)).1, "00000000 crashed or was restarted by somebody else");
}

#[test]
fn an_undisturbed_run_ends_without_a_warning() {
    lacks(&start(&Cluster::new("service", 3), "-replace -batch-size=2").exits(0), "warning");
}

#[test]
fn the_last_lines_repeat_that_a_whole_group_may_have_been_down() {
    for (service, args, why) in [
        (Service::OfGroup, "-batch-size=2", "the plan kept none up"),
        (Service::InConsul, "-batch-size=1", "its checks in Consul were not seen"),
        (Service::None, "-batch-size=1", "no check showed that they serve"),
    ] {
        let cluster = Cluster::new("service", 2);
        cluster.state().service = service;
        let warnings = last_warnings(&start(&cluster, args).exits(0));
        has(&warnings, &format!("warning: front: all of its allocations may have been down at once: {why}"));
    }
}

#[test]
fn a_run_that_stops_early_repeats_its_warnings_too() {
    let cluster = Cluster::new("service", 1);
    cluster.state().allocs[0].is_broken = true;
    has(&start(&cluster, "-healthy-deadline=1s").exits(1), "may have been down at once");
    let driver = start(&cluster, "-healthy-deadline=1h").until(" restarting");
    run(&cluster, "-pause web").exits(0);
    has(&driver.exits(4), "may have been down at once");
}
