//! Objects to a repair if its safety depends on a table that the evidence lacks.
//!
//! Such a table is a *gap*. Evidence has gaps if it was read from a running cluster with a token that may not see
//! everything.

use std::collections::BTreeSet;

use super::decision::Advice;
use super::revert::RevertCandidate;
use super::situation::JobSituation;
use super::steps::{Objection, RepairStep};
use super::symptoms::JobSymptoms;
use crate::cluster::coverage::{TableSet, Traced};
use crate::doctor::cluster::job::CheckedJob;
use crate::fsm::table::TableName;

/// Returns the advice with an objection if its repair depends on a gap, or no advice if all of it does.
pub fn limit(
    mut advice: Advice,
    situation: &Traced<JobSituation>,
    job: &CheckedJob<'_>,
    symptoms: &JobSymptoms<'_>,
) -> Advice {
    // Every step and every hint depends on what the job's evaluations and its deployment are doing.
    if situation.gaps.has_any(&[TableName::Evals, TableName::Deployments]) {
        return Advice::default();
    }
    let mut gaps = situation.gaps;
    // Without the scheduler's settings, only evaluations that do not wait show that it is at work.
    let state = &job.cluster.state;
    let is_unobserved = !state.has_all(TableName::SchedulerConfig) && !state.has_all_of(TableName::Evals, &job.row.key);
    if is_unobserved || job.cluster.may_be_paused() {
        gaps = gaps | TableSet::of(&[TableName::SchedulerConfig]);
    }
    if let (Some(RepairStep::Revert(_)), Some(candidate)) = (&advice.repair, &situation.value.revert) {
        gaps = gaps | other_suspects(candidate, job, symptoms);
    }
    if advice.repair.is_some() && !gaps.is_empty() {
        advice.objection.get_or_insert(Objection::Unverified(gaps));
    }
    advice
}

/// Returns the unknown tables that could show that the update is innocent.
fn other_suspects(candidate: &RevertCandidate, job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> TableSet {
    if candidate.is_change_named {
        return TableSet::default();
    }
    let mut gaps = symptoms.stages().fold(TableSet::default(), |gaps, stage| gaps | stage.explanation.gaps);
    if has_run_on_failing_nodes(job, candidate.revert.version) {
        gaps = gaps.without(TableName::Nodes);
    }
    // The same message in other jobs would clear the update, whereas an exit code alone hardly does.
    let mut errors = symptoms.problems.iter().filter_map(|problem| problem.links.clues.error.as_ref());
    let has_message = errors.any(|error| error.is_distinctive);
    if has_message && !job.cluster.state.has_all(TableName::Allocs) {
        gaps = gaps | TableSet::of(&[TableName::Allocs]);
    }
    gaps
}

/// Returns true if tasks fail, and one of their nodes has run the old version until the update.
fn has_run_on_failing_nodes(job: &CheckedJob<'_>, old_version: u64) -> bool {
    let failing = job.allocs().filter(|alloc| alloc.version() > old_version && alloc.failures().next().is_some());
    let nodes: BTreeSet<_> = failing.map(|alloc| &alloc.row.node_id).collect();
    job.allocs().any(|alloc| {
        alloc.version() == old_version
            && alloc.tracked.has_run
            && alloc.failures().next().is_none()
            && nodes.contains(&alloc.row.node_id)
    })
}

/// Says what a person must look at before a step, because these tables are unknown.
pub fn words(gaps: TableSet) -> String {
    let checks: BTreeSet<_> = gaps
        .iter()
        .map(|table| match table {
            TableName::SchedulerConfig => "that the scheduler is not paused",
            TableName::Nodes => "that the job's nodes are healthy, have not changed and have room",
            TableName::Variables => "that the variables which it reads have not changed",
            TableName::JobVersions => "that its current version works",
            TableName::CsiVolumes | TableName::CsiPlugins | TableName::HostVolumes => "that its volumes can be used",
            _ => "that other jobs leave it room and do not fail in the same way",
        })
        .collect();
    checks.into_iter().collect::<Vec<_>>().join(", and ")
}
