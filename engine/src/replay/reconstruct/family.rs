//! Collects the moves of each parent's children, and has [`solve`](super::solve) turn them into counts.
//!
//! A *move* is what one entry did to one child. The *census* is the number of children that exist in each status.

use std::collections::{BTreeMap, BTreeSet};

use super::job::{OlderChild, ProvenJob};
use super::scan::ScannedEntries;
use super::solve::ParentEvidence;
use super::trail::{IndexedMove, JobClaim, JobTrail};
use super::{CountAnchor, CountedEntry, CountedRange};
use crate::fsm::state::State;
use crate::replay::clock::EntryRef;
use crate::replay::counts::{Bounds, ChildCounts};
use crate::types::{ChildId, Index, JobKey};

/// The children of one parent.
#[derive(Default)]
pub(super) struct ParentFamily {
    pub moves: BTreeMap<Index, Vec<IndexedMove>>,
    /// The bounds of the actual children from each index on. Until [`ParentFamily::add_up`], these are their changes.
    census: BTreeMap<Index, ChildCounts>,
}

impl ParentFamily {
    /// Notes that from `index` on, a child adds `after` to the census in place of `before`.
    fn recount(&mut self, index: Index, before: ChildCounts, after: ChildCounts) {
        // Subtraction would widen the bounds, but what was unknown of this child no longer matters.
        let change = after.combine(before, |new, old| Bounds { min: new.min - old.min, max: new.max - old.max });
        let sum = self.census.entry(index).or_default();
        *sum = *sum + change;
    }

    fn add_older_child(&mut self, child: &OlderChild<'_>, scanned: &ScannedEntries) {
        self.recount(scanned.span.first, ChildCounts::ZERO, child.count(scanned.span.first));
        for index in child.entries(scanned.span) {
            self.recount(index, child.count(index.prev()), child.count(index));
            if let Some(moved) = child.move_at(index, scanned.version) {
                self.moves.entry(index).or_default().push(moved);
            }
        }
    }

    fn add_up(&mut self) {
        let mut sum = ChildCounts::ZERO;
        for counts in self.census.values_mut() {
            sum = sum + *counts;
            *counts = sum;
        }
    }

    /// Counts the children that the entries or the snapshot name.
    pub fn census(&self, index: Index) -> ChildCounts {
        self.census.range(..=index).next_back().map_or(ChildCounts::ZERO, |(_, counts)| *counts)
    }
}

pub(super) fn count(
    mut scanned: ScannedEntries,
    snapshot: Option<&State>,
    anchor: Option<&CountAnchor>,
) -> CountedRange {
    let mut families: BTreeMap<JobKey, ParentFamily> = BTreeMap::new();
    let mut trails: BTreeMap<_, _> = std::mem::take(&mut scanned.trails).into_iter().collect();
    for job in snapshot.into_iter().flat_map(State::jobs) {
        if job.is_parent() || job.indexes.modify > scanned.span.first || trails.contains_key(&job.key) {
            trails.entry(job.key.clone()).or_default();
        } else if let Some(parent) = job.parent() {
            let family = families.entry(parent).or_default();
            family.recount(scanned.span.first, ChildCounts::ZERO, ChildCounts::one(&job.status));
        }
    }
    let mut jobs = BTreeMap::new();
    let mut parents = Vec::new();
    for (key, trail) in &mut trails {
        if let Some(snapshot) = snapshot {
            trail.add_snapshot(key, snapshot, &scanned);
        }
        if let Some(anchor) = anchor {
            trail.add_anchor(anchor.index, anchor.jobs.get(key));
        }
        if scanned.begins_history() {
            trail.add_anchor(scanned.span.first, None);
        }
        // A reconcile takes the counters away from a job that is not a parent, and no later entry shows that.
        if trail.is_only_parent() {
            families.entry(key.clone()).or_default();
            parents.push(key.clone());
        }
        jobs.insert(key.clone(), ProvenJob::new(trail, &scanned));
    }
    for ((key, job), trail) in jobs.iter().zip(trails.into_values()) {
        if is_replayed_exactly(job, &trail, &jobs, &scanned) {
            add_replayed_child(trail, &mut families);
        } else {
            for parent in &possible_parents(key, &trail) {
                families.entry(parent.clone()).or_default().add_older_child(&OlderChild { key, parent, job }, &scanned);
            }
        }
    }
    for family in families.values_mut() {
        family.add_up();
    }

    let mut range = empty_range(&scanned);
    for key in &parents {
        let (Some(job), Some(family)) = (jobs.get(key), families.get(key)) else { continue };
        let evidence = ParentEvidence { key, job, family, families: &families, scanned: &scanned, snapshot, anchor };
        let Some(solved) = evidence.solve() else { continue };
        range.opening.insert(key.clone(), solved.opening);
        for (index, step) in solved.steps {
            let new_entry = || CountedEntry { at: scanned.name(index), parents: BTreeMap::new() };
            range.entries.entry(index).or_insert_with(new_entry).parents.insert(key.clone(), step);
        }
    }
    range
}

/// Returns true if the state machine had every row on which the job's status depended.
fn is_replayed_exactly(
    job: &ProvenJob,
    trail: &JobTrail,
    jobs: &BTreeMap<JobKey, ProvenJob>,
    scanned: &ScannedEntries,
) -> bool {
    let mut parents = trail.presupposed_parents.iter();
    job.was_created_by_first_entry()
        && !trail.is_doubtful
        && parents.all(|(index, parent)| jobs.get(parent).is_some_and(|parent| parent.exists(*index) == Some(true)))
        && trail.agrees_with_replay(scanned.span)
}

fn add_replayed_child(trail: JobTrail, families: &mut BTreeMap<JobKey, ParentFamily>) {
    for replayed in trail.moves {
        let family = families.entry(replayed.parent.clone()).or_default();
        family.recount(replayed.index, ChildCounts::ZERO, replayed.moved.actual);
        family.moves.entry(replayed.index).or_default().push(replayed);
    }
}

fn possible_parents(key: &JobKey, trail: &JobTrail) -> BTreeSet<JobKey> {
    // A job that somebody registered with a ParentID need not have the ID of a launch.
    let before_slash = key.id.rsplit_once('/').map(|(parent, _)| parent);
    let launchers = ChildId::readings(&key.id).filter(|id| id.launch_second.is_some()).map(|id| id.parent);
    let mut parents: BTreeSet<_> =
        launchers.chain(before_slash).map(|id| JobKey::new(key.namespace.clone(), id)).collect();
    parents.extend(trail.moves.iter().map(|replayed| replayed.parent.clone()));
    for claim in &trail.claims {
        if let JobClaim::Parent(Some(parent)) = &claim.value {
            parents.insert(parent.clone());
        }
    }
    parents
}

fn empty_range(scanned: &ScannedEntries) -> CountedRange {
    let terms = scanned.names.chunk_by(|earlier, later| earlier.term == later.term);
    let elections = terms.skip(1).filter_map(|term| term.first());
    CountedRange {
        start: scanned.name(scanned.span.first),
        end: scanned.name(scanned.span.last).or_earlier(),
        opening: BTreeMap::new(),
        entries: BTreeMap::new(),
        elections: elections.map(|first| EntryRef { entry: "".into(), ..first.clone() }).collect(),
        reconciles: scanned.reconciles.iter().map(|index| scanned.name(*index)).collect(),
        token_requests: scanned.token_requests.clone(),
    }
}
