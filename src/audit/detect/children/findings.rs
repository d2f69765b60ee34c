//! Opens, updates and closes the findings about one parent job, as its account reports changes (see `account.rs`).

use std::collections::BTreeMap;

use super::account::{CounterChange, ParentAccount, SentEntry, SymptomChange};
use super::can_be_cause;
use super::explanation::{CauseContext, CountSource, registration_clause};
use super::marks::EntryMarks;
use crate::audit::fault::negative;
use crate::audit::fault::steps::ChildMoves;
use crate::audit::fault::{FaultEnd, WrongCount};
use crate::audit::finding::{Cause, Counter, Finding, FindingKind};
use crate::audit::list::{FindingId, FindingList};
use crate::replay::clock::EntryRef;
use crate::replay::counts::{Balance, CountEvent};
use crate::types::{Index, JobKey};

/// What one entry or snapshot did to one parent.
pub(super) struct ParentEvents<'e> {
    pub parent: &'e JobKey,
    pub entry: &'e SentEntry,
    pub events: &'e [CountEvent],
    /// The children that the entry moved between this parent's counters, if they are known.
    pub moves: Option<ChildMoves>,
    pub source: CountSource<'e>,
}

#[derive(Default)]
pub(super) struct AuditedParent {
    pub account: ParentAccount,
    /// The open finding for each symptom of each counter.
    open: BTreeMap<(Counter, FindingKind), FindingId>,
    /// The cause that made each counter too low. It is also the cause if that counter goes below zero later.
    too_low_by: BTreeMap<Counter, Cause>,
    marks: EntryMarks,
}

impl AuditedParent {
    /// Applies the events to the account, and changes the findings accordingly.
    pub fn record(&mut self, input: &ParentEvents<'_>, findings: &mut FindingList<'_>) {
        if let [.., CountEvent::Observed(balance)] = input.events
            && !can_be_cause(input.events)
        {
            self.end_if_sign_changed(input.parent, input.entry.at.index, balance, findings);
        }
        let is_recreated = self.account.is_parent_removed() && input.events.contains(&CountEvent::ParentCreated);
        let before = self.account.balance();
        let had_fault = self.has_open_finding();
        for change in self.account.record(input.entry, input.events) {
            let counter = change.counter;
            if change.became_too_low {
                self.too_low_by.insert(counter, self.explain(&change, input, findings));
            }
            if let Some(mut drift) = self.begin(FindingKind::Drift, counter, change.drift, input) {
                let cause = self.explain(&change, input, findings);
                self.marks.note_cause(&cause, input.entry.at.index);
                drift.cause = Some(cause);
                drift.detail = is_recreated.then(|| registration_clause(input.entry));
                self.open.insert((counter, FindingKind::Drift), findings.open(drift));
            }
            if let Some(negative) = self.begin(FindingKind::Negative, counter, change.negative, input) {
                self.open_negative(negative, counter, before, input.events, findings);
            }
            if change.drift == SymptomChange::Continues && change.is_worse {
                let cause = self.explain(&change, input, findings);
                self.marks.note_cause(&cause, input.entry.at.index);
                if let Some(drift) = self.open.get(&(counter, FindingKind::Drift)).and_then(|id| findings.change(id)) {
                    drift.worsen(&cause, input.entry.at.index);
                }
            }
            self.update(FindingKind::Drift, counter, change.drift, input.entry, findings);
            self.update(FindingKind::Negative, counter, change.negative, input.entry, findings);
        }
        let is_marked = self.marks.finish_entry(had_fault, self.has_open_finding());
        self.keep_step(input, is_marked, findings);
    }

    /// Passes the counts after an entry or in a state to the steps from which the table of a fault is made.
    fn keep_step(&self, input: &ParentEvents<'_>, is_marked: bool, findings: &mut FindingList<'_>) {
        let at = &input.entry.at;
        let counts = self.account.balance().known_counts();
        let steps = findings.steps.entry(input.parent.clone()).or_default();
        if matches!(input.source, CountSource::Snapshot { .. } | CountSource::ReconstructedStart { .. }) {
            steps.observe(counts);
        } else {
            steps.record(at, input.moves.clone(), counts);
            if is_marked {
                steps.mark(at);
            }
        }
        // A parent that is gone with all its children must not take memory for ever.
        if counts.is_none() && self.account.is_empty() {
            steps.forget_changes();
            if steps.is_empty() {
                findings.steps.remove(input.parent);
            }
        }
    }

    /// Opens the finding of a negative count, with its cause and the children that the entry subtracted. `before` is
    /// the balance before the entry.
    fn open_negative(
        &mut self,
        mut finding: Finding,
        counter: Counter,
        before: Balance,
        events: &[CountEvent],
        findings: &mut FindingList<'_>,
    ) {
        finding.cause = self.too_low_by.get(&counter).cloned();
        // Children are named only if this entry took the counter below zero. `None` means that they are unknown.
        let went_below_zero = before.stored[counter].min >= 0 && finding.value.is_some();
        let children = if went_below_zero { negative::subtracted_children(counter, events) } else { Some(Vec::new()) };
        finding.detail = match &children {
            Some(children) => negative::clause(&finding, children),
            None => negative::clause_without_child(&finding),
        };
        self.marks.note_negative(counter, &finding);
        let id = findings.open_with_children(finding, children.unwrap_or_default());
        self.open.insert((counter, FindingKind::Negative), id);
    }

    /// Ends the fault before the entry `index` if the error in `balance` has the other sign, and so belongs to a new
    /// fault.
    pub fn end_if_sign_changed(
        &mut self,
        parent: &JobKey,
        index: Index,
        balance: &Balance,
        findings: &mut FindingList<'_>,
    ) {
        if self.account.has_changed_sign_unseen(index, balance) {
            self.end_unseen(parent, index.prev(), findings);
        }
    }

    /// Ends the open findings at an index by which the parent's earlier counts are known to have been gone.
    pub fn end_unseen(&mut self, parent: &JobKey, index: Index, findings: &mut FindingList<'_>) {
        let entry = &SentEntry { at: EntryRef { index, ..EntryRef::default() }, sender: None };
        let events = &[CountEvent::Stored(None)];
        self.record(&ParentEvents { parent, entry, events, moves: None, source: CountSource::Replay }, findings);
        self.account.lose_track(index);
    }

    pub fn has_open_finding(&self) -> bool {
        !self.open.is_empty()
    }

    /// Removes the latest numbers from the open findings, after the account has lost track of the counts.
    pub fn forget_numbers(&self, findings: &mut FindingList<'_>) {
        for ((counter, _), id) in &self.open {
            if let Some(finding) = findings.change(id) {
                update_numbers(finding, *counter, self.account.balance());
            }
        }
    }

    /// Ends the findings whose counts an entry has replaced with numbers that no evidence shows.
    pub fn replace_counts(&mut self, at: &EntryRef, findings: &mut FindingList<'_>) {
        let entry = SentEntry { at: at.clone(), sender: None };
        for change in self.account.replace_counts(at.index) {
            self.update(FindingKind::Drift, change.counter, change.drift, &entry, findings);
            self.update(FindingKind::Negative, change.counter, change.negative, &entry, findings);
        }
    }

    fn explain(&self, change: &CounterChange, input: &ParentEvents<'_>, findings: &FindingList<'_>) -> Cause {
        let ParentEvents { parent, entry, source, .. } = *input;
        let error = self.account.balance().error;
        CauseContext { parent, entry, error, source, senders: &findings.senders }.explain(&change.cause)
    }

    /// Returns a new finding with its first numbers, if the symptom has just begun.
    fn begin(
        &self,
        kind: FindingKind,
        counter: Counter,
        change: SymptomChange,
        input: &ParentEvents<'_>,
    ) -> Option<Finding> {
        let at = match change {
            SymptomChange::Began => input.entry.at.clone(),
            SymptomChange::BeganOrEarlier => input.entry.at.or_earlier(),
            _ => return None,
        };
        let balance = self.account.balance();
        let mut finding = Finding::new(kind, at).about_parent(input.parent);
        finding.counter = Some(counter.name());
        if kind == FindingKind::Negative {
            finding.value = balance.stored[counter].exact();
        } else {
            finding.value = balance.error[counter].exact();
            finding.stored = balance.stored[counter].exact();
            finding.recount = balance.actual[counter].exact();
        }
        Some(finding)
    }

    /// Gives an open finding its latest numbers, or closes it.
    fn update(
        &mut self,
        kind: FindingKind,
        counter: Counter,
        change: SymptomChange,
        entry: &SentEntry,
        findings: &mut FindingList<'_>,
    ) {
        let Some(finding) = self.open.get(&(counter, kind)).and_then(|id| findings.change(id)) else { return };
        match change {
            SymptomChange::Ended => finding.close(&entry.at),
            SymptomChange::ReplacedAfter(last) => finding.close_with_unknown_result(last, entry.at.index),
            SymptomChange::EndedAfter(last) => {
                finding.close(&entry.at.or_earlier());
                finding.ended = Some(FaultEnd::Between { between: (last, entry.at.index) });
            }
            _ => {
                finding.severity = self.account.severity();
                update_numbers(finding, counter, self.account.balance());
                return;
            }
        }
        if kind == FindingKind::Drift {
            finding.final_value = if finding.has_unknown_result() { None } else { Some(0) };
        }
        self.open.remove(&(counter, kind));
    }
}

/// Gives a finding the latest numbers of its counter. While the count is unknown, the finding has no count, so that an
/// earlier number cannot be mistaken for the latest.
fn update_numbers(finding: &mut Finding, counter: Counter, balance: Balance) {
    let stored = balance.stored[counter].exact();
    let should_be = if finding.kind == FindingKind::Negative {
        finding.min_value = finding.min_value.into_iter().chain(stored).min();
        Some(balance.actual[counter].min)
    } else {
        finding.final_value = balance.error[counter].exact();
        balance.actual[counter].exact()
    };
    let (Some(stored), Some(should_be)) = (stored, should_be) else {
        finding.count = None;
        return;
    };
    let worst = finding.min_value.unwrap_or(stored);
    finding.count.get_or_insert(WrongCount::new(worst, should_be)).becomes(stored, should_be);
}
