//! What a replayed entry did to the statuses of the jobs that its row can name.

use std::collections::BTreeSet;

use raftscope::filter::JobFact;
use raftscope::replay::Replayed;
use raftscope::types::JobKey;

fn is_same(job: &JobFact<'_>, key: &JobKey) -> bool {
    let namespace = job.namespace.as_deref().filter(|namespace| !namespace.is_empty());
    job.job.as_deref() == Some(&*key.id) && namespace.is_none_or(|namespace| *namespace == *key.namespace)
}

/// Returns `running → dead`, or `None` if the entry created the job or left its status alone.
pub(super) fn change(job: &JobFact<'_>, entry: &Replayed<'_>) -> Option<String> {
    let row = entry.net.jobs.iter().find(|row| is_same(job, row.key))?;
    let before = row.before?.status.as_str();
    let after = row.after.map_or("purged", |job| job.status.as_str());
    (before != after).then(|| format!("{before} → {after}"))
}

/// Puts first the children that the entry moved from one count of their parent to another.
pub(super) fn lead_with_counted(jobs: &mut [JobFact<'_>], entry: &Replayed<'_>) {
    let counted = BTreeSet::from_iter(entry.step.moves.iter().map(|step| &*step.child.id));
    jobs.sort_by_key(|job| !counted.contains(job.job.as_deref().unwrap_or_default()));
}

/// Puts first the children whose subtraction left a counter below zero, in order of their IDs.
pub(super) fn lead_with_subtracted(jobs: &mut [JobFact<'_>], entry: &Replayed<'_>) {
    let subtracted = entry.step.moves.iter().filter(|step| step.is_below_zero());
    let subtracted = BTreeSet::from_iter(subtracted.map(|step| &*step.child.id));
    jobs.sort_by_key(|job| {
        let id = job.job.as_deref().and_then(|id| subtracted.get(id).copied());
        (id.is_none(), id)
    });
}
