//! Restarts on real Nomad and Consul agents.

mod access;
mod budget;
mod changes;
mod lab;
mod probe;

use lab::{Lab, job_file};

const NOMAD: &str = "1.11.3";
/// Long enough that a busy machine loses no node.
const LONG_GRACE: &str = "10m";

/// Scenarios mostly wait, so they share a cluster and run at once.
fn side_by_side(lab: &Lab, scenarios: &[fn(&Lab)]) {
    std::thread::scope(|threads| {
        for scenario in scenarios {
            threads.spawn(|| scenario(lab));
        }
    });
}

/// The job `web` with another ID and count.
fn web(id: &str, count: usize) -> String {
    job_file("web").replace("job \"web\"", &format!("job \"{id}\"")).replace("= 3", &format!("= {count}"))
}

fn system_job() -> String {
    web("system", 1).replacen('{', "{\n  type = \"system\"", 1)
}
