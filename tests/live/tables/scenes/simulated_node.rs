//! CSI claims, drains and UUIDs in capitals, on a simulated node that reports a CSI plugin.

use serde_json::{Value, json};

use super::{await_rows, submit};
use crate::agent::text;
use crate::fleet::clients::Connection;
use crate::tables::jobs::{SECOND, sleeping_job};
use crate::tables::operator::{Manner, Operator};

const NODE: &str = "abcdef00-0000-4000-8000-000000000001";
const SECRET: &str = "abcdef00-0000-4000-8000-000000000002";
const PLUGIN_ALLOCATION: &str = "abcdef00-0000-4000-8000-000000000003";
const DATACENTER: &str = "simulated";

pub fn play(operator: &mut Operator<'_>) {
    let mut connection = join(operator);
    csi_claims(operator, &mut connection);
    operator.manner = Manner::Capitals;
    deployment(operator);
    operator.manner = Manner::Plain;
    drain_with_empty_meta(operator);
    operator.manner = Manner::Capitals;
    operator.send("evaluate a node", "PUT", &format!("node/{NODE}/evaluate"), Value::Null);
    operator.send("eligibility", "PUT", &format!("node/{NODE}/eligibility"), json!({"Eligibility": "ineligible"}));
    operator.save_backup();
    drain_with_empty_meta(operator);
    operator.send("purge a node", "PUT", &format!("node/{NODE}/purge"), Value::Null);
    operator.manner = Manner::Plain;
}

fn join(operator: &mut Operator<'_>) -> Connection {
    let plugin = json!({
        "PluginID": "disks", "AllocID": PLUGIN_ALLOCATION, "Healthy": true, "Provider": "test",
        "NodeInfo": {"ID": "external", "MaxVolumes": 9},
    });
    let node = json!({
        "ID": NODE, "SecretID": SECRET, "Name": "simulated", "Datacenter": DATACENTER, "NodePool": "default",
        "HTTPAddr": format!("127.0.0.1:{}", operator.agent.ports.unused), "Status": "initializing",
        "Attributes": {"kernel.name": "linux", "driver.raw_exec": "1", "nomad.version": operator.agent.version},
        "CSINodePlugins": {"disks": plugin}, "ReservedResources": {},
        "NodeResources": {
            "Cpu": {"CpuShares": 8000, "TotalCpuCores": 2}, "Memory": {"MemoryMB": 8000}, "Disk": {"DiskMB": 8000},
            "Networks": [{"Mode": "host", "Device": "lo", "IP": "127.0.0.1", "CIDR": "127.0.0.1/32", "MBits": 1000}],
        },
    });
    let mut connection = Connection::open(operator.agent.ports.rpc, SECRET);
    operator.call(&mut connection, "Node.Register", json!({"Node": node}));
    operator.call(&mut connection, "Node.UpdateStatus", json!({"NodeID": NODE, "Status": "ready"}));
    connection
}

/// Three allocations compete for a volume that allows one writer.
fn csi_claims(operator: &mut Operator<'_>, connection: &mut Connection) {
    operator.register_csi_volume("disk");
    let mut job = sleeping_job("db", DATACENTER);
    job["TaskGroups"][0]["Volumes"]["disk"] = json!({
        "Name": "disk", "Type": "csi", "Source": "disk", "AttachmentMode": "file-system",
        "AccessMode": "single-node-writer",
    });
    job["TaskGroups"] = json!(["a", "b", "c"].map(|name| {
        let mut group = job["TaskGroups"][0].clone();
        group["Name"] = json!(name);
        group
    }));
    submit(operator, &job);
    let allocs = await_rows(operator, "job/db/allocations", 3, |_| true);
    for alloc in allocs.iter().chain(&allocs) {
        let is_writer = !operator.one_in(4);
        let claim = json!({
            "VolumeID": "disk", "Namespace": "default", "AllocationID": alloc["ID"], "NodeID": NODE,
            "Claim": u8::from(is_writer), "AttachmentMode": "file-system", "AccessMode": "single-node-writer",
        });
        operator.call(connection, "CSIVolume.Claim", claim);
    }
    operator.register_csi_volume("disk");
    operator.send("deregister a CSI volume", "DELETE", "volume/csi/disk?force=true", Value::Null);
    operator.send("stop", "DELETE", "job/db", Value::Null);
    await_rows(operator, "job/db/allocations", 3, |alloc| alloc["DesiredStatus"] == "stop");
    let reports = allocs.iter().map(|alloc| json!({"ID": alloc["ID"], "NodeID": NODE, "ClientStatus": "complete"}));
    operator.call(connection, "Node.UpdateAlloc", json!({"Alloc": reports.into_iter().collect::<Vec<_>>()}));
    operator.send("detach", "DELETE", &format!("volume/csi/disk/detach?node={NODE}"), Value::Null);
    operator.send("deregister a CSI volume", "DELETE", "volume/csi/disk", Value::Null);
}

fn deployment(operator: &mut Operator<'_>) {
    let mut job = sleeping_job("api", DATACENTER);
    job["TaskGroups"][0]["Count"] = json!(2);
    submit(operator, &job);
    let allocs = await_rows(operator, "job/api/allocations", 2, |_| true);
    let deployment = operator.agent.get("job/api/deployment");
    let id = text(&deployment, "ID");
    let healthy = text(&allocs[1], "ID").to_uppercase();
    operator.send("stop an allocation", "PUT", &format!("allocation/{}/stop", text(&allocs[0], "ID")), Value::Null);
    for verb in ["allocation-health", "promote", "pause", "fail"] {
        let request = json!({"DeploymentID": id, "All": true, "Pause": true, "HealthyAllocationIDs": [healthy]});
        operator.send(verb, "PUT", &format!("deployment/{verb}/{id}"), request);
    }
}

/// The node's allocations never end, so the drain lasts until it is cancelled.
fn drain_with_empty_meta(operator: &mut Operator<'_>) {
    let path = format!("node/{NODE}/drain");
    let request = json!({"DrainSpec": {"Deadline": 600 * SECOND}, "Meta": {"message": "kernel update"}});
    operator.send("drain", "PUT", &path, request);
    operator.send("end a drain", "PUT", &path, json!({"MarkEligible": true, "Meta": {}}));
}
