//! Turns the open episodes into problems, either on request or as revisions after each entry.

use std::collections::BTreeSet;

use super::{EpisodeKey, Episodes};
use crate::doctor::Problem;
use crate::doctor::episode::Episode;
use crate::doctor::results::run_checks;
use crate::doctor::revisions::{ProblemRevision, Revisions};
use crate::doctor::targets::CheckTarget;
use crate::doctor::view::ClusterView;

/// Where the description of an open problem comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DescriptionSource {
    /// The checks run again, which takes time in proportion to all open problems.
    Checks,
    /// The latest revision is used if the doctor keeps revisions. A ledger answers from it for every earlier entry.
    Revisions,
}

/// Returns the other objects, apart from nodes, whose changes can change a problem's facts or its repair.
fn dependencies(episode: &Episode, problem: &Problem, cluster: &ClusterView<'_>) -> Vec<CheckTarget> {
    match &episode.example {
        Some(CheckTarget::Node(id)) if episode.checks().any(|check| check.info().quotes_jobs_on_node) => {
            let allocs = cluster.health.allocs_on(id).filter_map(|alloc| cluster.state.alloc(alloc));
            allocs.map(|alloc| CheckTarget::Job(alloc.job_key.clone())).collect()
        }
        example => Vec::from_iter(example.as_ref().and_then(|own| problem.repair_dependency(own, cluster))),
    }
}

impl Episodes {
    /// The problem as it is now. What it quotes can have changed since its target was examined.
    fn describe(&self, key: &EpisodeKey, episode: &Episode, cluster: &ClusterView<'_>) -> Option<Problem> {
        let (target, mut episode) = (episode.example.as_ref().or(episode.targets.last())?, episode.clone());
        let open = self.open_problems(target, self.of_target.get(target).map_or(&[], Vec::as_slice), cluster);
        run_checks(target, cluster, open, &mut |result| {
            if result.topic() == key.topic {
                episode.reword(result.describe(|_| false));
            }
        });
        Some(episode.open_problem()?.with_repair(target, cluster))
    }

    /// Returns the ended and the open problems. The `outstanding` targets are examined first, in a copy.
    pub fn problems(
        &self,
        cluster: &ClusterView<'_>,
        outstanding: &BTreeSet<CheckTarget>,
        source: DescriptionSource,
    ) -> Vec<Problem> {
        let copy = (!outstanding.is_empty()).then(|| self.after_examining(outstanding, cluster));
        let current = copy.as_ref().unwrap_or(self);
        let revisions = self.revisions.as_ref().filter(|_| source == DescriptionSource::Revisions);
        let is_unchanged = |key| current.revisions.as_ref().is_none_or(|own| !own.examined.contains(key));
        let open = current.open.iter().filter_map(|(key, episode)| {
            let revised = revisions.filter(|_| is_unchanged(key)).and_then(|revisions| revisions.current(key));
            Some(episode.with_aliases(revised.cloned().or_else(|| current.describe(key, episode, cluster))?))
        });
        let mut problems = Vec::from_iter(current.resolved.iter().cloned().chain(open.flatten()).map(Problem::worded));
        problems.iter_mut().for_each(|problem| problem.measure(cluster.now));
        problems
    }

    /// Returns a copy in which the targets have been examined. Its revisions say which episodes that has concerned.
    fn after_examining(&self, targets: &BTreeSet<CheckTarget>, cluster: &ClusterView<'_>) -> Episodes {
        let mut copy = Episodes {
            open: self.open.clone(),
            of_target: self.of_target.clone(),
            recent: self.recent.clone(),
            collected_nodes: BTreeSet::new(),
            resolved: self.resolved.clone(),
            revisions: Some(Revisions::default()),
        };
        targets.iter().for_each(|target| copy.examine(target, cluster));
        copy
    }

    pub fn keep_revisions(&mut self) {
        self.revisions = Some(Revisions::default());
    }

    /// Notes the facts of each problem that has changed with the `targets` of an entry.
    pub fn revise(&mut self, cluster: &ClusterView<'_>, targets: &[CheckTarget]) {
        let Some(mut revisions) = self.revisions.take() else { return };
        revisions.review_repairs(cluster);
        let mut quoting = revisions.take_dependents(targets);
        if targets.iter().any(|target| matches!(target, CheckTarget::Node(_))) {
            let have_traits_changed = cluster.health.traits_changed == cluster.now.index;
            let is_affected = |(_, episode): &(&EpisodeKey, &Episode)| {
                episode.checks().any(|check| check.info().quotes_nodes)
                    || (have_traits_changed
                        && (matches!(episode.example, Some(CheckTarget::Node(_))) || episode.counts_nodes()))
            };
            quoting.extend(self.open.iter().filter(is_affected).map(|(key, _)| key.clone()));
        }
        for key in std::mem::take(&mut revisions.examined).union(&quoting) {
            let Some(episode) = self.open.get(key) else { continue };
            if quoting.contains(key) {
                revisions.outdated.insert(key.clone());
            } else if revisions.outdated.contains(key)
                && episode.example.as_ref().is_some_and(|own| targets.contains(own))
            {
                revisions.outdated.remove(key);
            }
            let problem = match episode.example.as_ref().filter(|_| !revisions.outdated.contains(key)) {
                Some(described) => episode.open_problem().map(|problem| problem.with_repair(described, cluster)),
                None => self.describe(key, episode, cluster),
            };
            if let Some(problem) = problem {
                revisions.note_dependencies(key, dependencies(episode, &problem, cluster));
                revisions.note(key, cluster.now.index, problem);
            }
        }
        self.revisions = Some(revisions);
    }

    pub fn take_revisions(&mut self) -> Vec<ProblemRevision> {
        self.revisions.as_mut().map(Revisions::take).unwrap_or_default()
    }
}
