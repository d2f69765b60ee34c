//! The cause can lie in something that a job requires: a node, a driver, a port, a volume or a service.

use serde_json::Value;

use crate::doctor::{DEPENDENCIES, DRAIN, LONG_NIGHT, POST_MORTEM, all_problems, open_of, problem, sentences};
use crate::support::transcript::snapshot;

fn cause(problem: &Value) -> &Value {
    &problem["cause"]
}

#[test]
#[ignore = "runs in CI"]
fn a_drain_takes_down_a_service_and_so_the_job_that_reads_it() {
    let cart = problem(POST_MORTEM, "crash_loop cart");
    assert_eq!((&cause(&cart)["index"], &cause(&cart)["through"]), (&171.into(), &"shop/orders-db".into()));
    assert_eq!(cart["incident"], problem(POST_MORTEM, "drain_unfinished worker-b")["incident"]);
    let waiting = open_of("cart", all_problems(DRAIN));
    snapshot!(sentences(&waiting[0]));
}

#[test]
#[ignore = "runs in CI"]
fn a_chain_passes_through_several_jobs() {
    let web = problem(DEPENDENCIES, "crash_loop web");
    assert_eq!([&cause(&web)["by"], &cause(&web)["through"]], ["tobias", "api"]);
    snapshot!(sentences(&web));
}

#[test]
fn the_change_of_the_last_node_that_fitted_comes_before_the_deploy() {
    let all = all_problems(POST_MORTEM);
    let checkout = all.iter().find(|problem| problem["since"]["index"] == 554).unwrap();
    snapshot!(sentences(checkout));
    let gateway = problem("reports/node-changed-pool/raft.tar.gz", "unplaceable gateway");
    assert_eq!(cause(&gateway)["index"], 49);
}

#[test]
fn a_task_reads_a_meta_value_of_its_node() {
    snapshot!(sentences(&problem(DEPENDENCIES, "crash_loop zoned")));
}

#[test]
fn a_signal_explains_the_exit_after_it() {
    snapshot!(sentences(&problem(POST_MORTEM, "task_failed billing-old")));
}

#[test]
fn a_port_collision_names_the_port_although_the_job_asks_for_none() {
    snapshot!(sentences(&problem(DEPENDENCIES, "unplaceable plain")));
}

#[test]
fn a_volume_that_is_taken_names_its_holder() {
    let log = "reports/csi-stuck-claim/raft.tar.gz";
    let claim = problem(log, "claim_stuck orders-data");
    let job = problem(log, "unplaceable orders");
    snapshot!(sentences(&problem(DEPENDENCIES, "unplaceable pg-copy")) + &sentences(&claim));
    assert_eq!((&claim["since"]["index"], &cause(&claim)["by"]), (&58.into(), &"tobias".into()));
    assert_eq!(job["incident"], claim["incident"]);
}

/// The job worked until its variable was deleted, which a backup does not show.
#[test]
fn a_version_is_not_blamed_once_its_working_allocation_is_collected() {
    let mailer = problem("servers/production/good-run-collected.snap", "template_waiting mailer");
    assert_eq!(cause(&mailer), &Value::Null);
}

#[test]
#[ignore = "slow"]
fn a_lost_driver_comes_before_the_submission_of_the_job_that_needs_it() {
    let node = problem(LONG_NIGHT, "driver_unhealthy dogwood");
    let job = problem(LONG_NIGHT, "unplaceable edge-probe");
    assert_eq!((&job["cause"]["index"], &job["incident"]), (&3432.into(), &node["incident"]));
}
