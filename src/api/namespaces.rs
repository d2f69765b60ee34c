//! Answers the API's requests for namespaces.

use super::ApiCall;
use super::reply::ApiResult;
use crate::fsm::table::{RowKey, TableName, global};
use crate::rows::Row;

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    call.reply_list(call.keys(TableName::Namespaces).map(|key| build(call, key)))
}

pub(super) fn read(call: &ApiCall<'_>, name: &str) -> ApiResult {
    call.reply(&build(call, &global(name))?)
}

fn build(call: &ApiCall<'_>, key: &RowKey) -> ApiResult<Row> {
    call.stored(TableName::Namespaces, key, "Namespace")
}
