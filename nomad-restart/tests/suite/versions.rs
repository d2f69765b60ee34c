//! A restart is not a deploy. These tests use the stand-in server.

use serde_json::json;

use crate::options::start;
use crate::program::has;
use crate::stand_in::{Cluster, Stop};

/// Returns a job whose only allocation runs version 0, although there is a version 1 with this image.
fn with_new_version(kind: &'static str, image: &'static str) -> Cluster {
    let cluster = Cluster::new(kind, 1);
    cluster.state().images.push(image);
    cluster
}

#[test]
fn replace_sends_no_request_after_an_abandoned_rollout() {
    for kind in ["service", "system"] {
        let cluster = with_new_version(kind, "web:2");
        let text = start(&cluster, "-replace").exits(1);
        has(&text, "from version 0 to version 1");
        has(&text, "nomad job revert web 0");
        has(&text, "restart in place");
        let state = cluster.state();
        assert_eq!((state.calls.len(), state.requested_evaluations, state.variables.len()), (0, 0, 0));
    }
}

#[test]
fn a_restart_in_place_keeps_the_version() {
    has(&start(&with_new_version("service", "web:2"), "-replace=false").exits(0), "done: 1 of 1");
}

#[test]
fn a_version_with_the_same_definition_is_no_obstacle() {
    has(&start(&with_new_version("service", "web:1"), "-replace").exits(0), "done: 1 of 1");
}

#[test]
fn replace_waits_for_a_deployment_and_stops_if_it_fails() {
    let cluster = with_new_version("system", "web:2");
    cluster.state().deployment = Some("running");
    let driver = start(&cluster, "-replace").until("waiting for deployment");
    cluster.state().deployment = Some("failed");
    has(&driver.exits(1), "nomad job revert web 0");
    assert_eq!(cluster.state().requested_evaluations, 0);
}

#[test]
fn replace_waits_for_a_rollout_that_has_no_deployment_yet() {
    let cluster = with_new_version("service", "web:2");
    cluster.state().evaluations = vec![json!({ "ID": "e1", "Status": "pending" })];
    let driver = start(&cluster, "-replace").until("waiting for Nomad to deploy version 1");
    cluster.state().stop(0, Stop::Update);
    has(&driver.exits(0), "1 ended or replaced by others");
}

#[test]
fn no_system_allocation_is_stopped_unless_the_token_can_have_it_replaced() {
    let cluster = Cluster::new("system", 1);
    cluster.state().can_evaluate = false;
    has(&start(&cluster, "-replace").exits(2), "needs the capability submit-job");
    assert!(cluster.state().calls.is_empty());
}
