//! Keeps the outages that have ended, for as long as another failure can continue them or a late report can correct them.

use serde::{Deserialize, Serialize};

use super::description::Description;
use super::episode::Episode;
use super::{EpisodeKey, Episodes};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::ending::ProblemEnding;
use crate::health::thresholds::UNRELATED_FAILURES;
use crate::health::{HealthRecord, Mark};

/// A late report corrects at most this many outages of a job before its last.
const MOST_CORRECTABLE: usize = 16;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct EndedEpisode {
    pub episode: Episode,
    pub until: Mark,
    pub ending: Option<Box<ProblemEnding>>,
}

impl EndedEpisode {
    pub fn covers(&self, at: Mark) -> bool {
        (self.episode.since.index..self.until.index).contains(&at.index)
    }
}

impl Episodes {
    /// Opens the job's last problem again if one of the new symptoms began during it, or if its outage has gone on.
    pub(super) fn resume(&mut self, key: &EpisodeKey, found: &[Description], cluster: &ClusterView<'_>) {
        let Some(ended) = self.recent.remove(&key.object) else { return };
        let job = cluster.health.job(&key.object);
        let goes_on = job.timeline.outage().is_some_and(|outage| {
            outage.since.index < ended.until.index
                && (!outage.is_over(cluster.now) || cluster.health.is_outage_returning(&key.object))
        });
        if goes_on || found.iter().any(|one| ended.covers(one.finding.since)) {
            self.withdraw_ending(&ended.episode);
            self.open.insert(key.clone(), ended.episode);
        } else if job.allocs.awaits_client() {
            let earlier = self.correctable.entry(key.object.clone()).or_default();
            earlier.push(ended);
            earlier.drain(..earlier.len().saturating_sub(MOST_CORRECTABLE));
        }
    }

    /// Describes anew the outages of a job whose time the current entry has corrected.
    pub(super) fn correct_ended(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(job) = target else { return };
        let now = cluster.now.index;
        let Some(from) = cluster.health.job(job).timeline.corrected_by(now) else { return };
        let all = self.correctable.get_mut(job).into_iter().flatten().chain(self.recent.get_mut(job));
        let corrected = Vec::from_iter(all.filter(|ended| from.index < ended.until.index).map(|ended| {
            ended.episode.correct(job, ended.until.index, cluster);
            ended.clone()
        }));
        for EndedEpisode { episode, until, ending } in corrected {
            let Some(mut problem) = episode.ended_problem(until) else { continue };
            (problem.ending, problem.links.closed) = (ending, Some(now).filter(|now| *now != until.index));
            if let Some(revisions) = &mut self.revisions {
                revisions.note_ended(now, problem.clone());
            }
            self.withdraw_ending(&episode);
            self.resolved.extend(episode.with_aliases(problem));
        }
    }

    /// Forgets the outages that no later failure can continue, and that no returning client can correct.
    pub fn forget_old(&mut self, health: &HealthRecord) {
        self.correctable.retain(|job, _| health.job(job).allocs.awaits_client());
        self.recent.retain(|job, ended| {
            health.now().is_within(UNRELATED_FAILURES.saturating_mul(2), ended.until)
                || health.job(job).allocs.awaits_client()
        });
    }
}
