//! Turns the changes in a parent's account into findings.

use std::collections::BTreeMap;

use super::account::{CounterChange, ParentAccount, SentEntry, SymptomChange};
use super::can_be_cause;
use super::explanation::{CauseContext, CountSource, registration_clause};
use crate::audit::fault::negative;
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
    pub source: CountSource<'e>,
}

#[derive(Default)]
pub(super) struct AuditedParent {
    pub account: ParentAccount,
    open: BTreeMap<(Counter, FindingKind), FindingId>,
    /// The cause that made each counter too low. It is also the cause if that counter goes below zero later.
    too_low_by: BTreeMap<Counter, Cause>,
}

impl AuditedParent {
    pub fn record(&mut self, happened: &ParentEvents<'_>, findings: &mut FindingList<'_>) {
        if let [.., CountEvent::Observed(balance)] = happened.events
            && !can_be_cause(happened.events)
        {
            self.end_if_turned(happened.parent, happened.entry.at.index, balance, findings);
        }
        let is_recreated = self.account.is_parent_removed() && happened.events.contains(&CountEvent::ParentCreated);
        let before = self.account.balance();
        for change in self.account.record(happened.entry, happened.events) {
            let counter = change.counter;
            if change.became_too_low {
                self.too_low_by.insert(counter, self.explain(&change, happened, findings));
            }
            if let Some(mut drift) = self.begin(FindingKind::Drift, counter, change.drift, happened) {
                drift.cause = Some(self.explain(&change, happened, findings));
                drift.detail = is_recreated.then(|| registration_clause(happened.entry));
                self.open.insert((counter, FindingKind::Drift), findings.open(drift));
            }
            if let Some(mut negative) = self.begin(FindingKind::Negative, counter, change.negative, happened) {
                negative.cause = self.too_low_by.get(&counter).cloned();
                let mut children = Some(Vec::new());
                if before.stored[counter].min >= 0 && negative.value.is_some() {
                    children = negative::subtracted_children(counter, happened.events);
                }
                negative.detail = match &children {
                    Some(children) => negative::clause(&negative, children),
                    None => negative::clause_without_child(&negative),
                };
                let children = children.unwrap_or_default();
                self.open.insert((counter, FindingKind::Negative), findings.open_with_children(negative, children));
            }
            if change.drift == SymptomChange::Continues && change.is_worse {
                let cause = self.explain(&change, happened, findings);
                if let Some(drift) = self.open.get(&(counter, FindingKind::Drift)).and_then(|id| findings.change(id)) {
                    drift.worsen(&cause, happened.entry.at.index);
                }
            }
            self.update(FindingKind::Drift, counter, change.drift, happened.entry, findings);
            self.update(FindingKind::Negative, counter, change.negative, happened.entry, findings);
        }
    }

    /// Ends the fault before the entry `index`, if the balance there belongs to a new one.
    pub fn end_if_turned(&mut self, parent: &JobKey, index: Index, balance: &Balance, findings: &mut FindingList<'_>) {
        if self.account.has_turned_unseen(index, balance) {
            self.end_unseen(parent, index.prev(), findings);
        }
    }

    /// Ends the open findings at an index by which the parent's earlier counts are known to have been gone.
    pub fn end_unseen(&mut self, parent: &JobKey, index: Index, findings: &mut FindingList<'_>) {
        let entry = &SentEntry { at: EntryRef { index, ..EntryRef::default() }, sender: None };
        let events = &[CountEvent::Stored(None)];
        self.record(&ParentEvents { parent, entry, events, source: CountSource::Replay }, findings);
        self.account.lose_track(index);
    }

    pub fn has_open_finding(&self) -> bool {
        !self.open.is_empty()
    }

    /// Takes their latest numbers from the open findings, after the account has lost track of the counts.
    pub fn forget_numbers(&self, findings: &mut FindingList<'_>) {
        for ((counter, _), id) in &self.open {
            if let Some(finding) = findings.change(id) {
                take_numbers(finding, *counter, self.account.balance());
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

    fn explain(&self, change: &CounterChange, happened: &ParentEvents<'_>, findings: &FindingList<'_>) -> Cause {
        let ParentEvents { parent, entry, source, .. } = *happened;
        let error = self.account.balance().error;
        CauseContext { parent, entry, error, source, senders: &findings.senders }.explain(&change.cause)
    }

    /// Returns a new finding with its first numbers, if the symptom has just begun.
    fn begin(
        &self,
        kind: FindingKind,
        counter: Counter,
        change: SymptomChange,
        happened: &ParentEvents<'_>,
    ) -> Option<Finding> {
        let at = match change {
            SymptomChange::Began => happened.entry.at.clone(),
            SymptomChange::BeganOrEarlier => happened.entry.at.or_earlier(),
            _ => return None,
        };
        let balance = self.account.balance();
        let mut finding = Finding::new(kind, at).about_parent(happened.parent);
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
                take_numbers(finding, counter, self.account.balance());
                return;
            }
        }
        if kind == FindingKind::Drift {
            finding.final_value = if finding.has_unknown_result() { None } else { Some(0) };
        }
        self.open.remove(&(counter, kind));
    }
}

/// While a count is unknown, its finding has none, so that an earlier number cannot pass for the latest.
fn take_numbers(finding: &mut Finding, counter: Counter, balance: Balance) {
    let stored = balance.stored[counter].exact();
    let should_be = if finding.kind == FindingKind::Negative {
        finding.min_value = finding.min_value.into_iter().chain(stored).min();
        Some(balance.actual[counter].min)
    } else {
        finding.final_value = balance.error[counter].exact();
        balance.actual[counter].exact()
    };
    let Some((stored, should_be)) = stored.zip(should_be) else {
        finding.count = None;
        return;
    };
    let worst = finding.min_value.unwrap_or(stored);
    finding.count.get_or_insert(WrongCount::new(worst, should_be)).becomes(stored, should_be);
}
