//! These tests check what proves an allocation healthy, and how the plan describes it, against the stand-in server.

use std::time::Duration;

use crate::options::{run, start};
use crate::program::has;
use crate::stand_in::{Cluster, Service};

#[test]
fn the_plan_allows_for_the_interval_of_a_check() {
    let cluster = Cluster::new("service", 2);
    cluster.state().interval = Duration::from_secs(40);
    has(&run(&cluster, "web").exits(2), "stay healthy for 10s, and its checks take up to 40s more to confirm that");
    has(&start(&cluster, "-healthy-deadline=10s").exits(2), "use a --healthy-deadline longer than 40s");
    assert!(cluster.state().variables.is_empty());
}

#[test]
fn checks_outweigh_the_verdict_of_the_client() {
    let cluster = Cluster::new("service", 1);
    cluster.state().allocs[0].is_called_unhealthy = true;
    has(&start(&cluster, "-replace").exits(0), "done: 1 of 1");
}

#[test]
fn the_verdict_of_the_client_counts_in_place_of_unseen_checks() {
    let cluster = Cluster::new("service", 1);
    cluster.state().service = Service::InConsul;
    cluster.state().allocs[0].is_called_unhealthy = true;
    let rules = "the migrate block, with a min_healthy_time of 0s and a healthy_deadline of 15s";
    let text = start(&cluster, "-replace").exits(1);
    has(&text, &format!("its client judges each replacement by {rules}"));
    has(&text, &format!("its client calls it unhealthy by {rules}"));
}
