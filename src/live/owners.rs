//! Finds the job behind an ID, so that a question about one allocation does not read those of the whole cluster.

use std::collections::BTreeSet;

use raftscope_client::connect::variable;
use serde::Deserialize;

use super::ReadMode;
use super::api::{ApiPath, NomadApi};
use crate::error::Error;
use crate::types::JobKey;

/// The length to which Nomad shortens an ID. A shorter text is too likely to fit a node or a name as well.
const SHORT_ID: usize = 8;

#[derive(Deserialize)]
struct RowOwner {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "Namespace")]
    namespace: String,
    #[serde(rename = "JobID")]
    job: String,
}

/// Returns the only job that has an allocation, an evaluation or a deployment whose ID begins like `text`.
pub fn job_behind_id(text: &str, namespace: Option<&str>) -> Result<Option<JobKey>, Error> {
    let is_id = text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    let Some(prefix) = text.get(..SHORT_ID) else { return Ok(None) };
    if !is_id || prefix.contains('-') {
        return Ok(None);
    }
    let namespace = namespace.map(str::to_owned).or_else(|| variable("NOMAD_NAMESPACE"));
    let api = NomadApi::from_environment(ReadMode::Once, Box::new(|_| {}))?;
    api.first_request()?;
    let lists = api.each("IDs", &["allocations", "evaluations", "deployments"], |list| {
        let path = ApiPath::new(list).in_namespace(namespace.as_deref()).with("prefix", &prefix.to_lowercase());
        Ok(api.list::<RowOwner>(list, &path))
    })?;
    let rows = lists.iter().flatten().flatten().filter(|row| row.id.starts_with(&text.to_lowercase()));
    let mut jobs: BTreeSet<_> = rows.map(|row| JobKey::new(&*row.namespace, &*row.job)).collect();
    if jobs.len() == 1 {
        return Ok(jobs.pop_first());
    }
    // A list that failed only for the moment could have had the job.
    match lists.into_iter().filter_map(Result::err).find(|error| error.is_temporary()) {
        Some(error) => Err(error.into()),
        None => Ok(None),
    }
}
