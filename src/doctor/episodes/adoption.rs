//! Continues the problems that an earlier replay recorded, under their IDs and with their starts.
//!
//! Each recorded problem joins the episode that this replay has for the same object and topic. If garbage collection
//! has removed its symptom, there is no such episode, and the record alone makes one. The checks then decide as usual
//! whether the episode goes on.

use std::collections::BTreeSet;

use super::{EpisodeKey, Episodes};
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::continuation::RecordedProblems;
use crate::doctor::episode::Episode;
use crate::doctor::identity::ProblemTopic;
use crate::doctor::targets::CheckTarget;
use crate::doctor::view::ClusterView;
use crate::doctor::{Problem, ProblemObject, ProblemSeverity};
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// Returns what a recorded problem is about. The other kinds of objects have no symptom that a snapshot can lack.
fn target_of(problem: &Problem, check: CheckId) -> Option<CheckTarget> {
    let own = problem.object_key();
    let child = problem.evidence.jobs.first().filter(|_| check != CheckId::RunsFailing);
    match problem.object_kind {
        ProblemObject::Job => {
            Some(CheckTarget::Job(child.map_or(own.clone(), |id| JobKey::new(own.namespace.clone(), &**id))))
        }
        ProblemObject::Node => problem.evidence.nodes.first().map(|id| CheckTarget::Node(Id::new(id))),
        ProblemObject::Servers => Some(CheckTarget::Servers),
        _ => None,
    }
}

impl Episodes {
    /// Removes the problems that need no new episode from `recorded`: those that are open under their IDs, and those
    /// that have ended since the handover. Forgets what had ended before it, which the record knows better.
    pub fn set_aside_known(&mut self, recorded: &mut RecordedProblems) {
        let handed_over = recorded.handed_over;
        let ended_before = Vec::from_iter(self.resolved.extract_if(.., |ended| ended.closed() <= Some(handed_over)));
        let is_open = |problem: &Problem| {
            let topics = [Some(ProblemTopic::Outage), CheckId::named(&problem.check).map(ProblemTopic::Check)];
            let key = |topic| EpisodeKey { topic, object: problem.object_key() };
            topics
                .into_iter()
                .flatten()
                .filter_map(|topic| self.open.get(&key(topic)))
                .any(|own| own.has_id(&problem.id))
        };
        recorded
            .problems
            .retain(|problem| !is_open(problem) && ended_before.iter().all(|ended| ended.id != problem.id));
        recorded.problems.retain(|problem| {
            let is_same = |ended: &&mut Problem| ended.since.index <= handed_over && ended.key() == problem.key();
            let Some(ended) = self.resolved.iter_mut().find(is_same) else { return true };
            *ended = problem.continued(ended);
            false
        });
    }

    /// Returns the targets that must be examined again.
    pub fn adopt(&mut self, recorded: RecordedProblems, cluster: &ClusterView<'_>) -> Vec<CheckTarget> {
        let RecordedProblems { mut problems, known_through, .. } = recorded;
        // An older release has the failed deployment of an outage as a problem of its own, which joins the outage.
        problems.sort_by_key(|problem| (!problem.is_outage(), problem.since.index));
        let mut adopted = BTreeSet::new();
        for problem in problems {
            let Some(check) = CheckId::named(&problem.check) else { continue };
            let key = self.key_for(&problem, check);
            let is_first = !adopted.contains(&key);
            if self.continue_recorded(&key, problem, is_first, known_through, cluster).is_some() {
                adopted.insert(key);
            }
        }
        let examples = adopted.iter().filter_map(|key| self.open.get(key)?.example.clone());
        BTreeSet::from_iter(examples).into_iter().collect()
    }

    /// Returns the key under which the doctor follows a recorded problem.
    fn key_for(&self, problem: &Problem, check: CheckId) -> EpisodeKey {
        let key = |topic| EpisodeKey { topic, object: problem.object_key() };
        let (of_check, of_outage) = (key(ProblemTopic::Check(check)), key(ProblemTopic::Outage));
        let can_be_stage = check.info().role != CheckRole::Other && problem.evidence.jobs.is_empty();
        let is_stage = can_be_stage && self.open.contains_key(&of_outage) && !self.open.contains_key(&of_check);
        if problem.is_outage() || is_stage { of_outage } else { of_check }
    }

    /// Returns `None` if the recorded problem does not go on. `is_first` is false if another has joined the episode.
    fn continue_recorded(
        &mut self,
        key: &EpisodeKey,
        mut problem: Problem,
        is_first: bool,
        known_through: Index,
        cluster: &ClusterView<'_>,
    ) -> Option<()> {
        let (facts, replayed_from) = (problem.facts_or_older()?, cluster.health.replayed_from.index);
        let own = self.open.get(key).and_then(Episode::open_problem);
        if is_first && own.as_ref().is_some_and(|own| own.has_cause_after(known_through)) {
            return None;
        }
        match (own, &mut self.revisions) {
            (Some(own), Some(revisions)) => revisions.withdraw(&own.id),
            (Some(_), None) => {}
            (None, _) => {
                let target = target_of(&problem, CheckId::named(&problem.check)?)?;
                self.of_target.entry(target.clone()).or_default().push(key.clone());
                let is_outage = key.topic == ProblemTopic::Outage;
                self.open.insert(key.clone(), Episode::unseen(target, &facts.subject, is_outage));
            }
        }
        // An older release called a failed deployment an error even if the job lacked nothing.
        let is_short = cluster.health.job(&key.object).allocs.short_since().is_some();
        if problem.links.facts.is_none() && key.has_role(CheckRole::Deployment) && !is_short {
            problem.severity = ProblemSeverity::Warning;
        }
        let episode = self.open.get_mut(key)?;
        episode.identify_as(&problem, is_first);
        episode.add_recorded_stages(&problem, &facts, known_through, replayed_from);
        if problem.since.index <= replayed_from {
            episode.collected.get_or_insert(known_through.next());
        }
        Some(())
    }
}
