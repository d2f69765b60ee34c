//! Tests the merging with tables of rows. This file builds the rows, and prints the merged ones.
//!
//! A period is printed as `5..18`, or as `5..` if it lasts. `~18` means "at entry 18 or earlier".

mod causes;
mod faults;
mod findings;
mod turns;

use std::collections::BTreeMap;

use super::Side::{Ledger, Run};
use super::merge::merge;
use super::{Authority, JobRows, Side, SideRange};
use crate::audit::fault::{DatedEntry, FaultCause, WrongCount};
use crate::audit::finding::{Cause, Finding, FindingKind, Rule, Until};
use crate::ledger::store::fault::FaultRow;
use crate::ledger::store::finding::FindingRow;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey, Term};

/// Each item is a side, with the first and the last index at which that side's states count.
type States = &'static [(Side, u64, u64)];

const RUN_AFTER_GAP: States = &[(Ledger, 0, 10), (Run, 30, 40)];
const RUN_BEFORE_GAP: States = &[(Run, 0, 10), (Ledger, 30, 40)];
const RUN_INSIDE_GAP: States = &[(Ledger, 0, 10), (Run, 15, 20), (Ledger, 30, 40)];
const RUN_FILLS_GAP: States = &[(Ledger, 0, 10), (Run, 11, 30), (Ledger, 31, 40)];
/// The run has only reconstructed some entries of the gap.
const GAP_REMAINS: States = &[(Ledger, 0, 10), (Ledger, 30, 40)];
const LEDGER_DECIDES: States = &[(Ledger, 0, 40)];
const RUN_DECIDES: States = &[(Run, 0, 40)];

fn authority(states: States) -> Authority {
    let &(side, _, last) = states.last().unwrap();
    let latest: &[Side] = if side == Run { &[Run] } else { &[Ledger] };
    let states = states.iter().map(|&(side, first, last)| SideRange { side, indexes: Index(first)..=Index(last) });
    Authority { states: states.collect(), withdrawn: Vec::new(), latest, last: Index(last) }
}

fn rows(faults: &[FaultRow], findings: &[FindingRow]) -> JobRows {
    JobRows { faults: faults.to_vec(), findings: findings.to_vec() }
}

fn merged_faults(states: States, faults: &[FaultRow]) -> Vec<FaultRow> {
    merge(&rows(faults, &[]), &[], &authority(states)).faults
}

fn merged_findings(states: States, findings: &[FindingRow]) -> Vec<FindingRow> {
    merge(&rows(&[], findings), &[], &authority(states)).findings
}

fn entry(index: u64) -> EntryRef {
    EntryRef { index: Index(index), term: Term(2), entry: "JobRegisterRequestType".into(), time: None }
}

fn state(index: u64) -> EntryRef {
    entry(index).or_earlier()
}

fn cause(rule: Rule, index: u64) -> Cause {
    let at = if rule == Rule::Base { state(index) } else { entry(index) };
    Cause { rule, at, job: Some("child".into()), ..Cause::default() }
}

/// Returns a lasting fault that the run has found.
fn fault(since: EntryRef) -> FaultRow {
    FaultRow {
        id: None,
        job: JobKey::new("default", "etl"),
        since: DatedEntry::from(&since),
        right_at: None,
        leader_change: None,
        until: None,
        counters: BTreeMap::new(),
        groups: BTreeMap::new(),
        causes: Vec::new(),
        remedy: None,
        is_current: true,
    }
}

impl FaultRow {
    fn stored_as(self, id: i64) -> Self {
        FaultRow { id: Some(id), is_current: false, ..self }
    }

    fn until(self, end: EntryRef) -> Self {
        FaultRow { until: Some(end), ..self }
    }

    fn running(mut self, now: i64) -> Self {
        self.counters.insert("Running", WrongCount { now, should_be: 0, worst: now });
        self
    }

    fn caused_by(mut self, rule: Rule, entries: &[u64]) -> Self {
        self.causes.push(FaultCause {
            first: cause(rule, entries[0]),
            time: None,
            times: entries.len(),
            entries: entries.iter().copied().map(Index).collect(),
            explanation: format!("This describes entry {}.", entries[0]),
        });
        self
    }
}

/// Returns a lasting drift of a parent's counter that the run has found.
fn drift(counter: &'static str, since: EntryRef, error: i64) -> FindingRow {
    let finding = Finding {
        counter: Some(counter),
        value: Some(error),
        final_value: Some(error),
        until: Some(Until::Never),
        ..Finding::new(FindingKind::Drift, since)
    };
    FindingRow { id: None, finding: finding.about_parent(&JobKey::new("default", "etl")), children: None }
}

fn negative(since: EntryRef, value: i64) -> FindingRow {
    let row = drift("Running", since, value);
    let finding = Finding { kind: FindingKind::Negative, min_value: Some(value), final_value: None, ..row.finding };
    FindingRow { finding, ..row }
}

impl FindingRow {
    fn stored_as(self, id: i64) -> Self {
        FindingRow { id: Some(id), ..self }
    }

    fn until(mut self, end: EntryRef) -> Self {
        self.finding.until = Some(Until::Index(end.index));
        self.finding.until_entry = Some(end.entry);
        self
    }

    fn caused_by(mut self, rule: Rule, index: u64) -> Self {
        self.finding.cause = Some(cause(rule, index));
        self
    }

    fn described_as(mut self, detail: &str) -> Self {
        self.finding.detail = Some(detail.to_owned());
        self
    }
}

fn period(since: &EntryRef, until: Option<&EntryRef>) -> String {
    let text = |at: &EntryRef| format!("{}{}", if at.is_state() { "~" } else { "" }, at.index);
    format!("{}..{}", text(since), until.map(text).unwrap_or_default())
}

fn fault_periods(faults: &[FaultRow]) -> Vec<String> {
    faults.iter().map(|fault| period(&fault.since.at, fault.until.as_ref())).collect()
}

fn finding_periods(rows: &[FindingRow]) -> Vec<String> {
    let end = |finding: &Finding| Some(EntryRef { entry: finding.until_entry.clone()?, ..entry(finding.end()?.0) });
    rows.iter().map(|row| period(&row.finding.at, end(&row.finding).as_ref())).collect()
}
