//! The failure of a batch job whose allocation was collected before a snapshot.

use crate::cluster::health::runs::RunEnd;
use crate::cluster::health::thresholds::COLLECTED_JOB_MEMORY;
use crate::cluster::model::statuses::HasJobType;
use crate::doctor::checks::answer::diagnosis::Diagnosis;
use crate::doctor::checks::{CheckedObject, Symptom};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::types::effect::SymptomEffect;

/// Returns how a batch job ended whose allocation was collected. It returns `None` if an open problem already reports
/// that end, or if it is too old to report.
pub fn end_of<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<&'e RunEnd> {
    let key = match object {
        CheckedObject::Job(job) if !job.open.is_explained => &job.row.key,
        CheckedObject::RemovedJob(key) => key,
        _ => return None,
    };
    let run = cluster.health.changes.collected_runs.get(key)?;
    if run.job_collected.is_some_and(|at| cluster.has_passed(COLLECTED_JOB_MEMORY, at)) {
        return None;
    }
    Some(&run.end)
}

/// Records that only the summary of a batch job can rule out a collected failure. Evidence without that summary then
/// gives no all-clear.
pub fn depend_on_summary(job: &CheckedJob<'_>) {
    if job.row.job_type().is_batch() && job.traces().groups().next().is_some() {
        // The lookup records a gap if the evidence may lack the row.
        job.cluster.state.summary(&job.row.key);
    }
}

pub fn diagnose<'e>(end: &RunEnd, symptom: impl Into<Symptom>) -> Diagnosis<'e> {
    Diagnosis::new(end.at, symptom).effect(SymptomEffect::Stuck).in_alloc_of(end)
}
