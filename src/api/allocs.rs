//! Answers the API's requests for allocations.

use std::sync::Arc;

use super::paging::PageToken;
use super::reply::{ApiError, ApiResult};
use super::{ApiCall, jobs, stub_of};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, AllocJob};
use crate::rows::{Row, StateRow, canonical};

/// The fields of an allocation's stub, which is the short form that lists show.
const STUB: &str = "ID EvalID Name Namespace NodeID NodeName JobID TaskGroup DesiredStatus DesiredDescription \
                    ClientStatus ClientDescription DesiredTransition TaskStates DeploymentStatus FollowupEvalID \
                    NextAllocation RescheduleTracker PreemptedAllocations PreemptedByAllocation CreateIndex \
                    ModifyIndex CreateTime ModifyTime";

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    let request = call.request;
    let allocs =
        call.state.allocs().filter(|alloc| request.matches_namespace(&alloc.job_key) && request.matches_id(&alloc.id));
    let whole = |alloc: &Arc<Alloc>| call.build(StateRow::Alloc(alloc.clone()));
    call.reply_stubs(allocs, |alloc| call.page_token(&alloc.id, alloc.indexes), whole, |alloc| stub(call, alloc))
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let alloc = call.state.alloc(&Id::new(id)).ok_or(ApiError::NotFound("alloc"))?;
    let mut row = call.build(StateRow::Alloc(alloc.clone()))?;
    if let Some(job) = row.get_mut("Job") {
        jobs::decompress_payload(job);
    }
    call.reply(&row)
}

pub(super) fn of_job(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let key = call.request.job_key(id);
    let create_index = jobs::wanted_create_index(call, &key)?;
    let is_wanted = |job: &AllocJob| create_index.is_none_or(|index| index == job.create_index.0);
    reply_sorted_by_id(call, call.state.allocs_of(&key).filter(|alloc| alloc.job.as_ref().is_none_or(is_wanted)))
}

pub(super) fn of_eval(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let id = Id::new(id);
    reply_sorted_by_id(call, call.state.allocs().filter(|alloc| alloc.eval_id == id))
}

pub(super) fn of_deployment(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let id = Id::new(id);
    reply_sorted_by_id(call, call.state.allocs().filter(|alloc| alloc.deployment_id == id))
}

/// Lists the allocations of a node with all their fields, and puts those that are not terminal first.
pub(super) fn of_node(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let id = Id::new(id);
    let mut allocs: Vec<_> = call.state.allocs().filter(|alloc| alloc.node_id == id).collect();
    allocs.sort_by_key(|alloc| (alloc.is_terminal(), &alloc.id));
    call.reply_list(allocs.into_iter().map(|alloc| call.build(StateRow::Alloc(alloc.clone()))))
}

fn reply_sorted_by_id<'s>(call: &ApiCall<'_>, allocs: impl Iterator<Item = &'s Arc<Alloc>>) -> ApiResult {
    call.reply_page(allocs, |alloc| PageToken::Id(alloc.id.clone()), |alloc| stub(call, alloc))
}

/// Returns the stubs of the allocations with these IDs. It skips the IDs that the state no longer has.
pub(super) fn stubs_by_id<'i>(call: &ApiCall<'_>, ids: impl IntoIterator<Item = &'i Id>) -> ApiResult<Row> {
    ids.into_iter().filter_map(|id| call.state.alloc(id)).map(|alloc| stub(call, alloc)).collect()
}

fn stub(call: &ApiCall<'_>, alloc: &Alloc) -> ApiResult<Row> {
    // The job is most of an allocation, and a stub needs only two of its fields.
    let row = call.build(StateRow::Alloc(Arc::new(Alloc { job: None, ..alloc.clone() })))?;
    let mut stub = stub_of(&row, STUB);
    if let Some(job) = &alloc.job {
        stub.set("JobVersion", job.version);
        match call.state.job(&alloc.job_key).filter(|current| current.indexes.create == job.create_index) {
            Some(current) => stub.set("JobType", current.kind.as_str()),
            None => stub.set("JobType", canonical::job_of(job.origin, None, &call.bodies)?.text("Type")),
        }
    }
    if call.request.flag("resources")? {
        stub.set("AllocatedResources", row["AllocatedResources"].clone());
    }
    if call.request.text("task_states").is_some() && !call.request.flag("task_states")? {
        stub.set("TaskStates", Row::Null);
    }
    Ok(stub)
}
