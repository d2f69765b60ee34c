//! Answers the API's requests for node pools, and for their nodes and jobs.

use super::paging::PageToken;
use super::reply::ApiResult;
use super::{ApiCall, jobs, nodes};
use crate::fsm::table::{RowKey, TableName, global};
use crate::rows::Row;

/// The built-in pool that has every node.
const ALL: &str = "all";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    call.reply_page(call.keys(TableName::NodePools), |key| PageToken::Name(key.clone()), |key| build(call, key))
}

pub(super) fn read(call: &ApiCall<'_>, name: &str) -> ApiResult {
    call.reply(&build(call, &global(name))?)
}

pub(super) fn nodes(call: &ApiCall<'_>, name: &str) -> ApiResult {
    require_pool(call, name)?;
    nodes::list_matching(call, |node| name == ALL || *node.node_pool == *name)
}

pub(super) fn jobs(call: &ApiCall<'_>, name: &str) -> ApiResult {
    require_pool(call, name)?;
    jobs::list_matching(call, |job| *job.node_pool == *name)
}

/// Fails if the pool does not exist, or cannot be read.
fn require_pool(call: &ApiCall<'_>, name: &str) -> ApiResult<()> {
    build(call, &global(name))?;
    Ok(())
}

fn build(call: &ApiCall<'_>, key: &RowKey) -> ApiResult<Row> {
    call.stored(TableName::NodePools, key, "node pool")
}
