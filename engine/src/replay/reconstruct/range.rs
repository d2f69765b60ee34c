//! The result of a reconstruction: what each entry did to each parent, as far as that is known.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::evidence::Damage;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::replay::base::Hole;
use crate::replay::clock::EntryRef;
use crate::replay::counts::{Balance, ChildCounts, CountEvent, KnownStatus};
use crate::replay::job_view::JobView;
use crate::types::{Index, JobKey};

#[derive(Debug, Default)]
pub struct Reconstruction {
    /// The ranges are in order of index. A whole log has none.
    pub ranges: Vec<CountedRange>,
    /// The first of the entries without a state that no snapshot follows within the replay's range.
    pub(super) without_later_state: Option<Index>,
}

impl From<Vec<CountedRange>> for Reconstruction {
    fn from(ranges: Vec<CountedRange>) -> Self {
        Reconstruction { ranges, without_later_state: None }
    }
}

impl Reconstruction {
    /// Returns the ranges that end after the state at `earlier`, and no later than the state at `later`.
    pub fn between(&self, earlier: Index, later: Index) -> &[CountedRange] {
        let count_up_to = |index| self.ranges.partition_point(|range| range.end.index <= index);
        self.ranges.get(count_up_to(earlier)..count_up_to(later)).unwrap_or_default()
    }

    /// Returns the ranges that end after the state at `earlier`.
    pub fn after(&self, earlier: Index) -> &[CountedRange] {
        self.between(earlier, Index(u64::MAX))
    }

    /// Returns true if this damage ends the replay, because no snapshot follows it.
    pub fn ends_replay(&self, damage: &Damage) -> bool {
        let (Some(hole), Some(first)) = (Hole::of(damage), self.without_later_state) else { return false };
        hole.last >= first
    }

    /// Returns the range that has this entry.
    pub fn range_with(&self, index: Index) -> Option<&CountedRange> {
        self.after(index.prev()).first().filter(|range| range.start.index < index)
    }

    pub fn covers(&self, index: Index) -> bool {
        self.range_with(index).is_some()
    }

    pub fn entries(&self) -> impl Iterator<Item = &CountedEntry> {
        self.ranges.iter().flat_map(|range| range.entries.values())
    }

    pub fn entry(&self, index: Index) -> Option<&CountedEntry> {
        self.range_with(index)?.entries.get(&index)
    }
}

/// An unbroken run of entries without a state.
#[derive(Debug)]
pub struct CountedRange {
    /// The state before the first entry.
    pub start: EntryRef,
    /// The state after the last entry.
    pub end: EntryRef,
    /// The balance of each parent at the start. A parent whose moves contradict the evidence is left out.
    pub opening: BTreeMap<JobKey, Balance>,
    /// The entries that may have changed a parent or its children.
    pub entries: BTreeMap<Index, CountedEntry>,
    /// The first entry of each new leader.
    pub elections: Vec<EntryRef>,
    /// The entries that reconciled the summaries of all jobs, including those that no entry of the range names.
    pub reconciles: Vec<EntryRef>,
    /// The entries that wrote ACL tokens. They identify the senders that the snapshot no longer has.
    pub token_requests: Vec<Index>,
}

impl CountedRange {
    pub fn range(&self) -> RangeInclusive<Index> {
        self.start.index.next()..=self.end.index
    }

    /// Returns the balance of each parent after an entry. None is known before the start.
    pub fn balances_after(&self, index: Index) -> BTreeMap<&JobKey, Balance> {
        let mut balances = BTreeMap::new();
        if index >= self.start.index {
            balances.extend(self.opening.iter().map(|(parent, balance)| (parent, *balance)));
        }
        for (_, entry) in self.entries.range(..=index) {
            balances.extend(entry.parents.iter().map(|(parent, step)| (parent, step.after)));
        }
        balances
    }

    /// Drops the entries after `last`. Returns false if none is left.
    pub(super) fn keep_up_to(&mut self, last: Index) -> bool {
        if last < self.end.index {
            self.entries.retain(|index, _| *index <= last);
            self.elections.retain(|election| election.index <= last);
            self.reconciles.retain(|reconcile| reconcile.index <= last);
            self.end = EntryRef::snapshot(last, self.elections.last().unwrap_or(&self.start).term);
        }
        self.start.index < last
    }

    pub(super) fn forget_counts(&mut self) {
        self.opening.clear();
        self.entries.clear();
    }

    /// Adds up by how much Pending and Running are known to be wrong before the first entry.
    pub(super) fn opening_error(&self) -> u64 {
        let errors = self.opening.values().flat_map(|balance| [balance.error.pending, balance.error.running]);
        errors.filter_map(|error| error.exact()).map(i64::unsigned_abs).fold(0, u64::saturating_add)
    }
}

#[derive(Debug)]
pub struct CountedEntry {
    pub at: EntryRef,
    pub parents: BTreeMap<JobKey, ParentStep>,
}

/// What one entry did to one parent.
#[derive(Debug)]
pub struct ParentStep {
    /// The last event observes the balance `after`.
    pub events: Vec<CountEvent>,
    pub before: Balance,
    pub after: Balance,
    pub status_before: KnownStatus,
    pub status_after: KnownStatus,
    /// The changes of the stored counts. The list is empty unless all of them are known, and so are the counts.
    pub moves: Vec<CountMove>,
}

impl ParentStep {
    /// Returns true if the entry is known to have changed the stored counts, or to have created or removed them.
    pub fn changes_counts(&self) -> bool {
        match (self.before.has_counters, self.after.has_counters) {
            (Some(true), Some(true)) => !(self.after.stored - self.before.stored).can_be_zero(),
            (Some(before), Some(after)) => before != after,
            _ => false,
        }
    }

    /// Returns the change of the error that the entry's known moves account for.
    pub fn explained_error(&self) -> ChildCounts {
        let errors = self.events.iter().filter_map(CountEvent::child_move).map(|moved| moved.error);
        errors.filter(|error| error.live().exact().is_some()).sum()
    }
}

/// A job after an entry that is known to have changed it.
#[derive(Debug)]
pub struct CountedJob<'e> {
    pub parent: Option<&'e JobKey>,
    pub status_before: &'e KnownStatus,
    /// This is `None` if the entry removed the job. It has no groups, and has counts only if they are known.
    pub view: Option<JobView>,
}

impl CountedEntry {
    /// Returns the parents and children whose status or counts the entry changed, if their status is known.
    pub fn changed_jobs(&self) -> BTreeMap<&JobKey, CountedJob<'_>> {
        let view = |status: &Word, children| JobView { status: status.clone(), children, groups: Some(Vec::new()) };
        let mut jobs = BTreeMap::new();
        for (parent, step) in &self.parents {
            for moved in step.events.iter().filter_map(CountEvent::child_move) {
                if is_known_change(&moved.before, &moved.after) {
                    let view = moved.after.word().map(|status| view(status, None));
                    jobs.insert(&moved.child, CountedJob { parent: Some(parent), status_before: &moved.before, view });
                }
            }
        }
        for (key, step) in &self.parents {
            let view = match (&step.status_after, step.after.known_counts()) {
                (KnownStatus::Is(status), Some(counts)) => Some(view(status, Some(counts))),
                (KnownStatus::Absent, _) => None,
                _ => continue,
            };
            if step.changes_counts() || is_known_change(&step.status_before, &step.status_after) {
                let parent = jobs.get(key).and_then(|job| job.parent);
                jobs.insert(key, CountedJob { parent, status_before: &step.status_before, view });
            }
        }
        jobs
    }
}

fn is_known_change(before: &KnownStatus, after: &KnownStatus) -> bool {
    before != after && *before != KnownStatus::Unknown && *after != KnownStatus::Unknown
}
