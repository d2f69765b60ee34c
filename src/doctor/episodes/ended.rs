//! Keeps the outages that have ended, for as long as another failure can continue them or a late report can correct
//! them.

use serde::{Deserialize, Serialize};

use super::description::Description;
use super::episode::Episode;
use super::{EpisodeKey, Episodes};
use crate::cluster::health::thresholds::{STEADY_RUN, UNRELATED_FAILURES};
use crate::cluster::health::{HealthRecord, Mark};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::ending::{EndingKind, ProblemEnding};
use crate::fsm::id::Id;
use crate::types::Index;

/// A client that returns can correct at most this many outages of a job, apart from the last one.
const MOST_CORRECTABLE: usize = 16;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct EndedEpisode {
    pub episode: Episode,
    pub until: Mark,
    pub ending: Option<Box<ProblemEnding>>,
}

impl EndedEpisode {
    /// Returns true if the outage was open at this moment.
    pub fn covers(&self, at: Mark) -> bool {
        (self.episode.since.index..self.until.index).contains(&at.index)
    }

    /// Returns true if an allocation that Nomad started to end the outage has failed before it ran steadily.
    fn is_recovery_refuted_by(&self, next: &Description, health: &HealthRecord) -> bool {
        let mut allocs = next.finding.evidence.allocations.iter().map(|id| health.alloc(&Id::new(id)));
        self.ending.as_ref().is_some_and(|ending| ending.kind == EndingKind::ByItself)
            && next.finding.symptom.failure().is_some()
            && next.finding.since.is_within(STEADY_RUN, self.until)
            && allocs.any(|alloc| (self.episode.since.index..=self.until.index).contains(&alloc.began_working))
    }
}

impl Episodes {
    /// Opens the job's last problem again if one of the new symptoms began during it, or if its outage has gone on.
    /// Otherwise that problem stays closed, but a new symptom can show that it ended without a recovery.
    pub(super) fn resume(&mut self, key: &EpisodeKey, found: &[Description], cluster: &ClusterView<'_>) {
        let Some(mut ended) = self.recent.remove(&key.object) else { return };
        let job = cluster.health.job(&key.object);
        let goes_on = job.timeline.outage().is_some_and(|outage| {
            outage.since.index < ended.until.index
                && (!outage.is_over(cluster.now) || cluster.health.is_outage_returning(&key.object))
        });
        if goes_on || found.iter().any(|description| ended.covers(description.finding.since)) {
            self.withdraw_ending(&ended.episode);
            self.open.insert(key.clone(), ended.episode);
            return;
        }
        if found.iter().any(|description| ended.is_recovery_refuted_by(description, cluster.health)) {
            ended.ending = None;
            self.restate_ended(&ended, cluster.now.index);
        }
        if job.allocs.awaits_client() {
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
        let mut corrected = Vec::new();
        for ended in all.filter(|ended| from.index < ended.until.index) {
            ended.episode.correct(job, ended.until.index, cluster);
            corrected.push(ended.clone());
        }
        for ended in &corrected {
            self.restate_ended(ended, now);
        }
    }

    /// Replaces the problem of an outage that had ended before the entry `now`.
    fn restate_ended(&mut self, EndedEpisode { episode, until, ending }: &EndedEpisode, now: Index) {
        let Some(mut problem) = episode.ended_problem(*until) else { return };
        problem.ending.clone_from(ending);
        problem.links.closed = (now != until.index).then_some(now);
        if let Some(revisions) = &mut self.revisions {
            revisions.note_ended(now, problem.clone());
        }
        self.withdraw_ending(episode);
        self.resolved.extend(episode.with_aliases(problem));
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
