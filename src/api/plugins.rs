//! Answers the API's requests for CSI plugins.

use std::collections::BTreeSet;

use super::reply::ApiResult;
use super::{ApiCall, allocs, stub_of};
use crate::fsm::csi::Plugin;
use crate::fsm::table::{TableName, global};
use crate::rows::Row;

/// The fields of a plugin's stub, which is the short form that lists show.
const STUB: &str = "ID Provider ControllerRequired ControllersHealthy ControllersExpected NodesHealthy NodesExpected \
                    CreateIndex ModifyIndex";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    if call.request.text("type") != Some("csi") {
        return call.reply(&Row::List(Vec::new()));
    }
    let table = TableName::CsiPlugins;
    call.reply_list(call.keys(table).map(|key| Ok(stub_of(&call.stored(table, key, "plugin")?, STUB))))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let mut row = call.stored(TableName::CsiPlugins, &global(id), "plugin")?;
    let mut alloc_ids = BTreeSet::new();
    if let Some(plugin) = find(call, id) {
        let instances = plugin.controllers.infos.values().chain(plugin.nodes.infos.values());
        alloc_ids.extend(instances.map(|info| &info.alloc_id));
    }
    let allocs = allocs::stubs_by_id(call, alloc_ids)?;
    row.set("Allocations", if allocs.is_empty() { Row::Null } else { allocs });
    call.reply(&row)
}

pub(super) fn find<'s>(call: &ApiCall<'s>, id: &str) -> Option<&'s Plugin> {
    call.state.row(TableName::CsiPlugins, &global(id))?.plugin()
}
