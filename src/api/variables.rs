//! Answers the API's requests for variables. Their items are encrypted, so only paths, times and locks can be shown.

use serde_json::json;

use super::callers::Caller;
use super::paging::PageToken;
use super::reply::{ApiError, ApiReply, ApiResult};
use super::{ApiCall, stub_of};
use crate::fsm::table::{RowKey, TableName};
use crate::rows::Row;

/// The fields of a variable's stub, which is the short form that lists show.
const STUB: &str = "Namespace Path CreateIndex CreateTime ModifyIndex ModifyTime";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let keys = call.keys(TableName::Variables).filter(|key| call.request.matches_namespace(key));
    let page = call.reply_page(keys, |key| PageToken::Name(key.clone()), |key| stub(call, key))?;
    // `nomad var list` prints this index with a page of JSON.
    Ok(ApiReply { index: call.state.table_indexes().get("variables").copied(), ..page })
}

/// Gives the web UI the variable without its items. Any other client gets an error, because it would take that answer
/// for an empty variable.
pub(super) fn read(call: &ApiCall<'_>, path: &str) -> ApiResult {
    if call.request.caller != Caller::Page {
        return Err(ApiError::Encrypted);
    }
    let mut row = stub(call, &call.request.job_key(path))?;
    row.set("Items", json!({}));
    let caveat = Some("the keys and values of a variable are encrypted in the log, so they cannot be shown");
    Ok(ApiReply { caveat, ..call.reply(&row)? })
}

fn stub(call: &ApiCall<'_>, key: &RowKey) -> ApiResult<Row> {
    let row = call.stored(TableName::Variables, key, "variable")?;
    let mut stub = stub_of(&row, STUB);
    if let lock @ Row::Object(_) = &row["Lock"] {
        let [ttl, delay] = ["TTL", "LockDelay"].map(|key| go_duration(lock.int(key)));
        stub.set("Lock", json!({"ID": lock.text("ID"), "TTL": ttl, "LockDelay": delay}));
    }
    Ok(stub)
}

/// Formats a duration in the style of Go, such as `1h0m0s`, `1m30s` or `15s`.
fn go_duration(nanoseconds: i64) -> String {
    const MINUTE: i64 = 60_000_000_000;
    let minutes = nanoseconds / MINUTE;
    let seconds = (nanoseconds % MINUTE) as f64 / 1e9;
    match minutes {
        0 => format!("{seconds}s"),
        ..60 => format!("{minutes}m{seconds}s"),
        _ => format!("{}h{}m{seconds}s", minutes / 60, minutes % 60),
    }
}
