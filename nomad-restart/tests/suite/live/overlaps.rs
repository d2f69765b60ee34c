//! Restarts that are already under way when a run begins.

use super::lab::{Lab, job_file};
use super::probe::keeps;
use crate::program::has;

pub const SCENARIOS: &[fn(&Lab)] = &[again_with_a_group_service, again_with_a_task_service];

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
