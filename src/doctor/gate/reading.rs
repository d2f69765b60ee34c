//! Takes the facts for the gate from the record of health. None of them needs the right to read nodes.

use std::cmp::Reverse;

use jiff::Timestamp;

use super::moment::*;
use crate::acts::short;
use crate::acts::tasks::TaskWait;
use crate::coverage::topics;
use crate::doctor::checks::awaiting_promotion::awaits_promotion;
use crate::doctor::checks::support::terms::ProblemObject;
use crate::doctor::checks::support::unsound_check::UnsoundCheck;
use crate::doctor::checks::{CheckId, deployment_reverted};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::problems::problem::Problem;
use crate::doctor::view::verdict::HealthStanding;
use crate::entry::body::details::EvalDetails;
use crate::fsm::row::Deployment;
use crate::health::Mark;
use crate::health::counts::AllocPhase;
use crate::health::live_checks::{CheckVerdict, UnreadChecks};
use crate::health::rollouts::rollback_target;
use crate::health::runs::RunOutcome;
use crate::health::tasks::TrackedTask;
use crate::health::thresholds::TIME_TO_PASS_CHECKS;
use crate::model::TaskStage;
use crate::model::statuses::{ClientStatus, DeploymentStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus};
use crate::types::JobKey;
use crate::words::Tense;

impl DeployMoment {
    /// `problems` can include those of other objects.
    pub(crate) fn of(job: &CheckedJob<'_>, problems: &[Problem], now: Timestamp) -> Self {
        let standing = HealthStanding::of_job(job);
        let is_own = |problem: &&Problem| {
            let key = JobKey::new(problem.namespace.as_deref().unwrap_or_default(), &*problem.object);
            let parent = job.cluster.state.job(&key).and_then(|run| run.parent());
            problem.open
                && problem.object_kind == ProblemObject::Job
                && (key == job.row.key || parent.as_ref() == Some(&job.row.key))
        };
        let has_unknown_nodes = !topics::can_judge_health(job.row, job.cluster.state.untraced().coverage());
        DeployMoment {
            now,
            submission: newest_submission(job, now),
            shape: shape(job, &standing),
            scheduling: scheduling(job),
            deployments: job.deployments().into_iter().map(deployment).collect(),
            is_rolled_back: deployment_reverted::rolled_back(job).is_some()
                && job.tracked.rollout.resubmitted <= job.row.job_modify_index,
            has_manual_health: job.needs().groups().is_some_and(|all| all.iter().any(|group| group.has_manual_health)),
            lacks_allocs: job.unplaced_group().is_some(),
            allocs: job.allocs().map(|one| alloc(job, one)).collect(),
            problems: problems.iter().filter(is_own).filter_map(|one| problem(one, &standing)).collect(),
            has_unknown_nodes,
            symptom: if has_unknown_nodes { symptom(job) } else { None },
        }
    }
}

fn symptom(job: &CheckedJob<'_>) -> Option<String> {
    let mut allocs = Vec::from_iter(job.allocs());
    allocs.sort_by_key(|alloc| Reverse((alloc.version(), alloc.row.indexes.create, &alloc.row.id)));
    allocs.iter().find_map(|alloc| {
        let failing = alloc.failures().find(|failing| failing.task.has_failed_here);
        let of_task = failing.map(|failing| format!("{} in allocation {}", failing.facts(), short(&alloc.row.id)));
        of_task.or_else(|| Some(UnsoundCheck::of(job, &[*alloc])?.words(Tense::Present)))
    })
}

fn newest_submission(job: &CheckedJob<'_>, now: Timestamp) -> JobSubmission {
    let (row, cluster) = (job.row, job.cluster);
    let requests = cluster.state.evals_of(&row.key).filter(|eval| {
        ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str())
            && eval.indexes.create >= row.job_modify_index
    });
    let newest = match requests.max_by_key(|eval| eval.indexes.create) {
        Some(eval) => {
            Mark::at(eval.indexes.create, cluster.stored.value(eval.origin).read::<EvalDetails<'_>>().create_time)
        }
        None => Mark::at(row.job_modify_index, job.needs().submit_time),
    };
    let time = newest.time.unwrap_or(now);
    JobSubmission { job_created: row.indexes.create, version: row.version, index: newest.index, time }
}

fn shape(job: &CheckedJob<'_>, standing: &HealthStanding) -> JobShape {
    match standing {
        _ if job.row.stop => JobShape::Stopped,
        _ if job.row.groups.iter().all(|group| group.count == 0) => JobShape::WithoutCount,
        HealthStanding::Parent(_) => JobShape::Parent { is_untried: standing.is_untried() },
        _ if job.row.job_type().is_long_running() => JobShape::LongRunning,
        HealthStanding::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => JobShape::SucceededBatch,
        HealthStanding::Ended(_) => JobShape::FailedBatch,
        _ => JobShape::UnfinishedBatch,
    }
}

fn scheduling(job: &CheckedJob<'_>) -> SchedulingStage {
    let due = Vec::from_iter(
        job.unfinished_evals()
            .filter(|eval| eval.indexes.create >= job.row.job_modify_index && job.cluster.delay_of(eval).is_none()),
    );
    match &due[..] {
        [] => SchedulingStage::Done,
        all if all.iter().any(|eval| eval.status() == EvalStatus::Blocked) => SchedulingStage::Blocked,
        _ => SchedulingStage::Pending,
    }
}

fn deployment(row: &Deployment) -> DeploymentFacts {
    let stage = match row.status() {
        DeploymentStatus::Successful => DeploymentStage::Successful,
        DeploymentStatus::Failed if rollback_target(row).is_some() => DeploymentStage::RolledBack,
        DeploymentStatus::Failed => DeploymentStage::Failed,
        DeploymentStatus::Cancelled => DeploymentStage::Cancelled,
        DeploymentStatus::Paused => DeploymentStage::Paused,
        _ if awaits_promotion(row) => DeploymentStage::AwaitingPromotion,
        _ => DeploymentStage::Running,
    };
    DeploymentFacts { version: row.job_version, stage, changed: row.indexes.modify }
}

fn alloc<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> AllocFacts {
    let node = if job.is_on_every_node() { alloc.row.node_id.to_string() } else { String::new() };
    let slot = |task: &TrackedTask| TaskSlot {
        alloc_name: alloc.tracked.name.to_string(),
        node: node.clone(),
        task: task.name.to_string(),
    };
    let checks = checks(job, alloc);
    let stage = match AllocPhase::of_row(alloc.row) {
        AllocPhase::Stopping => AllocStage::Stopping,
        AllocPhase::Ended => stage_of_ended(job, alloc),
        AllocPhase::Unknown => AllocStage::Gone,
        _ => stage_of_live(job, alloc, checks),
    };
    AllocFacts {
        id: alloc.row.id.clone(),
        version: alloc.version(),
        placed: alloc.row.indexes.create,
        changed: alloc.row.indexes.modify,
        stage,
        checks,
        was_healthy: alloc.is_healthy() == Some(true),
        tasks: alloc.tracked.tasks.iter().map(|own| task(own, slot(own))).collect(),
    }
}

fn stage_of_ended<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> AllocStage {
    let row = alloc.row;
    let is_left = if job.is_on_every_node() {
        row.client_status() == ClientStatus::Failed && !row.is_server_terminal() && !job.is_replaced(alloc)
    } else {
        job.is_left_failed(alloc)
    };
    if !is_left {
        return AllocStage::Gone;
    }
    if job.will_retry(alloc) { AllocStage::AwaitingReplacement } else { AllocStage::GivenUp }
}

fn exits_by_design(task: &TrackedTask) -> bool {
    task.clean_exits.is_some() && task.run.is_none()
}

/// A restart that is not routine follows the delay for too many attempts.
fn is_between_runs(task: &TrackedTask) -> bool {
    match task.pending {
        Some(TaskWait::Restart { is_routine, .. }) => is_routine && task.run.is_none(),
        _ => exits_by_design(task),
    }
}

fn stage_of_live(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>, checks: CheckFacts) -> AllocStage {
    let (needs, tasks) = (job.needs(), &alloc.tracked.tasks);
    let stage_of = |task: &TrackedTask| needs.group(&alloc.row.task_group)?.stage(&task.name);
    let due = Vec::from_iter(
        tasks.iter().filter(|task| task.pending.is_some() && stage_of(task) != Some(TaskStage::Poststop)),
    );
    let has_just_resumed = |task: &TrackedTask| {
        exits_by_design(task)
            && task.running_since.is_some_and(|start| job.cluster.now.is_within(TIME_TO_PASS_CHECKS, start))
    };
    match &due[..] {
        all if all.iter().any(|task| task.waiting.is_some()) => AllocStage::AwaitingTemplate,
        all if tasks.is_empty() || !all.iter().all(|task| is_between_runs(task)) => AllocStage::Starting,
        [] if !(checks.is_unsound() && tasks.iter().any(has_just_resumed)) => AllocStage::Running,
        _ => AllocStage::BetweenRuns,
    }
}

/// The gate waits for a failing check in any case, so the time that a new allocation has for it makes no difference.
fn checks<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> CheckFacts {
    let Some(results) = job.check_results(alloc) else {
        let has_checks = job.needs().group(&alloc.row.task_group).is_some_and(|group| group.checks.exist());
        let is_read_later = has_checks && alloc.row.client_status() == ClientStatus::Pending;
        return if is_read_later { CheckFacts::Pending } else { CheckFacts::Fine };
    };
    match (results.verdict(false), results.unread) {
        (CheckVerdict::Passing, _) => CheckFacts::Fine,
        (CheckVerdict::Failing, _) => CheckFacts::Failing,
        (_, Some(UnreadChecks::UnseenNode)) if results.has_pending() => CheckFacts::Pending,
        (_, Some(UnreadChecks::UnseenNode | UnreadChecks::ConsulNotSet | UnreadChecks::OverBudget)) => {
            CheckFacts::Unreadable
        }
        (_, None) if !results.reports.is_empty() => CheckFacts::Pending,
        _ => CheckFacts::Unread,
    }
}

fn task(task: &TrackedTask, slot: TaskSlot) -> TaskFacts {
    let crashes = task.run.as_deref().filter(|run| !run.failure.is_at_start()).and_then(|run| {
        let first_run = run.first_attempt.and_then(|attempt| attempt.lasted).unwrap_or_default();
        let longest_run = run.longest.max(first_run);
        Some(TaskCrashes { version: run.version, count: run.count, last: run.latest.time?, longest_run })
    });
    let restarted = task.restart_history.as_ref().and_then(|history| history.last.trigger.at.time);
    TaskFacts {
        slot,
        running_since: task.running_since.and_then(|since| since.time),
        interrupted: restarted.max(task.last_failure.as_ref().and_then(|failure| failure.time)),
        crashes,
    }
}

/// Returns `None` for a warning that only says that allocations were replaced.
fn problem(problem: &Problem, standing: &HealthStanding) -> Option<GateProblem> {
    let (check, is_error) = (CheckId::named(&problem.check), problem.is_open_error());
    let topic = match check {
        Some(check) if check.is_replacement() && !is_error => return None,
        _ if matches!(standing, HealthStanding::Parent(_)) && standing.may_repair(problem) => GateTopic::OlderRuns,
        Some(CheckId::CrashLoop | CheckId::FrequentRestarts | CheckId::DeploymentFailed | CheckId::CheckFailing) => {
            GateTopic::Allocations
        }
        Some(CheckId::Unplaceable | CheckId::TooFewRunning | CheckId::ReschedulesExhausted) => GateTopic::Shortfall,
        Some(CheckId::RunsFailing) => GateTopic::FailedRuns,
        _ => GateTopic::Other,
    };
    Some(GateProblem { topic, is_error, since: problem.since.index })
}
