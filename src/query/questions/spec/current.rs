//! Exports every job that people submitted and that a state still has, each as a file that `nomad job run` accepts.

use std::sync::Arc;

use serde_json::Value;

use super::SpecKeeper;
use crate::error::Error;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::rows::Bodies;

#[non_exhaustive]
pub struct RunnableJob {
    pub job: Arc<Job>,
    pub source: String,
    /// True if `source` is JSON, and false if it is HCL.
    pub is_json: bool,
    pub has_secrets: bool,
}

/// Returns the jobs in order of namespace and ID. A job keeps its submitted file if that file gives the same job again,
/// unless `always_json` is set.
pub fn runnable_jobs(state: &State, bodies: &dyn Bodies, always_json: bool) -> Result<Vec<RunnableJob>, Error> {
    let mut jobs: Vec<_> = state.jobs().filter(|job| job.parent_id.is_empty()).collect();
    jobs.sort_by_key(|job| &job.key);
    jobs.into_iter().map(|job| runnable_job(job, state, bodies, always_json)).collect()
}

fn runnable_job(job: &Arc<Job>, state: &State, bodies: &dyn Bodies, always_json: bool) -> Result<RunnableJob, Error> {
    let spec = SpecKeeper::new(job.key.clone()).spec(None, state, bodies)?;
    let spec = spec.ok_or_else(|| Error::Internal(format!("job {} has no specification", job.key)))?;
    let keeps_file = !always_json && !job.stop && spec.check_file().is_ok();
    let (source, is_json) = match spec.file {
        Some(file) if keeps_file && file.format == "hcl2" => (file.source, false),
        _ => (json_source(job, &spec.json)?, true),
    };
    Ok(RunnableJob { job: job.clone(), source, is_json, has_secrets: spec.has_secrets })
}

/// Formats a job as JSON. A stopped job gets the field `Stop`, which HCL lacks, so that running the file does not start
/// it.
fn json_source(job: &Job, json: &[u8]) -> Result<String, Error> {
    let mut document: Value =
        serde_json::from_slice(json).map_err(|error| Error::Room(format!("job {}: {error}", job.key).into()))?;
    if job.stop
        && let Some(Value::Object(fields)) = document.get_mut("Job")
    {
        fields.shift_insert(0, "Stop".into(), true.into());
    }
    Ok(format!("{document:#}\n"))
}
