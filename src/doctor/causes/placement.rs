//! Why a task group needs a node, or why no node fits it any more.
//!
//! What stopped an allocation is why the group needs a node. It is not why the group finds none: that follows from the
//! obstacle on the nodes that came closest.

use super::cause::{CauseLink, ChangedObject, ProblemCause};
use super::nodes::{self, KnownNode};
use super::updates::has_no_success;
use super::versions::{JobVersion, VersionHistory};
use super::{capacity, ports, storage};
use crate::acts::placement::{Obstacle, UnplacedGroup, of_stored};
use crate::doctor::cluster::aspects::{Aspect, NODE_CHOICE};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::view::{CheckedNode, ClusterView};
use crate::fsm::row::Eval;
use crate::fsm::table::{RowKey, TableName};
use crate::health::Mark;
use crate::health::acts::ActTarget;
use crate::health::resources::Resource;
use crate::health::thresholds::{RECENT_CHANGE, STEADY_RUN};
use crate::types::Index;

/// These fields decide whether a group needs more nodes than it may use, as with `distinct_hosts` or a static port.
const NODE_COUNT: Aspect = Aspect { group: &["Count", "Constraints", "Networks", "Volumes"], ..NODE_CHOICE };
/// A task's resources include its devices, which exclude nodes as a constraint does.
const DEVICES: Aspect = Aspect { job: &[], group: &[], task: &["Resources"] };

/// Why the job's last evaluation could not place everything.
pub fn of_job<'e>(job: &'e CheckedJob<'e>) -> Option<ProblemCause> {
    let (state, unplaced) = (job.cluster.state, job.tracked.unplaced.as_ref()?);
    let eval = state.eval(&unplaced.latest).or_else(|| state.eval(&unplaced.blocked))?;
    of(job, of_stored(eval.origin, job.cluster.stored).first()?, unplaced.since)
}

pub fn of<'e>(job: &'e CheckedJob<'e>, group: &UnplacedGroup, since: Mark) -> Option<ProblemCause> {
    let (name, by) = (&*group.name, since.index);
    let own = |aspect| unplaced_version(job, name, aspect, since);
    let named = |aspect| own(aspect).map(|cause: ProblemCause| cause.proven().linked(CauseLink::NamedInError));
    let displacing = || last_displacement(job, name, by);
    let latest = |causes: [Option<ProblemCause>; 2]| causes.into_iter().flatten().max_by_key(|cause| cause.index);
    match group.obstacles.first()? {
        Obstacle::Exhausted { resource, .. } => match Resource::named(resource) {
            Some(resource) => {
                let taken = capacity::shortage(job, name, resource, since, &displaced(job, name));
                // A version that narrows the choice of nodes can leave only full ones.
                match (taken, own(NODE_CHOICE)) {
                    (Some(taken), _) if taken.is_proven() => Some(taken),
                    (taken, narrowed) => narrowed.or(taken),
                }
            }
            None => own(NODE_CHOICE).or_else(|| own(DEVICES)).or_else(|| displacing().map(ProblemCause::suspected)),
        },
        Obstacle::PortTaken { port, .. } => match (ports::holder(job, name, *port, since), named(NODE_CHOICE)) {
            // A scaling or a drain only shows that the port was taken. A version that asks for the port collides with it.
            (Some(holder), version) if holder.is_proven() => latest([Some(holder), version]),
            (holder, version) => latest([version, displacing()]).or(holder).or_else(|| named(NODE_COUNT)),
        },
        Obstacle::Quota(_) => own(Aspect { group: &["Count"], ..DEVICES }),
        _ => {
            let has_constraint = |word: &str| {
                group
                    .obstacles
                    .iter()
                    .any(|one| matches!(one, Obstacle::Constraint { text, .. } if text.contains(word)))
            };
            let lacks_nodes = has_constraint("distinct_") || has_constraint("claims") || has_constraint("volume");
            missing_need(job, name, by).or_else(|| match lacks_nodes {
                true => latest([named(NODE_COUNT), displacing()]).or_else(|| last_absence(job, name, since)),
                false => (named(NODE_CHOICE))
                    .or_else(|| has_constraint("device").then(|| named(DEVICES))?)
                    .or_else(|| displacing().map(ProblemCause::suspected)),
            })
        }
    }
}

/// What took away an allocation of the group, or what it needs, up to an entry.
pub fn loss<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    last_displacement(job, group, by).or_else(|| missing_need(job, group, by))
}

/// The allocations of the group that nothing has replaced, without those that it no longer wants.
fn displaced<'e>(job: &'e CheckedJob<'e>, group: &str) -> Vec<CheckedAlloc<'e>> {
    let mut allocs = job.all_allocs(group);
    allocs.retain(|alloc| !job.is_replaced(*alloc) && (!alloc.row.is_terminal() || job.is_missed(*alloc)));
    allocs
}

fn last_displacement<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let causes = displaced(job, group).into_iter().filter_map(|alloc| displacement(job.cluster, alloc, by));
    causes.filter(|cause| cause.index <= by).max_by_key(|cause| cause.index)
}

/// What took away a volume that the group needs, or the last node that fitted it.
fn missing_need<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let is_earlier = |cause: &ProblemCause| cause.index <= by;
    (deleted_volume(job, group).filter(is_earlier))
        .or_else(|| storage::of_group(job, group).filter(is_earlier))
        .or_else(|| absent_nodes(job, group, by))
}

/// What took this allocation off its node. A failure to place it is written before the plan that stops it.
pub fn displacement<'e>(cluster: &'e ClusterView<'e>, alloc: CheckedAlloc<'e>, by: Index) -> Option<ProblemCause> {
    let (row, node) = (alloc.row, cluster.node(&alloc.row.node_id));
    if !row.preempted_by.is_empty() {
        capacity::preemption(&CheckedJob::new(cluster, cluster.state.job(&row.job_key)?), alloc)
    } else if row.client_status == "lost" || (!row.is_terminal() && node.is_none_or(|node| node.is_down())) {
        nodes::loss(cluster, row, by)
    } else {
        let moved = row.indexes.create..=row.indexes.modify;
        let drain = nodes::drain(cluster.known_node(&row.node_id).filter(|_| row.transition.migrate == Some(true))?);
        drain.filter(|drain| moved.contains(&drain.index))
    }
}

/// What took the last allocation of a system job's group off this node.
pub fn removal<'e>(job: &'e CheckedJob<'e>, group: &str, node: CheckedNode<'e>) -> Option<ProblemCause> {
    let (cluster, allocs) = (job.cluster, &job.tracked.allocs);
    let last = allocs.slot_on(allocs.group(group)?, &node.row.id)?.allocs.last()?;
    displacement(cluster, cluster.alloc(last)?, cluster.now.index)
}

/// The deletion of a sticky volume that the group claims.
fn deleted_volume(job: &CheckedJob<'_>, group: &str) -> Option<ProblemCause> {
    let claims = job.cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
    claims.filter(|(_, row)| row.indexes.modify > job.cluster.tracker.claim_deleted).find_map(|(key, row)| {
        let claim = row.volume_claim().filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *group)?;
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        let object = ChangedObject::host_volume(&key.namespace, &claim.volume_name);
        job.cluster.deletion(&ActTarget::Volume(volume), object).filter(|_| key.namespace == job.row.key.namespace)
    })
}

/// If no node that fits the group takes work: what removed the last that did.
fn absent_nodes<'e>(job: &'e CheckedJob<'e>, group: &str, by: Index) -> Option<ProblemCause> {
    let needs = job.needs();
    let needs = needs.group(group)?;
    let mut causes = Vec::<(KnownNode<'_>, ProblemCause)>::new();
    for node in job.cluster.known_nodes() {
        let is_known = |cause: &ProblemCause| cause.index <= by && needs.has_known_constraints(node.tracked);
        let cause = match needs.may_fit(node.tracked) {
            true if job.cluster.state.node(node.id).is_some() => Some(nodes::absence(node).filter(is_known)?),
            true => nodes::absence(node).filter(is_known),
            false => nodes::unfitness(node, needs).filter(is_known),
        };
        causes.extend(cause.map(|cause| (node, cause)));
    }
    let count = causes.len();
    let (node, mut last) = causes.into_iter().max_by_key(|(node, cause)| (cause.index, node.id))?;
    if count > 1 {
        last = last.linked(CauseLink::LastFittingNode { of: count });
    }
    let volumes = needs.host_volumes.iter().flat_map(|need| need.offers(node.tracked)).map(|(name, _)| name.to_owned());
    let volumes = Vec::from_iter(volumes);
    Some(if volumes.is_empty() { last } else { last.linked(CauseLink::VolumesOnNode { volumes }) })
}

/// The last node that fitted the group and has left a short time before, as a suspect.
fn last_absence<'e>(job: &'e CheckedJob<'e>, group: &str, since: Mark) -> Option<ProblemCause> {
    let needs = job.needs();
    let needs = needs.group(group)?;
    let absent = job.cluster.known_nodes().filter(|node| !node.takes_work() && needs.may_fit(node.tracked));
    let causes = absent.filter_map(nodes::absence).filter(|cause| {
        (job.row.indexes.create..=since.index).contains(&cause.index) && since.is_within(RECENT_CHANGE, cause.at())
    });
    causes.max_by_key(|cause| (cause.index, cause.identity())).map(ProblemCause::suspected)
}

/// The version that last changed this aspect of the group, as a suspect, if it was never placed in full.
fn unplaced_version(job: &CheckedJob<'_>, group: &str, aspect: Aspect, since: Mark) -> Option<ProblemCause> {
    let history = VersionHistory::of(job.cluster, &job.row.parent().unwrap_or_else(|| job.row.key.clone()));
    let by = if job.is_child() { job.row.indexes.create } else { since.index };
    let version = history.changes(group, aspect, by).next()?;
    version.suspect().filter(|_| is_unplaced(job, group, version, since))
}

/// Whether the evidence shows that the group has never been placed in full since this version. The version of a child is
/// one of its parent.
pub fn is_unplaced(job: &CheckedJob<'_>, group: &str, version: JobVersion<'_>, since: Mark) -> bool {
    if let Some(parent) = job.row.parent() {
        let mut runs = job.cluster.state.children(&parent).filter(|run| run.indexes.create > version.at().index);
        return has_no_success(job.cluster, &parent, version)
            && !runs.any(|run| job.cluster.state.allocs_of(&run.key).next().is_some());
    }
    let at = version.at();
    // The scheduler can give the new version to an allocation that has already failed.
    let is_placed = |alloc: &&CheckedAlloc<'_>| {
        alloc.version() >= version.number()
            && (alloc.row.indexes.create > at.index || alloc.row.client_status != "failed")
    };
    let placed = job.all_allocs(group).iter().filter(is_placed).count();
    let is_short = job.is_on_every_node() || job.group(group).is_some_and(|group| (placed as i64) < group.count);
    let is_its_own = |eval: &Eval| {
        ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str())
            && (at.index..=since.index).contains(&eval.indexes.create)
            && (eval.status == "pending" || eval.indexes.modify >= since.index)
    };
    // In a much later snapshot, only trouble that began at once rules out an earlier run.
    let limit = if job.cluster.now.is_within(RECENT_CHANGE, at) { RECENT_CHANGE } else { STEADY_RUN };
    // Otherwise it may have had allocations that were collected. A scaling copies the flag `Stable`.
    is_short
        && (job.cluster.state.evals_of(&job.row.key).any(|eval| is_its_own(eval))
            || ((!version.was_stable || job.is_on_every_node()) && since.is_within(limit, at)))
}
