//! Builds the rows of the tables CSIPlugins and CSIVolumes (docs/nomad/state-rows.md 6.6, 6.7).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::bodies::{Bodies, RowError, object};
use super::row::{Row, json};
use super::shape::zeros;
use crate::fsm::csi::{Info, JobShares, Plugin, Volume};
use crate::fsm::id::Id;
use crate::fsm::row::{Indexes, Origin};

/// Builds the row of a plugin. Its times come from a server's clock, so they are null unless a snapshot had them.
pub fn plugin(row: &Plugin, indexes: Indexes, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(json!({
        "ID": row.id,
        "Provider": row.provider,
        "Version": row.version,
        "ControllerRequired": row.controller_required,
        "Controllers": infos_by_node(&row.controllers.infos, bodies)?,
        "Nodes": infos_by_node(&row.nodes.infos, bodies)?,
        "Allocations": null,
        "ControllerJobs": jobs_by_namespace(&row.controllers.jobs),
        "NodeJobs": jobs_by_namespace(&row.nodes.jobs),
        "ControllersHealthy": row.controllers.healthy,
        "ControllersExpected": row.controllers.expected,
        "NodesHealthy": row.nodes.healthy,
        "NodesExpected": row.nodes.expected,
        "CreateIndex": indexes.create,
        "ModifyIndex": indexes.modify,
        "CreateTime": row.times.map(|(created, _)| created),
        "ModifyTime": row.times.map(|(_, modified)| modified),
    }))
}

fn infos_by_node(infos: &BTreeMap<Id, Arc<Info>>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut by_node = Vec::new();
    for (node, info) in infos {
        by_node.push((node.to_string(), object(bodies, "CSIInfo", Some(info.origin))?));
    }
    Ok(Row::object(by_node))
}

/// Lists the jobs that run a plugin, by namespace and ID, with the number of instances that is expected of each job.
fn jobs_by_namespace(shares: &JobShares) -> Row {
    let mut namespaces = Vec::new();
    for (namespace, jobs) in shares {
        let jobs = jobs
            .iter()
            .map(|(id, expected)| (id.to_string(), json!({"Namespace": namespace, "ID": id, "Expected": expected})));
        namespaces.push((namespace.to_string(), Row::object(jobs)));
    }
    Row::object(namespaces)
}

pub fn volume(row: &Volume, origin: Option<Origin>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut volume = object(bodies, "CSIVolume", origin)?;
    volume.set("AccessMode", &*row.access_mode);
    volume.set("AttachmentMode", &*row.attachment_mode);
    if row.rebuilt {
        apply_claim_rewrite(&mut volume, row);
    }
    for (key, allocs) in [("ReadAllocs", &row.read_allocs), ("WriteAllocs", &row.write_allocs)] {
        if row.rebuilt || !allocs.is_empty() {
            volume.set(key, alloc_ids(allocs));
        }
    }
    for (key, value) in json!(row.plugin).fields() {
        volume.set(key.clone(), value.clone());
    }
    volume.set("ModifyTime", row.modify_time);
    Ok(volume)
}

/// Makes the changes that Nomad makes when a claim rewrites a volume. Null maps and lists become empty ones, and the
/// capabilities are those that the state holds.
fn apply_claim_rewrite(volume: &mut Row, row: &Volume) {
    for (key, empty) in [
        ("Secrets", json!({})),
        ("Parameters", json!({})),
        ("Context", json!({})),
        ("Topologies", json!([])),
        ("MountOptions", zeros("CSIMountOptions")),
    ] {
        if volume[key].is_null() {
            volume.set(key, empty);
        }
    }
    if !row.capabilities.is_empty() {
        let capability =
            |(attachment, access): &(Arc<str>, Arc<str>)| json!({"AttachmentMode": attachment, "AccessMode": access});
        volume.set("RequestedCapabilities", row.capabilities.iter().map(capability).collect::<Row>());
    }
}

/// Returns a map from each allocation's ID to null. The allocations themselves are printed in the table Allocs.
fn alloc_ids(allocs: &BTreeSet<Id>) -> Row {
    Row::object(allocs.iter().map(|id| (id.to_string(), Row::Null)))
}
