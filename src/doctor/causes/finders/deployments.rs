//! Proposes the acts that explain why a deployment failed, or why the scheduler replaced allocations.
//!
//! The version that a failed deployment rolls out is to blame only if its allocations are.

use super::providers::RootSearch;
use super::{placement, tasks};
use crate::cluster::health::Mark;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::ActChange;
use crate::doctor::cluster::job::CheckedJob;
use crate::fsm::row::Deployment;
use crate::types::Index;

/// Proposes acts for a deployment that failed at `at`, although none of its tasks did.
pub fn of_failure<'e>(job: &'e CheckedJob<'e>, deployment: &Deployment, at: Mark) -> Vec<Candidate> {
    let mut allocs: Vec<_> = job.allocs().filter(|alloc| alloc.row.deployment_id == deployment.id).collect();
    allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id));
    // An allocation that did not become healthy was either taken off its node, or was too slow. A slow one says more.
    let mut first_displacement = None;
    for alloc in allocs.iter().filter(|alloc| alloc.is_healthy() != Some(true)) {
        let displacement = placement::displacement(job.cluster, *alloc, at.index);
        if displacement.is_empty() {
            return tasks::of_delay(job, *alloc, at, &RootSearch::default());
        }
        first_displacement.get_or_insert(displacement);
    }
    if job.tracked.unplaced.as_ref().is_some_and(|unplaced| unplaced.since.index <= at.index) {
        return placement::of_job(job);
    }
    if allocs.is_empty() {
        // Garbage collection has removed the allocations, so nothing shows more than which version it was.
        return deployed(job, deployment, CauseEvidence::CameBefore, at);
    }
    first_displacement.unwrap_or_default()
}

/// Proposes the version that a deployment rolls out. Only a version's first deployment follows from it.
pub fn deployed(job: &CheckedJob<'_>, deployment: &Deployment, evidence: CauseEvidence, since: Mark) -> Vec<Candidate> {
    let submitted = deployment.job_spec_modify_index;
    let mut deployments = job.cluster.state.deployments_of(&deployment.job);
    let is_earlier_attempt = |other: &Deployment| {
        other.job_spec_modify_index == submitted && other.indexes.create < deployment.indexes.create
    };
    if submitted > since.index.0 || deployments.any(|other| is_earlier_attempt(other)) {
        return Vec::new();
    }
    job.history()
        .current_at(Index(submitted))
        .and_then(|version| Candidate::update(version, evidence))
        .into_iter()
        .collect()
}

/// Proposes the updates up to `entry` for which the scheduler can have stopped the allocations of the version
/// `stopped`. A scaling replaces none. The update is proven if it is the only one.
pub fn of_replacement(job: &CheckedJob<'_>, stopped: u64, entry: Index) -> Vec<Candidate> {
    let history = job.history();
    let mut updates: Vec<_> = history.until(entry).take_while(|version| version.number() > stopped).collect();
    let has_all = updates.last().is_some_and(|oldest| oldest.number() - 1 == stopped);
    updates.retain(|version| !matches!(version.act().what.change, ActChange::Scaled { .. } | ActChange::Stopped));
    let evidence = if has_all && updates.len() == 1 { CauseEvidence::SetState } else { CauseEvidence::CameBefore };
    updates.into_iter().filter_map(|version| Candidate::update(version, evidence)).collect()
}
