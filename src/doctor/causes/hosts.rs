//! Whether the node on which a task fails is to blame: it was upgraded or is new, and the task has not worked on a node
//! like it.

use foldhash::HashSet;

use super::cause::{ActChange, CauseLink, ProblemCause};
use super::nodes::{self, KnownNode};
use super::tasks::{TaskSymptom, TroubleKind};
use crate::acts::node_changes::{NodeChange, NodeField, NodeValue, is_version};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::health::counts::AllocPhase;
use crate::health::needs::property_name;
use crate::health::nodes::NodeTurnKind;
use crate::health::thresholds::{RECENT_CHANGE, SOON_AFTER_DEPLOY};

pub struct HostSuspicion {
    pub cause: ProblemCause,
    /// The evidence points to the node even if the job was updated too.
    pub outweighs_update: bool,
}

/// The upgrade or the arrival by which a node came to have versions that the task had not run on.
struct NewVersions<'e> {
    cause: ProblemCause,
    /// The allocations of the task's group that have run without these versions.
    elsewhere: Vec<CheckedAlloc<'e>>,
}

/// The property and the new value, if the change is one of a version.
fn new_version(change: &NodeChange) -> Option<(String, &str)> {
    match change {
        NodeChange::Value { field: field @ NodeField::Attribute(key), to: NodeValue::Text(to), .. }
            if is_version(key) =>
        {
            Some((property_name(field), to))
        }
        _ => None,
    }
}

fn upgrade(node: KnownNode<'_>) -> Option<ProblemCause> {
    nodes::last_change(node, |change| new_version(change).is_some())
}

/// Returns `None` if the task has never worked, or if it has worked on a node with the same new versions.
fn new_versions<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
) -> Option<NewVersions<'e>> {
    let (cluster, node) = (job.cluster, job.cluster.known_node(&alloc.row.node_id)?);
    let upgraded = upgrade(node).filter(|cause| !cause.at().is_after(symptom.since));
    let joined = node.tracked.last(&[NodeTurnKind::Joined]).filter(|turn| turn.at.index > job.row.indexes.create);
    if upgraded.is_none() && joined.is_none() {
        return None;
    }
    let mut allocs = job.all_allocs(&alloc.row.task_group);
    let host = |other: &CheckedAlloc<'e>| cluster.known_node(&other.row.node_id);
    let worked =
        Vec::from_iter(allocs.iter().copied().filter(|other| other.has_run_well(job, symptom.task, cluster.now)));
    let cause = match upgraded {
        Some(cause) => {
            let ActChange::Reregistered { changes } = &cause.act.as_ref()?.change else { return None };
            let versions = Vec::from_iter(changes.iter().filter_map(new_version));
            // An allocation that started before its node was upgraded shows nothing about the new versions.
            let has_versions = |other: &CheckedAlloc<'e>| {
                host(other).is_some_and(|host| {
                    versions.iter().all(|(name, value)| host.tracked.property(name) == Some(value))
                        && upgrade(host).is_none_or(|cause| cause.index < other.row.indexes.create)
                })
            };
            if worked.iter().any(has_versions) {
                return None;
            }
            allocs.retain(|other| !has_versions(other));
            cause
        }
        None => {
            let known = HashSet::from_iter(worked.iter().filter_map(host).flat_map(|host| host.tracked.versions()));
            let versions = Vec::from_iter(node.tracked.versions().filter(|version| !known.contains(version)));
            let has_any = |host: KnownNode<'_>| host.tracked.versions().any(|version| versions.contains(&version));
            if versions.is_empty() || known.is_empty() {
                return None;
            }
            allocs.retain(|other| !host(other).is_some_and(has_any));
            let change = ActChange::Joined { versions: versions.into_iter().map(str::to_owned).collect() };
            cluster.event(joined?.at, node.object(), change)
        }
    };
    (!worked.is_empty()).then_some(NewVersions { cause, elsewhere: allocs })
}

pub fn of_task<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, symptom: &TaskSymptom<'_>) -> Option<HostSuspicion> {
    let cluster = job.cluster;
    let NewVersions { cause, elsewhere } = new_versions(job, alloc, symptom)?;
    let changed = cause.at();
    // An allocation that lived through the upgrade for some time fails for another reason.
    if alloc.row.indexes.create < changed.index && !symptom.since.is_within(SOON_AFTER_DEPLOY, changed) {
        return None;
    }
    let is_same_version =
        |other: &&CheckedAlloc<'e>| other.version() == alloc.version() && other.row.id != alloc.row.id;
    let has_failed_too = |other: &CheckedAlloc<'e>| {
        other.row.indexes.create > changed.index
            && other.task(symptom.task).is_some_and(|task| task.has_failed_here && task.has_trouble(cluster.now))
    };
    if elsewhere.iter().filter(is_same_version).any(has_failed_too) {
        return None;
    }
    let runs_other_work =
        cluster.health.allocs_on(&alloc.row.node_id).filter_map(|id| cluster.alloc(id)).any(|other| {
            other.row.indexes.create > changed.index
                && other.row.job.as_ref().is_some_and(|job| !job.system)
                && other.row.job_key != job.row.key
                && other.tracked.phase == Some(AllocPhase::Working)
                && other.tracked.tasks.iter().all(|task| !task.has_failed_here)
        });
    if runs_other_work && !symptom.since.is_within(RECENT_CHANGE, changed) {
        return None;
    }
    let works_elsewhere =
        elsewhere.iter().filter(is_same_version).any(|other| other.has_run_well(job, symptom.task, cluster.now));
    Some(HostSuspicion {
        cause: cause.suspected().linked(CauseLink::NewOnNode),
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
