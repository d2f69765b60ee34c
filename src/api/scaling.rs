//! Answers the API's requests for the scale of a job, its scaling events and its scaling policies.

use serde_json::{Value, json};

use super::reply::ApiResult;
use super::{ApiCall, jobs, stub_of};
use crate::fsm::row::{Alloc, Job, TaskGroup};
use crate::fsm::table::{TableName, global};
use crate::rows::Row;

/// The fields of a policy's stub, which is the short form that lists show.
const POLICY_STUB: &str = "ID Enabled Type Target CreateIndex ModifyIndex";

pub(super) fn status(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let job = jobs::find(call, id)?;
    let events = match call.state.row(TableName::ScalingEvents, &job.key) {
        Some(_) => call.stored(TableName::ScalingEvents, &job.key, "job")?,
        None => Row::Null,
    };
    let groups = job.groups.iter().map(|group| (group.name.to_string(), group_status(call, job, group, &events)));
    call.reply(&Row::from(json!({
        "JobID": job.key.id,
        "Namespace": job.key.namespace,
        "JobCreateIndex": job.indexes.create,
        "JobModifyIndex": job.indexes.modify,
        "JobStopped": job.stop,
        "TaskGroups": Row::object(groups),
    })))
}

fn group_status(call: &ApiCall<'_>, job: &Job, group: &TaskGroup, events: &Row) -> Value {
    // Canaries do not count until they are promoted.
    let is_serving = |alloc: &Alloc| !alloc.is_terminal() && alloc.health.is_none_or(|health| !health.canary);
    let allocs: Vec<_> =
        call.state.allocs_of(&job.key).filter(|alloc| alloc.task_group == group.name && is_serving(alloc)).collect();
    let health = || allocs.iter().filter_map(|alloc| alloc.health?.healthy);
    json!({
        "Desired": group.count,
        "Placed": allocs.len(),
        "Running": allocs.iter().filter(|alloc| alloc.client_status == "running").count(),
        "Healthy": health().filter(|is_healthy| *is_healthy).count(),
        "Unhealthy": health().filter(|is_healthy| !is_healthy).count(),
        "Events": events["ScalingEvents"][&*group.name],
    })
}

pub(super) fn policies(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let table = TableName::ScalingPolicies;
    let wanted = call.state.rows(table).filter(|(key, row)| {
        row.scaling_policy().is_some_and(|policy| {
            request.matches_name(&key.id)
                && request.matches_namespace(&policy.job)
                && request.text("job").is_none_or(|job| *policy.job.id == *job)
                && request.text("type").is_none_or(|kind| policy.kind.starts_with(kind))
        })
    });
    call.reply_list(wanted.map(|(key, _)| Ok(stub_of(&call.stored(table, key, "policy")?, POLICY_STUB))))
}

pub(super) fn policy(call: &ApiCall<'_>, id: &str) -> ApiResult {
    call.reply(&call.stored(TableName::ScalingPolicies, &global(id), "policy")?)
}
