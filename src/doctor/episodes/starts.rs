//! Whether a problem may be older than it looks, because the replay began at a snapshot.

use super::description::Description;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::track_record::has_all_children;
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::thresholds::{FLOOD_WINDOW, UNRELATED_FAILURES};
use crate::types::Index;

/// Returns true if garbage collection before the replay's first state can have hidden the start of this symptom.
pub fn may_have_begun_unseen(target: &CheckTarget, found: &Description, cluster: &ClusterView<'_>) -> bool {
    let CheckTarget::Job(key) = target else { return false };
    let Some(row) = cluster.state.job(key).filter(|row| !cluster.has_seen_all_since(row.indexes.create)) else {
        return false;
    };
    let base = cluster.health.replayed_from;
    let job = CheckedJob::new(cluster, row);
    let outage = job.tracked.timeline.ongoing_outage(cluster.now);
    let was_short_at_base = outage.is_some_and(|outage| outage.since.or_earlier);
    match found.check() {
        CheckId::Unplaceable
            if was_short_at_base
                && cluster.has_seen_all_since(found.finding.since.index)
                && job.row.job_modify_index > base.index =>
        {
            true
        }
        CheckId::RunsFailing => job.tracked.runs().last_success == Index(0) && !has_all_children(cluster, key),
        CheckId::EvalFlood => found.finding.since.is_within(FLOOD_WINDOW, base),
        CheckId::Unplaceable => {
            let earlier = job.tracked.unplaced.as_ref().and_then(|unplaced| unplaced.earlier_failure);
            earlier.is_some_and(|entry| !cluster.has_seen_all_since(entry))
                && found.finding.since.is_within(UNRELATED_FAILURES, base)
        }
        CheckId::CrashLoop | CheckId::TaskFailed if found.finding.since.is_within(UNRELATED_FAILURES, base) => {
            job.allocs().any(|alloc| {
                let is_recent = |at: Mark| found.finding.since.is_within(UNRELATED_FAILURES, at);
                (job.replaces_collected_failure(alloc) && is_recent(alloc.tracked.placed))
                    || alloc.failures().any(|failing| failing.run.first.or_earlier && is_recent(failing.run.latest))
            })
        }
        _ => false,
    }
}
