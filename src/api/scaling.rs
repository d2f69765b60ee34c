//! The counts, scaling events and scaling policies of jobs.

use serde_json::json;

use super::reply::ApiResult;
use super::{ApiCall, jobs, stub_of};
use crate::fsm::row::{Alloc, TaskGroup};
use crate::fsm::table::{TableName, global};
use crate::rows::Row;

const POLICY_STUB: &str = "ID Enabled Type Target CreateIndex ModifyIndex";

pub(super) fn status(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let job = jobs::named(call, id)?;
    let table = TableName::ScalingEvents;
    let events = call.state.row(table, &job.key).map(|_| call.stored(table, &job.key, "job")).transpose()?;
    let events = events.unwrap_or_default();
    // Canaries do not count until they are promoted.
    let is_serving = |alloc: &Alloc| !alloc.is_terminal() && alloc.health.is_none_or(|health| !health.canary);
    let group = |group: &TaskGroup| {
        let count = |is_counted: fn(&Alloc) -> bool| {
            let serving = call.state.allocs_of(&job.key).filter(|alloc| is_serving(alloc));
            serving.filter(|alloc| alloc.task_group == group.name && is_counted(alloc)).count()
        };
        let status = json!({
            "Desired": group.count,
            "Placed": count(|_| true),
            "Running": count(|alloc| alloc.client_status == "running"),
            "Healthy": count(|alloc| alloc.health.and_then(|health| health.healthy) == Some(true)),
            "Unhealthy": count(|alloc| alloc.health.and_then(|health| health.healthy) == Some(false)),
            "Events": events["ScalingEvents"][&*group.name],
        });
        (group.name.to_string(), status)
    };
    call.reply(&Row::from(json!({
        "JobID": job.key.id,
        "Namespace": job.key.namespace,
        "JobCreateIndex": job.indexes.create,
        "JobModifyIndex": job.indexes.modify,
        "JobStopped": job.stop,
        "TaskGroups": Row::object(job.groups.iter().map(group)),
    })))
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
