//! Why a deployment fails or makes no progress. The version that it rolls out is to blame only if its allocations are.

use super::cause::ProblemCause;
use super::{placement, tasks, versions};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::fsm::row::Deployment;
use crate::health::Mark;

/// `failing` is the first task that failed in the deployment, if one did.
pub fn of_failure<'e>(
    job: &'e CheckedJob<'e>,
    deployment: &Deployment,
    failing: Option<FailingTask<'e>>,
    at: Mark,
) -> Option<ProblemCause> {
    if let Some(failing) = failing {
        return tasks::of_failure(job, failing);
    }
    let cluster = job.cluster;
    let mut allocs = Vec::from_iter(
        job.rows().filter(|row| row.deployment_id == deployment.id).filter_map(|row| cluster.alloc(&row.id)),
    );
    allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id));
    let has_any = !allocs.is_empty();
    allocs.retain(|alloc| alloc.row.health.is_none_or(|health| health.healthy != Some(true)));
    let displacement = |alloc: &CheckedAlloc<'e>| placement::displacement(cluster, *alloc, at.index);
    let is_unplaced = |since: Mark| since.index <= at.index;
    match allocs.iter().find(|alloc| displacement(alloc).is_none()) {
        Some(alloc) => of_alloc(job, *alloc, at),
        None if job.tracked.unplaced.as_ref().is_some_and(|unplaced| is_unplaced(unplaced.since)) => {
            placement::of_job(job)
        }
        None if has_any => displacement(allocs.first()?),
        // Garbage collection has removed the allocations, so nothing shows more than which version it was.
        None => versions::deployed(cluster, deployment),
    }
}

/// `oldest` is the allocation that the deployment has waited for longest.
pub fn of_stall<'e>(job: &'e CheckedJob<'e>, oldest: Option<CheckedAlloc<'e>>, since: Mark) -> Option<ProblemCause> {
    match oldest {
        Some(alloc) => of_alloc(job, alloc, since),
        None => placement::of_job(job),
    }
}

/// Why an allocation has not become healthy.
fn of_alloc<'e>(job: &'e CheckedJob<'e>, alloc: CheckedAlloc<'e>, since: Mark) -> Option<ProblemCause> {
    match alloc.tracked.tasks.iter().find(|task| task.waiting.is_some()) {
        Some(task) => tasks::of_template(job, alloc, task),
        None => tasks::of_delay(job, alloc, since),
    }
}
