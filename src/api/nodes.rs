//! Answers the API's requests for nodes.

use std::sync::Arc;

use serde_json::json;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, stub_of};
use crate::fsm::id::Id;
use crate::fsm::row::Node;
use crate::rows::{Row, StateRow};

/// The fields of a node's stub, which is the short form that lists show.
const STUB: &str = "ID Datacenter Name NodeClass NodePool Drain SchedulingEligibility Status StatusDescription \
                    Drivers HostVolumes LastDrain CreateIndex ModifyIndex";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    list_matching(call, |_| true)
}

pub(super) fn list_matching(call: &ApiCall<'_>, is_wanted: impl Fn(&Node) -> bool) -> ApiResult {
    let nodes = call.state.nodes().filter(|node| is_wanted(node) && call.request.matches_id(&node.id));
    call.reply_stubs(nodes, |node| PageToken::Id(node.id.clone()), |node| build(call, node), |node| stub(call, node))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let mut row = build(call, call.state.node(&Id::new(id)).ok_or(ApiError::NotFound("node"))?)?;
    // `nomad alloc logs`, `fs` and `exec` would connect to the real node at this address. Without it, they ask the
    // server.
    if !call.only_shows_node_address() {
        row.set("HTTPAddr", "");
    }
    call.reply(&row)
}

fn build(call: &ApiCall<'_>, node: &Arc<Node>) -> ApiResult<Row> {
    let mut row = call.build(StateRow::Node(node.clone()))?;
    row.set("SecretID", "");
    row.set("Drain", node.drain.is_some());
    // `nomad node status` crashes on a node that has only the older form of its resources.
    for (key, older) in [("NodeResources", "Resources"), ("ReservedResources", "Reserved")] {
        if row[key].is_null() {
            let [cpu, memory, disk] = ["CPU", "MemoryMB", "DiskMB"].map(|name| row[older].int(name));
            row.set(key, json!({"Cpu": {"CpuShares": cpu}, "Memory": {"MemoryMB": memory}, "Disk": {"DiskMB": disk}}));
        }
    }
    Ok(row)
}

fn stub(call: &ApiCall<'_>, node: &Arc<Node>) -> ApiResult<Row> {
    let row = build(call, node)?;
    let mut stub = stub_of(&row, STUB);
    let (host, _port) = row.text("HTTPAddr").rsplit_once(':').unwrap_or_default();
    stub.set("Address", host.trim_matches(['[', ']']));
    stub.set("Version", row["Attributes"].text("nomad.version"));
    if call.request.flag("os")? {
        stub.set("Attributes", stub_of(&row["Attributes"], "os.name"));
    }
    if call.request.flag("resources")? {
        for key in ["NodeResources", "ReservedResources"] {
            stub.set(key, row[key].clone());
        }
    }
    Ok(stub)
}
