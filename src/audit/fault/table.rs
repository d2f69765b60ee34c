//! Chooses the entries that show how a parent's counts went wrong.
//!
//! The choice depends only on a fault and on its kept steps (see `steps.rs`), so a ledger gives the same table as its
//! log.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::{CountStep, FaultSteps};
use super::{Fault, FaultCause, FaultEnd, first_negatives};
use crate::audit::finding::{Counter, Finding, Rule};
use crate::audit::restore;
use crate::replay::clock::EntryRef;
use crate::types::Index;

/// A table has at most this many rows, including the one that counts the entries that it leaves out.
const MAX_ROWS: usize = 8;

pub(crate) struct FaultTable<'f> {
    /// The rows, in order of index.
    pub rows: Vec<FaultRow<'f>>,
    /// The first negative count, or else the entry with which the fault began.
    pub marked: Option<Index>,
    pub omitted: Option<OmittedEntries>,
}

pub(crate) struct FaultRow<'f> {
    /// Its counts are `None` if the evidence has only the entry.
    pub step: CountStep,
    pub role: RowRole<'f>,
}

#[derive(Clone, Copy)]
pub(crate) enum RowRole<'f> {
    /// The entry broke a count through this mechanism.
    Guilty(&'f FaultCause),
    Election,
    Other,
}

/// The guilty entries of the first cause that have no row.
#[derive(Clone, Copy)]
pub(crate) struct OmittedEntries {
    pub count: usize,
    /// The first entry of the cause.
    pub like: Index,
    /// The first of the omitted entries.
    pub first: Index,
}

impl Fault {
    /// Returns the entries that the table of this fault must have if it has room, the most important first. The list is
    /// empty if the fault is about task groups, or if none of its entries is known.
    pub(crate) fn key_entries(&self) -> Vec<&EntryRef> {
        if !self.findings.iter().any(|finding| finding.children_counter().is_some()) {
            return Vec::new();
        }
        let negatives = self.first_negatives_of_children();
        let mut causes = self.causes.iter().filter(|cause| cause.first.rule != Rule::Base).map(|cause| &cause.first.at);
        let mut entries: Vec<&EntryRef> = negatives.iter().take(1).map(|finding| &finding.at).collect();
        entries.extend(causes.next());
        entries.push(&self.since.at);
        entries.extend(causes);
        entries.extend(negatives.iter().skip(1).map(|finding| &finding.at));
        entries.retain(|at| is_entry(at) || negatives.iter().any(|finding| finding.at == **at));
        entries
    }

    /// Returns the first entry that is known to have taken each counter of children below zero.
    fn first_negatives_of_children(&self) -> Vec<&Finding> {
        let of_children = self.findings.iter().filter(|finding| finding.children_counter().is_some());
        first_negatives::among(of_children.filter(|finding| finding.has_known_entry())).collect()
    }

    /// Returns the entries that must be marked for the table of this fault.
    pub(crate) fn entries_to_mark(&self) -> BTreeSet<Index> {
        let key_entries = self.key_entries().into_iter().map(|at| at.index);
        let end = self.until.as_ref().map(FaultEnd::index);
        key_entries.chain(self.second_guilty_entry()).chain(end).collect()
    }

    /// Returns true if the table of this fault needs an entry that is not among the steps.
    pub(crate) fn lacks_steps(&self, steps: &FaultSteps) -> bool {
        let steps = steps.of(&self.key());
        self.key_entries().iter().any(|at| is_entry(at) && !steps.contains_key(&at.index))
    }

    fn second_guilty_entry(&self) -> Option<Index> {
        self.repeated_cause()?.entries.iter().nth(1).copied()
    }

    /// Returns the first cause that is an entry, if later entries did the same.
    fn repeated_cause(&self) -> Option<&FaultCause> {
        self.causes.iter().find(|cause| cause.first.rule != Rule::Base).filter(|cause| cause.times > 1)
    }

    /// Returns true if the fault shows that this counter of children was wrong after an entry.
    pub(crate) fn is_wrong_after(&self, counter: Counter, index: Index) -> bool {
        self.findings.iter().any(|finding| {
            let last = match finding.ended {
                Some(FaultEnd::Between { between: (last, _) }) => Some(last),
                _ => finding.end().map(Index::prev),
            };
            finding.at.index <= index
                && last.is_none_or(|last| index <= last)
                && finding.children_counter() == Some(counter)
        })
    }
}

impl<'f> FaultTable<'f> {
    /// Returns `None` if the fault has no table.
    pub fn of(fault: &'f Fault, steps: &BTreeMap<Index, CountStep>) -> Option<Self> {
        // A ledger can repeat the words about an entry that it has lost in a finding about a later state.
        let is_known = |at: &&EntryRef| is_entry(at) || steps.get(&at.index).is_some_and(|step| step.is_change);
        let key_entries: Vec<&EntryRef> = fault.key_entries().into_iter().filter(is_known).collect();
        let first = key_entries.iter().map(|at| at.index).min()?;
        let marked = match fault.first_negatives_of_children().into_iter().map(|finding| &finding.at).find(is_known) {
            Some(negative) => Some(negative.index),
            None => is_entry(&fault.since.at).then_some(fault.since.at.index),
        };
        let mut table = FaultTable { rows: Vec::new(), marked, omitted: None };
        let end = last_step(fault, steps, first);
        let reserved = usize::from(end.is_some());
        for at in key_entries {
            table.add(fault, step_at(at, steps), MAX_ROWS - reserved);
        }
        if let Some(end) = end {
            table.add(fault, end, MAX_ROWS);
        }
        let limit = if fault.repeated_cause().is_some() { MAX_ROWS - 1 } else { MAX_ROWS };
        let before = if is_entry(&fault.since.at) { comparable_step(fault, steps, first) } else { None };
        if let Some(before) = before {
            table.add(fault, before.clone(), limit);
        }
        if let Some(election) = explaining_election(fault, before)
            && table.has_room_for(election.index, limit)
        {
            table.rows.push(FaultRow { step: without_counts(election), role: RowRole::Election });
        }
        if let Some(second) = fault.second_guilty_entry().and_then(|index| steps.get(&index)) {
            table.add(fault, second.clone(), limit);
        }
        table.rows.sort_by_key(|row| row.step.at.index);
        if table.rows.len() < MAX_ROWS {
            table.omitted = table.omitted_entries(fault);
        }
        Some(table)
    }

    pub fn has_counts_at(&self, index: Index) -> bool {
        self.rows.iter().any(|row| row.step.at.index == index && row.step.counts.is_some())
    }

    fn has_row(&self, index: Index) -> bool {
        self.rows.iter().any(|row| row.step.at.index == index)
    }

    /// Returns true if the table shows or counts every entry of this cause.
    pub fn accounts_for(&self, cause: &FaultCause) -> bool {
        self.omitted.is_some_and(|omitted| omitted.like == cause.first.at.index)
            || self.shown_entries(cause) >= cause.times
    }

    fn has_room_for(&self, index: Index, limit: usize) -> bool {
        self.rows.len() < limit && !self.has_row(index)
    }

    fn add(&mut self, fault: &'f Fault, step: CountStep, limit: usize) {
        let index = step.at.index;
        if self.has_room_for(index, limit) {
            let is_guilty = |cause: &&FaultCause| cause.first.rule != Rule::Base && cause.entries.contains(&index);
            let role = fault.causes.iter().find(is_guilty).map_or(RowRole::Other, RowRole::Guilty);
            self.rows.push(FaultRow { step, role });
        }
    }

    fn shown_entries(&self, cause: &FaultCause) -> usize {
        self.rows.iter().filter(|row| cause.entries.contains(&row.step.at.index)).count()
    }

    fn omitted_entries(&self, fault: &Fault) -> Option<OmittedEntries> {
        let cause = fault.repeated_cause()?;
        let first = *cause.entries.iter().find(|index| !self.has_row(**index))?;
        Some(OmittedEntries {
            count: cause.times.saturating_sub(self.shown_entries(cause)),
            like: cause.first.at.index,
            first,
        })
    }
}

/// Returns false for a snapshot or a restored backup, which only shows what had happened by its index.
pub(in crate::audit) fn is_entry(at: &EntryRef) -> bool {
    !at.is_state() && !restore::is_at(at)
}

fn step_at(at: &EntryRef, steps: &BTreeMap<Index, CountStep>) -> CountStep {
    steps.get(&at.index).cloned().unwrap_or_else(|| without_counts(at))
}

fn without_counts(at: &EntryRef) -> CountStep {
    CountStep { at: at.clone(), moves: None, counts: None, is_change: false }
}

/// Returns the entry that healed the fault, or else its last change after the entry `first`.
fn last_step(fault: &Fault, steps: &BTreeMap<Index, CountStep>, first: Index) -> Option<CountStep> {
    let last = match &fault.until {
        Some(FaultEnd::Entry(end)) if is_entry(&end.at) => return Some(step_at(&end.at, steps)),
        Some(FaultEnd::Entry(end)) => end.at.index,
        Some(FaultEnd::Between { between: (last, _) }) => *last,
        None => Index(u64::MAX),
    };
    steps.range(..=last).map(|(_, step)| step).rfind(|step| step.is_change && step.at.index > first).cloned()
}

fn first_rule(fault: &Fault) -> Option<Rule> {
    Some(fault.causes.first()?.first.rule)
}

/// Returns the last change before the entry `first`. If a registration broke the count, it prefers one that did not.
fn comparable_step<'s>(fault: &Fault, steps: &'s BTreeMap<Index, CountStep>, first: Index) -> Option<&'s CountStep> {
    let mut earlier = steps.range(..first).map(|(_, step)| step).filter(|step| step.is_change);
    if matches!(first_rule(fault), Some(Rule::RegisterWithStatus | Rule::DoublePending))
        && let Some(registration) = earlier.clone().rfind(|step| step.registers_child())
    {
        return Some(registration);
    }
    earlier.next_back()
}

/// Returns the election after which registrations began to carry a status.
fn explaining_election<'f>(fault: &'f Fault, before: Option<&CountStep>) -> Option<&'f EntryRef> {
    let election = &fault.leader_change.as_ref()?.at;
    let follows_right_registration =
        before.is_none_or(|step| !step.registers_child() || step.at.index < election.index);
    (first_rule(fault).is_some_and(Rule::follows_election) && follows_right_registration).then_some(election)
}
