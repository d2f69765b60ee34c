//! A restart keeps within the limits of its server. These tests use the stand-in server.

use std::time::Duration;

use crate::options::start;
use crate::program::{has, lacks};
use crate::stand_in::Cluster;

#[test]
fn a_server_without_variables_is_refused_before_the_plan() {
    let cluster = Cluster::new("service", 2);
    cluster.state().variable_limit = None;
    let text = start(&cluster, "-batch-size=1").exits(2);
    has(&text, "use Nomad 1.4 or newer");
    lacks(&text, "at a time");
}

#[test]
fn the_record_fits_into_the_variable_of_an_old_server() {
    let old_server = |count| {
        let cluster = Cluster::new("system", count);
        cluster.state().variable_limit = Some(16);
        cluster
    };
    let text = start(&old_server(40), "-batch-size=40").exits(0);
    has(&text, "done: 40 of 40");
    lacks(&text, "trying again");
    has(&start(&old_server(400), "-batch-size=1").exits(2), "400 allocations are too many for one record");
}

#[test]
fn a_large_batch_leaves_connections_to_others() {
    let cluster = Cluster::new("system", 60);
    cluster.state().shutdown_delay = Duration::from_secs(4);
    has(&start(&cluster, "-batch-size=60").exits(0), "done: 60 of 60");
    assert!(cluster.is_each_restarted_once());
    assert!(cluster.state().most_open_restarts <= 50);
}
