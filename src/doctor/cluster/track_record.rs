//! Says what the evidence shows of where, when and in which version a job has worked.
//!
//! Garbage collection removes old allocations and runs. So "never" is claimed only if the evidence shows that nothing
//! of that time has been removed.

use super::job::{CheckedAlloc, CheckedJob};
use super::versions::JobVersion;
use super::view::ClusterView;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActTarget, RecentAct};
use crate::cluster::health::tasks::TrackedTask;
use crate::cluster::health::thresholds::{RECENT_CHANGE, STEADY_RUN};
use crate::cluster::health::track_record::TrackRecord;
use crate::cluster::model::statuses::{ClientStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus};
use crate::fsm::row::Eval;
use crate::types::JobKey;

impl<'e> CheckedAlloc<'e> {
    pub fn task(self, name: &str) -> Option<&'e TrackedTask> {
        self.tracked.tasks.iter().find(|task| *task.name == *name)
    }

    /// Returns true if the task has run steadily in this allocation, or may have, at some time up to `by`.
    pub fn has_run_well(self, job: &CheckedJob<'_>, task: &str, by: Mark) -> bool {
        let Some(task) = self.task(task) else { return false };
        self.tracked.record(task, job.row.job_type(), self.row.indexes.create, by) != TrackRecord::NeverWorked
    }
}

/// Returns true if the evidence shows the job's whole life, and no allocation or run of the job has ever worked.
pub fn has_never_worked(job: &CheckedJob<'_>) -> bool {
    let cluster = job.cluster;
    let row = job.row;
    if row.is_parent() || job.is_child() {
        return has_no_successful_run(cluster, &row.parent().unwrap_or_else(|| row.key.clone()));
    }
    // A batch job is only meant to run once, so its failure says all.
    if row.job_type().is_batch() && job.rows().next().is_some() {
        return false;
    }
    let is_deletion = |act: &RecentAct| act.is_deletion;
    let was_purged = cluster.health.acts.on(&ActTarget::Job(row.key.clone())).iter().any(is_deletion);
    let was_stable = job.own_history().jobs().any(|version| version.stable);
    if job.tracked.worked_before_collection || was_purged || was_stable {
        return false;
    }
    // Garbage collection removes an evaluation together with its allocations. So if the evaluation of the job's
    // registration is still there, and so is each allocation's predecessor, none has been removed.
    let has_all_allocs = || {
        let mut evals = cluster.state.evals_of(&row.key);
        evals.any(|eval| (row.indexes.create..=row.indexes.create.next()).contains(&eval.indexes.create))
            && job.rows().all(|alloc| alloc.previous.is_empty() || cluster.state.alloc(&alloc.previous).is_some())
    };
    !job.rows().any(|alloc| cluster.health.alloc(&alloc.id).may_have_worked(alloc, cluster.now))
        && (row.indexes.create > cluster.health.replayed_from.index || has_all_allocs())
}

/// Returns true if the evidence shows all runs of a periodic or parameterized job, and none has succeeded.
fn has_no_successful_run(cluster: &ClusterView<'_>, parent: &JobKey) -> bool {
    if cluster.state.job(parent).is_none() {
        return false;
    }
    let counts = cluster.state.summary(parent).and_then(|summary| summary.children);
    let runs = cluster.health.job(parent).runs();
    // The runs that are under way may yet succeed. That is unlikely once the failed runs outnumber them.
    let failed = runs.failing.as_ref().map_or(0, |failing| failing.count as i64);
    runs.last_success.0 == 0
        && counts.is_some_and(|counts| counts.running == 0 || counts.running < failed)
        && runs.unknown_through.is_none()
}

/// Returns true if the evidence shows that no run of a periodic or parameterized job has succeeded since this version.
pub fn has_no_success(cluster: &ClusterView<'_>, parent: &JobKey, version: JobVersion<'_>) -> bool {
    let at = version.at().index;
    let runs = cluster.health.job(parent).runs();
    // Garbage collection removes the oldest runs first.
    let has_older_run =
        || cluster.state.children(parent).any(|child| child.indexes.create < at && child.status() == JobStatus::Dead);
    runs.last_success < at && (runs.are_known_after(at) || has_older_run())
}

/// Returns true if the evidence shows that the group has never been placed in full since this version. Its failure to
/// find a node began at `since`. If the job is a run, the version is one of its parent.
pub fn is_unplaced(job: &CheckedJob<'_>, group: &str, version: JobVersion<'_>, since: Mark) -> bool {
    if let Some(parent) = job.row.parent() {
        let mut runs = job.cluster.state.children(&parent).filter(|run| run.indexes.create > version.at().index);
        let last_failed = job.cluster.health.job(&parent).runs().last_failed.as_ref();
        return has_no_success(job.cluster, &parent, version)
            && last_failed.is_none_or(|run| run.launch < version.at().index)
            && !runs.any(|run| job.cluster.state.allocs_of(&run.key).next().is_some());
    }
    let at = version.at();
    // The scheduler can give the new version to an allocation that has already failed.
    let is_placed = |alloc: &&CheckedAlloc<'_>| {
        alloc.version() >= version.number()
            && (alloc.row.indexes.create > at.index || alloc.row.client_status() != ClientStatus::Failed)
    };
    let placed = job.all_allocs(group).iter().filter(is_placed).count();
    let is_short = job.is_on_every_node() || job.group(group).is_some_and(|group| (placed as i64) < group.count);
    // This accepts the evaluation of the version, if it was still unfinished when the failure began.
    let is_open_eval_of_version = |eval: &Eval| {
        ["job-register", "job-scaling"].contains(&eval.triggered_by.as_str())
            && (at.index..=since.index).contains(&eval.indexes.create)
            && (eval.status() == EvalStatus::Pending || eval.indexes.modify >= since.index)
    };
    // In a much later snapshot, only a problem that began at once rules out an earlier run.
    let limit = if job.cluster.now.is_within(RECENT_CHANGE, at) { RECENT_CHANGE } else { STEADY_RUN };
    // Without such an evaluation, the version may have had allocations that were collected. It has had none if it never
    // became stable and failed soon.
    is_short
        && (job.cluster.state.evals_of(&job.row.key).any(|eval| is_open_eval_of_version(eval))
            || ((!version.was_stable || job.is_on_every_node()) && since.is_within(limit, at)))
}
