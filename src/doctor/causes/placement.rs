//! Why a task group needs a node, or why no node fits it any more.

use super::versions::{self, PLACEMENT};
use super::{ActWords, nodes, tasks};
use crate::acts::placement::UnplacedGroup;
use crate::doctor::constraints::Requirements;
use crate::doctor::job_view::{AllocView, JobView};
use crate::doctor::tracker::acts::ActTarget;
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::row::{Alloc, Eval};
use crate::fsm::table::{RowKey, TableName};
use crate::types::Index;

pub fn of<'e>(job: &'e JobView<'e>, group: &UnplacedGroup, since: Mark) -> Option<ProblemCause> {
    let displaced = job.allocs_of(&group.name).filter_map(|alloc| displacement(job, alloc, since.index));
    (displaced.max_by_key(|cause| cause.index))
        .or_else(|| deleted_volume(job, &group.name))
        .or_else(|| absent_nodes(job, &group.name, since.index))
        .filter(|cause| cause.index <= since.index)
        .or_else(|| unplaced_version(job, &group.name, since))
}

/// What took this allocation off its node, if it has no replacement. The failure is written before the plan that
/// stops the allocation.
fn displacement<'e>(job: &'e JobView<'e>, alloc: AllocView<'e>, by: Index) -> Option<ProblemCause> {
    let (row, node) = (alloc.row, job.cluster.node(&alloc.row.node_id));
    if job.is_replaced(alloc) || (row.is_terminal() && !job.is_missed(alloc)) {
        None
    } else if !row.preempted_by.is_empty() {
        preemption(job.cluster, row)
    } else if row.client_status == "lost" || (!row.is_terminal() && node.is_none_or(|node| node.is_down())) {
        nodes::loss(job.cluster, row, by)
    } else {
        let moved = row.indexes.create..=row.indexes.modify;
        nodes::drain(node?).filter(|drain| row.transition.migrate == Some(true) && moved.contains(&drain.index))
    }
}

/// The version whose first placement evicted this allocation.
pub fn preemption(cluster: &ClusterView<'_>, evicted: &Alloc) -> Option<ProblemCause> {
    let winner = cluster.state.alloc(&evicted.preempted_by)?;
    let trigger = cluster.state.eval(&winner.eval_id)?.triggered_by.as_str();
    let is_rollout = ["job-register", "job-scaling", "deployment-watcher"].contains(&trigger);
    versions::current_at(cluster, &winner.job_key, winner.indexes.create).filter(|_| is_rollout)
}

/// The deletion of a sticky volume that the group claims.
fn deleted_volume(job: &JobView<'_>, group: &str) -> Option<ProblemCause> {
    let claims = job.cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
    claims.filter(|(_, row)| row.indexes.modify > job.cluster.tracker.claim_deleted).find_map(|(key, row)| {
        let claim = row.volume_claim().filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *group)?;
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        let words = ActWords { verb: "deleted", object: &format!("the host volume {}", claim.volume_name), rest: "" };
        job.cluster.deletion(&ActTarget::Volume(volume), words).filter(|_| key.namespace == job.row.key.namespace)
    })
}

/// If no node that fits the group takes work: what removed the last of them.
fn absent_nodes<'e>(job: &'e JobView<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let needs = Requirements::of(&job.spec(), group);
    let fitting = job.cluster.nodes().filter(|node| needs.admits(*node) != Some(false));
    let reasons = fitting.map(|node| needs.admits(node).and(nodes::absence(node)).filter(|cause| cause.index <= by));
    reasons.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|cause| cause.index)
}

/// The version that last changed what the group needs, if it was never placed in full.
fn unplaced_version(job: &JobView<'_>, group: &str, since: Mark) -> Option<ProblemCause> {
    if let Some(parent) = job.row.parent() {
        return tasks::untried_parent(job.cluster, &parent, group, &PLACEMENT, job.row.indexes.create);
    }
    let version = versions::last_change(job.cluster, &job.row.key, group, &PLACEMENT, since.index)?;
    let placed = job.allocs_of(group).filter(|alloc| alloc.version() >= version.number).count();
    let is_short = job.is_on_every_node() || (placed as i64) < job.group(group)?.count;
    let is_its_own = |eval: &Eval| {
        ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str())
            && (version.at.index..=since.index).contains(&eval.indexes.create)
            && (eval.status == "pending" || eval.indexes.modify >= since.index)
    };
    // Otherwise it may have had allocations that were collected. A scaling copies the flag `Stable`.
    let is_all_known = job.cluster.state.evals_of(&job.row.key).any(|eval| is_its_own(eval))
        || (!version.was_stable && since.since(version.at).is_some_and(|time| time < tasks::RECENT));
    (is_short && is_all_known).then_some(version.cause)
}
