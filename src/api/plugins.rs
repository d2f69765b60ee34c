//! CSI plugins.

use std::collections::BTreeSet;

use super::reply::ApiResult;
use super::{ApiCall, allocs, stub_of};
use crate::fsm::csi::Plugin;
use crate::fsm::table::{TableName, global};
use crate::rows::Row;

const STUB: &str = "ID Provider ControllerRequired ControllersHealthy ControllersExpected NodesHealthy NodesExpected \
                    CreateIndex ModifyIndex";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let table = TableName::CsiPlugins;
    let keys = call.keys(table).filter(|_| call.request.text("type") == Some("csi"));
    call.reply_list(keys.map(|key| Ok(stub_of(&call.stored(table, key, "plugin")?, STUB))))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let mut row = call.stored(TableName::CsiPlugins, &global(id), "plugin")?;
    let halves = named(call, id).into_iter().flat_map(|plugin| [&plugin.controllers, &plugin.nodes]);
    let ids: BTreeSet<_> = halves.flat_map(|half| half.infos.values()).map(|info| &info.alloc_id).collect();
    let allocs = allocs::stubs_by_id(call, ids)?;
    row.set("Allocations", if allocs.is_empty() { Row::Null } else { allocs });
    call.reply(&row)
}

pub(super) fn named<'s>(call: &ApiCall<'s>, id: &str) -> Option<&'s Plugin> {
    call.state.row(TableName::CsiPlugins, &global(id))?.plugin()
}
