//! Continues the problems that an earlier replay recorded, under their IDs and with their starts.
//!
//! An *episode* is the doctor's memory of one open problem. Each recorded problem joins the episode that this replay
//! has for the same object and topic. If garbage collection has removed its symptom, there is no such episode, and the
//! record alone makes one. The checks then decide as usual whether the episode goes on.

use std::collections::BTreeSet;

use super::episode::Episode;
use super::{EpisodeKey, Episodes};
use crate::cluster::health::acts::ActTarget;
use crate::doctor::checks::answer::diagnosis::SERVER;
use crate::doctor::checks::{CheckFamily, CheckId, CheckRole};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::identity::ProblemTopic;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// The problems that an earlier replay knew to be open.
#[derive(Clone, Debug)]
pub(crate) struct RecordedProblems {
    pub problems: Vec<ProblemRecord>,
    /// The last entry at which they were known to be open.
    pub known_through: Index,
    /// The entry after which the new replay is responsible for them. Any entries between the two had no state.
    pub handed_over: Index,
}

/// Returns what a recorded problem is about. The other kinds of objects have no symptom that a snapshot can lack.
fn target_of(problem: &ProblemRecord) -> Option<CheckTarget> {
    let listed_as = problem.object_key();
    let is_of_parent = problem.check.info()?.family == CheckFamily::FailedRuns;
    // The problem of a single run is listed under its parent.
    let child = if is_of_parent { None } else { problem.evidence.jobs.first() };
    match problem.object_kind {
        ProblemObject::Job => Some(CheckTarget::Job(match child {
            Some(id) => JobKey::new(listed_as.namespace.clone(), &**id),
            None => listed_as,
        })),
        ProblemObject::Node => problem.evidence.nodes.first().map(|id| CheckTarget::Node(Id::new(id))),
        ProblemObject::Servers if problem.object == SERVER => Some(CheckTarget::ServerFiles),
        ProblemObject::Servers => Some(CheckTarget::Servers),
        _ => None,
    }
}

impl ProblemRecord {
    /// Returns true if the problem is an outage of the job itself, or can be a stage of one. Only such a problem stays
    /// open after garbage collection has removed the job.
    pub(crate) fn is_about_allocations_of_job(&self) -> bool {
        let can_be_stage = self.check.info().is_some_and(|check| check.role != CheckRole::Other);
        (can_be_stage || self.is_outage()) && target_of(self) == Some(CheckTarget::Job(self.object_key()))
    }
}

impl Episodes {
    /// Returns true if a recorded problem is open under its own ID.
    pub fn follows(&self, problem: &ProblemRecord) -> bool {
        self.episode_for(problem).is_some_and(|episode| episode.has_id(&problem.id))
    }

    /// Removes the recorded problems that do not go on: those that this replay has seen end since the handover, and
    /// those that have come back for a new reason. Forgets what had ended by the handover, which the record knows
    /// better.
    pub fn remove_ended(&mut self, recorded: &mut RecordedProblems) {
        let RecordedProblems { problems, known_through, handed_over } = recorded;
        self.resolved.retain(|ended| ended.closed().is_some_and(|closed| closed > *handed_over));
        problems.retain(|problem| {
            let is_same =
                |ended: &&mut ProblemRecord| ended.since.index <= *handed_over && ended.key() == problem.key();
            if let Some(ended) = self.resolved.iter_mut().find(is_same) {
                *ended = problem.continued(ended);
                return false;
            }
            let found = self.episode_for(problem).and_then(Episode::open_problem);
            !found.is_some_and(|found| found.has_cause_after(*known_through))
        });
    }

    /// Continues the recorded problems, and returns the targets that must be examined again.
    pub fn adopt(&mut self, recorded: RecordedProblems, cluster: &ClusterView<'_>) -> Vec<CheckTarget> {
        let RecordedProblems { mut problems, known_through, .. } = recorded;
        // An older release has the failed deployment of an outage as a problem of its own, which joins the outage.
        problems.sort_by_key(|problem| (!problem.is_outage(), problem.since.index));
        let mut adopted = BTreeSet::new();
        for problem in problems {
            let Some(key) = self.key_for(&problem) else { continue };
            let is_first = !adopted.contains(&key);
            if self.continue_recorded(&key, problem, is_first, known_through, cluster).is_some() {
                adopted.insert(key);
            }
        }
        for key in adopted.iter().filter(|key| key.topic == ProblemTopic::Outage) {
            self.discard_stages_of(key, &adopted, cluster);
        }
        if let Some(revisions) = &mut self.revisions {
            revisions.examined.extend(adopted.iter().cloned());
        }
        let examples = adopted.iter().filter_map(|key| self.open.get(key)?.example.clone());
        examples.collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn episode_for(&self, problem: &ProblemRecord) -> Option<&Episode> {
        self.open.get(&self.key_for(problem)?)
    }

    /// Drops the episodes that are stages of an adopted outage. Without the start of that outage, this replay has taken
    /// them for problems of their own.
    fn discard_stages_of(&mut self, outage: &EpisodeKey, adopted: &BTreeSet<EpisodeKey>, cluster: &ClusterView<'_>) {
        let mut checks: Vec<_> = self.open.get(outage).into_iter().flat_map(Episode::checks).collect();
        if cluster.health.job(&outage.object).timeline.ongoing_outage(cluster.now).is_some() {
            checks.extend(CheckId::ALL.iter().filter(|check| check.info().role == CheckRole::Deployment));
        }
        for check in checks {
            let key = EpisodeKey { topic: ProblemTopic::Check(check), object: outage.object.clone() };
            let target = CheckTarget::Job(key.object.clone());
            let is_of_job = self.open.get(&key).is_some_and(|episode| episode.example.as_ref() == Some(&target));
            if is_of_job && !adopted.contains(&key) {
                if let Some(revisions) = &mut self.revisions {
                    revisions.forget(&key);
                }
                self.open.remove(&key);
                self.of_target.entry(target).or_default().retain(|other| *other != key);
            }
        }
    }

    /// Returns the key under which the doctor follows a recorded problem; `None` for a wrong count.
    fn key_for(&self, problem: &ProblemRecord) -> Option<EpisodeKey> {
        let check = problem.check.id()?;
        let key = |topic| EpisodeKey { topic, object: problem.object_key() };
        let of_check = key(ProblemTopic::Check(check));
        let of_outage = key(ProblemTopic::Outage);
        let can_be_stage = check.info().role != CheckRole::Other && problem.evidence.jobs.is_empty();
        let is_stage = can_be_stage && self.open.contains_key(&of_outage) && !self.open.contains_key(&of_check);
        Some(if problem.is_outage() || is_stage { of_outage } else { of_check })
    }

    /// Adds a recorded problem to the episode with this key. It returns `None` if nothing can show whether the problem
    /// goes on. `is_first` is false if another problem has already joined the episode.
    fn continue_recorded(
        &mut self,
        key: &EpisodeKey,
        mut problem: ProblemRecord,
        is_first: bool,
        known_through: Index,
        cluster: &ClusterView<'_>,
    ) -> Option<()> {
        let facts = problem.facts_or_older()?;
        let replayed_from = cluster.health.replayed_from.index;
        if !self.open.contains_key(key) {
            let target = target_of(&problem)?;
            self.of_target.entry(target.clone()).or_default().push(key.clone());
            self.open.insert(key.clone(), Episode::unseen(target, &facts.subject, key.topic == ProblemTopic::Outage));
        }
        // An older release called a failed deployment an error even if its version worked.
        let allocs = &cluster.health.job(&key.object).allocs;
        let does_version_work = allocs.short_since().is_none() && allocs.outdated.is_empty();
        if problem.links.facts.is_none() && key.has_role(CheckRole::Deployment) && does_version_work {
            problem.severity = ProblemSeverity::Warning;
        }
        let episode = self.open.get_mut(key)?;
        episode.identify_as(&problem, facts.older_check, is_first);
        episode.add_recorded_stages(&problem, &facts, known_through, replayed_from);
        if problem.since.index <= replayed_from {
            episode.collected.get_or_insert(known_through.next());
        }
        episode.job_collected = episode.job_collected.or(facts.job_collected.filter(|at| at.index <= known_through));
        // A job that is gone, although no entry has stopped or purged it, was collected. The record lacks that fact if
        // no run has replayed the collection. An earlier stop or purge would have ended the recorded problem.
        let acts = cluster.health.acts.on(&ActTarget::Job(key.object.clone()));
        if problem.is_about_allocations_of_job()
            && cluster.state.job(&key.object).is_none()
            && cluster.tracker.heard_after <= known_through
            && acts.iter().all(|act| act.at.index <= known_through.min(replayed_from))
        {
            episode.job_collected.get_or_insert(cluster.now.as_upper_bound());
        }
        Some(())
    }
}
