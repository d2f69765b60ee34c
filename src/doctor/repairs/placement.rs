//! Repairs for a job that lacks a placement: another evaluation, or the node that was taken from it.

use super::ProblemRepair;
use crate::doctor::Problem;
use crate::doctor::cause::{ActChange, CauseAct, ChangedObject};
use crate::doctor::checked_job::CheckedJob;
use crate::doctor::checks::Symptom;
use crate::doctor::view::CheckedNode;
use crate::fsm::id::Id;

/// Another evaluation helps if the scheduler could place the job now, but has no evaluation that would make it try.
pub(super) fn evaluation(job: &CheckedJob<'_>, problem: &Problem, symptom: &Symptom) -> Option<ProblemRepair> {
    let is_idle = || job.unfinished_evals().next().is_none();
    let is_needed = match symptom {
        // A blocked evaluation is tried again when a node arrives, and the log does not show an attempt that fails.
        Symptom::Unplaceable(unplaceable) => match unplaceable.obstacles.needs_evaluation() {
            true => job.pending_evals().next().is_none(),
            false => unplaceable.obstacles.has_new_node() && is_idle(),
        },
        Symptom::TooFewRunning(shortfall) => {
            shortfall.waits_for_nothing() && job.unplaced_group().is_some() && !may_have_failed(job, problem)
        }
        Symptom::EvalsFailing(_) => is_idle(),
        _ => false,
    };
    // The scheduler places nothing for a version whose deployment has failed, and refuses to evaluate a parent.
    (is_needed && !job.has_failed_deployment() && !job.row.is_parent()).then(|| ProblemRepair::evaluate(&job.row.key))
}

/// Returns true if the missing allocation failed, or if it may have failed before it was collected. A new one would then
/// fail too.
fn may_have_failed(job: &CheckedJob<'_>, problem: &Problem) -> bool {
    let shows_stop = || job.rows().any(|alloc| alloc.is_server_terminal() && alloc.client_status != "failed");
    problem.stage_facts().any(|stage| stage.symptom.is_task_failure()) || (problem.since.or_earlier && !shows_stop())
}

/// Making a node eligible helps if the cause made it ineligible, and the job needs no other node back.
pub(super) fn eligibility<'e>(job: &'e CheckedJob<'e>, problem: &Problem) -> Option<ProblemRepair> {
    let is_unplaceable = problem.current_symptoms().any(|symptom| matches!(symptom, Symptom::Unplaceable(_)));
    let cause = problem.cause.as_ref().filter(|_| is_unplaceable && !job.has_failed_deployment())?;
    let CauseAct {
        object: ChangedObject::Node { id, .. },
        change: ActChange::DrainStarted { .. } | ActChange::MadeIneligible { .. },
    } = cause.act.as_deref()?
    else {
        return None;
    };
    let mut short_groups = job.row.groups.iter().filter(|group| job.counts(&group.name).placed() < group.count);
    let (Some(group), None) = (short_groups.next(), short_groups.next()) else { return None };
    let needs = job.needs();
    let needs = needs.group(&group.name)?;
    let would_fit = |node: &CheckedNode<'_>| {
        !node.takes_work() && needs.may_fit(node.tracked) && needs.has_known_constraints(node.tracked)
    };
    let absent = Vec::from_iter(job.cluster.nodes().filter(would_fit));
    let node = absent.iter().find(|node| node.row.id == Id::new(id))?;
    let is_enough = absent.len() == 1 || group.count - job.counts(&group.name).placed() == 1;
    // Nomad refuses to make a node eligible during its drain.
    let can_be_eligible = node.row.status == "ready" && node.row.drain.is_none();
    (is_enough && can_be_eligible).then(|| ProblemRepair::make_eligible(&node.row.id))
}
