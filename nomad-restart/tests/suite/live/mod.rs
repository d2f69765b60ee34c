//! These tests restart jobs on real Nomad and Consul agents. They run only with `--ignored`.
//!
//! `lab` starts the agents on loopback, and `probe` counts the instances of a job that accept connections. This file
//! runs the scenarios of `budget`, `changes`, `detached` and `overlaps` concurrently on one cluster. `access` tests a
//! cluster with mTLS and ACLs, `drains` one whose node is drained, and `unreplaced` one with a failed system job.
//! `collected` runs the garbage collector during and between restarts.

mod access;
mod budget;
mod changes;
mod collected;
mod detached;
mod drains;
mod lab;
mod overlaps;
mod probe;
mod smoke;
mod unreplaced;

use lab::{Lab, job_file};

const NOMAD: &str = "1.11.3";
/// Long enough that a busy machine loses no node.
const LONG_GRACE: &str = "10m";

/// Scenarios mostly wait, so they share a cluster and run at once.
#[test]
#[ignore = "needs Nomad, Consul and python3"]
fn scenarios_on_one_cluster() {
    let mut lab = Lab::new(NOMAD);
    lab.start_consul();
    lab.start_server(LONG_GRACE);
    lab.start_client(1);
    std::thread::scope(|threads| {
        for scenario in [overlaps::SCENARIOS, budget::SCENARIOS, changes::SCENARIOS, detached::SCENARIOS].concat() {
            let lab = &lab;
            threads.spawn(move || scenario(lab));
        }
    });
}

/// The job `web` with another ID and count.
fn web(id: &str, count: usize) -> String {
    job_file("web").replace("job \"web\"", &format!("job \"{id}\"")).replace("= 3", &format!("= {count}"))
}

fn restart_counts(lab: &Lab, job: &str) -> Vec<u64> {
    let allocs = lab.list(&format!("job/{job}/allocations"));
    allocs.iter().map(|alloc| alloc["TaskStates"]["srv"]["Restarts"].as_u64().unwrap()).collect()
}

fn system_job() -> String {
    web("system", 1).replacen('{', "{\n  type = \"system\"", 1)
}
