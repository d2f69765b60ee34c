//! Notes the facts of each problem whenever they change, so that a ledger can answer for any moment.
//!
//! An *episode* is the doctor's memory of one open problem. If several targets share it, its words describe one of
//! them, the *example*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::EpisodeKey;
use super::advice_watch::AdviceWatch;
use super::episode::Episode;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::running_counts::RunningCounts;
use crate::fsm::row::Alloc;
use crate::types::Index;

/// What the doctor knew of a problem after an entry, and until its next revision. It has facts in place of sentences.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProblemRevision {
    pub at: Index,
    /// Consecutive revisions that differ only in their counts share this.
    pub description: Arc<ProblemRecord>,
    /// These replace the counts in the description.
    pub counts: Option<RunningCounts>,
}

impl ProblemRevision {
    pub fn new(at: Index, problem: ProblemRecord) -> Self {
        ProblemRevision { at, description: Arc::new(problem), counts: None }
    }

    pub fn problem(&self) -> ProblemRecord {
        let mut problem = ProblemRecord::clone(&self.description);
        if let Some(counts) = self.counts {
            counts.apply_to(&mut problem);
        }
        problem
    }

    /// Moves on to the counts after a later entry, and returns the new revision if they have changed.
    fn recount(&mut self, at: Index, counts: RunningCounts) -> Option<Self> {
        if counts == self.counts.unwrap_or_else(|| RunningCounts::of(&self.description)) {
            return None;
        }
        self.at = at;
        self.counts = Some(counts);
        Some(self.clone())
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Revisions {
    /// The revisions that the ledger has yet to take.
    #[serde(skip)]
    pub list: Vec<ProblemRevision>,
    /// The last revision of each open episode.
    #[serde(with = "crate::cluster::acts::pairs")]
    latest: BTreeMap<EpisodeKey, ProblemRevision>,
    /// The episodes that were examined since the last revision.
    pub examined: BTreeSet<EpisodeKey>,
    /// The episodes in which a target other than the example has been examined since the last revision.
    #[serde(skip)]
    pub to_recount: BTreeSet<EpisodeKey>,
    /// The episodes that quote other objects which have changed since the episode's example was examined.
    pub outdated: BTreeSet<EpisodeKey>,
    /// True if the scheduler was paused at the last revision.
    is_scheduler_paused: bool,
    pub(super) advice: AdviceWatch,
    /// The open episodes that quote a comparison with the nodes.
    pub quoting_nodes: BTreeSet<EpisodeKey>,
    /// True if the current entry has placed or ended an allocation.
    #[serde(skip)]
    pub has_room_changed: bool,
    /// The allocations that have taken room or given it back in the current entry.
    #[serde(skip)]
    pub moved_allocs: Vec<Arc<Alloc>>,
    /// For each object, the episodes of other objects whose facts depend on it.
    #[serde(with = "crate::cluster::acts::pairs")]
    dependents: BTreeMap<CheckTarget, BTreeSet<EpisodeKey>>,
}

impl Revisions {
    /// Returns the episodes of other objects that depend on the `changed` ones.
    pub fn take_dependents(&mut self, changed: &[CheckTarget]) -> BTreeSet<EpisodeKey> {
        let mut dependents = BTreeSet::new();
        for target in changed {
            dependents.extend(self.dependents.remove(target).unwrap_or_default());
        }
        dependents
    }

    /// Counts all episodes as examined if the scheduler was paused or resumed, because that changes their repairs.
    pub fn review_repairs(&mut self, cluster: &ClusterView<'_>) {
        let is_paused = cluster.tracker.scheduler.paused.is_some();
        if std::mem::replace(&mut self.is_scheduler_paused, is_paused) != is_paused {
            self.examined.extend(self.latest.keys().cloned());
        }
    }

    pub fn note_dependencies(&mut self, key: &EpisodeKey, dependencies: impl IntoIterator<Item = CheckTarget>) {
        for dependency in dependencies {
            self.dependents.entry(dependency).or_default().insert(key.clone());
        }
    }

    /// Notes a revision, unless the problem has not changed.
    pub fn note(&mut self, key: &EpisodeKey, at: Index, mut problem: ProblemRecord) {
        if let Some(latest) = self.latest.get_mut(key) {
            // With the counts of the last description, the problem equals that description unless more has changed.
            let counts = RunningCounts::of(&problem);
            RunningCounts::of(&latest.description).apply_to(&mut problem);
            if *latest.description == problem {
                self.list.extend(latest.recount(at, counts));
                return;
            }
            counts.apply_to(&mut problem);
        }
        let revision = ProblemRevision::new(at, problem);
        self.list.push(revision.clone());
        self.latest.insert(key.clone(), revision);
    }

    /// Notes how many targets an episode has, without describing it. Returns false if it needs a new description.
    pub fn try_recount(&mut self, key: &EpisodeKey, at: Index, episode: &Episode) -> bool {
        if self.outdated.contains(key) {
            return false;
        }
        let Some(latest) = self.latest.get_mut(key) else { return false };
        let Some(counts) = episode.counts_for(&latest.description) else { return false };
        self.list.extend(latest.recount(at, counts));
        true
    }

    /// Returns true if any target of the episode has been examined since its last revision.
    pub fn is_pending(&self, key: &EpisodeKey) -> bool {
        self.examined.contains(key) || self.to_recount.contains(key)
    }

    /// Returns the last revision of an open episode, unless the episode has been examined since.
    pub fn current(&self, key: &EpisodeKey) -> Option<ProblemRecord> {
        if self.is_pending(key) {
            return None;
        }
        self.latest.get(key).map(ProblemRevision::problem)
    }

    /// Forgets the last revision of an episode that has turned out to be a stage of another.
    pub fn forget(&mut self, key: &EpisodeKey) {
        self.latest.remove(key);
        self.quoting_nodes.remove(key);
    }

    pub fn close(&mut self, key: &EpisodeKey, at: Index, problem: ProblemRecord) {
        self.latest.remove(key);
        self.outdated.remove(key);
        self.quoting_nodes.remove(key);
        self.dependents.retain(|_, keys| {
            keys.remove(key);
            !keys.is_empty()
        });
        self.note_ended(at, problem);
    }

    pub fn note_ended(&mut self, at: Index, problem: ProblemRecord) {
        self.list.push(ProblemRevision::new(at, problem));
    }
}
