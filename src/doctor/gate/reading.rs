//! Takes the facts for the gate from the record of health. None of them needs the right to read nodes.

use jiff::Timestamp;

use super::moment::*;
use crate::cluster::acts::job_changes::changes;
use crate::cluster::acts::short;
use crate::cluster::acts::tasks::TaskWait;
use crate::cluster::coverage::topics;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::live_checks::{CheckHealth, CheckStatus, UnreadChecks};
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::tasks::TrackedTask;
use crate::cluster::health::thresholds::{TIME_TO_PASS_CHECKS, UNRELATED_FAILURES};
use crate::cluster::health::traces::Reschedule;
use crate::cluster::model::LifecyclePhase;
use crate::cluster::model::statuses::{
    ClientStatus, DeploymentStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus,
};
use crate::cluster::words::{Tense, health_check};
use crate::doctor::checks::GateRole;
use crate::doctor::checks::awaiting_promotion::awaits_promotion;
use crate::doctor::checks::support::unsound_check::UnsoundCheck;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::versions::JobVersion;
use crate::doctor::problems::problem::Problem;
use crate::doctor::status::{HealthStatus, derive};
use crate::doctor::types::terms::ProblemObject;
use crate::fsm::row::Deployment;

impl DeployMoment {
    /// Takes the facts of a job. `problems` can include those of other objects.
    pub(crate) fn of(job: &CheckedJob<'_>, problems: &[Problem], now: Timestamp) -> Self {
        let status = derive::of_job(&job.row.key, job.cluster);
        let is_of_job_or_run = |problem: &&Problem| {
            let key = problem.record.object_key();
            let parent = job.cluster.state.job(&key).and_then(|run| run.parent());
            problem.open
                && problem.object_kind == ProblemObject::Job
                && (key == job.row.key || parent.as_ref() == Some(&job.row.key))
        };
        let requests = requests(job, now);
        DeployMoment {
            now,
            version: job.row.version,
            job_created: job.row.indexes.create,
            job_changed: job.row.indexes.modify,
            versions: job.own_history().versions().map(|kept| version_facts(job, kept, &requests, now)).collect(),
            requests,
            shape: shape(job, &status),
            scheduling: scheduling(job),
            deployments: job.deployments().into_iter().map(deployment).collect(),
            has_manual_health: job.needs().groups().is_some_and(|all| all.iter().any(|group| group.has_manual_health)),
            lacks_allocs: job.unplaced_group().is_some(),
            allocs: job.allocs().map(|alloc| alloc_facts(job, alloc)).collect(),
            groups: groups(job),
            problems: problems
                .iter()
                .filter(is_of_job_or_run)
                .filter_map(|problem| gate_problem(problem, &status))
                .collect(),
            has_unknown_nodes: !topics::can_judge_health(job.row, job.cluster.state.untraced().coverage()),
        }
    }
}

fn groups(job: &CheckedJob<'_>) -> Vec<GroupFacts> {
    let traces = job.traces();
    let groups = traces.groups().map(|group| GroupFacts {
        name: group.name.to_string(),
        past: traces.past_of(group),
        earlier_failures: traces.earlier_failures(group),
    });
    groups.collect()
}

fn requests(job: &CheckedJob<'_>, now: Timestamp) -> Vec<RequestFacts> {
    let evals = job.cluster.state.evals_of(&job.row.key);
    let requested = evals.filter(|eval| ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str()));
    requested
        .map(|eval| {
            let at = job.cluster.creation_of(eval);
            RequestFacts { eval: eval.id.clone(), index: at.index, time: at.time.unwrap_or(now) }
        })
        .collect()
}

fn version_facts(
    job: &CheckedJob<'_>,
    version: JobVersion<'_>,
    requests: &[RequestFacts],
    now: Timestamp,
) -> VersionFacts {
    let origin = if is_rollback(job, version, requests) {
        VersionOrigin::Rollback
    } else if only_scales(version) {
        VersionOrigin::Scaling
    } else {
        VersionOrigin::Update
    };
    let time = version.at().time.unwrap_or(now);
    VersionFacts { number: version.number(), index: version.job().job_modify_index, time, origin }
}

/// Returns true if an automatic rollback has made the version. Nomad soon collects the failed deployment that shows
/// this. But the servers copy the stable version with its time of submission, so the copy seems older than the version
/// before it. A deliberate revert gets a new time.
fn is_rollback(job: &CheckedJob<'_>, version: JobVersion<'_>, requests: &[RequestFacts]) -> bool {
    let has_made_it = |failed: &Deployment| {
        failed.job_version.checked_add(1) == Some(version.number()) && rollback_target(failed).is_some()
    };
    let seems_older =
        version.before().is_some_and(|before| version.model().submit_time() < before.model().submit_time());
    // A leader's clock can be behind that of the leader before it.
    let was_requested = requests.iter().any(|request| request.index == version.job().job_modify_index);
    job.deployments().into_iter().any(has_made_it) || (seems_older && !was_requested)
}

fn only_scales(version: JobVersion<'_>) -> bool {
    version.before().is_some_and(|before| {
        before.job().stop == version.job().stop
            && changes(&before.model().unscaled(), &version.model().unscaled()).is_empty()
    })
}

fn shape(job: &CheckedJob<'_>, status: &HealthStatus) -> JobShape {
    match status {
        _ if job.row.stop => JobShape::Stopped,
        _ if job.row.groups.iter().all(|group| group.count == 0) => JobShape::WithoutCount,
        HealthStatus::Parent(parent) => JobShape::Parent { is_untried: parent.trial.is_some() },
        _ if job.row.job_type().is_long_running() => JobShape::LongRunning,
        HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => JobShape::SucceededBatch,
        HealthStatus::Ended(None) => match job.traces().has_completed() {
            Some(true) => JobShape::SucceededBatch,
            Some(false) => JobShape::FailedBatch,
            None => JobShape::CollectedBatch,
        },
        HealthStatus::Ended(_) | HealthStatus::NeverPlaced => JobShape::FailedBatch,
        _ => JobShape::UnfinishedBatch,
    }
}

fn scheduling(job: &CheckedJob<'_>) -> SchedulingProgress {
    let due: Vec<_> = job
        .unfinished_evals()
        .filter(|eval| eval.indexes.create >= job.row.job_modify_index && job.cluster.delay_of(eval).is_none())
        .collect();
    match &due[..] {
        [] => SchedulingProgress::Done,
        all if all.iter().any(|eval| eval.status() == EvalStatus::Blocked) => SchedulingProgress::Blocked,
        _ => SchedulingProgress::Pending,
    }
}

fn deployment(row: &Deployment) -> DeploymentFacts {
    let progress = match row.status() {
        DeploymentStatus::Successful => DeploymentProgress::Successful,
        DeploymentStatus::Failed if rollback_target(row).is_some() => DeploymentProgress::RolledBack,
        DeploymentStatus::Failed => DeploymentProgress::Failed,
        DeploymentStatus::Cancelled => DeploymentProgress::Cancelled,
        DeploymentStatus::Paused => DeploymentProgress::Paused,
        _ if awaits_promotion(row) => DeploymentProgress::AwaitingPromotion,
        _ => DeploymentProgress::Running,
    };
    DeploymentFacts { version: row.job_version, progress, changed: row.indexes.modify }
}

fn alloc_facts<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> AllocFacts {
    let node = if job.is_on_every_node() { alloc.row.node_id.to_string() } else { String::new() };
    let slot = |task: &TrackedTask| TaskSlot {
        alloc_name: alloc.tracked.name.to_string(),
        node: node.clone(),
        task: task.name.to_string(),
    };
    let checks = checks(job, alloc);
    let progress = match AllocPhase::of_row(alloc.row) {
        AllocPhase::Stopping => AllocProgress::Stopping,
        AllocPhase::Ended => progress_of_ended(job, alloc),
        AllocPhase::Unknown => AllocProgress::Gone,
        _ => progress_of_live(job, alloc, checks),
    };
    let collected_crashes = collected_crashes(job, alloc);
    let unread = job.check_results(alloc).and_then(|results| results.unread);
    AllocFacts {
        id: alloc.row.id.clone(),
        version: alloc.version(),
        placed: alloc.row.indexes.create,
        changed: alloc.row.indexes.modify,
        progress,
        checks,
        unsound_check: unsound_check(job, alloc),
        failure: last_failure(alloc),
        was_healthy: alloc.is_healthy() == Some(true),
        is_client_silent: matches!(unread, Some(UnreadChecks::SilentClient | UnreadChecks::SkippedClient)),
        tasks: alloc.tracked.tasks.iter().map(|tracked| task(tracked, slot(tracked), collected_crashes)).collect(),
    }
}

/// Returns the crashes of the collected allocations that this one has replaced. A reschedule can also follow a
/// disconnect, so the job's summary must count a failure that no row shows.
fn collected_crashes<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<TaskCrashes> {
    let traces = job.traces();
    let reschedules = job.cluster.stored.reschedules(alloc.row.origin);
    if alloc.row.is_terminal()
        || !reschedules.iter().any(|reschedule| traces.is_collected(reschedule))
        || traces.earlier_failures(job.group(&alloc.row.task_group)?) == 0
    {
        return None;
    }
    last_series(&reschedules, alloc.version(), job.tracked.submitted.time?)
}

/// Returns the last series of failures since a version was submitted. Each run counts from the placement of its
/// allocation, or from the submission if that is unknown, so it may have been shorter.
pub(super) fn last_series(reschedules: &[Reschedule], version: u64, submitted: Timestamp) -> Option<TaskCrashes> {
    let mut placed = submitted;
    let mut series: Option<TaskCrashes> = None;
    for reschedule in reschedules {
        let failed = Timestamp::from_nanosecond(reschedule.failed.into()).ok()?;
        if failed >= submitted {
            let mut crashes =
                TaskCrashes { version, count: 1, last: failed, longest_run: failed.duration_since(placed) };
            if let Some(earlier) = series.filter(|earlier| failed.duration_since(earlier.last) < UNRELATED_FAILURES) {
                crashes.count += earlier.count;
                crashes.longest_run = crashes.longest_run.max(earlier.longest_run);
            }
            series = Some(crashes);
        }
        placed = placed.max(Timestamp::from_nanosecond(reschedule.replaced.into()).ok()?);
    }
    series
}

/// Returns the worst health check that deployments count and that does not pass, or else one that is pending.
fn unsound_check<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<CheckSymptom> {
    let results = job.check_results(alloc)?;
    if !results.unsound().any(|check| check.is_required) {
        let pending = results.reports.iter().find(|check| check.is_required && check.status == CheckStatus::Pending)?;
        let name = health_check(&pending.name, Some(&pending.service));
        let words = |tense: Tense| format!("{name} {} pending in allocation {}", tense.is(), short(&alloc.row.id));
        return Some(CheckSymptom { present: words(Tense::Present), past: words(Tense::Past) });
    }
    let check = UnsoundCheck::of(job, &[alloc])?;
    Some(CheckSymptom { present: check.words(Tense::Present), past: check.words(Tense::Past) })
}

fn last_failure(alloc: CheckedAlloc<'_>) -> Option<LastTaskFailure> {
    let failures = alloc.failures().filter(|failing| failing.task.has_failed_here);
    let last = failures.max_by_key(|failing| failing.run.latest.time)?;
    let clause = format!("{} in allocation {}", last.facts(), short(&alloc.row.id));
    Some(LastTaskFailure { time: last.run.latest.time?, clause })
}

fn progress_of_ended<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> AllocProgress {
    let row = alloc.row;
    let is_left = if job.is_on_every_node() {
        row.client_status() == ClientStatus::Failed && !row.is_server_terminal() && !job.is_replaced(alloc)
    } else {
        job.is_left_failed(alloc)
    };
    if !is_left {
        return AllocProgress::Gone;
    }
    if job.will_retry(alloc) { AllocProgress::AwaitingReplacement } else { AllocProgress::GivenUp }
}

fn exits_by_design(task: &TrackedTask) -> bool {
    task.clean_exits.is_some() && task.run.is_none()
}

/// Returns true if the task has exited with 0 by design, and waits for its next run. A restart that is not routine
/// follows the delay for too many attempts.
fn is_between_runs(task: &TrackedTask) -> bool {
    match task.pending {
        Some(TaskWait::Restart { is_routine, .. }) => is_routine && task.run.is_none(),
        _ => exits_by_design(task),
    }
}

fn progress_of_live(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>, checks: CheckFacts) -> AllocProgress {
    let needs = job.needs();
    let tasks = &alloc.tracked.tasks;
    let phase_of = |task: &TrackedTask| needs.group(&alloc.row.task_group)?.lifecycle_phase(&task.name);
    let due: Vec<_> = tasks
        .iter()
        .filter(|task| task.pending.is_some() && phase_of(task) != Some(LifecyclePhase::Poststop))
        .collect();
    let has_just_resumed = |task: &TrackedTask| {
        exits_by_design(task)
            && task.running_since.is_some_and(|start| job.cluster.now.is_within(TIME_TO_PASS_CHECKS, start))
    };
    if due.iter().any(|task| task.waiting.is_some()) {
        return AllocProgress::AwaitingTemplate;
    }
    if tasks.is_empty() || !due.iter().all(|task| is_between_runs(task)) {
        return AllocProgress::Starting;
    }
    // A task that has just begun its next run gets the usual time to pass its checks.
    if !due.is_empty() || (checks.is_unsound() && tasks.iter().any(has_just_resumed)) {
        return AllocProgress::BetweenRuns;
    }
    AllocProgress::Running
}

/// The gate waits for a failing check in any case, so the time that a new allocation has for it makes no difference.
fn checks<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> CheckFacts {
    let Some(results) = job.check_results(alloc) else {
        let has_checks = job.needs().group(&alloc.row.task_group).is_some_and(|group| group.checks.exist());
        let is_read_later = has_checks && alloc.row.client_status() == ClientStatus::Pending;
        return if is_read_later { CheckFacts::Pending } else { CheckFacts::Fine };
    };
    match (results.health(false), results.unread) {
        (CheckHealth::Passing, _) => CheckFacts::Fine,
        (CheckHealth::Failing, _) => CheckFacts::Failing,
        (_, Some(UnreadChecks::UnseenNode)) if results.has_pending() => CheckFacts::Pending,
        (_, Some(UnreadChecks::UnseenNode | UnreadChecks::ConsulNotSet | UnreadChecks::OverBudget)) => {
            CheckFacts::Unreadable
        }
        (_, Some(UnreadChecks::HiddenInConsul)) => CheckFacts::Unlisted,
        (_, None) if !results.reports.is_empty() => CheckFacts::Pending,
        _ => CheckFacts::Unread,
    }
}

fn task(task: &TrackedTask, slot: TaskSlot, collected_crashes: Option<TaskCrashes>) -> TaskFacts {
    let crashes = task.run.as_deref().filter(|run| !run.failure.is_at_start()).and_then(|run| {
        let first_run = run.first_attempt.and_then(|attempt| attempt.lasted).unwrap_or_default();
        let longest_run = run.longest.max(first_run);
        Some(TaskCrashes { version: run.version, count: run.count, last: run.latest.time?, longest_run })
    });
    let restarted = task.restart_history.as_ref().and_then(|history| history.last.at.time);
    TaskFacts {
        slot,
        running_since: task.running_since.and_then(|since| since.time),
        interrupted: restarted.max(task.last_failure.as_ref().and_then(|failure| failure.time)),
        crashes,
        collected_crashes,
    }
}

/// Returns `None` for a warning that only says that allocations were replaced.
fn gate_problem(problem: &Problem, status: &HealthStatus) -> Option<GateProblem> {
    let check = problem.record.check.id();
    let is_error = problem.is_open_error();
    let topic = match check {
        Some(check) if check.is_replacement() && !is_error => return None,
        _ if matches!(status, HealthStatus::Parent(_)) && status.may_repair(problem) => GateTopic::OlderRuns,
        Some(check) => match check.gate() {
            GateRole::JudgedByAllocations => GateTopic::Allocations,
            GateRole::Shortfall => GateTopic::Shortfall,
            GateRole::FailedRuns => GateTopic::FailedRuns,
            GateRole::OnlyNewErrors | GateRole::NotAboutJobs => GateTopic::Other,
        },
        None => GateTopic::Other,
    };
    Some(GateProblem { topic, is_error, since: problem.since.index })
}
