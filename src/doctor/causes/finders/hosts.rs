//! Proposes the changes of the node on which a task fails: new versions, a broken driver, or a property that it reads.

use foldhash::HashSet;

use super::tasks::{IssueKind, TaskSymptom};
use crate::cluster::acts::node_changes::{NodeChange, NodeField, NodeValue, is_version};
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::nodes::NodeTransitionKind;
use crate::cluster::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, SOON_AFTER_DEPLOY};
use crate::cluster::model::JobModel;
use crate::cluster::placement::property_name;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, KnownAct};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::nodes::{self, KnownNode};
use crate::rows::Row;
use crate::types::Index;

/// The upgrade or the arrival by which a node came to have versions that the task had not run on.
struct NewVersions<'e> {
    act: KnownAct,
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

fn upgrade(node: KnownNode<'_>) -> Option<KnownAct> {
    nodes::last_change(node, |change| new_version(change).is_some())
}

/// Returns `None` if the task has never worked, or if it has worked on a node with the same new versions.
fn new_versions<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
) -> Option<NewVersions<'e>> {
    let cluster = job.cluster;
    let node = job.cluster.known_node(&alloc.row.node_id)?;
    let upgraded = upgrade(node).filter(|act| !act.at().is_after(symptom.since));
    let joined = node.tracked.last(&[NodeTransitionKind::Joined]).filter(|turn| turn.at.index > job.row.indexes.create);
    if upgraded.is_none() && joined.is_none() {
        return None;
    }
    let mut allocs = job.all_allocs(&alloc.row.task_group);
    let host = |other: &CheckedAlloc<'e>| cluster.known_node(&other.row.node_id);
    let worked: Vec<_> =
        allocs.iter().copied().filter(|other| other.has_run_well(job, symptom.task, cluster.now)).collect();
    let act = match upgraded {
        Some(act) => {
            let ActChange::Reregistered { changes } = &act.what.change else { return None };
            let versions: Vec<_> = changes.iter().filter_map(new_version).collect();
            // An allocation that started before its node was upgraded shows nothing about the new versions.
            let has_versions = |other: &CheckedAlloc<'e>| {
                host(other).is_some_and(|host| {
                    versions.iter().all(|(name, value)| host.tracked.property(name) == Some(value))
                        && upgrade(host).is_none_or(|act| act.index < other.row.indexes.create)
                })
            };
            if worked.iter().any(has_versions) {
                return None;
            }
            allocs.retain(|other| !has_versions(other));
            act
        }
        None => {
            let known: HashSet<_> = worked.iter().filter_map(host).flat_map(|host| host.tracked.versions()).collect();
            let versions: Vec<_> = node.tracked.versions().filter(|version| !known.contains(version)).collect();
            let has_any = |host: KnownNode<'_>| host.tracked.versions().any(|version| versions.contains(&version));
            if versions.is_empty() || known.is_empty() {
                return None;
            }
            allocs.retain(|other| !host(other).is_some_and(has_any));
            let last_host = worked.iter().max_by_key(|other| (other.row.indexes.create, &other.row.id)).and_then(host);
            let mut instead_of: Vec<_> =
                last_host.into_iter().flat_map(|host| host.tracked.versions()).map(str::to_owned).collect();
            instead_of.retain(|old| node.tracked.versions().all(|own| own != old));
            let change = ActChange::Joined { versions: versions.into_iter().map(str::to_owned).collect(), instead_of };
            cluster.event(joined?.at, node.object(), change)
        }
    };
    (!worked.is_empty()).then_some(NewVersions { act, elsewhere: allocs })
}

/// Adds the upgrade or the arrival of the node, if the task has not worked on a node like it, and what that means for
/// the `updates` of the job.
pub fn add_new_versions<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
    updates: &mut Vec<Candidate>,
) {
    let now = job.cluster.now;
    let Some(NewVersions { act, mut elsewhere }) = new_versions(job, alloc, symptom) else { return };
    let changed = act.at();
    let runs_other_work = has_started_other_work(job, alloc, changed.index);
    // An allocation that lived through the upgrade for some time fails for another reason.
    let has_survived = alloc.row.indexes.create < changed.index && !symptom.since.is_within(SOON_AFTER_DEPLOY, changed);
    if has_survived || (runs_other_work && !symptom.since.is_within(RECENT_CHANGE, changed)) {
        return;
    }
    elsewhere.retain(|other| other.version() == alloc.version() && other.row.id != alloc.row.id);
    let fails_elsewhere = elsewhere.iter().any(|other| {
        other.row.indexes.create > changed.index
            && other.task(symptom.task).is_some_and(|task| task.has_failed_here && task.has_issue(now))
    });
    if fails_elsewhere {
        return;
    }
    let works_elsewhere = elsewhere.iter().any(|other| other.has_run_well(job, symptom.task, now));
    for update in
        updates.iter_mut().filter(|update| update.version.is_some() && !update.has(CauseEvidence::NamedInError))
    {
        if works_elsewhere {
            update.add(CauseEvidence::WorksOnOlderNodes);
        } else if symptom.kind == IssueKind::Start && !runs_other_work {
            update.add(CauseEvidence::NodeRunsNothing);
        } else {
            update.add(CauseEvidence::NodeChanged);
        }
    }
    updates.push(Candidate::new(act, CauseEvidence::NewOnNode));
}

/// Returns true if the allocation's node has started another job since this entry, apart from system jobs.
fn has_started_other_work(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>, since: Index) -> bool {
    job.cluster.allocs_on(&alloc.row.node_id).any(|other| {
        other.row.indexes.create > since
            && other.row.job.as_ref().is_some_and(|job| !job.system)
            && other.row.job_key != job.row.key
            && other.tracked.phase == Some(AllocPhase::Working)
            && other.tracked.tasks.iter().all(|task| !task.has_failed_here)
    })
}

/// Proposes the node's report that the task's driver is broken. That report can come after the first failure.
pub fn broken_driver(job: &CheckedJob<'_>, failing: FailingTask<'_>, symptom: &TaskSymptom<'_>) -> Option<Candidate> {
    let node = job.cluster.node(&failing.alloc.row.node_id)?;
    let report = nodes::driver_failure(node, &job.broken_driver(node, failing)?)?;
    let is_too_late = report.at().elapsed(symptom.since).is_some_and(|delay| delay >= REPORT_DELAY);
    let has_other_subject = symptom.error.as_ref().is_some_and(|error| !error.subjects.is_empty());
    Some(
        Candidate::new(report, CauseEvidence::BrokeDriver)
            .with_if(is_too_late, CauseEvidence::FailedBefore)
            .with_if(has_other_subject, CauseEvidence::OtherSubject),
    )
}

/// Proposes the last change of a property of the node that the task interpolates.
pub fn changed_property(
    job: &CheckedJob<'_>,
    alloc: CheckedAlloc<'_>,
    spec: &Row,
    symptom: &TaskSymptom<'_>,
) -> Option<Candidate> {
    let task = JobModel::of(spec).task(symptom.group, symptom.task)?;
    let is_read = |change: &NodeChange| match change {
        NodeChange::Value { field, .. } => task.reads_property(&property_name(field)),
        _ => false,
    };
    Some(Candidate::new(nodes::last_change(job.cluster.node(&alloc.row.node_id)?, is_read)?, CauseEvidence::ReadByTask))
}
