//! Restarts that are already under way when a run begins, and what others do during a batch.

use serde_json::json;

use super::changes::held;
use super::lab::{Lab, job_file};
use super::probe::keeps;
use super::web;
use crate::program::{Running, has, signal};

pub const SCENARIOS: &[fn(&Lab)] =
    &[again_with_a_group_service, again_with_a_task_service, deployment, stopped_by_hand];

/// A run is cancelled while its last restart waits for the `shutdown_delay`, and the next run begins at once.
fn cancel_and_start_again(lab: &Lab, file: &str) {
    let id = &lab.deploy(file);
    keeps(lab, id, 1, 2, || {
        let _first = lab.restart(id).until("1 of 2 restarted").until(" restarting");
        has(&lab.restart(&format!("-cancel {id}")).exits(0), "still restarting");
        has(&lab.restart(id).exits(0), "done: 2 of 2");
    });
}

fn again_with_a_group_service(lab: &Lab) {
    cancel_and_start_again(lab, &job_file("again"));
}

/// Nothing in Nomad's API shows the request.
fn again_with_a_task_service(lab: &Lab) {
    let file = job_file("again").replace("job \"again\"", "job \"again-unseen\"").replace("    task \"srv\" {\n", "");
    cancel_and_start_again(lab, &file.replace("    service {", "    task \"srv\" {\n    service {"));
}

#[track_caller]
fn reports(driver: Running, cause: &str) {
    let driver = driver.until(cause);
    signal(&driver.child, "-INT");
    driver.until("warning: ").exits(4);
}

fn deployment(lab: &Lab) {
    let file = web("updated", 2);
    lab.deploy(&file);
    let driver = held(lab, "updated");
    lab.submit(&file.replace("sleep 4", "sleep 5"));
    reports(driver, "was stopped by deployment");
}

fn stopped_by_hand(lab: &Lab) {
    lab.deploy(&web("by-hand", 2));
    let driver = held(lab, "by-hand");
    let other = lab.list("job/by-hand/allocations").into_iter().find(|alloc| alloc["Name"] == "by-hand.g[1]").unwrap();
    lab.put(&format!("allocation/{}/stop", other["ID"].as_str().unwrap()), &json!({}));
    reports(driver, "by `nomad alloc stop` during a batch");
}
