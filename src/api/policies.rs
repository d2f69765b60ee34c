//! Answers the API's requests for ACL policies.

use super::reply::ApiResult;
use super::{ApiCall, stub_of};
use crate::fsm::table::{TableName, global};

/// The fields of a policy's stub, which is the short form that lists show.
const STUB: &str = "Name Description JobACL Hash CreateIndex ModifyIndex";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let table = TableName::AclPolicies;
    call.reply_list(call.keys(table).map(|key| Ok(stub_of(&call.stored(table, key, "ACL policy")?, STUB))))
}

pub(super) fn read(call: &ApiCall<'_>, name: &str) -> ApiResult {
    call.reply(&call.stored(TableName::AclPolicies, &global(name), "ACL policy")?)
}
