//! The output of `spec --all` brings the jobs of a backup up on an empty cluster.

use std::process::Command;

use serde_json::Value;

use crate::agent::{Agent, stdout_of, text};
use crate::at::{act, nomad_folder, real, submit, wait_for};

/// What must survive of each job that is no child.
fn submitted_jobs(agent: &Agent) -> Vec<Value> {
    let describe = |stub: &Value| {
        let id = text(stub, "ID").replace('/', "%2F");
        let job = agent.get(&format!("job/{id}?namespace={}", text(stub, "Namespace")));
        let pointers = "/Namespace /ID /Type /Stop /NodePool /Meta /Periodic /ParameterizedJob /TaskGroups/0/Count \
                        /TaskGroups/0/Update /TaskGroups/0/Services /TaskGroups/0/Tasks";
        pointers.split(' ').map(|pointer| job.pointer(pointer).unwrap().clone()).collect()
    };
    agent.jobs().iter().filter(|job| job["ParentID"] == "").map(describe).collect()
}

fn brings_the_jobs_up(version: &str) {
    let folder = tempfile::tempdir().unwrap();
    let lost = Agent::start(version);
    act(&lost, "namespace apply shop");
    lost.write("pool.hcl", "node_pool \"edge\" {}");
    act(&lost, "node pool apply pool.hcl");
    lost.write(
        "odd.hcl",
        include_str!("jobs/huge.hcl").replace("\"web-huge\" {", "\"it's/odd\" {\nnode_pool = \"edge\""),
    );
    act(&lost, "job run -detach odd.hcl");
    for name in &["crash", "nightly", "export", "cart"] {
        submit(&lost, name, "");
    }
    submit(&lost, "web", "-var release=7");
    act(&lost, "job dispatch -detach export");
    act(&lost, "job stop -detach crash");
    stdout_of(lost.nomad(lost.root_secret(), "operator snapshot save").arg(folder.path().join("backup.snap")));
    let jobs = submitted_jobs(&lost);
    assert_eq!(jobs.len(), 6);
    drop(lost);

    let mut spec = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let script = stdout_of(spec.args(["spec", "--all", "-o", "jobs", "backup.snap"]).current_dir(&folder));
    let empty = Agent::start(version);
    let mut shell = real(&empty);
    shell.env("PATH", nomad_folder(version)).current_dir(&folder);
    stdout_of(shell.args(["/bin/sh", "-ec", &String::from_utf8(script).unwrap()]));
    wait_for(&empty, "allocations?namespace=*", 3, "/ClientStatus", "running");
    assert_eq!(submitted_jobs(&empty), jobs);
    assert_eq!(empty.jobs().len(), jobs.len());
    assert_eq!(empty.get("job/crash/allocations"), Value::Array(Vec::new()));
}

#[test]
#[ignore = "needs Nomad 1.7.7"]
fn nomad_1_7_7() {
    brings_the_jobs_up("1.7.7");
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn nomad_1_11_3() {
    brings_the_jobs_up("1.11.3");
}
