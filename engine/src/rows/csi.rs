//! Rows of CSIPlugins and CSIVolumes (docs/nomad/state-rows.md 6.6, 6.7).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::bodies::{Bodies, RowError, object};
use super::row::{Row, json};
use super::shape::zeros;
use crate::fsm::csi::{Info, JobShares, Plugin, Volume};
use crate::fsm::id::Id;
use crate::fsm::row::{Indexes, Origin};

/// A plugin. Its times are a server's clock, null where no snapshot told them.
pub fn plugin(row: &Plugin, indexes: Indexes, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(json!({
        "ID": row.id,
        "Provider": row.provider,
        "Version": row.version,
        "ControllerRequired": row.controller_required,
        "Controllers": infos(&row.controllers.infos, bodies)?,
        "Nodes": infos(&row.nodes.infos, bodies)?,
        "Allocations": null,
        "ControllerJobs": shares(&row.controllers.jobs),
        "NodeJobs": shares(&row.nodes.jobs),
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

fn infos(infos: &BTreeMap<Id, Arc<Info>>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let info = |(node, info): (&Id, &Arc<Info>)| Ok((node.to_string(), object(bodies, "CSIInfo", Some(info.origin))?));
    Ok(Row::object(infos.iter().map(info).collect::<Result<Vec<_>, RowError>>()?))
}

fn shares(jobs: &JobShares) -> Row {
    let of_namespace = |(namespace, jobs): (&Arc<str>, &BTreeMap<Arc<str>, i64>)| {
        let share = |id, expected| json!({"Namespace": namespace, "ID": id, "Expected": expected});
        (namespace.to_string(), Row::object(jobs.iter().map(|(id, expected)| (id.to_string(), share(id, expected)))))
    };
    Row::object(jobs.iter().map(of_namespace))
}

pub fn volume(row: &Volume, origin: Option<Origin>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut volume = object(bodies, "CSIVolume", origin)?;
    volume.set("AccessMode", &*row.access_mode);
    volume.set("AttachmentMode", &*row.attachment_mode);
    if row.rebuilt {
        rebuild(&mut volume, row);
    }
    for (key, allocs) in [("ReadAllocs", &row.read_allocs), ("WriteAllocs", &row.write_allocs)] {
        if row.rebuilt || !allocs.is_empty() {
            volume.set(key, names(allocs));
        }
    }
    for (key, value) in json!(row.plugin).fields() {
        volume.set(key.clone(), value.clone());
    }
    volume.set("ModifyTime", row.modify_time);
    Ok(volume)
}

/// What a claim's copy of the row makes of what the body lacks.
fn rebuild(volume: &mut Row, row: &Volume) {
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

/// Allocations as a map from their IDs to null: the rows themselves stand in their own table.
fn names(allocs: &BTreeSet<Id>) -> Row {
    Row::object(allocs.iter().map(|id| (id.to_string(), Row::Null)))
}
