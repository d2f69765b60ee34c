//! What the web UI asks about its own agent and token before it shows a page. The answers describe raftscope.

use serde_json::json;

use super::ApiCall;
use super::callers::Caller;
use super::reply::ApiResult;
use crate::entry::redact::Secrecy;

/// `None` for all other requests. `nomad` gets no agent, or it would print links to a UI.
pub(super) fn answer(call: &ApiCall<'_>, path: &str) -> Option<ApiResult> {
    if call.request.caller != Caller::Page {
        return None;
    }
    let value = match path {
        "agent/self" => json!({
            "config": {
                "ACL": {"Enabled": false},
                "UI": {"Enabled": true, "Label": {"Text": "Replay", "BackgroundColor": "#ffc53d", "TextColor": "#000"}},
            },
            "member": {},
        }),
        // Newer UIs show every page to this accessor, and older ones to a management token.
        "acl/token/self" => json!({"AccessorID": "acls-disabled", "Name": "raftscope", "Type": "management"}),
        "operator/license" => json!({}),
        _ => return None,
    };
    Some(call.reply_as(&value.into(), Secrecy::Open))
}
