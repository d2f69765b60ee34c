//! Searches for objects by a prefix of their ID, for `nomad status ID` and for shell completion.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::invalid;
use crate::entry::redact::Secrecy;
use crate::fsm::table::TableName;

/// The kinds of object that a request can search. Nomad calls each a context.
const CONTEXTS: &[&str] = &[
    "jobs",
    "allocs",
    "evals",
    "deployment",
    "nodes",
    "node_pools",
    "plugins",
    "volumes",
    "host_volumes",
    "scaling_policy",
];
const MATCH_LIMIT: usize = 20;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Search {
    prefix: String,
    context: String,
}

pub(super) fn by_prefix(call: &ApiCall<'_>) -> ApiResult {
    let Search { prefix, context } = serde_json::from_slice(&call.request.body)
        .map_err(|error| ApiError::BadRequest(format!("invalid search: {error}")))?;
    let mut matches = BTreeMap::new();
    let mut truncations = BTreeMap::new();
    let contexts = if context == "all" { CONTEXTS.to_vec() } else { vec![&*context] };
    for context in contexts {
        let mut ids = ids_in_context(call, context)?;
        ids.retain(|id| id.starts_with(&prefix));
        ids.sort();
        truncations.insert(context, ids.len() > MATCH_LIMIT);
        ids.truncate(MATCH_LIMIT);
        matches.insert(context, ids);
    }
    call.reply_as(&json!({"Matches": matches, "Truncations": truncations}).into(), Secrecy::Open)
}

/// Returns the IDs of all objects of one kind that are in the requested namespace or have no namespace.
fn ids_in_context(call: &ApiCall<'_>, context: &str) -> ApiResult<Vec<String>> {
    let state = call.state;
    let in_namespace = |key| call.request.matches_namespace(key);
    let keys = |table| {
        let keys = state.rows(table).map(|(key, _)| key);
        keys.filter(|key| key.namespace.is_empty() || in_namespace(key)).map(|key| key.id.to_string()).collect()
    };
    Ok(match context {
        "jobs" => state.jobs().filter(|job| in_namespace(&job.key)).map(|job| job.key.id.to_string()).collect(),
        "allocs" => {
            state.allocs().filter(|alloc| in_namespace(&alloc.job_key)).map(|alloc| alloc.id.to_string()).collect()
        }
        "evals" => state.evals().filter(|eval| in_namespace(&eval.job)).map(|eval| eval.id.to_string()).collect(),
        "deployment" => {
            state.deployments().filter(|row| in_namespace(&row.job)).map(|row| row.id.to_string()).collect()
        }
        "nodes" => state.nodes().map(|node| node.id.to_string()).collect(),
        "node_pools" => keys(TableName::NodePools),
        "plugins" => keys(TableName::CsiPlugins),
        "volumes" => keys(TableName::CsiVolumes),
        "host_volumes" => keys(TableName::HostVolumes),
        "scaling_policy" => keys(TableName::ScalingPolicies),
        other => return Err(invalid("search context", other, &format!("{} or all", CONTEXTS.join(", ")))),
    })
}
