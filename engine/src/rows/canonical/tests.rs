//! Tests the defaults of jobs and nodes.

use super::*;
use crate::evidence::msgpack::Reader;

/// The defaults of the newest versions.
pub(crate) const ALL: JobDefaults = JobDefaults { identity: true, system_count: false };

fn bare_job(kind: &str) -> Row {
    let service = filled("Service", json!({"Name": "${BASE}-x", "Checks": [zeros("ServiceCheck")]}));
    let task = filled("Task", json!({"Name": "web", "Services": [service]}));
    let group = filled("TaskGroup", json!({"Name": "g", "Tasks": [task]}));
    filled("Job", json!({"ID": "j", "Name": "job", "Type": kind, "TaskGroups": [group]}))
}

#[test]
fn a_bare_service_job_gets_nomads_defaults() {
    let mut row = bare_job("service");
    job(&mut row, ALL);
    assert_eq!(row["Namespace"], json!("default"));
    assert_eq!(row["Datacenters"], json!(["*"]));
    let group = &row.list("TaskGroups")[0];
    assert_eq!(group["RestartPolicy"]["Attempts"], json!(2));
    assert_eq!(group["ReschedulePolicy"]["DelayFunction"], json!("exponential"));
    assert_eq!(group["Migrate"]["MaxParallel"], json!(1));
    assert_eq!(group["EphemeralDisk"]["SizeMB"], json!(300));
    assert_eq!(group["Update"], Row::Null);
    let task = &group.list("Tasks")[0];
    assert_eq!(task["RestartPolicy"], group["RestartPolicy"]);
    assert_eq!(task["Resources"]["MemoryMB"], json!(300));
    assert_eq!(task["KillTimeout"], json!(5_000_000_000_i64));
    assert_eq!(task["Identity"].list("Audience")[0], json!("nomadproject.io"));
    assert_eq!(task["LogConfig"], Row::Null);
    let service = &task.list("Services")[0];
    assert_eq!(service["Name"], json!("job-g-web-x"));
    assert_eq!(service["Provider"], json!("consul"));
    assert_eq!(service.list("Checks")[0]["Name"], json!("service: \"job-g-web-x\" check"));
}

#[test]
fn policies_follow_the_type_of_the_job() {
    for (kind, restart, reschedule, migrate) in
        [("batch", true, true, false), ("system", true, false, false), ("sysbatch", false, false, false)]
    {
        let mut row = bare_job(kind);
        job(&mut row, ALL);
        let group = &row.list("TaskGroups")[0];
        assert_eq!(group["RestartPolicy"].is_object(), restart, "{kind}");
        assert_eq!(group["ReschedulePolicy"].is_object(), reschedule, "{kind}");
        assert_eq!(group["Migrate"].is_object(), migrate, "{kind}");
    }
}

#[test]
fn canonicalizing_twice_changes_nothing_more() {
    let mut row = bare_job("batch");
    job(&mut row, ALL);
    let once = row.clone();
    job(&mut row, ALL);
    assert_eq!(row, once);
}

#[test]
fn a_node_without_a_topology_gets_one_and_keeps_its_cpu_shares() {
    // {"NodeResources":{"Cpu":{"CpuShares":10,"TotalCpuCores":3}}}
    let bytes = b"\x81\xadNodeResources\x81\xa3Cpu\x82\xa9CpuShares\x0a\xadTotalCpuCores\x03";
    let mut row = crate::rows::shape::object("Node", &mut Reader::new(bytes)).unwrap();
    node(&mut row);
    let resources = &row["NodeResources"];
    let topology = &resources["Processors"]["Topology"];
    assert_eq!(topology.list("Cores").len(), 3);
    assert_eq!(topology.list("Cores")[2]["GuessSpeed"], json!(3));
    assert_eq!(topology["OverrideWitholdCompute"], json!(u64::MAX));
    assert_eq!(resources["Cpu"]["CpuShares"], json!(10));
    assert_eq!(resources["Cpu"]["ReservableCpuCores"], json!([0, 1, 2]));
}
