//! Answers the API's requests for jobs, and for their summaries, versions and source files.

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

/// The fields of a job's stub, which is the short form that lists show.
const STUB: &str = "ID ParentID Name Namespace Datacenters NodePool Multiregion Type Priority Stop Status \
                    StatusDescription CreateIndex ModifyIndex JobModifyIndex SubmitTime";

/// A dispatch payload that claims to have more bytes than this stays compressed.
const PAYLOAD_LIMIT: usize = 8 << 20;

pub(super) fn list(call: &ApiCall<'_>) -> ApiResult {
    list_matching(call, |_| true)
}

pub(super) fn list_matching(call: &ApiCall<'_>, is_wanted: impl Fn(&Job) -> bool) -> ApiResult {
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
    let mut row = call.build(StateRow::Job(find(call, id)?.clone()))?;
    decompress_payload(&mut row);
    call.reply(&row)
}

/// Finds the job with this ID in the request's namespace.
pub(super) fn find<'s>(call: &ApiCall<'s>, id: &str) -> ApiResult<&'s Arc<Job>> {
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
    // The state keeps versions under the ID in lower case, so the list can also have those of a similarly named job.
    let jobs: Vec<_> = call.state.versions(&fold(&key)).iter().rev().filter(|job| job.key == key).collect();
    if jobs.is_empty() {
        return Err(ApiError::NotFound("job versions"));
    }
    let rows = jobs.iter().map(|job| call.build(StateRow::Job(Arc::clone(job)))).collect::<ApiResult<Vec<_>>>()?;
    let diffs = if call.request.flag("diffs")? { version_diffs(call, &jobs, &rows)? } else { Row::Null };
    call.reply(&Row::object([("Versions", Row::List(rows)), ("Diffs", diffs)]))
}

/// Compares each version with the requested base, or else with the version before it. `jobs` and `rows` are the same
/// versions, with the newest first.
fn version_diffs(call: &ApiCall<'_>, jobs: &[&Arc<Job>], rows: &[Row]) -> ApiResult<Row> {
    let base = diff_base(call, rows)?;
    let differ = JobDiffer::new(call, jobs)?;
    let mut diffs = Vec::new();
    for (i, new) in rows.iter().enumerate() {
        if let Some(old) = base.or(rows.get(i + 1)) {
            diffs.push(differ.diff_job(old, new));
        }
    }
    Ok(Row::List(diffs))
}

/// Returns the version that all others are compared with, if the request names one.
fn diff_base<'r>(call: &ApiCall<'_>, versions: &'r [Row]) -> ApiResult<Option<&'r Row>> {
    let base = match (call.request.text("diff_tag"), call.request.number("diff_version")?) {
        (Some(tag), _) => versions.iter().find(|row| row["VersionTag"].text("Name") == tag),
        (_, Some(number)) => versions.iter().find(|row| row["Version"] == number.into()),
        _ => return Ok(None),
    };
    base.map(Some).ok_or(ApiError::NotFound("job version"))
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
    // If the file was replaced with a marker, the web UI gets an explanation instead.
    let mut shown: Value =
        serde_json::from_slice(&reply.json).map_err(|error| ApiError::Internal(error.to_string()))?;
    if let Some(source) = shown.get_mut("Source")
        && source.as_str() != Some(row.text("Source"))
    {
        *source = hidden_file_note(call, &key).into();
    }
    Ok(ApiReply { json: shown.to_string().into_bytes(), ..reply })
}

/// Returns the text that the web UI shows in place of a job's hidden source file.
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

/// Returns the cluster's region. Only jobs record it, so it is taken from the most recently changed job.
pub(super) fn region(call: &ApiCall<'_>) -> ApiResult<Option<String>> {
    let Some(job) = call.state.jobs().max_by_key(|job| job.job_modify_index) else { return Ok(None) };
    Ok(Some(call.build(StateRow::Job(job.clone()))?.text("Region").to_owned()))
}

/// Returns the CreateIndex that a job's allocations and deployments must refer to in order to be listed. It is `None`
/// with the parameter `all`, or if the job was purged. The list then includes every job that has had this name.
pub(super) fn wanted_create_index(call: &ApiCall<'_>, key: &JobKey) -> ApiResult<Option<u64>> {
    if call.request.flag("all")? {
        return Ok(None);
    }
    Ok(call.state.job(key).map(|job| job.indexes.create.0))
}

/// Decompresses the payload of a dispatched job. Nomad does this for a single job or allocation, but not in lists.
pub(super) fn decompress_payload(job: &mut Row) {
    if let Ok(packed) = STANDARD.decode(job.text("Payload"))
        && snap::raw::decompress_len(&packed).is_ok_and(|length| length <= PAYLOAD_LIMIT)
        && let Ok(payload) = snap::raw::Decoder::new().decompress_vec(&packed)
    {
        job.set("Payload", STANDARD.encode(payload));
    }
}
