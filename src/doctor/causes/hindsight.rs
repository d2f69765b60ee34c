//! The evidence that a job gives after its symptom has begun: how its other allocations fare, and whether undoing an
//! act helps. This runs whenever the job is examined, so it must not search for acts.

use std::collections::BTreeSet;

use foldhash::HashSet;

use super::candidate::Candidate;
use super::cause::ProblemCause;
use super::evidence::CauseEvidence;
use super::room::has_no_room;
use crate::cluster::health::Mark;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::health::tasks::{TaskRun, TrackedTask};
use crate::cluster::health::thresholds::TIME_TO_PLACE;
use crate::cluster::health::track_record::Probation;
use crate::cluster::model::fields::{FieldClass, changed_fields};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::nodes::absence;
use crate::doctor::cluster::refusal::RefusedGroup;
use crate::fsm::id::Id;
use crate::types::Index;

/// A version that fails on this many nodes does not fail because of its nodes.
const MANY_NODES: usize = 3;

/// Compares each suspect update with the other allocations of the group, and adds to it what they show: that the old
/// version fails too or still starts, that undoing the update did not help, or that it works on other nodes.
pub fn of_failure<'e>(job: &CheckedJob<'e>, failing: FailingTask<'e>, candidates: &mut [Candidate]) {
    let is_suspect_update = |candidate: &Candidate| candidate.version.is_some() && candidate.is_suspect();
    if job.is_child() || !candidates.iter().any(is_suspect_update) {
        return;
    }
    let allocs: Vec<_> = job.allocs().filter(|alloc| alloc.row.task_group == failing.alloc.row.task_group).collect();
    let failures = allocs.iter().flat_map(|alloc| alloc.failures());
    let failures: Vec<_> = failures.filter(|other| other.is_like(failing, job.cluster)).collect();
    for update in candidates.iter_mut().filter(|candidate| is_suspect_update(candidate)) {
        let version = update.version.unwrap_or_default();
        let later = failures.iter().filter(|other| other.run.latest.is_after(update.act.at()));
        let (old, new): (Vec<FailingTask<'_>>, _) = later.partition(|other| other.run.version < version);
        if !update.has(CauseEvidence::NamedInError) && old.iter().copied().any(is_repeated) {
            update.add(CauseEvidence::OldVersionFails);
        }
        let comparison = VersionComparison { job, allocs: &allocs, failing, version, failures: new };
        if comparison.fails_after_undoing() {
            update.add(CauseEvidence::Undone);
        }
        if old.is_empty() && update.has(CauseEvidence::NotWorkedSince) && comparison.old_version_starts() {
            update.add(CauseEvidence::OldVersionStarts);
        }
        // An allocation that seemed to work may only have taken longer to crash.
        if comparison.failures.iter().any(|failing| failing.run.first_attempt.is_some_and(TaskRun::may_have_worked)) {
            update.evidence.remove(&CauseEvidence::WorksOnOtherNodes);
        }
        if comparison.works_on_other_nodes(update.act.index) {
            update.add(CauseEvidence::WorksOnOtherNodes);
        }
    }
}

/// Returns true if the failure is more than a single crash, which any version can have.
fn is_repeated(failing: FailingTask<'_>) -> bool {
    failing.run.count > 1
        || failing.run.failure.is_at_start()
        || failing.alloc.row.client_status() == ClientStatus::Failed
}

/// Compares the allocations of a suspect version with those of the others.
struct VersionComparison<'c, 'e> {
    job: &'c CheckedJob<'e>,
    /// All allocations of the failing task's group.
    allocs: &'c [CheckedAlloc<'e>],
    failing: FailingTask<'e>,
    /// The number of the suspect version.
    version: u64,
    /// The failures like that of `failing`, in the suspect version and the later ones.
    failures: Vec<FailingTask<'e>>,
}

impl VersionComparison<'_, '_> {
    fn failing_nodes(&self) -> HashSet<&Id> {
        self.failures.iter().map(|failing| &failing.alloc.row.node_id).collect()
    }

    /// Returns the start of a run in this allocation that has clearly outlasted the failing attempts.
    fn steady_start(&self, alloc: CheckedAlloc<'_>, task: &TrackedTask) -> Option<Mark> {
        let probation = self.failing.run.probation(Probation::Relapse);
        if task.has_failed_here {
            return None;
        }
        if let Some(since) = task.running_since
            && !alloc.row.is_terminal()
        {
            return self.job.cluster.has_passed(probation, since).then_some(since);
        }
        Some(alloc.tracked.ended_run(task, probation)?.started)
    }

    /// Returns true if the suspect version runs steadily on a node where it has not failed. A version after the last
    /// that failed may be the repair, so its allocations do not count.
    fn works_on_other_nodes(&self, update: Index) -> bool {
        let Some(last_failed) = self.failures.iter().map(|failing| failing.run.version).max() else { return false };
        let nodes = self.failing_nodes();
        self.allocs.iter().any(|alloc| {
            alloc.row.indexes.create > update
                && (self.version..=last_failed).contains(&alloc.version())
                && !nodes.contains(&alloc.row.node_id)
                && alloc.task(&self.failing.task.name).is_some_and(|task| self.steady_start(*alloc, task).is_some())
        })
    }

    /// Returns true if a task of an older version has started and works, while the suspect version keeps failing.
    ///
    /// An outside fault often breaks only new starts, and can pass. So the old version must have started between two
    /// failures of the new one, and its node must not be the difference.
    fn old_version_starts(&self) -> bool {
        let nodes = self.failing_nodes();
        for alloc in self.allocs.iter().filter(|alloc| alloc.version() < self.version) {
            if let Some(task) = alloc.task(&self.failing.task.name)
                && (nodes.len() >= MANY_NODES || nodes.contains(&alloc.row.node_id))
                && let Some(start) = self.steady_start(*alloc, task)
                && start.is_after(self.failing.run.first)
                && self.failures.iter().any(|failing| failing.run.latest.is_after(start))
            {
                // A node has the old image in its cache, so a start shows nothing about a registry.
                return self.failing.error(self.job.cluster).is_none_or(|error| error.kind.system().is_none());
            }
        }
        false
    }

    /// Returns true if a later version has undone the suspect one, and fails in the same way.
    fn fails_after_undoing(&self) -> bool {
        let mut versions = BTreeSet::new();
        for failing in self.failures.iter().filter(|failing| failing.run.version > self.version) {
            // The scheduler can give a new version to an allocation that has already failed.
            let version = self.job.version(failing.run.version);
            if version.is_some_and(|version| version.job_modify_index < failing.alloc.row.indexes.create) {
                versions.insert(failing.run.version);
            }
        }
        versions.into_iter().any(|later| undoes(self.job, later, self.version, FieldClass::Health))
    }
}

/// Returns true if the version `later` has these fields as they were before the version `update`.
fn undoes(job: &CheckedJob<'_>, later: u64, update: u64, class: FieldClass) -> bool {
    let rows = [update.saturating_sub(1), later].map(|number| job.cluster.stored.version(job.version(number)?));
    let [Some(before), Some(after)] = rows else { return false };
    job.row.groups.iter().all(|group| changed_fields(&before, &after, &group.name, class).is_empty())
}

/// Returns true if the cause of a failed placement has been undone, and the group still finds no node.
pub fn is_undone<'e>(job: &'e CheckedJob<'e>, cause: &ProblemCause) -> bool {
    let (Some(unplaced), Some(undone)) = (&job.tracked.unplaced, time_of_undoing(job, cause)) else { return false };
    let lacks_room =
        || cause.version.is_none() && RefusedGroup::first_of(job).is_some_and(|group| has_no_room(job, &group));
    cause.index < undone.index
        && job.cluster.has_passed(TIME_TO_PLACE, undone)
        && (undone.index < unplaced.last.index || lacks_room())
}

/// Returns when a later version undid the cause, or when the nodes that it took away were all back.
fn time_of_undoing<'e>(job: &'e CheckedJob<'e>, cause: &ProblemCause) -> Option<Mark> {
    if let Some(version) = cause.version {
        let is_later = !job.is_child() && job.row.version > version;
        let is_undone = is_later
            && [FieldClass::Placement, FieldClass::Count]
                .into_iter()
                .all(|class| undoes(job, job.row.version, version, class));
        return is_undone.then_some(job.tracked.submitted);
    }
    let CauseAct { object: ChangedObject::Node { id, .. }, change } = cause.act.as_deref()? else { return None };
    let node = job.cluster.node(&Id::new(id))?;
    if !node.takes_work() || matches!(change, ActChange::Reregistered { .. }) {
        return None;
    }
    // The act can stand for the loss of several nodes, so all that suit the job must be back.
    let needs = job.needs();
    let groups = needs.groups()?;
    let suits = |node: &TrackedNode| groups.iter().any(|group| group.may_fit(node));
    let mut last = node.tracked.last_arrival()?.at;
    for other in job.cluster.known_nodes().filter(|other| suits(other.tracked)) {
        if other.takes_work() {
            last = other.tracked.last_arrival().map_or(last, |arrival| arrival.at.max_by_entry(last));
        } else if absence(other).is_some_and(|act| act.index >= cause.index) {
            return None;
        }
    }
    Some(last)
}
