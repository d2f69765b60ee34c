//! Notes the facts of each problem whenever they change, so that a ledger can answer for any moment.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Problem;
use super::episodes::EpisodeKey;
use super::targets::CheckTarget;
use super::view::ClusterView;
use crate::types::Index;

/// What the doctor knew of a problem after an entry, and until its next revision. It has facts in place of sentences.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProblemRevision {
    pub at: Index,
    #[serde(serialize_with = "Problem::serialize_stored")]
    pub problem: Problem,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Revisions {
    #[serde(skip)]
    list: Vec<ProblemRevision>,
    /// The last revision of each open episode.
    #[serde(with = "crate::acts::pairs")]
    latest: BTreeMap<EpisodeKey, ProblemRevision>,
    /// The episodes that were examined since the last revision.
    pub examined: BTreeSet<EpisodeKey>,
    /// The episodes that quote nodes which have changed since the episode's example was examined.
    pub outdated: BTreeSet<EpisodeKey>,
    is_scheduler_paused: bool,
    /// For each object, the episodes of other objects whose repairs depend on it.
    #[serde(with = "crate::acts::pairs")]
    dependents: BTreeMap<CheckTarget, BTreeSet<EpisodeKey>>,
}

impl Revisions {
    /// Counts the episodes as examined whose repairs can have changed with another object than their own.
    pub fn review_repairs(&mut self, cluster: &ClusterView<'_>, changed: &[CheckTarget]) {
        self.examined.extend(changed.iter().filter_map(|target| self.dependents.remove(target)).flatten());
        let is_paused = cluster.tracker.scheduler.paused.is_some();
        if std::mem::replace(&mut self.is_scheduler_paused, is_paused) != is_paused {
            self.examined.extend(self.latest.keys().cloned());
        }
    }

    pub fn note_dependency(&mut self, key: &EpisodeKey, dependency: Option<CheckTarget>) {
        if let Some(dependency) = dependency {
            self.dependents.entry(dependency).or_default().insert(key.clone());
        }
    }

    pub fn note(&mut self, key: &EpisodeKey, at: Index, problem: Problem) {
        if self.latest.get(key).is_none_or(|latest| latest.problem != problem) {
            let revision = ProblemRevision { at, problem };
            self.list.push(revision.clone());
            self.latest.insert(key.clone(), revision);
        }
    }

    /// Forgets the last revision of an episode that has turned out to be a stage of another.
    pub fn forget(&mut self, key: &EpisodeKey) {
        self.latest.remove(key);
    }

    pub fn close(&mut self, key: &EpisodeKey, at: Index, problem: Problem) {
        self.latest.remove(key);
        self.outdated.remove(key);
        self.dependents.retain(|_, keys| {
            keys.remove(key);
            !keys.is_empty()
        });
        self.list.push(ProblemRevision { at, problem });
    }

    pub fn take(&mut self) -> Vec<ProblemRevision> {
        std::mem::take(&mut self.list)
    }
}
