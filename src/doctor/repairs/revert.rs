//! A job whose own new version broke it goes back to the last version that worked.

use std::sync::Arc;

use super::ProblemRepair;
use crate::acts::job_changes;
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::doctor::checks::Symptom;
use crate::doctor::{Problem, ProblemSeverity};
use crate::fsm::row::Job;
use crate::fsm::state::fold;
use crate::health::thresholds::STEADY_RUN;
use crate::rows::StateRow;
use crate::types::Index;

pub(super) fn find<'e>(job: &'e CheckedJob<'e>, problem: &Problem) -> Option<ProblemRepair> {
    let cause = problem
        .cause
        .as_ref()
        .filter(|cause| cause.version.is_some() && problem.severity == ProblemSeverity::Error && !job.is_child())?;
    let key = &job.row.key;
    let kept = Vec::from_iter(job.cluster.state.versions(&fold(key)).iter().filter(|version| version.key == *key));
    let position_of = |entry: Index| kept.iter().position(|version| version.job_modify_index == entry);
    let blamed = position_of(cause.index)?;
    if !problem.current_symptoms().any(|symptom| is_of_current_version(job, symptom)) {
        return None;
    }
    // An earlier stage of the problem can go back to an earlier version.
    let stages = problem.stage_facts();
    let first_blamed = stages.filter_map(|stage| position_of(stage.cause.as_ref()?.index)).fold(blamed, usize::min);
    let (good, _) =
        kept.iter().zip(kept.iter().skip(1)).take(first_blamed).rfind(|(version, next)| {
            version.job_modify_index < problem.since.index && has_worked(job, version, next)
        })?;
    (!has_failed_during(job, good, problem) && differs_from_current(job, good))
        .then(|| ProblemRepair::revert(key, good.version))
}

/// Returns true if the job's current version has this symptom. A version that has yet to be tried may be the repair.
fn is_of_current_version(job: &CheckedJob<'_>, symptom: &Symptom) -> bool {
    let is_troubled = |alloc: &CheckedAlloc<'_>| {
        alloc.version() == job.row.version
            && alloc.tracked.tasks.iter().any(|task| task.has_failed_here || task.waiting.is_some())
    };
    match symptom {
        Symptom::CrashLoop(_)
        | Symptom::CannotStart(_)
        | Symptom::TemplateWaiting(_)
        | Symptom::TaskFailed(_)
        | Symptom::ReschedulesExhausted(_) => job.unsettled.iter().any(is_troubled),
        Symptom::Unplaceable(_) => {
            job.tracked.unplaced.as_ref().is_some_and(|unplaced| unplaced.last.index > job.row.job_modify_index)
        }
        Symptom::DeploymentFailed(_) | Symptom::DeploymentStalled(_) => {
            job.deployments().pop().is_some_and(|last| last.job_version == job.row.version)
        }
        Symptom::RunsFailing(_) => {
            job.tracked.runs().failing.as_ref().is_some_and(|runs| runs.last.launch > job.row.job_modify_index)
        }
        _ => false,
    }
}

/// Returns true if the evidence shows that a version worked. `next` is the next version that Nomad keeps.
fn has_worked(job: &CheckedJob<'_>, version: &Job, next: &Job) -> bool {
    if version.stop || version.groups.iter().all(|group| group.count == 0) {
        return false;
    }
    if job.row.is_parent() {
        let lifetime = version.job_modify_index..next.job_modify_index;
        return next.version == version.version + 1 && lifetime.contains(&job.tracked.runs().last_success);
    }
    // A scaling copies the flag `Stable`, so the version's own deployment is better evidence.
    match job.deployments().into_iter().rfind(|deployment| deployment.job_version == version.version) {
        Some(deployment) => deployment.status == "successful",
        None => version.stable || has_run_steadily(job, version),
    }
}

/// Returns true if every group of a job without deployments had an allocation of this version that ran steadily.
fn has_run_steadily(job: &CheckedJob<'_>, version: &Job) -> bool {
    let was_steady = |alloc: &CheckedAlloc<'_>| {
        let mut runs = alloc.tracked.tasks.iter().filter_map(|task| task.good);
        alloc.version() == version.version
            && alloc.tracked.tasks.iter().all(|task| !task.has_failed_here)
            && runs.any(|run| run.placed == alloc.tracked.placed.index && run.lasted >= Some(STEADY_RUN))
    };
    let mut wanted = version.groups.iter().filter(|group| group.count > 0);
    (job.is_service() || job.row.kind == "system")
        && wanted.all(|group| job.all_allocs(&group.name).iter().any(was_steady))
}

/// A revert to a version that once worked does not help if its own tasks have failed during the problem.
fn has_failed_during(job: &CheckedJob<'_>, version: &Job, problem: &Problem) -> bool {
    let mut failures = job.unsettled.iter().flat_map(|alloc| alloc.failures());
    failures.any(|failing| failing.run.version == version.version && failing.run.first.index >= problem.since.index)
}

/// After an automatic rollback, the current version is a copy of the one that worked.
fn differs_from_current(job: &CheckedJob<'_>, version: &Arc<Job>) -> bool {
    let row_of = |version: &Arc<Job>| StateRow::Job(version.clone()).build(job.cluster.stored).ok();
    let current = job.cluster.state.job(&job.row.key).and_then(row_of);
    row_of(version).zip(current).is_some_and(|(old, new)| !job_changes::changes(&old, &new).is_empty())
}
