//! Finds the logs and the versions that Nomad still has for a problem. `view/next.rs` decides whether to suggest them.

use super::AdviceInputs;
use super::steps::CommandScope;
use crate::cluster::acts::short;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::tasks::TrackedTask;
use crate::cluster::model::statuses::HasAllocStatus;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::problems::output::{OutputSource, QuotedRun};
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::commands::LiveDetail;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

impl ProblemRecord {
    /// Returns the job and the entry of the cause or suspect, if that is a version which changed more than counts.
    pub(crate) fn blamed_update(&self) -> Option<(&JobKey, Index)> {
        let cause = self.cause.as_ref()?;
        let act = cause.act.as_ref()?;
        match (&act.object, &act.change) {
            (ChangedObject::Job(key), ActChange::Updated { .. } | ActChange::Reverted { .. }) => {
                Some((key, cause.index))
            }
            _ => None,
        }
    }
}

/// Returns what a running cluster can add to the problem: the logs of a crashed task, or else the results of health
/// checks, or else the changes of the version that is blamed.
pub fn live_detail(problem: &ProblemRecord, job: &CheckedJob<'_>, inputs: &mut AdviceInputs) -> Option<LiveDetail> {
    let Some((alloc, task)) = crashed_task(problem, job) else { return detail_without_crash(problem, job) };
    if alloc.row.job_key != job.row.key {
        // The allocation of a run can be collected without any change to the parent.
        inputs.dependencies.insert(CheckTarget::Job(alloc.row.job_key.clone()));
    }
    let scope = CommandScope { region: &job.cluster.region(), job: &job.row.key };
    Some(LiveDetail::TaskLogs(scope.in_namespace("alloc logs -stderr").with(short(&alloc.row.id)).with(&task.name)))
}

fn detail_without_crash(problem: &ProblemRecord, job: &CheckedJob<'_>) -> Option<LiveDetail> {
    if let Some(results) = check_results(problem, job) {
        return Some(results);
    }
    if let Some(changes) = version_changes(problem, job) {
        return Some(changes);
    }
    are_checks_in_consul(problem, job).then_some(LiveDetail::ChecksInConsul)
}

/// Returns the allocation of a running cluster whose output can explain the problem: one in which a task has crashed,
/// or else one that runs without becoming healthy.
pub fn output_source(problem: &ProblemRecord, job: &CheckedJob<'_>) -> Option<OutputSource> {
    // Only a running cluster has the results of health checks, and only there can the output be read.
    let live_checks = job.cluster.health.live_checks.as_ref()?;
    if let Some((alloc, task)) = crashed_task(problem, job) {
        return Some(OutputSource {
            alloc: alloc.row.id.clone(),
            tasks: vec![task.name.to_string()],
            run: QuotedRun::LastFailed,
        });
    }
    let failing_check = |alloc: CheckedAlloc<'_>| live_checks.of(&alloc.row.id)?.unsound().next();
    let runs_unhealthily = |alloc: &CheckedAlloc<'_>| {
        let is_undecided = !alloc.row.deployment_id.is_empty() && alloc.is_healthy() != Some(true);
        !alloc.row.is_terminal()
            && alloc.tracked.tasks.iter().any(|task| task.running_since.is_some())
            && (failing_check(*alloc).is_some() || is_undecided || alloc.tracked.phase == Some(AllocPhase::Waiting))
    };
    let named = problem.evidence.allocations.iter().filter_map(|id| job.cluster.alloc(&Id::new(id)));
    let is_about_health = problem.stage_facts().any(|stage| {
        matches!(stage.symptom.check(), CheckId::DeploymentFailed | CheckId::DeploymentStalled | CheckId::CheckFailing)
    });
    let others = if is_about_health { job.unsettled() } else { &[] };
    let alloc = named
        .chain(others.iter().copied())
        .filter(runs_unhealthily)
        .min_by_key(|alloc| failing_check(*alloc).is_none())?;
    let running =
        alloc.tracked.tasks.iter().filter(|task| task.running_since.is_some()).map(|task| task.name.to_string());
    let tasks = match failing_check(alloc).filter(|check| !check.task.is_empty()) {
        Some(check) => vec![check.task.clone()],
        None => running.take(OutputSource::MOST_TASKS).collect(),
    };
    Some(OutputSource { alloc: alloc.row.id.clone(), tasks, run: QuotedRun::Newest })
}

/// Returns the command that prints the results of a failing allocation's health checks. Nomad has no results for the
/// checks that Consul runs.
fn check_results(problem: &ProblemRecord, job: &CheckedJob<'_>) -> Option<LiveDetail> {
    let mut checks = problem.stage_facts().filter(|stage| stage.until.is_none()).map(|stage| stage.symptom.check());
    if !checks.any(|check| matches!(check, CheckId::CheckFailing | CheckId::ChecksFailed | CheckId::DeploymentFailed)) {
        return None;
    }
    let needs = job.needs();
    let alloc = (job.failing_checks().chain(job.unhealthy()))
        .find(|alloc| needs.group(&alloc.row.task_group).is_some_and(|group| group.checks.are_in_nomad))?;
    let scope = CommandScope { region: &job.cluster.region(), job: &job.row.key };
    Some(LiveDetail::CheckResults(scope.in_namespace("alloc checks").with(short(&alloc.row.id))))
}

/// Returns true if a running cluster shows a problem of health checks, in groups whose checks are all in Consul.
fn are_checks_in_consul(problem: &ProblemRecord, job: &CheckedJob<'_>) -> bool {
    let mut allocs = problem.evidence.allocations.iter().filter_map(|id| job.cluster.alloc(&Id::new(id)));
    job.cluster.health.live_checks.is_some()
        && matches!(problem.check.id(), Some(CheckId::CheckFailing | CheckId::CheckWarning | CheckId::ChecksFailed))
        && allocs.all(|alloc| job.needs().group(&alloc.row.task_group).is_some_and(|group| !group.checks.are_in_nomad))
}

/// Returns the command that prints what the blamed version changed, if Nomad still keeps that version.
fn version_changes(problem: &ProblemRecord, job: &CheckedJob<'_>) -> Option<LiveDetail> {
    let (key, entry) = problem.blamed_update()?;
    // The advice is not renewed when another job loses its old versions.
    if *key != job.row.key {
        return None;
    }
    let version = job.own_history().jobs().find(|version| version.job_modify_index == entry)?.version;
    let scope = CommandScope { region: &job.cluster.region(), job: key };
    Some(LiveDetail::VersionChanges { entry, command: scope.for_job(&format!("job history -p -version={version}")) })
}

/// Returns the task whose crash the problem describes, in an allocation in which it has crashed.
fn crashed_task<'e>(problem: &ProblemRecord, job: &CheckedJob<'e>) -> Option<(CheckedAlloc<'e>, &'e TrackedTask)> {
    let symptom = &problem.stage_facts().find(|stage| problem.check == stage.symptom.check())?.symptom;
    let mut named = problem.evidence.allocations.iter().filter_map(|id| job.cluster.alloc(&Id::new(id)));
    if symptom.check() == CheckId::FrequentRestarts {
        return named.find_map(|alloc| Some((alloc, alloc.tracked.tasks.iter().find(|task| keeps_crashing(task))?)));
    }
    let name = &symptom.failure()?.task;
    named.chain(job.unsettled().iter().copied()).find_map(|alloc| {
        let (alloc, task) = last_attempt(job, alloc, name)?;
        let has_output = !task.run.as_ref()?.failure.is_at_start();
        let is_reachable = !alloc.row.client_status().is_out_of_contact();
        (has_output && is_reachable).then_some((alloc, task))
    })
}

/// Returns the newest allocation with the name of `alloc` in which the task itself has failed. A replacement inherits
/// the record of a task's failures, but their output stays with the allocation before it.
fn last_attempt<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    name: &str,
) -> Option<(CheckedAlloc<'e>, &'e TrackedTask)> {
    let earlier = job.slot(alloc).into_iter().flat_map(|slot| &slot.allocs).filter_map(|id| job.cluster.alloc(id));
    let failures = earlier.chain([alloc]).flat_map(CheckedAlloc::failures);
    let of_task = failures.filter(|failing| failing.task.has_failed_here && *failing.task.name == *name);
    let last = of_task.max_by_key(|failing| (failing.alloc.row.indexes.create, &failing.alloc.row.id))?;
    Some((last.alloc, last.task))
}

fn keeps_crashing(task: &TrackedTask) -> bool {
    task.frequent_restarts()
        .is_some_and(|restarts| matches!(restarts.last.reason, RestartReason::Crash | RestartReason::Check))
}
