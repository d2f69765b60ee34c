//! Every job that people submitted and that a state still has, each as a file that `nomad job run` takes.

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
    /// Otherwise it is HCL.
    pub is_json: bool,
    pub has_secrets: bool,
}

/// Sorted by namespace and ID. A job keeps its submitted file if that gives the same job again, unless `always_json`.
pub fn runnable_jobs(state: &State, bodies: &dyn Bodies, always_json: bool) -> Result<Vec<RunnableJob>, Error> {
    let mut jobs: Vec<_> = state.jobs().filter(|job| job.parent_id.is_empty()).collect();
    jobs.sort_by_key(|job| &job.key);
    let runnable = |job: &Arc<Job>| {
        let spec = SpecKeeper::new(job.key.clone()).spec(None, state, bodies)?;
        let spec = spec.ok_or_else(|| Error::Internal(format!("job {} has no specification", job.key)))?;
        let keeps_file = !always_json && !job.stop && spec.check_file().is_ok();
        let file = spec.file.filter(|file| keeps_file && file.format == "hcl2");
        let is_json = file.is_none();
        let source = file.map_or_else(|| json_source(job, &spec.json), |file| Ok(file.source))?;
        Ok(RunnableJob { job: job.clone(), source, is_json, has_secrets: spec.has_secrets })
    };
    jobs.into_iter().map(runnable).collect()
}

/// Running all files must not start a job that somebody had stopped. Only JSON can say so.
fn json_source(job: &Job, json: &[u8]) -> Result<String, Error> {
    let mut document: Value =
        serde_json::from_slice(json).map_err(|error| Error::Room(format!("job {}: {error}", job.key).into()))?;
    if let Some(Value::Object(fields)) = document.get_mut("Job").filter(|_| job.stop) {
        fields.shift_insert(0, "Stop".into(), true.into());
    }
    Ok(format!("{document:#}\n"))
}
