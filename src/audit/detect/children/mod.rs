//! Finds the counters of parents that are below zero, or that differ from the children that exist.
//!
//! A snapshot, a replayed entry and a reconstructed entry all become the same [`CountEvent`]s. This file passes them to
//! the [`account`] of each parent, which decides what is wrong. [`findings`] records its changes, and [`explanation`]
//! puts their causes into words, with the [`clues`] of a snapshot where no event shows a cause.

pub(crate) mod account;
mod clues;
mod explanation;
mod findings;
mod marks;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use foldhash::HashMap;

use self::account::{ParentRemoval, SentEntry};
use self::explanation::CountSource;
use self::findings::{AuditedParent, ParentEvents};
use crate::audit::fault::steps::{ChildMoves, StatusChange};
use crate::audit::list::FindingList;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::replay::counts::{Balance, CountEvent, count_events};
use crate::replay::reconstruct::{CountedRange, ParentStep};
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(crate) struct ChildrenDetector {
    parents: HashMap<JobKey, AuditedParent>,
    /// The parents that were counted wrong before a gap, and that nothing has shown since. Their accounts are already
    /// unknown, so a further gap need not change them.
    unseen: HashMap<JobKey, AuditedParent>,
}

impl ChildrenDetector {
    /// Compares the counters in a state with its children, for each job that has children, counts any, or is followed.
    pub fn snapshot(&mut self, state: &State, at: &EntryRef, findings: &mut FindingList<'_>) {
        self.parents.extend(self.unseen.drain());
        let mut parents: BTreeSet<JobKey> = self.parents.keys().cloned().collect();
        parents.extend(state.jobs().filter_map(|job| job.parent()));
        let counting = state.summaries().filter(|(_, row)| row.children.unwrap_or_default() != Children::default());
        parents.extend(counting.map(|(key, _)| key.clone()));

        let entry = &SentEntry { at: at.clone(), sender: None };
        let source = CountSource::Snapshot { state, reason: findings.base_reason(at, state) };
        for parent in &parents {
            let account = &mut self.parents.entry(parent.clone()).or_default().account;
            match state.job(parent) {
                Some(job) => {
                    let older = state.children(parent).filter(|child| child.indexes.create < job.indexes.create);
                    account.excuse_dead_children(older.filter(|child| child.status == Word::DEAD).count() as i64);
                }
                None => account.note_removal(ParentRemoval::BeforeSnapshot(at.clone())),
            }
            let events = &[CountEvent::Observed(Balance::in_state(parent, state))];
            self.record(&ParentEvents { parent, entry, events, moves: None, source }, findings);
        }
    }

    pub fn replayed(&mut self, replayed: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList<'_>) {
        let mut moves_by_parent: HashMap<&JobKey, Vec<&CountMove>> = HashMap::default();
        for moved in &replayed.step.moves {
            moves_by_parent.entry(&moved.parent).or_default().push(moved);
        }
        for (parent, events) in &count_events(replayed) {
            let sender = if can_be_cause(events) { findings.senders.of(replayed).flatten().cloned() } else { None };
            let entry = &SentEntry { at: at.clone(), sender };
            let moves = moves_by_parent.get(parent).and_then(|moves| child_moves(moves.iter().copied()));
            self.record(&ParentEvents { parent, entry, events, moves, source: CountSource::Replay }, findings);
        }
    }

    /// Audits a range of entries whose counts were reconstructed. `next_state` is the next snapshot's, if there is one.
    pub fn reconstructed(&mut self, range: &CountedRange, next_state: Option<&State>, findings: &mut FindingList<'_>) {
        self.start_range(range, next_state, findings);
        let source = CountSource::ReconstructedEntry { next_state, end: &range.end };
        let mut elections = range.elections.iter().peekable();
        let mut token_requests = range.token_requests.iter().peekable();
        // If a later state follows, it shows whether the counts are right after a reconcile, so reconciles are skipped.
        let reconciles = if next_state.is_some() { &[] } else { range.reconciles.as_slice() };
        let mut reconciles = reconciles.iter().peekable();
        for (&index, counted) in &range.entries {
            // The other lists are in order of index too. Apply their items up to this entry first.
            while let Some(election) = elections.next_if(|election| election.index <= index) {
                findings.leader_change = Some(election.clone());
            }
            while let Some(request) = token_requests.next_if(|request| **request <= index) {
                findings.senders.of_unreplayed(*request);
            }
            while let Some(reconcile) = reconciles.next_if(|reconcile| reconcile.index <= index) {
                self.replace_counts(reconcile, findings);
            }
            for (parent, ParentStep { events, moves, .. }) in &counted.parents {
                let sender = if can_be_cause(events) { findings.senders.of_unreplayed(index).cloned() } else { None };
                let entry = &SentEntry { at: counted.at.clone(), sender };
                self.record(
                    &ParentEvents { parent, entry, events, moves: child_moves(moves.iter()), source },
                    findings,
                );
            }
        }
        // These items come after the last entry with counts.
        for reconcile in reconciles {
            self.replace_counts(reconcile, findings);
        }
        for request in token_requests {
            findings.senders.of_unreplayed(*request);
        }
        if let Some(election) = elections.next_back() {
            findings.leader_change = Some(election.clone());
        }
    }

    /// Starts each parent's account from its balance before the first entry of the range.
    fn start_range(&mut self, range: &CountedRange, next_state: Option<&State>, findings: &mut FindingList<'_>) {
        let entry = &SentEntry { at: range.start.clone(), sender: None };
        let has_earlier_entries = findings.has_unreplayed_entry_up_to(range.start.index);
        let source = CountSource::ReconstructedStart { next_state, has_earlier_entries };
        for (parent, balance) in &range.opening {
            let audited = self.parents.remove(parent).or_else(|| self.unseen.remove(parent)).unwrap_or_default();
            let account = &mut self.parents.entry(parent.clone()).or_insert(audited).account;
            account.lose_track(range.start.index.prev());
            account.excuse_dead_children(balance.actual.dead.max);
            if balance.has_counters == Some(false) {
                account.note_removal(ParentRemoval::BeforeEntries(range.start.clone()));
            }
            let events = &[CountEvent::Observed(*balance)];
            self.record(&ParentEvents { parent, entry, events, moves: None, source }, findings);
        }
    }

    /// Notes that the entries of `gap` are missing. A later state can still show that they removed a parent.
    pub fn cross_gap(
        &mut self,
        gap: RangeInclusive<Index>,
        next_state: Option<&State>,
        findings: &mut FindingList<'_>,
    ) {
        for (parent, mut audited) in std::mem::take(&mut self.parents) {
            audited.account.lose_track(gap.start().prev());
            if next_state.is_none() {
                audited.forget_numbers(findings);
            }
            if audited.has_open_finding() {
                self.unseen.insert(parent, audited);
            }
        }
        let Some(state) = next_state else { return };
        for (parent, audited) in &mut self.unseen {
            if let Some(job) = state.job(parent).filter(|job| gap.contains(&job.indexes.create)) {
                audited.end_unseen(parent, job.indexes.create.prev(), findings);
            }
        }
    }

    /// Ends the faults whose errors have another sign in the snapshot at `index` than before the last gap.
    pub fn end_faults_with_changed_sign(&mut self, index: Index, state: &State, findings: &mut FindingList<'_>) {
        for (parent, audited) in &mut self.unseen {
            audited.end_if_sign_changed(parent, index, &Balance::in_state(parent, state), findings);
        }
    }

    /// Notes that a reconcile or a restore replaces the counts of every parent, and that no later state shows the
    /// result.
    pub fn replace_counts(&mut self, at: &EntryRef, findings: &mut FindingList<'_>) {
        for audited in self.parents.values_mut().chain(self.unseen.values_mut()) {
            audited.replace_counts(at, findings);
        }
        self.unseen.retain(|_, audited| audited.has_open_finding());
    }

    fn record(&mut self, input: &ParentEvents<'_>, findings: &mut FindingList<'_>) {
        let parent = self.parents.entry(input.parent.clone()).or_default();
        parent.record(input, findings);
        if parent.account.is_empty() {
            self.parents.remove(input.parent);
        }
    }
}

fn child_moves<'m>(moves: impl Iterator<Item = &'m CountMove>) -> Option<ChildMoves> {
    let change = |moved: &CountMove| StatusChange { from: moved.old.clone(), to: moved.new.clone() };
    ChildMoves::of(moves.map(|moved| (moved.child.id.clone(), change(moved))))
}

/// Returns true if one of the events could be the cause of a wrong count. Only then is the sender looked up, because
/// that takes time, and nearly all entries only move children that Nomad counts correctly.
fn can_be_cause(events: &[CountEvent]) -> bool {
    events.iter().any(|event| match event {
        CountEvent::ChildMoved(moved) => !moved.error.can_be_zero(),
        CountEvent::ParentCreated | CountEvent::ParentRemoved { .. } | CountEvent::Reconciled { .. } => true,
        CountEvent::Stored(_) | CountEvent::Observed(_) | CountEvent::UnknownMoves | CountEvent::Unknown => false,
    })
}
