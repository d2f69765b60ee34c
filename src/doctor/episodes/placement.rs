//! Finds the problems of placement that an entry has changed without touching their jobs. Such a problem quotes a
//! comparison of its job with the nodes, which any change of a node or of its allocations can outdate.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::revisions::Revisions;
use super::{EpisodeKey, Episodes};
use crate::cluster::model::statuses::{HasJobType, HasStatus, JobStatus};
use crate::doctor::checks::CheckFamily;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::placement::UsageChange;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::identity::ProblemTopic;
use crate::doctor::types::terms::ProblemObject;
use crate::fsm::row::Alloc;
use crate::replay::Replayed;

impl Episodes {
    fn described_job<'e>(&self, key: &EpisodeKey, cluster: &'e ClusterView<'e>) -> Option<CheckedJob<'e>> {
        // An outage is listed under its own job, which saves a search among all open problems.
        let job = if key.topic == ProblemTopic::Outage {
            &key.object
        } else {
            let CheckTarget::Job(job) = self.open.get(key)?.described_target()? else { return None };
            job
        };
        Some(CheckedJob::new(cluster, cluster.state.job(job)?))
    }

    /// Returns the sysbatch runs that found no node, if another run of their job has ended on some node.
    pub fn outdated_runs(&self, entry: &Replayed<'_>) -> Vec<CheckTarget> {
        let ended = entry.net.jobs.iter().filter_map(|row| row.after).filter(|job| {
            job.job_type().is_on_every_node()
                && job.status() == JobStatus::Dead
                && entry.state.allocs_of(&job.key).next().is_some()
        });
        let episodes = ended.filter_map(|job| self.episode_of_family(CheckFamily::FailedPlacement, &job.parent()?));
        episodes.flat_map(|episode| episode.targets.iter().cloned()).collect()
    }

    /// Notes which of the episodes that were just examined quote a comparison with the nodes.
    pub(super) fn note_comparisons(&self, revisions: &mut Revisions) {
        for key in &revisions.examined {
            if self.open.get(key).is_some_and(|episode| episode.checks().any(|check| check.info().quotes_nodes)) {
                revisions.quoting_nodes.insert(key.clone());
            } else {
                revisions.quoting_nodes.remove(key);
            }
        }
    }

    /// Returns the problems among `quoting` whose comparison with the nodes an entry can have changed. The entry has
    /// touched the `targets`, and placed or ended the `allocs`.
    pub(super) fn with_changed_comparison(
        &self,
        quoting: &BTreeSet<EpisodeKey>,
        targets: &[CheckTarget],
        mut allocs: Vec<Arc<Alloc>>,
        cluster: &ClusterView<'_>,
    ) -> Vec<EpisodeKey> {
        let touches = |kind| targets.iter().any(|target| target.kind() == kind);
        let differences = &cluster.health.changes.node_differences;
        let has_offer_changed =
            !differences.is_empty() || touches(ProblemObject::Volume) || touches(ProblemObject::Plugin);
        let is_about_nodes = has_offer_changed || touches(ProblemObject::Node);
        if quoting.is_empty() || (allocs.is_empty() && !is_about_nodes) {
            return Vec::new();
        }
        allocs.sort_by(|a, b| a.node_id.cmp(&b.node_id));
        let by_node = allocs.chunk_by(|a, b| a.node_id == b.node_id);
        let changes: Vec<_> = by_node
            .filter_map(|on_node| Some(UsageChange::new(cluster.node(&on_node.first()?.node_id)?, on_node)))
            .collect();
        let affected = quoting.iter().filter(|key| {
            let Some(job) = self.described_job(key, cluster) else {
                return is_about_nodes;
            };
            // The description of a run also depends on its siblings, and all runs of a parent share one problem.
            (is_about_nodes && job.is_child())
                || (has_offer_changed && job.is_affected_by_nodes(differences))
                || (!changes.is_empty() && job.is_affected_by(&changes))
        });
        affected.cloned().collect()
    }
}
