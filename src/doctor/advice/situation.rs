//! Everything that the advice for one job depends on, as plain data.

use super::AdviceInputs;
use super::eligibility::IneligibleNode;
use super::revert::RevertCandidate;
use super::stalled::StalledTasks;
use super::symptoms::JobSymptoms;
use super::versions::{KeptVersions, VersionHealth};
use crate::acts::short;
use crate::doctor::checked_job::CheckedJob;
use crate::doctor::checks::{CheckId, Symptom};
use crate::fsm::row::Deployment;
use crate::health::counts::AllocPhase;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct JobSituation {
    pub is_scheduler_paused: bool,
    pub waits_for_scheduler: bool,
    pub deployment: DeploymentState,
    /// This is looked up only if a step could roll the version out further.
    pub version: VersionHealth,
    /// The number of running allocations that have an older version.
    pub outdated_allocs: usize,
    pub has_failing_tasks: bool,
    /// A task began to fail after the current version last started, so new starts may no longer work.
    pub has_failure_since_last_start: bool,
    pub is_unplaceable: bool,
    /// The scheduler could place the job now, but has no evaluation that would make it try.
    pub lacks_evaluation: bool,
    pub stalled: StalledTasks,
    pub ineligible_node: Option<IneligibleNode>,
    pub revert: Option<RevertCandidate>,
}

/// The deployment of a job's current version.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum DeploymentState {
    /// The deployment has succeeded, or the job has none.
    #[default]
    Done,
    Running,
    /// All canaries run and are healthy, and only a person can promote them.
    AwaitingPromotion {
        short_id: String,
    },
    Paused {
        short_id: String,
    },
    Failed,
    /// The deployment failed, and garbage collection has removed it.
    Collected,
}

impl JobSituation {
    pub fn of<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'e>, inputs: &mut AdviceInputs) -> Self {
        let mut situation = JobSituation {
            is_scheduler_paused: job.cluster.tracker.scheduler.paused.is_some(),
            waits_for_scheduler: symptoms.has(CheckId::WaitingForScheduler),
            deployment: DeploymentState::of(job, symptoms),
            outdated_allocs: job.tracked.allocs.outdated.len(),
            has_failing_tasks: !job.failing_tasks().is_empty(),
            is_unplaceable: symptoms.has(CheckId::Unplaceable),
            lacks_evaluation: lacks_evaluation(job, symptoms),
            stalled: StalledTasks::of(job, symptoms, inputs),
            ineligible_node: IneligibleNode::of(job, symptoms, inputs),
            revert: RevertCandidate::of(job, symptoms, inputs),
            ..JobSituation::default()
        };
        let is_waiting =
            matches!(situation.deployment, DeploymentState::AwaitingPromotion { .. } | DeploymentState::Paused { .. });
        if is_waiting || situation.lacks_evaluation || situation.ineligible_node.is_some() {
            situation.version = KeptVersions::of(job).map(|versions| versions.health()).unwrap_or_default();
            situation.has_failure_since_last_start = has_failure_since_last_start(job);
        }
        situation
    }
}

impl DeploymentState {
    fn of(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> Self {
        match job.current_deployment() {
            Some(last) if last.status == "paused" => DeploymentState::Paused { short_id: short(&last.id) },
            Some(last) if last.status == "failed" => DeploymentState::Failed,
            Some(last) if symptoms.has(CheckId::AwaitingPromotion) && has_all_canaries(job, last) => {
                DeploymentState::AwaitingPromotion { short_id: short(&last.id) }
            }
            Some(last) if last.is_active() => DeploymentState::Running,
            None if has_had_failed_deployment(job, symptoms) => DeploymentState::Collected,
            _ => DeploymentState::Done,
        }
    }
}

/// This is for a version whose deployment is gone. If that had succeeded, Nomad would call the version stable.
fn has_had_failed_deployment(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    let mut placed = job.unsettled.iter().filter(|alloc| alloc.row.indexes.create > job.row.job_modify_index);
    let was_deployed = placed.any(|alloc| alloc.version() == job.row.version && !alloc.row.deployment_id.is_empty());
    (was_deployed && !job.row.stable)
        || symptoms.stages().any(|stage| stage.symptom.is_failed_deployment_of(job.row.version))
}

/// A deployment goes on counting a canary that has ended, but Nomad then refuses the promotion.
fn has_all_canaries(job: &CheckedJob<'_>, deployment: &Deployment) -> bool {
    deployment.groups.iter().filter(|(_, group)| !group.promoted).all(|(_, group)| {
        let canaries = group.placed_canaries.iter().flatten().filter_map(|id| job.cluster.alloc(id));
        let healthy = canaries
            .filter(|canary| canary.tracked.phase == Some(AllocPhase::Working) && canary.is_healthy() == Some(true));
        healthy.count() as i64 >= group.desired_canaries
    })
}

fn has_failure_since_last_start(job: &CheckedJob<'_>) -> bool {
    let blocked = job.unsettled.iter().filter(|alloc| !alloc.row.is_terminal()).flat_map(|alloc| &alloc.tracked.tasks);
    let waits = blocked.filter_map(|task| Some(task.waiting.as_ref()?.since));
    let mut onsets = job.failing_tasks().iter().map(|failing| failing.run.first).chain(waits);
    let current = job.allocs().filter(|alloc| alloc.version() == job.row.version && !alloc.row.is_terminal());
    let starts = current.flat_map(|alloc| &alloc.tracked.tasks).filter_map(|task| task.running_since);
    let last_start = starts.max_by_key(|start| start.time);
    onsets.any(|onset| last_start.is_none_or(|start| !start.is_after(onset)))
}

fn lacks_evaluation(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    // The scheduler refuses to evaluate a parent.
    if job.row.is_parent() {
        return false;
    }
    let is_idle = || job.unfinished_evals().next().is_none();
    symptoms.current().any(|symptom| match symptom {
        Symptom::Unplaceable(unplaceable) if unplaceable.obstacles.needs_evaluation() => {
            job.pending_evals().next().is_none()
        }
        // A blocked evaluation is tried again when a node arrives, and the log does not show an attempt that fails.
        Symptom::Unplaceable(unplaceable) => unplaceable.obstacles.has_new_node() && is_idle(),
        Symptom::TooFewRunning(shortfall) => {
            shortfall.waits_for_nothing() && job.unplaced_group().is_some() && !may_have_failed(job, symptoms)
        }
        Symptom::EvalsFailing(_) => is_idle(),
        _ => false,
    })
}

/// Returns true if the missing allocation failed, or if it may have failed before it was collected. A new one would then
/// fail too.
fn may_have_failed(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    let is_start_unknown = symptoms.problems.iter().any(|problem| problem.since.or_earlier);
    let shows_stop = || {
        job.allocs().any(|alloc| {
            alloc.version() == job.row.version && alloc.row.is_server_terminal() && alloc.row.client_status != "failed"
        })
    };
    !symptoms.failures().is_empty() || (is_start_unknown && !shows_stop())
}
