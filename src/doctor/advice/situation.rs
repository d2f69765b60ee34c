//! Collects everything that the advice for one job depends on, as plain data.
//!
//! A *run* is a child of a periodic or parameterized job. A row is *collected* once garbage collection has removed it.

use foldhash::HashSet;

use super::eligibility::IneligibleNode;
use super::revert::RevertCandidate;
use super::stalled::StalledTasks;
use super::symptoms::JobSymptoms;
use super::versions::{VersionHealth, VersionRecord};
use super::{AdviceInputs, stopped};
use crate::cluster::acts::short;
use crate::cluster::health::Mark;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::thresholds::UNRELATED_FAILURES;
use crate::cluster::model::statuses::{ClientStatus, DeploymentStatus, HasAllocStatus, HasStatus};
use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::problems::hint::ProblemHint;
use crate::fsm::row::{Deployment, TaskGroup};
use crate::types::Index;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct JobSituation {
    pub is_scheduler_paused: bool,
    /// An evaluation of the job waits for the paused scheduler.
    pub waits_for_scheduler: bool,
    pub deployment: DeploymentState,
    /// The deployment is collected, and an evaluation will make Nomad go on with its version.
    pub is_rollout_resuming: bool,
    /// How the current version has fared. This is looked up only if a step could roll the version out further.
    pub version: VersionHealth,
    /// The number of running allocations that have an older version.
    pub outdated_allocs: usize,
    pub has_failing_tasks: bool,
    /// Older allocations still work, and there are signs that their replacements could fail.
    pub may_replacements_fail: bool,
    /// The scheduler has found no node for an allocation of the job.
    pub is_unplaceable: bool,
    /// The nodes cannot hold all that a service wants, whether or not the scheduler has said so.
    pub lacks_room: bool,
    /// The scheduler could place the job now, but has no evaluation that would make it try.
    pub lacks_evaluation: bool,
    /// The failed tasks whose next attempt is far off, or will never come.
    pub stalled: StalledTasks,
    /// The node whose drain or ineligibility has left the job without room.
    pub ineligible_node: Option<IneligibleNode>,
    pub revert: Option<RevertCandidate>,
    /// The hint to start another job again, whose stop has caused this job's problem.
    pub stopped_cause: Option<ProblemHint>,
    /// How to get a new version of the job. It is `None` for a run and for its parent.
    pub new_version: Option<NewVersion>,
    /// An allocation of the job works.
    pub has_working_allocs: bool,
}

/// The least change that makes a new version for which Nomad replaces the job's failed allocations.
#[derive(Clone, Debug, PartialEq)]
pub enum NewVersion {
    /// A scaling makes a version even if it keeps the count.
    SameCount { group: String, count: i64 },
    /// An allocation that may not be rescheduled is replaced only if its tasks change, as they do with a meta value.
    ChangedMeta { check_index: Index },
}

impl NewVersion {
    fn of(job: &CheckedJob<'_>) -> Option<Self> {
        if job.is_child() || job.row.is_parent() {
            return None;
        }
        let groups = || job.row.groups.iter().filter(|group| group.count > 0);
        if !job.is_service() || groups().any(|group| !group.reschedules) {
            return Some(NewVersion::ChangedMeta { check_index: job.row.job_modify_index });
        }
        // An autoscaler may change a count before the command is run.
        let group = groups().min_by_key(|group| group.scaling.as_ref().is_some_and(|policy| policy.enabled))?;
        Some(NewVersion::SameCount { group: group.name.to_string(), count: group.count })
    }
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
            stopped_cause: stopped::hint(job, symptoms, inputs),
            new_version: NewVersion::of(job),
            has_working_allocs: !job.tracked.allocs.working_on.is_empty(),
            ..JobSituation::default()
        };
        situation.is_rollout_resuming =
            situation.deployment == DeploymentState::Collected && job.resumes_collected_deployment();
        let is_waiting =
            matches!(situation.deployment, DeploymentState::AwaitingPromotion { .. } | DeploymentState::Paused { .. });
        let may_roll_out = is_waiting || situation.lacks_evaluation || situation.ineligible_node.is_some();
        if may_roll_out {
            situation.version = VersionRecord::of(job).map(|versions| versions.health()).unwrap_or_default();
            situation.may_replacements_fail = may_replacements_fail(job);
        }
        let does_room_matter = may_roll_out || (situation.stalled.may_recover() && has_lacked_room(job, symptoms));
        situation.lacks_room = does_room_matter && lacks_room(job, inputs);
        situation
    }
}

impl DeploymentState {
    fn of(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> Self {
        match job.current_deployment() {
            Some(last) if last.status() == DeploymentStatus::Paused => {
                DeploymentState::Paused { short_id: short(&last.id) }
            }
            Some(last) if last.status() == DeploymentStatus::Failed => DeploymentState::Failed,
            Some(last) if symptoms.has(CheckId::AwaitingPromotion) && has_all_canaries(job, last) => {
                DeploymentState::AwaitingPromotion { short_id: short(&last.id) }
            }
            Some(last) if last.is_active() => DeploymentState::Running,
            None if has_had_failed_deployment(job, symptoms) => DeploymentState::Collected,
            _ => DeploymentState::Done,
        }
    }
}

fn has_had_failed_deployment(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    job.unsettled().iter().any(|alloc| job.is_in_collected_deployment(*alloc))
        || symptoms.stages().any(|stage| stage.symptom.is_failed_deployment_of(job.row.version))
}

/// Returns true if enough canaries work and are healthy. A deployment goes on counting a canary that has ended, but
/// Nomad then refuses the promotion.
fn has_all_canaries(job: &CheckedJob<'_>, deployment: &Deployment) -> bool {
    deployment.groups.iter().filter(|(_, group)| !group.promoted).all(|(_, group)| {
        let canaries = group.placed_canaries.iter().flatten().filter_map(|id| job.cluster.alloc(id));
        let healthy = canaries
            .filter(|canary| canary.tracked.phase == Some(AllocPhase::Working) && canary.is_healthy() == Some(true));
        healthy.count() as i64 >= group.desired_canaries
    })
}

/// Returns true if older allocations still work, and another allocation fails or has met a fault outside the job.
/// A healthy canary shows only that one start worked, on one node. A problem in an older version may hit the others.
fn may_replacements_fail(job: &CheckedJob<'_>) -> bool {
    let failing: HashSet<_> = job.failing_tasks().iter().map(|failing| &failing.alloc.row.id).collect();
    if job.tracked.allocs.outdated.iter().all(|id| failing.contains(id)) {
        return false;
    }
    !failing.is_empty() || job.allocs().any(|alloc| shows_outside_issue(job, alloc))
}

/// Returns true if a template waits, or if the allocation had a recent failure that may not have been the job's fault.
fn shows_outside_issue(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> bool {
    let is_recent = |at: Mark| !job.cluster.has_passed(UNRELATED_FAILURES, at);
    let mut faults = alloc
        .failures()
        .filter(|failing| failing.error(job.cluster).is_some_and(|error| error.kind.is_outside_fault()));
    (!alloc.row.is_terminal() && alloc.tracked.tasks.iter().any(|task| task.waiting.is_some()))
        || faults.any(|failing| is_recent(failing.run.latest))
        || (job.replaces_collected_failure(alloc) && is_recent(alloc.tracked.placed))
}

/// Returns true if a placement of the job has failed. Without that, a retry does not depend on the nodes, so it stays a
/// repair for a token that may not read them.
fn has_lacked_room(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    job.tracked.unplaced.is_some() || symptoms.stages().any(|stage| stage.symptom.check() == CheckId::Unplaceable)
}

fn lacks_room<'e>(job: &'e CheckedJob<'e>, inputs: &mut AdviceInputs) -> bool {
    if !job.is_service() || job.unplaced_group().is_none() {
        return false;
    }
    inputs.reads_nodes = true;
    job.groups_below_count().any(|group| group_lacks_room(job, group))
}

fn group_lacks_room<'e>(job: &'e CheckedJob<'e>, group: &TaskGroup) -> bool {
    // The allocations on ineligible nodes stay where they are.
    let live = job.rows().filter(|alloc| alloc.task_group == group.name && !alloc.is_terminal());
    let staying = live.filter(|alloc| job.cluster.node(&alloc.node_id).is_some_and(|node| !node.takes_work())).count();
    let needed = group.count.saturating_sub(staying as i64);
    job.with_next_alloc(job.row.origin, &group.name, |next| !next.has_room_for(needed)).unwrap_or(false)
}

/// Returns true if a current symptom shows that the job could be placed now, and that no evaluation would do so.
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

/// Returns true if the missing allocation failed, or if it may have failed before it was collected. A new one would
/// then fail too.
fn may_have_failed(job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    let is_start_unknown = symptoms.problems.iter().any(|problem| problem.since.or_earlier);
    let shows_stop = || {
        job.allocs().any(|alloc| {
            alloc.version() == job.row.version
                && alloc.row.is_server_terminal()
                && alloc.row.client_status() != ClientStatus::Failed
        })
    };
    !symptoms.failures().is_empty() || (is_start_unknown && !shows_stop())
}
