//! Whether the node on which a task fails is to blame: it was upgraded or is new, and the task has not worked on a node
//! like it.

use super::nodes::{self, KnownNode};
use super::tasks::{TaskSymptom, TroubleKind};
use crate::acts::node_changes::{NodeChange, NodeField, is_version};
use crate::doctor::ProblemCause;
use crate::doctor::cause::{ActChange, CauseLink};
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::health::counts::AllocPhase;
use crate::health::nodes::NodeTurnKind;
use crate::health::thresholds::{RECENT_CHANGE, SOON_AFTER_DEPLOY};

pub struct HostSuspicion {
    pub cause: ProblemCause,
    /// The evidence points to the node even if the job was updated too.
    pub outweighs_update: bool,
}

/// The node's last upgrade.
fn upgrade(node: KnownNode<'_>) -> Option<ProblemCause> {
    nodes::last_change(
        node,
        |change| matches!(change, NodeChange::Value { field: NodeField::Attribute(key), .. } if is_version(key)),
    )
}

pub fn of_task<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, symptom: &TaskSymptom<'_>) -> Option<HostSuspicion> {
    let cluster = job.cluster;
    let node = cluster.known_node(&alloc.row.node_id)?;
    let joined = node.tracked.last(&[NodeTurnKind::Joined]).map(|turn| turn.at);
    let upgraded = upgrade(node).filter(|cause| !cause.at().is_after(symptom.since));
    let changed = upgraded.as_ref().map(ProblemCause::at).or(joined.filter(|at| at.index > job.row.indexes.create))?;
    // An allocation that lived through the upgrade for some time fails for another reason.
    if alloc.row.indexes.create < changed.index && !symptom.since.is_within(SOON_AFTER_DEPLOY, changed) {
        return None;
    }
    // An allocation that started before its node was upgraded shows nothing about the new versions.
    let is_on_alike_node = |other: &CheckedAlloc<'e>| {
        cluster.known_node(&other.row.node_id).is_some_and(|host| {
            host.tracked.versions().eq(node.tracked.versions())
                && upgrade(host).is_none_or(|cause| cause.index < other.row.indexes.create)
        })
    };
    let (alike, others): (Vec<_>, Vec<_>) =
        job.all_allocs(&alloc.row.task_group).into_iter().partition(is_on_alike_node);
    let has_worked = |other: &&CheckedAlloc<'e>| other.has_run_well(job, symptom.task, cluster.now);
    let witness = others.iter().rfind(has_worked).filter(|_| !alike.iter().any(|other| has_worked(&other)))?;
    let is_same_version =
        |other: &&CheckedAlloc<'e>| other.version() == alloc.version() && other.row.id != alloc.row.id;
    let has_failed_too = |other: &CheckedAlloc<'e>| {
        other.row.indexes.create > changed.index
            && other.task(symptom.task).is_some_and(|task| task.has_failed_here && task.has_trouble(cluster.now))
    };
    if others.iter().filter(is_same_version).any(has_failed_too) {
        return None;
    }
    let runs_other_work = cluster.health.allocs_on(node.id).filter_map(|id| cluster.alloc(id)).any(|other| {
        other.row.indexes.create > changed.index
            && other.row.job.as_ref().is_some_and(|job| !job.system)
            && other.row.job_key != job.row.key
            && other.tracked.phase == Some(AllocPhase::Working)
            && other.tracked.tasks.iter().all(|task| !task.has_failed_here)
    });
    if runs_other_work && !symptom.since.is_within(RECENT_CHANGE, changed) {
        return None;
    }
    let joining = || {
        let known = cluster.known_node(&witness.row.node_id)?.tracked;
        let versions = node.tracked.versions().filter(|own| known.versions().all(|other| other != *own));
        let change = ActChange::Joined { versions: versions.map(str::to_owned).collect() };
        Some(cluster.event(changed, node.object(), change))
    };
    let cause = upgraded.or_else(joining)?.suspected().linked(CauseLink::NewOnNode);
    let works_elsewhere = others.iter().filter(is_same_version).any(|other| has_worked(&other));
    Some(HostSuspicion {
        cause,
        outweighs_update: works_elsewhere || (symptom.kind == TroubleKind::Start && !runs_other_work),
    })
}

/// Whether the tasks of another job have trouble on the allocation's node, which may then be the node's fault.
pub fn has_troubled_neighbour<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, symptom: &TaskSymptom<'_>) -> bool {
    let cluster = job.cluster;
    let neighbours = cluster.health.allocs_on(&alloc.row.node_id).filter_map(|id| cluster.alloc(id));
    neighbours.filter(|other| other.row.job_key != job.row.key).flat_map(CheckedAlloc::failures).any(|failing| {
        let own = alloc.task(symptom.task).and_then(|task| task.run.as_deref());
        own.is_some_and(|own| own.failure.is_like(&failing.run.failure))
            && failing.task.has_failed_here
            && failing.task.has_trouble(cluster.now)
            && failing.run.follows_steady_run()
    })
}
