//! The search by prefix behind `nomad status ID` and shell completion.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

use super::ApiCall;
use super::reply::{ApiError, ApiResult};
use super::request::invalid;
use crate::entry::redact::Secrecy;
use crate::fsm::table::TableName;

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
    for context in if context == "all" { CONTEXTS.to_vec() } else { vec![&*context] } {
        let mut ids = ids(call, context)?;
        ids.retain(|id| id.starts_with(&prefix));
        ids.sort();
        truncations.insert(context, ids.len() > MATCH_LIMIT);
        ids.truncate(MATCH_LIMIT);
        matches.insert(context, ids);
    }
    call.reply_as(&json!({"Matches": matches, "Truncations": truncations}).into(), Secrecy::Open)
}

fn ids(call: &ApiCall<'_>, context: &str) -> ApiResult<Vec<String>> {
    let state = call.state;
    let visible = |key, id: &dyn ToString| call.request.matches_namespace(key).then(|| id.to_string());
    let keys = |table| {
        let rows = state.rows(table).map(|(key, _)| key);
        let visible = rows.filter(|key| key.namespace.is_empty() || call.request.matches_namespace(key));
        visible.map(|key| key.id.to_string()).collect()
    };
    Ok(match context {
        "jobs" => state.jobs().filter_map(|job| visible(&job.key, &job.key.id)).collect(),
        "allocs" => state.allocs().filter_map(|alloc| visible(&alloc.job_key, &alloc.id)).collect(),
        "evals" => state.evals().filter_map(|eval| visible(&eval.job, &eval.id)).collect(),
        "deployment" => state.deployments().filter_map(|row| visible(&row.job, &row.id)).collect(),
        "nodes" => state.nodes().map(|node| node.id.to_string()).collect(),
        "node_pools" => keys(TableName::NodePools),
        "plugins" => keys(TableName::CsiPlugins),
        "volumes" => keys(TableName::CsiVolumes),
        "host_volumes" => keys(TableName::HostVolumes),
        "scaling_policy" => keys(TableName::ScalingPolicies),
        other => return Err(invalid("search context", other, &format!("{} or all", CONTEXTS.join(", ")))),
    })
}
