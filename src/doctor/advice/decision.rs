//! Chooses the one repair of a job, and its hints.
//!
//! A step is a repair only if there is evidence that it helps, and if it takes away nothing that works. A step that
//! may help at a cost becomes a hint that names the cost.
//!
//! A task is *stalled* if it has failed, and its next attempt is far off or will never come. A *retry* is a step that
//! gives such tasks another attempt without changing what they run.

use super::revert::RevertCandidate;
use super::situation::{DeploymentState, JobSituation, NewVersion};
use super::steps::{Hint, Objection, RepairStep, RevertCost};
use super::versions::VersionHealth;
use crate::doctor::cluster::retries::NoRetry;

/// Only the message of its drain can show that a node is about to go away. These words only ever withhold a repair.
const SIGNS_OF_REMOVAL: &[&str] = &["terminat", "interrupt", "preempt", "decommission", "retir", "shut", "reclaim"];

#[derive(Debug, Default, PartialEq)]
pub struct Advice {
    /// The step that should repair the job.
    pub repair: Option<RepairStep>,
    /// If this is set, the repair is shown only as a hint that gives the objection.
    pub objection: Option<Objection>,
    pub hints: Vec<Hint>,
}

/// Tries the steps in the order of their cost: resuming the scheduler, a retry, continuing a deployment, placing what
/// is missing, and last a revert.
pub fn decide(job: &JobSituation) -> Advice {
    // Every other step needs the scheduler.
    if job.is_scheduler_paused {
        return Advice { repair: job.waits_for_scheduler.then_some(RepairStep::ResumeScheduler), ..Advice::default() };
    }
    let mut hints = Vec::new();
    if let Some(hint) = &job.stopped_cause {
        hints.push(Hint::StartStoppedJob(hint.clone()));
    }
    // A revert gives up a version, so the steps that keep it come first.
    if let Some(step) = [retry_now, continue_deployment, place_missing].iter().find_map(|step_for| step_for(job)) {
        return propose(Some(step), hints, job);
    }
    let revert = job.revert.as_ref().filter(|candidate| would_revert_help(candidate));
    let repair = match revert {
        Some(candidate) if cost_of(candidate).is_some() => None,
        Some(candidate) => Some(RepairStep::Revert(candidate.revert.clone())),
        // `prerequisites.rs` turns this repair into a hint for as long as the outside system fails.
        None if job.stalled.awaits_outside_system => retry(job),
        None => None,
    };
    if let Some(hint) = given_up_hint(job, repair.is_some()) {
        hints.push(hint);
    }
    if job.version == VersionHealth::JustHealthy {
        let after_trial = JobSituation { version: VersionHealth::Working, ..job.clone() };
        if let Some(step) = continue_deployment(&after_trial) {
            hints.push(Hint::AfterTrial(step));
        }
    }
    if let Some(candidate) = revert {
        if let Some(cost) = cost_of(candidate) {
            hints.push(Hint::CostlyRevert { revert: candidate.revert.clone(), cost });
        }
    } else if repair.is_none()
        && job.deployment == DeploymentState::Done
        && let Some(alloc) = job.stalled.delayed_allocs.first()
    {
        let working_tasks = job.stalled.working_tasks.iter().cloned().collect();
        hints.push(Hint::SkipRestartDelay { short_id: alloc.clone(), working_tasks });
    }
    if repair.is_none() && can_skip_reschedule_delay(job) {
        hints.push(Hint::SkipRescheduleDelay);
    }
    propose(repair, hints, job)
}

/// Makes the advice, and objects to a retry for which the nodes have no room.
fn propose(repair: Option<RepairStep>, hints: Vec<Hint>, job: &JobSituation) -> Advice {
    let needs_room = job.lacks_room && repair.as_ref().is_some_and(RepairStep::is_retry);
    Advice { repair, objection: needs_room.then_some(Objection::NeedsRoom), hints }
}

/// A forced reschedule overrides a delay, also in a deployment that is under way.
fn can_skip_reschedule_delay(job: &JobSituation) -> bool {
    job.stalled.has_failed_alloc
        && job.stalled.outlook.next_attempt.is_some()
        && obstacle(job).is_none()
        && matches!(job.deployment, DeploymentState::Done | DeploymentState::Running)
}

/// Failed tasks need not wait for their next attempt if what broke them has been undone.
fn retry_now(job: &JobSituation) -> Option<RepairStep> {
    if job.stalled.is_cause_undone { retry(job) } else { None }
}

/// Returns the step that starts the stalled tasks again, unless it would also replace something that works.
fn retry(job: &JobSituation) -> Option<RepairStep> {
    let stalled = &job.stalled;
    // An active deployment decides for itself whether its allocations are replaced.
    let is_deployment_over =
        matches!(job.deployment, DeploymentState::Done | DeploymentState::Failed | DeploymentState::Collected);
    if !is_deployment_over || job.outdated_allocs > 0 {
        return None;
    }
    let Some(alloc) = stalled.delayed_allocs.first() else {
        // A forced reschedule overrides a delay.
        let Some(reason) = obstacle(job) else { return Some(RepairStep::Reschedule) };
        let step = restart_after(reason, job)?;
        let replaces_all = matches!(step, RepairStep::Redeploy(NewVersion::ChangedMeta { .. }));
        return if replaces_all && job.has_working_allocs { None } else { Some(step) };
    };
    // A client cannot restart a task that waits out its restart delay, so the whole allocation has to be replaced.
    if job.deployment != DeploymentState::Done || !stalled.working_tasks.is_empty() || stalled.has_failed_alloc {
        return None;
    }
    if stalled.delayed_allocs.len() == 1 {
        return Some(RepairStep::ReplaceAllocation { short_id: alloc.clone() });
    }
    stalled.are_all_delayed.then_some(RepairStep::ReplaceAllocations)
}

/// Returns the hint that Nomad has stopped trying, or `None` if it has given up nothing.
fn given_up_hint(job: &JobSituation, has_repair: bool) -> Option<Hint> {
    let outlook = job.stalled.outlook;
    // A collected deployment is no obstacle if Nomad is about to go on with its version.
    let reason = if job.is_rollout_resuming { outlook.given_up? } else { obstacle(job)? };
    let is_partial = outlook.goes_on || job.is_rollout_resuming;
    if has_repair && !is_partial {
        return Some(Hint::NeedsRepair);
    }
    // A suspect version needs a fix, and not another attempt.
    let is_suspect = job.revert.is_some() && !job.stalled.awaits_outside_system;
    let step = if has_repair || is_suspect { None } else { restart_after(reason, job) };
    Some(Hint::GivenUp { reason, is_partial, step, replaced: job.outdated_allocs })
}

/// Returns the step that makes Nomad try again after it has given up for this reason.
fn restart_after(reason: NoRetry, job: &JobSituation) -> Option<RepairStep> {
    let new_version = job.new_version.clone();
    match reason {
        NoRetry::DeploymentFailed | NoRetry::ReschedulesForbidden | NoRetry::SysbatchJob => {
            new_version.map(RepairStep::Redeploy)
        }
        NoRetry::DeploymentCollected => match new_version {
            Some(change @ NewVersion::ChangedMeta { .. }) => Some(RepairStep::Redeploy(change)),
            _ => Some(RepairStep::Reschedule),
        },
        NoRetry::ReschedulesSpent => Some(RepairStep::Reschedule),
        NoRetry::SystemJob => Some(RepairStep::Evaluate),
        NoRetry::DeploymentPaused | NoRetry::DeadlineComesFirst | NoRetry::SchedulerPaused => None,
    }
}

/// Returns the promotion or the resumption of a deployment that waits. A deployment may go on replacing allocations
/// only if its version has shown that it works.
fn continue_deployment(job: &JobSituation) -> Option<RepairStep> {
    let replaced = job.outdated_allocs;
    let is_safe = match job.version {
        VersionHealth::Working => true,
        VersionHealth::Untried | VersionHealth::JustHealthy => replaced == 0,
        VersionHealth::Failing => false,
    };
    if !is_safe || job.may_replacements_fail || job.is_unplaceable || job.lacks_room {
        return None;
    }
    match job.deployment.clone() {
        DeploymentState::AwaitingPromotion { short_id } => Some(RepairStep::Promote { short_id, replaced }),
        DeploymentState::Paused { short_id } => Some(RepairStep::Resume { short_id, replaced }),
        _ => None,
    }
}

/// Returns the step that gets the missing allocations placed: an evaluation, or making a node eligible again.
/// Any new evaluation also goes on with an unfinished rollout, so that must be harmless too.
fn place_missing(job: &JobSituation) -> Option<RepairStep> {
    let may_place = match job.deployment {
        DeploymentState::Done => job.outdated_allocs == 0 || job.version == VersionHealth::Working,
        DeploymentState::Running | DeploymentState::AwaitingPromotion { .. } => {
            job.outdated_allocs == 0 || job.version != VersionHealth::Failing
        }
        DeploymentState::Paused { .. } | DeploymentState::Failed | DeploymentState::Collected => false,
    };
    if !may_place || job.has_failing_tasks || job.may_replacements_fail {
        return None;
    }
    if job.lacks_evaluation && !job.lacks_room {
        return Some(RepairStep::Evaluate);
    }
    let node = job.ineligible_node.as_ref()?;
    let message = node.drain_message.as_deref().unwrap_or_default().to_lowercase();
    let is_leaving = SIGNS_OF_REMOVAL.iter().any(|sign| message.contains(sign));
    (node.has_room && !node.is_in_wave && !is_leaving).then(|| RepairStep::MakeEligible(node.clone()))
}

/// Returns true if nothing shows that the old version would fail too, and one piece of evidence blames the update.
fn would_revert_help(candidate: &RevertCandidate) -> bool {
    let is_update_proven = candidate.is_change_named && candidate.old_works_beside;
    if candidate.would_old_fail_too || (candidate.has_old_failed && !is_update_proven) {
        return false;
    }
    candidate.old_works_beside
        || candidate.is_change_named
        || !candidate.has_new_run_steadily
        || (candidate.crashed_soon_after_risky_change && !candidate.has_other_suspect)
}

/// Returns what a revert would take away, or `None` if it is harmless.
///
/// An outside fault that breaks only new starts looks like a bad deploy. A working allocation that is replaced is then
/// lost, so it may be replaced only if the problem is known to be of another kind.
fn cost_of(candidate: &RevertCandidate) -> Option<RevertCost> {
    let can_start = (candidate.is_change_named && candidate.is_about_resources)
        || (candidate.crashed_soon_after_risky_change && candidate.runs_between_crashes);
    if !candidate.removed_groups.is_empty() {
        Some(RevertCost::RemovesGroups(candidate.removed_groups.clone()))
    } else if candidate.forbids_current_count {
        Some(RevertCost::LowersScalingLimit)
    } else if candidate.endangered_allocs > 0 && !can_start {
        Some(RevertCost::ReplacesWorking(candidate.endangered_allocs))
    } else {
        None
    }
}

/// Returns what a step must overcome to make Nomad try again now.
fn obstacle(job: &JobSituation) -> Option<NoRetry> {
    match job.deployment {
        DeploymentState::Failed => Some(NoRetry::DeploymentFailed),
        DeploymentState::Collected => Some(NoRetry::DeploymentCollected),
        _ => job.stalled.outlook.given_up,
    }
}

#[cfg(test)]
mod tests;
