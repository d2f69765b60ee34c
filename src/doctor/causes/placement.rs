//! Why a task group needs a node, or why no node fits it any more.

use super::versions::{self, PLACEMENT};
use super::{ActWords, nodes, storage, tasks};
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::doctor::view::{CheckedNode, ClusterView};
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::row::{Alloc, Eval};
use crate::fsm::table::{RowKey, TableName};
use crate::health::acts::ActTarget;
use crate::health::thresholds::{RECENT_CHANGE, STEADY_RUN};
use crate::types::Index;

pub fn of<'e>(job: &'e CheckedJob<'e>, group: &str, since: Mark) -> Option<ProblemCause> {
    loss(job, group, since.index).or_else(|| unplaced_version(job, group, since))
}

/// What took away an allocation of the group, or what it needs, up to an entry.
pub fn loss<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let displaced = job
        .all_allocs(group)
        .into_iter()
        .filter(|alloc| !job.is_replaced(*alloc) && (!alloc.row.is_terminal() || job.is_missed(*alloc)));
    let is_earlier = |cause: &ProblemCause| cause.index <= by;
    (displaced
        .filter_map(|alloc| displacement(job.cluster, alloc, by))
        .filter(is_earlier)
        .max_by_key(|cause| cause.index))
    .or_else(|| deleted_volume(job, group).filter(is_earlier))
    .or_else(|| storage::of_group(job, group).filter(is_earlier))
    .or_else(|| absent_nodes(job, group, by))
}

/// What took this allocation off its node. A failure to place it is written before the plan that stops it.
pub fn displacement<'e>(cluster: &'e ClusterView<'e>, alloc: CheckedAlloc<'e>, by: Index) -> Option<ProblemCause> {
    let (row, node) = (alloc.row, cluster.node(&alloc.row.node_id));
    if !row.preempted_by.is_empty() {
        preemption(cluster, row)
    } else if row.client_status == "lost" || (!row.is_terminal() && node.is_none_or(|node| node.is_down())) {
        nodes::loss(cluster, row, by)
    } else {
        let moved = row.indexes.create..=row.indexes.modify;
        nodes::drain(node?).filter(|drain| row.transition.migrate == Some(true) && moved.contains(&drain.index))
    }
}

/// What took the last allocation of a system job's group off this node.
pub fn removal<'e>(job: &'e CheckedJob<'e>, group: &str, node: CheckedNode<'e>) -> Option<ProblemCause> {
    let (cluster, allocs) = (job.cluster, &job.tracked.allocs);
    let last = allocs.slot_on(allocs.group(group)?, &node.row.id)?.allocs.last()?;
    displacement(
        cluster,
        CheckedAlloc { row: cluster.state.alloc(last)?, tracked: cluster.health.alloc(last) },
        cluster.now.index,
    )
}

/// The version whose first placement evicted this allocation.
pub fn preemption(cluster: &ClusterView<'_>, evicted: &Alloc) -> Option<ProblemCause> {
    let winner = cluster.state.alloc(&evicted.preempted_by)?;
    let trigger = cluster.state.eval(&winner.eval_id)?.triggered_by.as_str();
    let is_rollout = ["job-register", "job-scaling", "deployment-watcher"].contains(&trigger);
    let cause = versions::current_at(cluster, &winner.job_key, winner.indexes.create).filter(|_| is_rollout)?;
    Some(ProblemCause { version: None, ..cause })
}

/// The deletion of a sticky volume that the group claims.
fn deleted_volume(job: &CheckedJob<'_>, group: &str) -> Option<ProblemCause> {
    let claims = job.cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
    claims.filter(|(_, row)| row.indexes.modify > job.cluster.tracker.claim_deleted).find_map(|(key, row)| {
        let claim = row.volume_claim().filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *group)?;
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        let words = ActWords { verb: "deleted", object: &format!("the host volume {}", claim.volume_name), rest: "" };
        job.cluster.deletion(&ActTarget::Volume(volume), words).filter(|_| key.namespace == job.row.key.namespace)
    })
}

/// If no node that fits the group takes work: what removed the last that did.
fn absent_nodes<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let needs = job.needs();
    let needs = needs.group(group)?;
    let mut causes = Vec::new();
    for node in job.cluster.nodes() {
        let is_known = |cause: &ProblemCause| cause.index <= by && needs.has_known_constraints(node.tracked);
        match needs.may_fit(node.tracked) {
            true => causes.push(nodes::absence(node).filter(is_known)?),
            false => causes.extend(nodes::unfitness(node, needs).filter(is_known)),
        }
    }
    let count = causes.len();
    let mut last = causes.into_iter().max_by(|a, b| (a.index, &a.text).cmp(&(b.index, &b.text)))?;
    if count > 1 {
        last.text += &format!(" (the last of the {count} nodes that fitted)");
    }
    Some(last)
}

/// The version that last changed what the group needs, if it was never placed in full.
fn unplaced_version(job: &CheckedJob<'_>, group: &str, since: Mark) -> Option<ProblemCause> {
    if let Some(parent) = job.row.parent() {
        return tasks::untried_parent(job.cluster, &parent, group, &PLACEMENT, job.row.indexes.create);
    }
    let version = versions::last_change(job.cluster, &job.row.key, group, &PLACEMENT, since.index)?;
    let placed = job.all_allocs(group).iter().filter(|alloc| alloc.version() >= version.number).count();
    let is_short = job.is_on_every_node() || (placed as i64) < job.group(group)?.count;
    let is_its_own = |eval: &Eval| {
        ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str())
            && (version.at.index..=since.index).contains(&eval.indexes.create)
            && (eval.status == "pending" || eval.indexes.modify >= since.index)
    };
    let is_within = |at: Mark, limit| at.is_within(limit, version.at);
    // In a much later snapshot, only trouble that began at once rules out an earlier run.
    let limit = if is_within(job.cluster.now, RECENT_CHANGE) { RECENT_CHANGE } else { STEADY_RUN };
    // Otherwise it may have had allocations that were collected. A scaling copies the flag `Stable`.
    let is_all_known = job.cluster.state.evals_of(&job.row.key).any(|eval| is_its_own(eval))
        || ((!version.was_stable || job.is_on_every_node()) && is_within(since, limit));
    (is_short && is_all_known).then_some(version.cause)
}
