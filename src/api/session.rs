//! Answers the questions that the web UI asks about its agent and its token before it shows a page. The answers
//! describe raftscope, not the recorded cluster.

use serde_json::json;

use super::ApiCall;
use super::callers::Caller;
use super::reply::ApiResult;
use crate::entry::redact::Secrecy;

/// Returns `None` for any other path, and for any caller but a page of the web UI. If the `nomad` program got an answer
/// about the agent, it would print links to a UI.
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
