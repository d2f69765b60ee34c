//! What a replayed entry did to the statuses of the jobs that its row can name.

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

/// Returns true if the entry subtracted this child from a counter of its parent, and that took the counter below zero.
pub(super) fn makes_count_negative(job: &JobFact<'_>, entry: &Replayed<'_>) -> bool {
    entry.step.moves.iter().any(|step| step.is_below_zero() && is_same(job, &step.child))
}
