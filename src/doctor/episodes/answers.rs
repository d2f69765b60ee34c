//! Turns the open episodes into problems, either on request or after each entry.
//!
//! An *episode* is the doctor's memory of one open problem. A *revision* is the problem as it was after one entry,
//! which a ledger stores. If several targets share an episode, its words describe one of them, the *example*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::episode::Episode;
use super::results::run_checks;
use super::revisions::Revisions;
use super::{EpisodeKey, Episodes};
use crate::doctor::advice::advise;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::record::ProblemRecord;
use crate::fsm::row::Alloc;
use crate::replay::Replayed;
use crate::types::Index;

/// Where the description of an open problem comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DescriptionSource {
    /// The checks run again, which takes time in proportion to all open problems.
    Checks,
    /// The latest revision is used if the doctor keeps revisions. A ledger answers from it for every earlier entry.
    Revisions,
}

/// Returns the other objects, apart from nodes, whose changes can change a problem's facts.
fn dependencies(episode: &Episode, cluster: &ClusterView<'_>) -> Vec<CheckTarget> {
    match &episode.example {
        Some(CheckTarget::Node(id)) if episode.checks().any(|check| check.info().quotes_jobs_on_node) => {
            cluster.allocs_on(id).map(|alloc| CheckTarget::Job(alloc.row.job_key.clone())).collect()
        }
        _ => Vec::new(),
    }
}

impl Episodes {
    /// Returns the problem as it is now. What it quotes can have changed since its target was examined.
    fn describe(&self, key: &EpisodeKey, episode: &Episode, cluster: &ClusterView<'_>) -> Option<ProblemRecord> {
        let target = episode.described_target()?;
        let mut episode = episode.clone();
        let open = self.open_problems(target, self.of_target.get(target).map_or(&[], Vec::as_slice), cluster);
        run_checks(target, cluster, open, &mut |result| {
            if result.topic() == key.topic {
                episode.reword(result.describe().0);
            }
        });
        episode.open_problem()
    }

    /// Returns the open episodes that describe a target. They get their advice together.
    fn describing<'s>(&'s self, target: &'s CheckTarget) -> impl Iterator<Item = (&'s EpisodeKey, &'s Episode)> {
        let episodes = self.of_target.get(target).into_iter().flatten().filter_map(|key| self.open.get_key_value(key));
        episodes.filter(move |(_, episode)| episode.described_target() == Some(target))
    }

    /// Returns the ended and the open problems. The `outstanding` targets are examined first, in a copy.
    pub fn problems(
        &self,
        cluster: &ClusterView<'_>,
        outstanding: &BTreeSet<CheckTarget>,
        source: DescriptionSource,
    ) -> Vec<ProblemRecord> {
        let copy = (!outstanding.is_empty()).then(|| self.after_examining(outstanding, cluster));
        let current = copy.as_ref().unwrap_or(self);
        let revisions = if source == DescriptionSource::Revisions { self.revisions.as_ref() } else { None };
        let is_unchanged = |key| current.revisions.as_ref().is_none_or(|pending| !pending.is_pending(key));
        let mut open = BTreeMap::new();
        for target in current.open.values().filter_map(Episode::described_target).collect::<BTreeSet<_>>() {
            let mut episodes = Vec::new();
            let mut problems = Vec::new();
            let mut needs_advice = revisions.is_some_and(|revisions| revisions.advice.has_expired(target, cluster.now));
            for (key, episode) in current.describing(target) {
                let revised = match revisions {
                    Some(revisions) if is_unchanged(key) => revisions.current(key),
                    _ => None,
                };
                needs_advice |= revised.is_none();
                if let Some(problem) = revised.or_else(|| current.describe(key, episode, cluster)) {
                    episodes.push((key, episode));
                    problems.push(problem);
                }
            }
            if needs_advice {
                advise(target, &mut problems, cluster);
            }
            for ((key, episode), mut problem) in episodes.into_iter().zip(problems) {
                if let (CheckTarget::Job(job), DescriptionSource::Checks) = (target, source) {
                    problem.compare_nodes(job, cluster);
                }
                open.insert(key, episode.with_aliases(problem));
            }
        }
        let open = open.into_values().flatten();
        current.resolved.iter().cloned().chain(open).collect()
    }

    /// Returns a copy in which the targets have been examined. Its revisions say which episodes that has concerned.
    fn after_examining(&self, targets: &BTreeSet<CheckTarget>, cluster: &ClusterView<'_>) -> Episodes {
        let mut copy = Episodes {
            open: self.open.clone(),
            of_target: self.of_target.clone(),
            recent: self.recent.clone(),
            correctable: self.correctable.clone(),
            resolved: self.resolved.clone(),
            revisions: Some(Revisions::default()),
            ..Episodes::default()
        };
        for target in targets {
            copy.examine(target, cluster);
        }
        copy
    }

    /// Notes whether an entry changes how full the nodes are.
    pub fn note_placements(&mut self, entry: &Replayed<'_>) {
        if let Some(revisions) = &mut self.revisions {
            let is_live = |alloc: Option<&Arc<Alloc>>| alloc.is_some_and(|alloc| !alloc.is_terminal());
            revisions.has_room_changed = entry.net.allocs.iter().any(|row| is_live(row.before) != is_live(row.after));
            let holds_room = |alloc: Option<&Arc<Alloc>>| alloc.is_some_and(|alloc| !alloc.is_client_terminal());
            let moved = entry.net.allocs.iter().filter(|row| holds_room(row.before) != holds_room(row.after));
            revisions.moved_allocs = moved.filter_map(|row| row.before.or(row.after).cloned()).collect();
        }
    }

    /// Notes the facts of each problem that has changed with the `targets` of an entry.
    pub fn revise(&mut self, cluster: &ClusterView<'_>, targets: &[CheckTarget]) {
        let Some(mut revisions) = self.revisions.take() else { return };
        revisions.review_repairs(cluster);
        let quoting = self.quoting_changed_objects(&mut revisions, targets, cluster);
        let with_outdated_advice =
            revisions.advice.outdated(targets, std::mem::take(&mut revisions.has_room_changed), cluster.now);
        let mut to_revise = BTreeSet::new();
        for key in std::mem::take(&mut revisions.examined).union(&quoting) {
            let Some(episode) = self.open.get(key) else { continue };
            if quoting.contains(key) {
                revisions.outdated.insert(key.clone());
            } else if revisions.outdated.contains(key)
                && episode.example.as_ref().is_some_and(|example| targets.contains(example))
            {
                revisions.outdated.remove(key);
            }
            if let Some(target) = episode.described_target() {
                to_revise.insert(target);
            }
        }
        self.recount(&mut to_revise, &mut revisions, cluster.now.index);
        for target in with_outdated_advice.iter().filter(|target| !to_revise.contains(target)) {
            self.revise_target(target, DescriptionSource::Revisions, &mut revisions, cluster);
        }
        for target in to_revise {
            self.revise_target(target, DescriptionSource::Checks, &mut revisions, cluster);
        }
        self.revisions = Some(revisions);
    }

    /// Returns the episodes whose facts quote something that the entry has changed, apart from their own targets.
    fn quoting_changed_objects(
        &self,
        revisions: &mut Revisions,
        targets: &[CheckTarget],
        cluster: &ClusterView<'_>,
    ) -> BTreeSet<EpisodeKey> {
        let mut quoting = revisions.take_dependents(targets);
        self.note_comparisons(revisions);
        let moved = std::mem::take(&mut revisions.moved_allocs);
        quoting.extend(self.with_changed_comparison(&revisions.quoting_nodes, targets, moved, cluster));
        if cluster.health.traits_changed == cluster.now.index {
            let counting = self
                .open
                .iter()
                .filter(|(_, episode)| matches!(episode.example, Some(CheckTarget::Node(_))) || episode.counts_nodes());
            quoting.extend(counting.map(|(key, _)| key.clone()));
        }
        quoting
    }

    /// Notes the new counts of the episodes that have only gained or lost other targets than their examples. If that is
    /// not enough for an episode, its example joins `to_revise`.
    fn recount<'s>(&'s self, to_revise: &mut BTreeSet<&'s CheckTarget>, revisions: &mut Revisions, now: Index) {
        while let Some(key) = revisions.to_recount.pop_first() {
            if let Some(episode) = self.open.get(&key)
                && let Some(target) = episode.described_target()
                && !to_revise.contains(target)
                && !revisions.try_recount(&key, now, episode)
            {
                to_revise.insert(target);
            }
        }
    }

    /// Notes a revision of each episode that describes the target, with new advice.
    fn revise_target(
        &self,
        target: &CheckTarget,
        source: DescriptionSource,
        revisions: &mut Revisions,
        cluster: &ClusterView<'_>,
    ) {
        let mut keys = Vec::new();
        let mut problems = Vec::new();
        for (key, episode) in self.describing(target) {
            let is_current = episode.example.is_some() && !revisions.outdated.contains(key);
            let problem = match source {
                DescriptionSource::Revisions => revisions.current(key),
                DescriptionSource::Checks if is_current => episode.open_problem(),
                DescriptionSource::Checks => self.describe(key, episode, cluster),
            };
            if let Some(problem) = problem {
                revisions.note_dependencies(key, dependencies(episode, cluster));
                keys.push(key);
                problems.push(problem);
            }
        }
        revisions.advice.note(target, advise(target, &mut problems, cluster));
        for (key, problem) in keys.into_iter().zip(problems) {
            revisions.note(key, cluster.now.index, problem);
        }
    }
}
