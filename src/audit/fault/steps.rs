//! Keeps the few entries of each parent that the table of a fault can show, with the counts after them.
//!
//! A *step* is an entry together with a parent's counts after it. An audit passes in every step of a log, and the reader
//! of a ledger every step that it has stored. Each *marks* the entries that matter to a fault, such as its cause. Only
//! the marked steps and the changes just before them are kept, so the memory does not grow with the age of a fault.
//! `table.rs` then chooses the rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;

use super::Fault;
use crate::entry::message_type::{number_of, numbers};
use crate::fsm::id::Word;
use crate::fsm::row::Children;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CountStep {
    pub at: EntryRef,
    /// This is `None` if the entry moved no child between the counters, or if its moves are unknown.
    pub moves: Option<ChildMoves>,
    /// This is `None` if the counts are unknown, or if the parent has none.
    pub counts: Option<Children>,
    /// True if the entry is known to have moved a child or changed a count.
    pub is_change: bool,
}

impl CountStep {
    pub fn registers_child(&self) -> bool {
        self.moves.as_ref().and_then(|moves| moves.change.as_ref()).is_some_and(StatusChange::is_registration)
    }
}

/// The children that one entry moved between the counters of their parent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ChildMoves {
    pub children: usize,
    /// This is `None` unless all the children moved in the same way.
    pub change: Option<StatusChange>,
}

/// The counter that lost a child, and the counter that gained it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StatusChange {
    /// This is empty if no counter lost the child.
    pub from: Word,
    pub to: Word,
}

impl StatusChange {
    pub fn is_registration(&self) -> bool {
        self.from.as_str().is_empty()
    }
}

impl ChildMoves {
    /// Sums up the moves of one entry, which come in order with their children's IDs. One child can move twice.
    pub fn of(moves: impl IntoIterator<Item = (Arc<str>, StatusChange)>) -> Option<Self> {
        let mut by_child: BTreeMap<Arc<str>, StatusChange> = BTreeMap::new();
        for (child, change) in moves {
            by_child.entry(child).and_modify(|earlier| earlier.to = change.to.clone()).or_insert(change);
        }
        let first = by_child.values().next()?;
        let are_alike = by_child.values().all(|change| change == first);
        Some(ChildMoves { children: by_child.len(), change: are_alike.then(|| first.clone()) })
    }
}

/// The steps of one parent, while its entries are read in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct ParentSteps {
    counts: Option<Children>,
    last_change: Option<CountStep>,
    previous_change: Option<CountStep>,
    /// The last registration of a child before `last_change`.
    last_registration: Option<CountStep>,
    /// True if the last entry gave the parent new counters, or if its counts have just become known.
    has_restarted: bool,
    kept: BTreeMap<Index, CountStep>,
}

impl ParentSteps {
    /// Notes an entry, which need not have changed anything.
    pub fn record(&mut self, at: &EntryRef, moves: Option<ChildMoves>, counts: Option<Children>) {
        // The changes from before a purge explain a fault that the new counters begin with, but no later fault.
        if self.has_restarted {
            self.forget_changes();
        }
        let before = std::mem::replace(&mut self.counts, counts);
        if counts.is_none() || (moves.is_none() && before == counts) {
            return;
        }
        // Only a reconcile is known to be a change if the earlier counts are not.
        if moves.is_none() && before.is_none() && number_of(&at.entry) != Some(numbers::RECONCILE) {
            self.has_restarted = true;
            return;
        }
        let step = CountStep { at: at.clone(), moves, counts, is_change: true };
        self.previous_change = self.last_change.replace(step);
        if self.previous_change.as_ref().is_some_and(CountStep::registers_child) {
            self.last_registration.clone_from(&self.previous_change);
        }
    }

    /// Notes the counts in a state, such as a snapshot. Entries before it can be missing.
    pub fn observe(&mut self, counts: Option<Children>) {
        self.forget_changes();
        self.counts = counts;
    }

    /// Keeps the entry that was recorded last, and the changes that a table can show before it.
    pub fn mark(&mut self, at: &EntryRef) {
        for step in [&self.last_registration, &self.previous_change, &self.last_change].into_iter().flatten() {
            self.kept.insert(step.at.index, step.clone());
        }
        let unchanged = || CountStep { at: at.clone(), moves: None, counts: self.counts, is_change: false };
        self.kept.entry(at.index).or_insert_with(unchanged);
    }

    /// Starts the history of changes anew. The last one is kept if it can be the last of a fault.
    pub fn forget_changes(&mut self) {
        if let Some(last) = self.last_change.take()
            && !self.kept.is_empty()
        {
            self.kept.insert(last.at.index, last);
        }
        self.previous_change = None;
        self.last_registration = None;
        self.has_restarted = false;
    }

    /// Drops the steps of the faults that ended before `first`.
    pub fn forget_kept_before(&mut self, first: Index) {
        self.kept = self.kept.split_off(&first);
    }

    pub fn counts(&self) -> Option<Children> {
        self.counts
    }

    /// Returns true if the parent has no counts, and no fault needs any of its steps.
    pub fn is_empty(&self) -> bool {
        self.counts.is_none() && self.kept.is_empty() && self.last_change.is_none()
    }

    /// Returns the kept steps and the last change.
    pub fn to_kept(&self) -> BTreeMap<Index, CountStep> {
        let mut steps = self.kept.clone();
        if let Some(last) = &self.last_change {
            steps.insert(last.at.index, last.clone());
        }
        steps
    }
}

/// The steps that were kept for the faults of an answer.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultSteps {
    steps: HashMap<JobKey, BTreeMap<Index, CountStep>>,
    /// The faults that are older than the audited log, with all the findings that a ledger has of them.
    completed: Vec<Fault>,
}

impl FaultSteps {
    /// Adds the steps of a parent, but replaces none whose counts are known.
    pub fn add(&mut self, parent: JobKey, steps: BTreeMap<Index, CountStep>) {
        let known = self.steps.entry(parent).or_default();
        for (index, step) in steps {
            if known.get(&index).is_none_or(|known| known.counts.is_none() && step.counts.is_some()) {
                known.insert(index, step);
            }
        }
    }

    /// Adds the steps that other evidence has.
    pub fn extend(&mut self, others: FaultSteps) {
        for (parent, steps) in others.steps {
            self.add(parent, steps);
        }
        self.completed.extend(others.completed);
    }

    pub fn add_completed(&mut self, faults: Vec<Fault>) {
        self.completed.extend(faults);
    }

    /// Returns the fault with the findings from before its log, if a ledger has supplied any.
    pub fn completed<'f>(&'f self, fault: &'f Fault) -> &'f Fault {
        let is_same = |other: &&Fault| other.since.at.index == fault.since.at.index && other.key() == fault.key();
        self.completed.iter().find(is_same).unwrap_or(fault)
    }

    pub fn of(&self, parent: &JobKey) -> &BTreeMap<Index, CountStep> {
        static NONE: BTreeMap<Index, CountStep> = BTreeMap::new();
        self.steps.get(parent).unwrap_or(&NONE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_fault_keeps_no_more_steps_as_it_ages() {
        let mut steps = ParentSteps::default();
        for index in 1..=1000 {
            let at = EntryRef { index: Index(index), ..EntryRef::default() };
            let from = Word::new(if index % 10 == 1 { "" } else { "running" });
            let moves = ChildMoves::of([("child".into(), StatusChange { from, to: Word::DEAD })]);
            steps.record(&at, moves, Some(Children::default()));
            if index == 25 {
                steps.mark(&at);
            }
        }
        assert_eq!(steps.to_kept().into_keys().collect::<Vec<_>>(), [21, 24, 25, 1000].map(Index));
    }
}
