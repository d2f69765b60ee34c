//! When a new problem began. Each check dates its symptom by the row that shows it. A restored row is younger than it
//! looks, and after a snapshot the problem may be older than it looks.

use std::sync::Arc;

use super::description::Description;
use super::episode::Episode;
use super::outage_of;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{FLOOD_WINDOW, UNRELATED_FAILURES};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::{ChangeSource, ClusterView};

/// Opens an episode for symptoms that no open one has.
pub fn begin(
    target: &CheckTarget,
    mut found: Vec<Description>,
    is_outage: bool,
    cluster: &ClusterView<'_>,
) -> Option<Episode> {
    let outage = outage_of(target, cluster).filter(|outage| is_outage && !outage.is_over(cluster.now));
    let starts = found.iter().map(|one| one.finding.since).chain(outage.map(|outage| outage.since));
    let first = starts.map(|since| since.index).min()?;
    if let Some(restore) = cluster.health.restore.as_ref().filter(|restore| first <= restore.at.index) {
        for description in &mut found {
            description.finding.since = restore.at.max_by_entry(description.finding.since);
            if cluster.change_source == ChangeSource::Restore {
                let act = cluster.event(restore.at, ChangedObject::Cluster, ActChange::Restored);
                description.explanation =
                    Arc::new(CauseExplanation::of(vec![Candidate::new(act, CauseEvidence::SetState)]));
            }
        }
        return Episode::new(target, found, is_outage, None);
    }
    let is_bound = found.iter().any(|one| may_have_begun_unseen(target, one, cluster));
    let mut episode = Episode::new(target, found, is_outage, outage)?;
    episode.since.or_earlier |= is_bound;
    Some(episode)
}

/// Returns true if garbage collection before the replay's first state can have hidden the start of this symptom.
fn may_have_begun_unseen(target: &CheckTarget, found: &Description, cluster: &ClusterView<'_>) -> bool {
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
        CheckId::RunsFailing => job.tracked.runs().failing.as_ref().is_some_and(|runs| !runs.certainty.is_exact()),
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
