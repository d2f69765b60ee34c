//! Jobs, their summaries, versions and files.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::callers::Caller;
use super::job_diff::JobDiffer;
use super::paging::PageToken;
use super::reply::{ApiError, ApiReply, ApiResult};
use super::request::invalid;
use super::{ApiCall, stub_of};
use crate::fsm::row::Job;
use crate::fsm::state::fold;
use crate::fsm::table::TableName;
use crate::rows::{Row, StateRow};
use crate::support::shell;
use crate::types::JobKey;

const STUB: &str = "ID ParentID Name Namespace Datacenters NodePool Multiregion Type Priority Stop Status \
                    StatusDescription CreateIndex ModifyIndex JobModifyIndex SubmitTime";

/// A payload that claims to be larger stays compressed.
const PAYLOAD_LIMIT: usize = 8 << 20;

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    list_some(call, |_| true)
}

pub(super) fn list_some(call: &ApiCall<'_>, is_wanted: impl Fn(&Job) -> bool) -> ApiResult {
    let request = call.request;
    let with_meta = request.flag("meta")?;
    let whole = |job: &Arc<Job>| call.build(StateRow::Job(job.clone()));
    let stub = |job: &Arc<Job>| {
        let row = whole(job)?;
        let mut stub = stub_of(&row, STUB);
        stub.set("Periodic", job.periodic.is_some());
        stub.set("ParameterizedJob", job.parameterized_block && !job.dispatched);
        stub.set("JobSummary", summary_of(call, &job.key)?.unwrap_or_default());
        if with_meta && !row["Meta"].is_empty() {
            stub.set("Meta", row["Meta"].clone());
        }
        Ok(stub)
    };
    let jobs = call.state.jobs().filter(|job| request.matches_namespace(&job.key) && request.matches_name(&job.key.id));
    call.reply_stubs(jobs.filter(|job| is_wanted(job)), |job| PageToken::Name(job.key.clone()), whole, stub)
}

pub(super) fn read(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let mut row = call.build(StateRow::Job(named(call, id)?.clone()))?;
    decompress_payload(&mut row);
    call.reply(&row)
}

pub(super) fn named<'s>(call: &ApiCall<'s>, id: &str) -> ApiResult<&'s Arc<Job>> {
    call.state.job(&call.request.job_key(id)).ok_or(ApiError::NotFound("job"))
}

pub(super) fn summary(call: &ApiCall<'_>, id: &str) -> ApiResult {
    call.reply(&summary_of(call, &call.request.job_key(id))?.ok_or(ApiError::NotFound("job"))?)
}

fn summary_of(call: &ApiCall<'_>, key: &JobKey) -> ApiResult<Option<Row>> {
    call.state.summary(key).map(|summary| call.build(StateRow::Summary(key.clone(), summary.clone()))).transpose()
}

pub(super) fn versions(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let key = call.request.job_key(id);
    let jobs: Vec<_> = call.state.versions(&fold(&key)).iter().rev().filter(|job| job.key == key).collect();
    if jobs.is_empty() {
        return Err(ApiError::NotFound("job versions"));
    }
    let rows = jobs.iter().map(|job| call.build(StateRow::Job(Arc::clone(job)))).collect::<ApiResult<Vec<_>>>()?;
    let mut diffs = Row::Null;
    if call.request.flag("diffs")? {
        let base = diff_base(call, &rows)?;
        let differ = JobDiffer::new(call, &jobs)?;
        diffs =
            rows.iter().enumerate().filter_map(|(i, new)| Some(differ.job(base.or(rows.get(i + 1))?, new))).collect();
    }
    call.reply(&Row::object([("Versions", Row::List(rows)), ("Diffs", diffs)]))
}

/// The version that all others are compared with, if the request names one.
fn diff_base<'r>(call: &ApiCall<'_>, versions: &'r [Row]) -> ApiResult<Option<&'r Row>> {
    let found = match (call.request.text("diff_tag"), call.request.number("diff_version")?) {
        (Some(tag), _) => versions.iter().find(|row| row["VersionTag"].text("Name") == tag),
        (_, Some(number)) => versions.iter().find(|row| row["Version"] == number.into()),
        _ => return Ok(None),
    };
    found.map(Some).ok_or(ApiError::NotFound("job version"))
}

pub(super) fn submission(call: &ApiCall<'_>, id: &str) -> ApiResult {
    let key = call.request.job_key(id);
    let version = call.request.number("version")?.ok_or_else(|| invalid("version", "", "a number"))?;
    let files = call.state.row(TableName::JobSubmissions, &key).and_then(|row| row.submissions());
    let file = files.into_iter().flatten().find(|file| file.version == version);
    let row = call.build(StateRow::Submission(key.clone(), *file.ok_or(ApiError::NotFound("job source"))?))?;
    let reply = call.reply_as(&row, TableName::JobSubmissions.secrecy())?;
    if call.request.caller != Caller::Page {
        return Ok(reply);
    }
    let mut shown: Value =
        serde_json::from_slice(&reply.json).map_err(|error| ApiError::Internal(error.to_string()))?;
    if let Some(source) = shown.get_mut("Source").filter(|source| source.as_str() != Some(row.text("Source"))) {
        *source = hidden_file_note(call, &key).into();
    }
    Ok(ApiReply { json: shown.to_string().into_bytes(), ..reply })
}

/// What the web UI shows in place of a job's file, whose marker alone would explain nothing.
fn hidden_file_note(call: &ApiCall<'_>, key: &JobKey) -> String {
    let job = format!("job:{}/{}", key.namespace, key.id);
    let path = call.api.path.to_string_lossy();
    let [job, path] = [&*job, &*path].map(shell::quote);
    format!(
        "# The job's file is hidden, because it can contain secrets.\n\
         # \"Full Definition\" shows the job without its secrets.\n\
         # This command prints the job as it was at this moment, with its secrets:\n\n\
         raftscope spec --until {} {job} {path}{}\n",
        call.index,
        shell::backup_options(&call.api.replay.evidence)
    )
}

/// Only jobs record the cluster's region.
pub(super) fn region(call: &ApiCall<'_>) -> ApiResult<Option<String>> {
    let Some(job) = call.state.jobs().max_by_key(|job| job.job_modify_index) else { return Ok(None) };
    Ok(Some(call.build(StateRow::Job(job.clone()))?.text("Region").to_owned()))
}

/// The CreateIndex that a job's allocations and deployments must refer to. With `all`, or once the job is purged, those
/// of every job that had this name are listed.
pub(super) fn wanted_creation(call: &ApiCall<'_>, key: &JobKey) -> ApiResult<Option<u64>> {
    let all = call.request.flag("all")?;
    Ok(call.state.job(key).filter(|_| !all).map(|job| job.indexes.create.0))
}

/// Nomad does this for a single job or allocation, but not in lists.
pub(super) fn decompress_payload(job: &mut Row) {
    if let Ok(packed) = STANDARD.decode(job.text("Payload"))
        && snap::raw::decompress_len(&packed).is_ok_and(|length| length <= PAYLOAD_LIMIT)
        && let Ok(payload) = snap::raw::Decoder::new().decompress_vec(&packed)
    {
        job.set("Payload", STANDARD.encode(payload));
    }
}
