//! Answers `/v1/jobs/statuses`, the list on the front page of the web UI. It has each job with its allocations, its
//! children and its latest deployment.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::json;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, deployments, stub_of};
use crate::fsm::row::{Alloc, Job};
use crate::rows::{Row, StateRow};
use crate::types::JobKey;

/// The fields that a job's status copies from the job.
const STUB: &str = "ID Namespace Name Type NodePool Datacenters Priority Version ParentID Status Stop SubmitTime \
                    ModifyIndex";

/// The body of a request that asks for particular jobs. The names of these two structs appear in serde's errors.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Choice {
    #[serde(alias = "Jobs")]
    jobs: Option<Vec<ChosenJob>>,
    #[serde(alias = "IncludeChildren")]
    include_children: bool,
}

#[derive(Deserialize)]
struct ChosenJob {
    #[serde(alias = "ID")]
    id: String,
    #[serde(alias = "Namespace")]
    namespace: Option<String>,
}

impl ChosenJob {
    fn key(&self) -> JobKey {
        match self.namespace.as_deref() {
            None | Some("") => JobKey::new("default", &*self.id),
            Some(namespace) => JobKey::new(namespace, &*self.id),
        }
    }
}

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let choice: Choice = match &*request.body {
        [] => Choice::default(),
        body => serde_json::from_slice(body).map_err(|e| ApiError::BadRequest(format!("invalid list of jobs: {e}")))?,
    };
    let chosen: HashSet<JobKey> = choice.jobs.iter().flatten().map(ChosenJob::key).collect();
    let with_children = choice.include_children || request.flag("include_children")?;
    let is_wanted = |job: &&Arc<Job>| {
        let is_chosen = if chosen.is_empty() { request.matches_namespace(&job.key) } else { chosen.contains(&job.key) };
        is_chosen && (with_children || job.parent_id.is_empty())
    };
    // The reply is sorted by ModifyIndex. This earlier sort breaks the ties between jobs that one entry changed.
    let mut jobs: Vec<_> = call.state.jobs().filter(is_wanted).collect();
    jobs.sort_by(|a, b| a.key.cmp(&b.key));
    if !request.flag("reverse")? {
        jobs.reverse();
    }
    let whole = |job: &Arc<Job>| call.build(StateRow::Job(job.clone()));
    let page_token = |job: &Arc<Job>| PageToken::Modified(Reverse(job.indexes.modify.0));
    call.reply_stubs(jobs.into_iter(), page_token, whole, |job| status(call, job, &whole(job)?))
}

fn status(call: &ApiCall<'_>, job: &Job, row: &Row) -> ApiResult<Row> {
    let mut status = stub_of(row, STUB);
    status.set("GroupCountSum", job.groups.iter().fold(0, |sum: i64, group| sum.saturating_add(group.count)));
    status.set("IsPack", row["Meta"].get("pack.name").is_some());
    let mut child_statuses = None;
    if job.is_parent() {
        let mut children: Vec<_> = call.state.children(&job.key).collect();
        children.sort_by_key(|child| &child.key);
        child_statuses = Some(children.iter().map(|child| child.status.as_str()).collect::<Vec<_>>());
    }
    status.set("ChildStatuses", child_statuses);
    let mut allocs: Vec<_> = call.state.allocs_of(&job.key).collect();
    allocs.sort_by_key(|alloc| &alloc.id);
    let allocs: Row = allocs.into_iter().map(|alloc| alloc_status(alloc)).collect();
    status.set("Allocs", if allocs.is_empty() { Row::Null } else { allocs });
    let deployment = deployments::latest_row(call, &job.key)?;
    status.set("LatestDeployment", deployment.as_ref().map(deployment_status).unwrap_or_default());
    Ok(status)
}

fn alloc_status(alloc: &Alloc) -> Row {
    let canary = alloc.health.is_some_and(|health| health.canary);
    let healthy = alloc.health.and_then(|health| health.healthy);
    Row::from(json!({
        "ID": alloc.id.to_string(),
        "Group": alloc.task_group,
        "ClientStatus": alloc.client_status.as_str(),
        "NodeID": alloc.node_id.to_string(),
        "DeploymentStatus": {"Canary": canary, "Healthy": healthy},
        "JobVersion": alloc.job.as_ref().map(|job| job.version),
        "FollowupEvalID": alloc.followup_eval.to_string(),
    }))
}

fn deployment_status(deployment: &Row) -> Row {
    let groups = || deployment["TaskGroups"].fields().map(|(_, group)| group);
    let with_canaries = || groups().filter(|group| group.int("DesiredCanaries") > 0);
    let is_running = deployment.text("Status") == "running" && groups().next().is_some();
    let mut status = stub_of(deployment, "ID JobVersion Status StatusDescription");
    status.set("IsActive", !["successful", "failed", "cancelled"].contains(&deployment.text("Status")));
    status.set("AllAutoPromote", is_running && with_canaries().all(|group| group["AutoPromote"] == true.into()));
    status.set("RequiresPromotion", is_running && with_canaries().any(|group| group["Promoted"] != true.into()));
    status
}
