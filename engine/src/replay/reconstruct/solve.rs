//! Finds the balance of one parent after each entry.
//!
//! A part of the balance is known at some indexes: in a snapshot, in a ledger, after the creation of the parent, after a
//! reconcile, and wherever the status of every child is known. Each event says how far it can change the balance. A pass
//! forwards and a pass backwards therefore narrow the bounds at all other indexes. If bounds contradict each other, the
//! moves do not add up, and nothing is known of the parent.

use std::collections::{BTreeMap, BTreeSet};

use super::family::ParentFamily;
use super::job::ProvenJob;
use super::scan::ScannedEntries;
use super::trail::{IndexedMove, JobTouch};
use super::{CountAnchor, ParentStep};
use crate::fsm::outcome::CountMove;
use crate::fsm::state::State;
use crate::replay::counts::{Balance, ChildCounts, CountEvent};
use crate::types::{Index, JobKey};

/// What one pass learns of the error can decide the counts in the next. Stopping early only leaves wider bounds.
const ROUNDS: usize = 3;

pub(super) struct ParentEvidence<'e> {
    pub key: &'e JobKey,
    pub job: &'e ProvenJob,
    pub family: &'e ParentFamily,
    pub families: &'e BTreeMap<JobKey, ParentFamily>,
    pub scanned: &'e ScannedEntries,
    pub snapshot: Option<&'e State>,
    pub anchor: Option<&'e CountAnchor>,
}

pub(super) struct SolvedParent {
    pub opening: Balance,
    pub steps: BTreeMap<Index, ParentStep>,
}

/// The events of one entry, and the balance after them.
struct Link {
    index: Index,
    events: Vec<CountEvent>,
    balance: Balance,
}

impl ParentEvidence<'_> {
    pub fn solve(&self) -> Option<SolvedParent> {
        let mut chain = Vec::new();
        for index in self.indexes() {
            chain.push(Link { index, events: self.events(index), balance: self.observed(index)? });
        }
        for _ in 0..ROUNDS {
            narrow(&mut chain)?;
        }
        let opening = chain.first()?.balance;
        let mut before = opening;
        let mut steps = BTreeMap::new();
        for Link { index, mut events, balance: after } in chain.into_iter().skip(1) {
            let status_before = self.job.status(index.prev());
            let status_after = self.job.status(index);
            if after.known_counts().is_some() && after.stored == before.stored {
                events.retain(|event| *event != CountEvent::UnknownMoves);
            }
            if !events.is_empty() || after != before || status_after != status_before {
                let moves = self.stored_moves(index, before, after).unwrap_or_default();
                events.push(CountEvent::Observed(after));
                steps.insert(index, ParentStep { events, before, after, status_before, status_after, moves });
            }
            before = after;
        }
        Some(SolvedParent { opening, steps })
    }

    /// Returns the indexes at which the balance is observed or can change.
    fn indexes(&self) -> BTreeSet<Index> {
        let span = self.scanned.span;
        let mut relevant = BTreeSet::from([span.first, span.last]);
        relevant.extend(self.family.moves.keys().chain(self.job.touches.keys()).chain(&self.scanned.reconciles));
        if let Some(anchor) = self.anchor {
            relevant.insert(anchor.index);
        }
        if let Some(summary) = self.snapshot.and_then(|snapshot| snapshot.summary(self.key)) {
            relevant.insert(summary.indexes.modify);
        }
        relevant.retain(|index| span.contains(*index));

        // The first and the last of a run of unattributed entries stand for all of them, which keeps the work linear.
        let unattributed = &self.scanned.unattributed;
        let mut indexes = relevant.clone();
        for (earlier, later) in relevant.iter().zip(relevant.iter().skip(1)) {
            let (_, after) = unattributed.split_at(unattributed.partition_point(|index| index <= earlier));
            let (between, _) = after.split_at(after.partition_point(|index| index < later));
            if self.unsettled_children(*earlier) > 0 {
                indexes.extend(between.first().into_iter().chain(between.last()));
            }
        }
        indexes
    }

    /// Without a snapshot, a job can have any number of older children that no entry names.
    fn unnamed_children(&self) -> ChildCounts {
        if self.snapshot.is_some() || self.scanned.begins_history() {
            ChildCounts::ZERO
        } else {
            ChildCounts::NOT_NEGATIVE
        }
    }

    fn census(&self, index: Index) -> ChildCounts {
        self.family.census(index) + self.unnamed_children()
    }

    /// Counts the children that may be running or not.
    fn unsettled_children(&self, index: Index) -> i64 {
        let running = self.census(index).running;
        running.max - running.min
    }

    fn moves(&self, index: Index) -> &[IndexedMove] {
        self.family.moves.get(&index).map_or(&[], Vec::as_slice)
    }

    fn events(&self, index: Index) -> Vec<CountEvent> {
        let mut events: Vec<_> =
            self.moves(index).iter().map(|indexed| CountEvent::ChildMoved(indexed.moved.clone())).collect();
        if self.scanned.may_touch_any_job(index) && self.unsettled_children(index.prev()) > 0 {
            events.push(CountEvent::UnknownMoves);
        }
        if self.scanned.reconciles.binary_search(&index).is_ok() && self.job.exists(index) != Some(false) {
            events.push(if self.job.is_parent(index) { self.reconcile(index) } else { CountEvent::Unknown });
        }
        if let Some(JobTouch::Write | JobTouch::Purge) = self.job.touches.get(&index) {
            match (self.job.exists(index.prev()), self.job.exists(index)) {
                (Some(false), Some(true)) => events.push(CountEvent::ParentCreated),
                (Some(true), Some(false)) => events.push(self.removal(index)),
                (Some(_), Some(_)) => {}
                (None, _) | (_, None) => events.push(CountEvent::Unknown),
            }
        }
        events
    }

    fn removal(&self, index: Index) -> CountEvent {
        let last_change = self.job.touches.range(..index).rfind(|(_, touch)| **touch != JobTouch::Schedule);
        let stop = last_change.filter(|(_, touch)| **touch == JobTouch::Stop);
        CountEvent::ParentRemoved { stopped_at: stop.map(|(index, _)| *index) }
    }

    fn reconcile(&self, index: Index) -> CountEvent {
        let mut foreign_children = self.unnamed_children();
        let mut foreign_namespace = None;
        for (parent, family) in
            self.families.iter().filter(|(parent, _)| parent.id == self.key.id && *parent != self.key)
        {
            foreign_children = foreign_children + family.census(index);
            if !family.census(index).can_be_zero() {
                foreign_namespace.get_or_insert(parent.namespace.clone());
            }
        }
        CountEvent::Reconciled { foreign_children, foreign_namespace }
    }

    /// Returns what is known of the balance at one index, without regard to any other.
    fn observed(&self, index: Index) -> Option<Balance> {
        let actual = self.census(index);
        let mut balance = Balance { actual, ..Balance::UNKNOWN };
        if self.job.is_parent(index) {
            balance.has_counters = Some(true);
        } else if self.job.exists(index) == Some(false) {
            balance = Balance::new(None, actual);
        }
        if let Some(anchor) = self.anchor.filter(|anchor| anchor.index == index) {
            balance =
                balance.intersect(Balance::new(anchor.jobs.get(self.key).and_then(|job| job.children), actual))?;
        }
        let Some(snapshot) = self.snapshot else { return Some(balance) };
        if index == self.scanned.span.last {
            return balance.intersect(Balance::in_state(self.key, snapshot));
        }
        match snapshot.summary(self.key) {
            Some(row) if row.indexes.modify <= index => balance.intersect(Balance::new(row.children, actual)),
            _ => Some(balance),
        }
    }

    /// Gives each step of an entry's moves the counts after it.
    fn stored_moves(&self, index: Index, before: Balance, after: Balance) -> Option<Vec<CountMove>> {
        let mut counts = ChildCounts::from(before.known_counts()?);
        let mut moves = Vec::new();
        for indexed in self.moves(index) {
            for step in indexed.steps.as_ref()? {
                counts = counts - ChildCounts::one(&step.old) + ChildCounts::one(&step.new);
                moves.push(CountMove { after: counts.exact()?, ..step.clone() });
            }
        }
        (counts == after.stored).then_some(moves)
    }
}

/// Narrows each balance by the one before it, and then by the one after it. Returns `None` at a contradiction.
fn narrow(chain: &mut [Link]) -> Option<()> {
    let mut earlier = Balance::UNKNOWN;
    for link in chain.iter_mut() {
        link.balance = link.balance.intersect(link.events.iter().fold(earlier, Balance::after))?;
        earlier = link.balance;
    }
    let mut from_later = Balance::UNKNOWN;
    for link in chain.iter_mut().rev() {
        link.balance = link.balance.intersect(from_later)?;
        from_later = link.events.iter().rev().fold(link.balance, Balance::before);
    }
    Some(())
}
