//! Drains that are under way before a batch, against the stand-in server.

use crate::options::{interrupt, run, start};
use crate::program::{has, lacks};
use crate::stand_in::{Cluster, Drain, Stop};

/// A job whose last `on_second_node` allocations run on the node that can be drained.
fn cluster(kind: &'static str, count: usize, on_second_node: usize) -> Cluster {
    let cluster = Cluster::new(kind, count);
    for alloc in cluster.state().allocs.iter_mut().rev().take(on_second_node) {
        alloc.node = "n2";
    }
    cluster
}

#[test]
fn no_batch_begins_until_the_drain_has_moved_everything() {
    std::thread::scope(|threads| {
        for (args, can_read_nodes) in
            [("-replace=false", true), ("-replace=false", false), ("-replace", true), ("-replace", false)]
        {
            threads.spawn(move || {
                let cluster = cluster("service", 4, 3);
                cluster.state().can_read_nodes = can_read_nodes;
                cluster.state().drain = Some(Drain::Moving);
                cluster.state().stop(1, Stop::Migration);
                let driver = start(&cluster, &format!("-batch-size=1 {args}"));
                cluster.until("the first restart", |state| !state.calls.is_empty());
                assert!(cluster.state().drain.is_none());
                let text = driver.exits(0);
                has(&text, "done: 2 of 4 restarted; 2 ended or replaced by others");
                lacks(&text, "during a batch");
                assert_eq!(text.contains("waiting for the drain of node n2"), can_read_nodes, "{text}");
                assert_eq!(text.contains("the token cannot read nodes"), !can_read_nodes, "{text}");
                assert_eq!(cluster.state().lowest, 3);
            });
        }
    });
}

#[test]
fn a_drain_that_waits_for_our_replacement_goes_first_even_if_the_token_cannot_see_it() {
    let cluster = cluster("service", 3, 1);
    cluster.state().can_read_nodes = false;
    cluster.state().drain_after_stop = Some(Drain::Moving);
    has(&start(&cluster, "-batch-size=1 -replace").exits(0), "done: 2 of 3 restarted");
    assert_eq!(cluster.state().lowest, 2);
}

#[test]
fn a_drain_between_batches_holds_up_the_run_and_its_resumption_until_it_is_cancelled() {
    let cluster = cluster("service", 2, 1);
    cluster.hold(0);
    let driver = start(&cluster, "-batch-size=1");
    cluster.until("the first restart", |state| state.calls.len() == 1);
    cluster.state().drain = Some(Drain::Stuck);
    cluster.release(0);
    let wait = "waiting for the drain of node n2, which has 1 allocation of front";
    interrupt(driver.until(wait));
    let driver = run(&cluster, "-yes -resume -healthy-deadline=1s web");
    has(&driver.exits(1), &format!("s of {wait}; let the drain finish, or cancel it"));
    let driver = run(&cluster, "-yes -resume -healthy-deadline=1m web").until(wait);
    assert_eq!(cluster.state().calls.len(), 1);
    cluster.state().drain = None;
    has(&driver.exits(0), "done: 2 of 2 restarted");
}

#[test]
fn the_plan_names_the_drain() {
    let cluster = cluster("service", 2, 2);
    cluster.state().drain = Some(Drain::Stuck);
    let plan = "the restart has to wait for the drain of node n2, which has 2 allocations of front";
    start(&cluster, "-batch-size=1").until(plan);
}

#[test]
fn a_migration_is_waited_for_even_if_the_budget_has_room() {
    let cluster = cluster("service", 3, 0);
    cluster.state().stop(2, Stop::Migration);
    cluster.state().allocs[3].is_down = true;
    let text = start(&cluster, "-min-running=1 -healthy-deadline=3s").exits(1);
    has(&text, "s of waiting for the migration of 00000002, whose replacement 00000002 is not healthy yet");
    assert!(cluster.state().calls.is_empty());
}

#[test]
fn a_drain_that_does_not_touch_the_group_is_not_waited_for() {
    for (kind, on_second_node, drain) in [("service", 0, Drain::Stuck), ("system", 1, Drain::IgnoringSystemJobs)] {
        let cluster = cluster(kind, 1, on_second_node);
        cluster.state().drain = Some(drain);
        lacks(&start(&cluster, "-batch-size=1").exits(0), "drain");
    }
    let cluster = cluster("system", 1, 1);
    cluster.state().drain = Some(Drain::Stuck);
    start(&cluster, "-batch-size=1").until("waiting for the drain of node n2");
}

#[test]
fn a_migration_without_a_replacement_only_counts_against_the_budget() {
    let cluster = cluster("service", 3, 1);
    cluster.state().count = Some(3);
    cluster.state().stop(2, Stop::Migration);
    cluster.state().allocs.pop();
    has(&start(&cluster, "-min-running=1").exits(0), "done: 2 of 2 restarted");
}
