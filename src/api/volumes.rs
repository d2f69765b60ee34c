//! Answers the API's requests for CSI volumes, dynamic host volumes, and the claims on host volumes.

use std::collections::BTreeSet;

use serde_json::json;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, allocs, plugins, stub_of};
use crate::fsm::csi::Volume;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::table::{HostVolume, RowKey, TableName, TableRow};
use crate::rows::Row;

// These are the fields of the stubs, which are the short forms that lists show.
const CSI_STUB: &str = "ID Namespace Name ExternalID Topologies AccessMode AttachmentMode Schedulable PluginID \
                        Provider ControllerRequired ControllersHealthy ControllersExpected NodesHealthy NodesExpected \
                        ResourceExhausted CreateIndex ModifyIndex CreateTime ModifyTime";
const HOST_STUB: &str = "ID Namespace Name PluginID NodePool NodeID CapacityBytes State CreateIndex CreateTime \
                         ModifyIndex ModifyTime";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    match call.request.text("type") {
        Some("csi") => list_csi(call),
        Some("host") => list_host(call),
        _ => call.reply(&Row::List(Vec::new())),
    }
}

/// Returns the keys of the rows that have the requested namespace and prefix, and that pass `is_wanted`.
fn matching_keys<'s>(call: &ApiCall<'s>, table: TableName, is_wanted: impl Fn(&TableRow) -> bool) -> Vec<&'s RowKey> {
    let request = call.request;
    let rows =
        call.state.rows(table).filter(|(key, _)| request.matches_namespace(key) && request.matches_name(&key.id));
    rows.filter(|(_, row)| is_wanted(row)).map(|(key, _)| key).collect()
}

fn page_token(key: &RowKey) -> PageToken {
    PageToken::Name(key.clone())
}

fn list_csi(call: &ApiCall<'_>) -> ApiResult {
    let is_used_on = |volume: &Volume, node: &str| {
        let mut allocs = claiming_allocs(volume).into_iter().filter_map(|id| call.state.alloc(id));
        allocs.any(|alloc| alloc.node_id == Id::new(node) && !alloc.is_client_terminal())
    };
    let keys = matching_keys(call, TableName::CsiVolumes, |row| {
        let Some(volume) = row.volume() else { return false };
        call.request.text("plugin_id").is_none_or(|plugin| *volume.plugin_id == *plugin)
            && call.request.text("node_id").is_none_or(|node| is_used_on(volume, node))
    });
    let stub = |key| {
        let row = build_csi(call, key)?;
        let mut stub = stub_of(&row, CSI_STUB);
        stub.set("CurrentReaders", row["ReadAllocs"].fields().len());
        stub.set("CurrentWriters", row["WriteAllocs"].fields().len());
        Ok(stub)
    };
    call.reply_stubs(keys.into_iter(), page_token, |key| build_csi(call, key), stub)
}

pub(super) fn read_csi(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let key = call.request.job_key(id);
    let volume = call.state.row(TableName::CsiVolumes, &key).and_then(|row| row.volume());
    let allocs = claiming_allocs(volume.ok_or(ApiError::NotFound("volume"))?);
    let mut row = build_csi(call, &key)?;
    row.set("Allocations", allocs::stubs_by_id(call, allocs)?);
    call.reply(&row)
}

fn claiming_allocs(volume: &Volume) -> BTreeSet<&Id> {
    volume.read_allocs.iter().chain(&volume.write_allocs).collect()
}

/// Builds a CSI volume with the current health of its plugin, as a server does. The stored row has the health that the
/// plugin had at the volume's last claim.
fn build_csi(call: &ApiCall<'_>, key: &RowKey) -> ApiResult<Row> {
    let mut row = call.stored(TableName::CsiVolumes, key, "volume")?;
    // A server never returns the secrets of a volume.
    row.set("Secrets", Row::Null);
    for (key, empty) in [
        ("ReadAllocs", json!({})),
        ("WriteAllocs", json!({})),
        ("Parameters", json!({})),
        ("Context", json!({})),
        ("Topologies", json!([])),
        ("MountOptions", json!({"FSType": "", "MountFlags": null})),
    ] {
        if row[key].is_null() {
            row.set(key, empty);
        }
    }
    let Some(plugin) = plugins::find(call, row.text("PluginID")) else {
        row.set("ControllersHealthy", 0);
        row.set("NodesHealthy", 0);
        row.set("Schedulable", false);
        return Ok(row);
    };
    let controllers = &plugin.controllers;
    let nodes = &plugin.nodes;
    row.set("Provider", &*plugin.provider);
    row.set("ProviderVersion", &*plugin.version);
    row.set("ControllerRequired", plugin.controller_required);
    row.set("ControllersHealthy", controllers.healthy);
    row.set("ControllersExpected", controllers.expected);
    row.set("NodesHealthy", nodes.healthy);
    row.set("NodesExpected", nodes.expected);
    row.set("Schedulable", nodes.healthy > 0 && (!plugin.controller_required || controllers.healthy > 0));
    Ok(row)
}

fn list_host(call: &ApiCall<'_>) -> ApiResult {
    let table = TableName::HostVolumes;
    let keys = matching_keys(call, table, |row| {
        let Some(volume) = row.host_volume() else { return false };
        call.request.text("node_id").is_none_or(|node| volume.node_id == Id::new(node))
            && call.request.text("node_pool").is_none_or(|pool| *volume.node_pool == *pool)
    });
    let whole = |key| call.stored(table, key, "volume");
    call.reply_stubs(keys.into_iter(), page_token, whole, |key| Ok(stub_of(&whole(key)?, HOST_STUB)))
}

pub(super) fn read_host(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let key = TableName::HostVolumes.row_key(&call.request.job_key(id).namespace, id);
    let volume = call.state.row(TableName::HostVolumes, &key).and_then(|row| row.host_volume());
    let volume = volume.ok_or(ApiError::NotFound("volume"))?;
    let users = call.state.allocs().filter(|alloc| alloc.job_key.namespace == key.namespace && mounts(alloc, volume));
    let allocs = allocs::stubs_by_id(call, users.map(|alloc| &alloc.id).collect::<BTreeSet<_>>())?;
    let mut row = call.stored(TableName::HostVolumes, &key, "volume")?;
    if !allocs.is_empty() {
        row.set("Allocations", allocs);
    }
    call.reply(&row)
}

/// Returns true if an allocation is live on the volume's node, and its group asks for the volume.
fn mounts(alloc: &Alloc, volume: &HostVolume) -> bool {
    let groups = alloc.job.iter().flat_map(|job| &job.groups).filter(|group| group.name == alloc.task_group);
    alloc.node_id == volume.node_id
        && !alloc.is_client_terminal()
        && groups.flat_map(|group| &group.host_volumes).any(|request| request.source == volume.name)
}

/// Lists the claims of task groups on sticky host volumes.
pub(super) fn claims(call: &ApiCall<'_>) -> ApiResult {
    let table = TableName::TaskGroupHostVolumeClaims;
    let matches = |parameter: &str, value: &str| call.request.text(parameter).is_none_or(|wanted| wanted == value);
    let keys = matching_keys(call, table, |row| {
        let Some(claim) = row.volume_claim() else { return false };
        matches("job_id", &claim.job_id)
            && matches("task_group", &claim.task_group)
            && matches("volume_name", &claim.volume_name)
    });
    call.reply_page(keys.into_iter(), page_token, |key| call.stored(table, key, "claim"))
}
