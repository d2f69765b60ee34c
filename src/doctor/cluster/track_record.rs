//! What the evidence shows of where, when and in which version a job has worked.

use super::job::{CheckedAlloc, CheckedJob};
use super::view::ClusterView;
use crate::fsm::state::fold;
use crate::health::Mark;
use crate::health::acts::{ActTarget, RecentAct};
use crate::health::tasks::{TaskRun, TrackedTask};
use crate::health::thresholds::STEADY_RUN;
use crate::types::JobKey;

/// A service that ran for long before its first failure had worked. A batch task shows that only by finishing.
pub fn last_good_run(job: &CheckedJob<'_>, task: &TrackedTask) -> Option<TaskRun> {
    let run = task.run.as_ref().filter(|_| job.row.kind == "service" || job.row.kind == "system");
    run.filter(|run| run.follows_steady_run()).and_then(|run| run.first_attempt).or(task.good)
}

impl<'e> CheckedAlloc<'e> {
    pub fn task(self, name: &str) -> Option<&'e TrackedTask> {
        self.tracked.tasks.iter().find(|task| *task.name == *name)
    }

    /// Whether the task has run steadily in this allocation, at some time up to `by`.
    pub fn has_run_well(self, job: &CheckedJob<'_>, task: &str, by: Mark) -> bool {
        self.task(task).is_some_and(|task| {
            let running = task.running_since.filter(|_| !task.has_failed_here);
            last_good_run(job, task)
                .is_some_and(|good| good.placed >= self.row.indexes.create && good.may_have_worked())
                || running.is_some_and(|since| by.elapsed(since) > Some(STEADY_RUN))
        })
    }
}

/// Whether the evidence shows the job's whole life, and no allocation or run of the job has ever worked.
pub fn has_never_worked(job: &CheckedJob<'_>) -> bool {
    let (cluster, row) = (job.cluster, job.row);
    if row.is_parent() || job.is_child() {
        return has_no_successful_run(cluster, &row.parent().unwrap_or_else(|| row.key.clone()));
    }
    // A batch job is only meant to run once, so its failure says all.
    if row.kind.as_str().ends_with("batch") && job.rows().next().is_some() {
        return false;
    }
    let is_deletion = |act: &RecentAct| act.is_deletion;
    let was_purged = cluster.health.acts.on(&ActTarget::Job(row.key.clone())).iter().any(is_deletion);
    let was_stable = cluster.state.versions(&fold(&row.key)).iter().any(|version| version.stable);
    if job.tracked.worked_before_collection || was_purged || was_stable {
        return false;
    }
    // Garbage collection removes an evaluation together with its allocations.
    let has_all_allocs = || {
        let mut evals = cluster.state.evals_of(&row.key);
        evals.any(|eval| (row.indexes.create..=row.indexes.create.next()).contains(&eval.indexes.create))
            && job.rows().all(|alloc| alloc.previous.is_empty() || cluster.state.alloc(&alloc.previous).is_some())
    };
    !job.rows().any(|alloc| cluster.health.alloc(&alloc.id).may_have_worked(alloc, cluster.now))
        && (row.indexes.create > cluster.health.replayed_from.index || has_all_allocs())
}

fn has_no_successful_run(cluster: &ClusterView<'_>, parent: &JobKey) -> bool {
    let Some(row) = cluster.state.job(parent) else { return false };
    let counts = cluster.state.summary(parent).and_then(|summary| summary.children);
    cluster.health.job(parent).runs().last_success.0 == 0
        && counts.is_some_and(|counts| counts.running == 0)
        && (row.indexes.create > cluster.health.replayed_from.index || has_all_children(cluster, parent))
}

/// Whether garbage collection has removed none of the children of a periodic or parameterized job.
pub fn has_all_children(cluster: &ClusterView<'_>, parent: &JobKey) -> bool {
    let launched = cluster.state.summary(parent).and_then(|summary| summary.children).map(|counts| counts.as_array());
    launched.is_some_and(|counts| {
        counts.into_iter().fold(0, i64::saturating_add) == cluster.state.children(parent).count() as i64
    })
}
