//! Finds the problems of placement that an entry has changed without touching their jobs.

use std::sync::Arc;

use super::{Episode, EpisodeKey, Episodes};
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::placement::UsageChange;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::identity::ProblemTopic;
use crate::fsm::row::Alloc;
use crate::model::statuses::{HasJobType, HasStatus, JobStatus};
use crate::replay::Replayed;

impl Episodes {
    /// Returns the sysbatch runs that found no node, if another run of their job has ended on some node.
    pub fn outdated_runs(&self, entry: &Replayed<'_>) -> Vec<CheckTarget> {
        let ended = entry.net.jobs.iter().filter_map(|row| row.after).filter(|job| {
            job.job_type().is_on_every_node()
                && job.status() == JobStatus::Dead
                && entry.state.allocs_of(&job.key).next().is_some()
        });
        let episodes = ended.filter_map(|job| {
            self.open.get(&EpisodeKey { topic: ProblemTopic::Check(CheckId::Unplaceable), object: job.parent()? })
        });
        episodes.flat_map(|episode| episode.targets.iter().cloned()).collect()
    }

    /// Returns the problems whose reasons depend on these allocations, which an entry has placed or ended.
    pub(super) fn affected_by(&self, mut allocs: Vec<Arc<Alloc>>, cluster: &ClusterView<'_>) -> Vec<EpisodeKey> {
        let is_unplaced = |episode: &Episode| episode.checks().any(|check| check == CheckId::Unplaceable);
        if allocs.is_empty() || !self.open.values().any(is_unplaced) {
            return Vec::new();
        }
        allocs.sort_by(|a, b| a.node_id.cmp(&b.node_id));
        let by_node = allocs.chunk_by(|a, b| a.node_id == b.node_id);
        let changes =
            Vec::from_iter(by_node.filter_map(|own| Some(UsageChange::new(cluster.node(&own.first()?.node_id)?, own))));
        let mut affected = Vec::new();
        for (key, episode) in self.open.iter().filter(|(_, episode)| is_unplaced(episode)) {
            let Some(CheckTarget::Job(job)) = episode.described_target() else { continue };
            let Some(job) = cluster.state.job(job).map(|row| CheckedJob::new(cluster, row)) else { continue };
            if job.is_affected_by(&changes) {
                affected.push(key.clone());
            }
        }
        affected
    }
}
