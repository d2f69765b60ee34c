//! When a new problem began. Each check dates its symptom by the row that shows it. A restored row is younger than it
//! looks, and after a snapshot the problem may be older than it looks.

use std::sync::Arc;

use super::description::Description;
use super::episode::Episode;
use super::outage_of;

use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::explanation::CauseExplanation;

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
    let starts = found.iter().map(|description| description.finding.since).chain(outage.map(|outage| outage.since));
    let first = starts.map(|since| since.index).min()?;
    // What a backup brings back begins with the restore, whatever its rows say.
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
    let is_bound = found.iter().any(|description| may_have_begun_unseen(target, description, cluster));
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
    found.check().may_have_begun_unseen(&CheckedJob::new(cluster, row), found.finding.since)
}
