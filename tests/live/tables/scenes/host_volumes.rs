//! Host volumes that are in use, and sticky claims, on the server's own client.

use std::path::Path;

use serde_json::{Value, json};

use super::{await_rows, submit};
use crate::agent::{eventually, text};
use crate::tables::jobs::{SECOND, sleeping_job};
use crate::tables::operator::{Operator, has_printed};

const VOLUMES: [&str; 5] = ["shared", "own", "label", "source", "leaving"];
const LISTING: &str = "volumes?type=host";
const ACCESS_MODE: &str = "single-node-multi-writer";

pub fn client_settings(static_volume: &Path) -> String {
    format!("client {{\ngc_volumes_on_node_gc = true\nhost_volume \"static\" {{\npath = {static_volume:?}\n}}\n}}")
}

pub fn play(operator: &mut Operator<'_>) {
    let node = operator.any("nodes", |_| true);
    let node = text(&node, "ID");
    for name in VOLUMES {
        let capability = json!({"AttachmentMode": "file-system", "AccessMode": ACCESS_MODE});
        let volume = json!({"Name": name, "NodeID": node, "PluginID": "mkdir", "RequestedCapabilities": [capability]});
        operator.send("create a host volume", "PUT", "volume/host/create", json!({"Volume": volume}));
    }
    await_rows(operator, LISTING, VOLUMES.len(), |volume| volume["State"] == "ready");
    sticky_claims(operator);
    sticky_static_volume(operator);
    volumes_in_use(operator);
    // The node's volumes would end with it, but some are in use.
    operator.send("purge a node", "PUT", &format!("node/{node}/purge"), Value::Null);
    operator.send("eligibility", "PUT", &format!("node/{node}/eligibility"), json!({"Eligibility": "ineligible"}));
}

fn job_with_volume(label: &str, source: &str) -> Value {
    let mut job = sleeping_job(source, "dc1");
    job["TaskGroups"][0]["Update"] = json!({"MaxParallel": 0});
    job["TaskGroups"][0]["Volumes"][label] = json!({
        "Name": label, "Type": "host", "Source": source, "AttachmentMode": "file-system", "AccessMode": ACCESS_MODE,
    });
    job
}

fn sticky_job(volume: &str) -> Value {
    let mut job = job_with_volume(volume, volume);
    job["TaskGroups"][0]["Volumes"][volume]["Sticky"] = json!(true);
    job
}

fn schedule(operator: &mut Operator<'_>, job: &Value) {
    let answer = submit(operator, job);
    let listing = format!("job/{}/evaluations", text(job, "ID"));
    await_rows(operator, &listing, 1, |eval| eval["ID"] == answer["EvalID"] && eval["Status"] != "pending");
}

/// Updates jobs in place: one whose two allocations share a claim, and one whose claim was deleted.
fn sticky_claims(operator: &mut Operator<'_>) {
    let [mut own, mut shared] = ["own", "shared"].map(sticky_job);
    shared["TaskGroups"][0]["Count"] = json!(2);
    schedule(operator, &own);
    schedule(operator, &shared);
    shared["Priority"] = json!(60);
    schedule(operator, &shared);
    operator.save_backup();

    let claim = operator.any("volumes/claims", |claim| claim["JobID"] == "own");
    operator.delete_claim(&claim);
    operator.delete_claim(&claim);
    own["Priority"] = json!(60);
    schedule(operator, &own);
}

/// A static volume has no ID to claim. Only the server's messages show that it has refused the plan.
fn sticky_static_volume(operator: &mut Operator<'_>) {
    submit(operator, &sticky_job("static"));
    eventually(|| has_printed(operator.agent, "ApplyPlan failed").then_some(())).expect("the server refuses no plan");
    operator.send("stop", "DELETE", "job/static", Value::Null);
}

/// Deletes a volume that is only a source, and two that are only labels. One of those allocations was told to stop.
fn volumes_in_use(operator: &mut Operator<'_>) {
    schedule(operator, &job_with_volume("label", "source"));
    let mut leaving = job_with_volume("leaving", "source");
    leaving["ID"] = json!("leaving");
    leaving["TaskGroups"][0]["Tasks"][0]["Config"]["args"] = json!(["-c", "trap '' INT TERM; exec sleep 900"]);
    leaving["TaskGroups"][0]["Tasks"][0]["KillTimeout"] = json!(30 * SECOND);
    submit(operator, &leaving);
    await_rows(operator, "job/leaving/allocations", 1, |alloc| alloc["ClientStatus"] != "pending");
    operator.send("stop", "DELETE", "job/leaving", Value::Null);
    await_rows(operator, "job/leaving/allocations", 1, |alloc| alloc["DesiredStatus"] == "stop");
    for name in ["leaving", "label", "source"] {
        let volume = operator.any(LISTING, |volume| volume["Name"] == name);
        operator.send("delete a host volume", "DELETE", &format!("volume/host/{}", text(&volume, "ID")), Value::Null);
    }
}
