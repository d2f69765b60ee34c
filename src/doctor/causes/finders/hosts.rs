//! Proposes the changes of the node on which a task fails: new versions of its software, such as the kernel or Docker,
//! a broken driver, or a property that the task reads.

use foldhash::HashSet;

use super::tasks::{IssueKind, TaskSymptom};
use crate::cluster::acts::node_changes::{NodeChange, NodeField, NodeValue, is_version};
use crate::cluster::health::Mark;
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

/// Returns the name of the property and its new value, if the change is that of a software's version.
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

/// Returns the node's last registration with a new version of some software.
fn upgrade(node: KnownNode<'_>) -> Option<KnownAct> {
    nodes::last_change(node, |change| new_version(change).is_some())
}

/// Returns the upgrade of the allocation's node, or else its arrival, if that brought versions which are new to the
/// task. It returns `None` if the task has never worked, or if it has worked on a node with the same new versions.
fn new_versions<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
) -> Option<NewVersions<'e>> {
    let cluster = job.cluster;
    let node = cluster.known_node(&alloc.row.node_id)?;
    let upgraded = upgrade(node).filter(|act| !act.at().is_after(symptom.since));
    let joined = node.tracked.last(&[NodeTransitionKind::Joined]).map(|transition| transition.at);
    let joined = joined.filter(|at| at.index > job.row.indexes.create);
    if upgraded.is_none() && joined.is_none() {
        return None;
    }
    let allocs = job.all_allocs(&alloc.row.task_group);
    let worked: Vec<_> =
        allocs.iter().copied().filter(|other| other.has_run_well(job, symptom.task, cluster.now)).collect();
    let new_versions = match upgraded {
        Some(act) => versions_of_upgrade(node, act, allocs, &worked)?,
        None => versions_of_arrival(node, joined?, allocs, &worked)?,
    };
    (!worked.is_empty()).then_some(new_versions)
}

/// Returns `None` if the task has worked with the versions of this upgrade. `allocs` are those of the task's group, and
/// `worked` are those of them in which the task has run well.
fn versions_of_upgrade<'e>(
    node: KnownNode<'e>,
    act: KnownAct,
    mut allocs: Vec<CheckedAlloc<'e>>,
    worked: &[CheckedAlloc<'e>],
) -> Option<NewVersions<'e>> {
    let ActChange::Reregistered { changes } = &act.what.change else { return None };
    let versions: Vec<_> = changes.iter().filter_map(new_version).collect();
    // An allocation that started before its node was upgraded shows nothing about the new versions.
    let has_versions = |alloc: &CheckedAlloc<'e>| {
        node.cluster.known_node(&alloc.row.node_id).is_some_and(|host| {
            versions.iter().all(|(name, value)| host.tracked.property(name) == Some(value))
                && upgrade(host).is_none_or(|act| act.index < alloc.row.indexes.create)
        })
    };
    if worked.iter().any(has_versions) {
        return None;
    }
    allocs.retain(|alloc| !has_versions(alloc));
    Some(NewVersions { act, elsewhere: allocs })
}

/// Returns `None` if the task has worked with every version that the new node has. `allocs` are those of the task's
/// group, and `worked` are those of them in which the task has run well.
fn versions_of_arrival<'e>(
    node: KnownNode<'e>,
    joined: Mark,
    mut allocs: Vec<CheckedAlloc<'e>>,
    worked: &[CheckedAlloc<'e>],
) -> Option<NewVersions<'e>> {
    let host_of = |alloc: &CheckedAlloc<'e>| node.cluster.known_node(&alloc.row.node_id);
    let proven: HashSet<_> = worked.iter().filter_map(host_of).flat_map(|host| host.tracked.versions()).collect();
    let untried: Vec<_> = node.tracked.versions().filter(|version| !proven.contains(version)).collect();
    if untried.is_empty() || proven.is_empty() {
        return None;
    }
    let has_untried = |host: KnownNode<'_>| host.tracked.versions().any(|version| untried.contains(&version));
    allocs.retain(|alloc| !host_of(alloc).is_some_and(has_untried));
    let last_host = worked.iter().max_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id)).and_then(host_of);
    let mut instead_of: Vec<_> =
        last_host.into_iter().flat_map(|host| host.tracked.versions()).map(str::to_owned).collect();
    instead_of.retain(|old| node.tracked.versions().all(|version| version != old));
    let change = ActChange::Joined { versions: untried.into_iter().map(str::to_owned).collect(), instead_of };
    Some(NewVersions { act: node.cluster.event(joined, node.object(), change), elsewhere: allocs })
}

/// Adds the upgrade or the arrival of the node to the `candidates`, if the task has not worked on a node like it. Each
/// update of the job among them then gets the evidence that the node may be at fault instead.
pub fn add_new_versions<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
    candidates: &mut Vec<Candidate>,
) {
    let now = job.cluster.now;
    let Some(NewVersions { act, mut elsewhere }) = new_versions(job, alloc, symptom) else { return };
    let changed = act.at();
    let runs_other_work = has_started_other_work(job, alloc, changed.index);
    // An allocation that lived through the upgrade for some time fails for another reason. So does one on a node
    // that changed long ago and runs other work.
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
        candidates.iter_mut().filter(|update| update.version.is_some() && !update.has(CauseEvidence::NamedInError))
    {
        if works_elsewhere {
            update.add(CauseEvidence::WorksOnOlderNodes);
        } else if symptom.kind == IssueKind::Start && !runs_other_work {
            update.add(CauseEvidence::NodeRunsNothing);
        } else {
            update.add(CauseEvidence::NodeChanged);
        }
    }
    candidates.push(Candidate::new(act, CauseEvidence::NewOnNode));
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
