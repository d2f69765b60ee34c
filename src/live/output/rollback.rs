//! Finds the allocation whose output says why a job's previous version was rolled back.

use super::runs::source_in;
use crate::cluster::acts::job_changes::changes;
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::JobModel;
use crate::cluster::model::statuses::HasAllocStatus;
use crate::doctor::{OutputSource, QuotedRun};
use crate::fsm::row::Job;
use crate::fsm::state::{State, fold};
use crate::types::JobKey;

pub(super) fn output_source(key: &JobKey, state: &State, stored: &StoredValues<'_>) -> Option<OutputSource> {
    let job = state.job(key).filter(|job| !job.stop)?;
    let previous = job.version.checked_sub(1)?;
    if !undoes(job, previous, state, stored) {
        return None;
    }
    let allocs = state.allocs_of(key).filter(|alloc| {
        alloc.job.as_ref().is_some_and(|copy| copy.version == previous && copy.create_index == job.indexes.create)
            && !alloc.client_status().is_out_of_contact()
    });
    let sources = allocs.filter_map(|alloc| Some((alloc, source_in(alloc, stored)?)));
    let best = sources.max_by_key(|(alloc, source)| {
        let was_healthy = alloc.health.as_ref().is_some_and(|health| health.healthy == Some(true));
        (source.run == QuotedRun::LastFailed, !was_healthy, alloc.indexes.create, &alloc.id)
    });
    best.map(|(_, source)| source)
}

/// Returns true if Nomad has rolled the previous version back, or if somebody has restored a version before it.
fn undoes(job: &Job, previous: u64, state: &State, stored: &StoredValues<'_>) -> bool {
    let mut deployments =
        state.deployments_of(&job.key).filter(|deployment| deployment.job_create_index == job.indexes.create.0);
    if deployments.any(|deployment| deployment.job_version == previous && rollback_target(deployment).is_some()) {
        return true;
    }
    // A scaling or a start can repeat an older version too, but it undoes no update.
    let unscaled = |version: &Job| Some(JobModel::of(&*stored.job(version.origin)?).unscaled());
    let Some(current) = unscaled(job) else { return false };
    let is_same = |version: &Job| unscaled(version).is_some_and(|spec| changes(&spec, &current).is_empty());
    let versions = state.versions(&fold(&job.key));
    versions.iter().any(|version| version.version == previous && !version.stop && !is_same(version))
        && versions.iter().any(|version| version.version < previous && is_same(version))
}
