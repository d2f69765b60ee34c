//! Merges what a run and the ledger know of one job. It reads and writes nothing. The result says at least as much as
//! each side, and contradicts neither, which `docs/internals/counts.md` calls the law of the parts.
//!
//! `periods.rs` decides which faults and findings there were. Each of them then takes its beginning from the row that
//! knows that best, and its last numbers from the row that saw it last. A finding never outlasts its fault.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::authority::{Authority, Side};
use super::periods::{self, MergedPeriod, Period, PeriodEndKind};
use super::{causes, turns};
use crate::audit::fault::DatedEntry;
use crate::audit::finding::{Finding, FindingKind, Until};
use crate::ledger::store::fault::{FaultRow, NamedCounts, STATE_AS_ENTRY};
use crate::ledger::store::finding::FindingRow;
use crate::replay::clock::EntryRef;
use crate::replay::committed::Committed;
use crate::types::{Index, Term};

/// The rows about the counts of one job, or all rows that are not about counts. Only the stored ones have IDs.
#[derive(Default)]
pub(in crate::ledger) struct JobRows {
    pub faults: Vec<FaultRow>,
    pub findings: Vec<FindingRow>,
}

/// What a finding is about.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FindingSubject {
    kind: FindingKind,
    /// The namespace, the parent, the job and the task group.
    names: [Option<Arc<str>>; 4],
    counter: Option<&'static str>,
}

impl FindingSubject {
    pub fn of(finding: &Finding) -> Self {
        let names = [&finding.namespace, &finding.parent, &finding.job, &finding.group].map(Clone::clone);
        FindingSubject { kind: finding.kind, names, counter: finding.counter }
    }
}

/// Returns the rows that the ledger is to have in place of its own among `rows`. `judged_at` has indexes without a
/// state at which the run would have seen a fault.
pub(super) fn merge(rows: &JobRows, judged_at: &[Index], authority: &Authority) -> JobRows {
    let is_found = |index: Index| rows.faults.iter().any(|fault| fault.side() == Side::Run && fault.contains(index));
    let right_at: Vec<_> = judged_at.iter().copied().filter(|index| !is_found(*index)).collect();
    let periods: Vec<_> = rows.faults.iter().map(|fault| fault_period(fault, rows, authority)).collect();
    let mut merged = periods::merge(&periods, &right_at, authority);
    // A count that is wrong in another way after a gap belongs to a new fault.
    let turns = turns::find(&merged, &periods, &rows.findings);
    if !turns.is_empty() {
        merged = periods::merge(&periods, &[&right_at[..], &turns].concat(), authority);
    }
    let faults = merged.iter().filter_map(|period| merged_fault(period, &rows.faults, &right_at, authority)).collect();

    let bounds = FaultBounds {
        ends: merged.iter().filter_map(|period| period.end).collect(),
        later_starts: merged.iter().filter(|period| period.is_later_part()).map(|period| period.start).collect(),
    };
    let mut by_subject: BTreeMap<FindingSubject, Vec<&FindingRow>> = BTreeMap::new();
    for row in &rows.findings {
        by_subject.entry(FindingSubject::of(&row.finding)).or_default().push(row);
    }
    let mut findings = Vec::new();
    for rows in by_subject.into_values() {
        let (lasting, single): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.finding.until.is_some());
        findings.extend(merge_lasting(&lasting, &bounds, authority));
        findings.extend(merge_single_entries(&single, authority));
    }
    findings.sort_by(|a, b| a.finding.order().cmp(&b.finding.order()));
    causes::pass_to_negative_counts(&mut findings);
    JobRows { faults, findings }
}

/// Returns the period of a fault. Where no side has a state, the fault's findings and guilty entries show that it was
/// there.
fn fault_period(fault: &FaultRow, rows: &JobRows, authority: &Authority) -> Period {
    let mut period = fault.period();
    let last = fault.end().map_or(authority.last, Index::prev);
    if authority.has_all_states(fault.start()..=last) {
        return period;
    }
    for finding in rows.findings.iter().map(FindingRow::period).filter(|finding| finding.side == period.side) {
        if let Some(end) = finding.end
            && end.kind == PeriodEndKind::Exact
        {
            period.seen_at.push(end.index.prev());
        }
        period.seen_at.push(finding.start);
    }
    period.seen_at.extend(causes::guilty_entries(fault));
    period.seen_at.retain(|index| fault.contains(*index));
    period
}

/// Makes the row for a merged period. `right_at` has indexes at which the counts are known to have been right.
fn merged_fault(
    merged: &MergedPeriod,
    rows: &[FaultRow],
    right_at: &[Index],
    authority: &Authority,
) -> Option<FaultRow> {
    let predecessors = || merged.predecessors.iter().filter_map(|number| rows.get(*number));
    let latest = rows.get(merged.last_seen)?;
    let mut fault = FaultRow {
        id: predecessors().filter_map(|row| row.id).min(),
        job: latest.job.clone(),
        since: DatedEntry::from(&state_at(merged.start)),
        right_at: None,
        leader_change: None,
        until: merged.end.map(state_at),
        counters: BTreeMap::new(),
        groups: BTreeMap::new(),
        causes: causes::of_fault(merged, rows, authority),
        remedy: latest.remedy.clone(),
        is_current: latest.is_current,
    };
    if let Some(earliest) = causes::best_beginning(merged, rows, authority) {
        fault.since = earliest.since.clone();
        fault.leader_change.clone_from(&earliest.leader_change);
    }
    if fault.since.time.is_none() {
        fault.since.time = predecessors().filter(|row| row.start() == merged.start).find_map(|row| row.since.time);
    }
    if fault.since.at.is_state() {
        let right_indexes = predecessors().filter_map(|row| row.right_at).chain(right_at.iter().copied());
        fault.right_at = right_indexes.filter(|index| *index < merged.start).max();
    }
    if let Some(ended) = merged.ended_with.and_then(|number| rows.get(number)) {
        fault.until.clone_from(&ended.until);
    }
    add_counts(&mut fault, merged, latest, rows);
    Some(fault)
}

/// Gives a merged fault the last counts of the `latest` row, and the worst counts of all rows that lie within it.
fn add_counts(fault: &mut FaultRow, merged: &MergedPeriod, latest: &FaultRow, rows: &[FaultRow]) {
    if !merged.has_later_numbers {
        fault.counters.clone_from(&latest.counters);
        fault.groups.clone_from(&latest.groups);
    }
    if !merged.has_own_worst() {
        for count in fault.groups.values_mut().chain([&mut fault.counters]).flat_map(BTreeMap::values_mut) {
            count.worst = count.now;
        }
    }
    // A row with the same start is skipped, because its worst count may come from entries that were later overwritten.
    let contained = merged.contained.iter().filter_map(|number| rows.get(*number));
    for other in contained.filter(|row| row.start() != latest.start()) {
        keep_worst(&mut fault.counters, &other.counters);
        for (group, counts) in &mut fault.groups {
            if let Some(other_counts) = other.groups.get(group) {
                keep_worst(counts, other_counts);
            }
        }
    }
}

/// The worst count is the lowest for a counter that is too low, and otherwise the highest.
fn keep_worst(counts: &mut NamedCounts, others: &NamedCounts) {
    for (name, count) in counts {
        let Some(other) = others.get(name) else { continue };
        count.worst =
            if count.now < count.should_be { count.worst.min(other.worst) } else { count.worst.max(other.worst) };
    }
}

/// Refers to the state at an index. The term and the time are looked up when the row is saved.
pub(super) fn state_at(index: Index) -> EntryRef {
    EntryRef::snapshot(index, Term::default())
}

/// What the merged faults of a job prove of its findings.
struct FaultBounds {
    ends: Vec<Index>,
    /// The starts of the faults that were split off. A count that was wrong before and after the split is wrong there.
    later_starts: Vec<Index>,
}

/// Merges the findings of one counter. Each ends with its fault at the latest.
fn merge_lasting(rows: &[&FindingRow], bounds: &FaultBounds, authority: &Authority) -> Vec<FindingRow> {
    let mut periods: Vec<_> = rows.iter().map(|row| row.period()).collect();
    for (period, row) in periods.iter_mut().zip(rows) {
        if row.finding.kind != FindingKind::Negative {
            period.seen_at = bounds.later_starts.iter().copied().filter(|start| period.contains(*start)).collect();
        }
    }
    let merged = periods::merge(&periods, &bounds.ends, authority);
    merged.iter().filter_map(|period| merged_finding(period, rows, authority)).collect()
}

/// Makes the row for a merged period, from the row that knows its beginning and the one that saw it last.
fn merged_finding(merged: &MergedPeriod, rows: &[&FindingRow], authority: &Authority) -> Option<FindingRow> {
    let predecessors: Vec<_> = merged.predecessors.iter().filter_map(|number| rows.get(*number).copied()).collect();
    let mut row = match beginning_of_finding(merged.start, &predecessors, authority) {
        Some(row) => row,
        None => without_beginning(rows.get(merged.first_seen)?, merged, authority),
    };
    row.id = predecessors.iter().filter_map(|row| row.id).min();

    let latest = &rows.get(merged.last_seen)?.finding;
    let finding = &mut row.finding;
    finding.severity = latest.severity;
    finding.until = Some(merged.end.map_or(Until::Never, Until::Index));
    finding.until_entry = merged.end.map(|_| STATE_AS_ENTRY.into());
    finding.final_value = if merged.has_later_numbers { None } else { latest.final_value };
    finding.count = if merged.has_later_numbers { None } else { latest.count };
    if let Some(ended) = merged.ended_with.and_then(|number| rows.get(number)) {
        finding.until_entry.clone_from(&ended.finding.until_entry);
        finding.final_value = ended.finding.final_value;
    }
    let mut rows_within: Vec<_> = merged.contained.iter().collect();
    if merged.has_own_worst() {
        rows_within.push(&merged.last_seen);
    }
    let first_value = if finding.kind == FindingKind::Negative { finding.value } else { None };
    finding.min_value =
        rows_within.into_iter().filter_map(|number| rows.get(*number)?.finding.min_value).chain(first_value).min();
    Some(row)
}

/// Returns the best of the rows that begin at `start`. A replayed one beats a reconstructed one, an exact one beats a
/// bound, and one with more facts beats one with fewer. The cause can come from another of them.
fn beginning_of_finding(start: Index, rows: &[&FindingRow], authority: &Authority) -> Option<FindingRow> {
    let candidates = || rows.iter().filter(|row| row.start() == start);
    let rank = |row: &&&FindingRow| {
        let Finding { at, value, detail, .. } = &row.finding;
        let is_valid = !authority.overrules_entry(row.side(), start);
        (
            is_valid,
            !at.is_state(),
            row.children.is_some(),
            value.is_some(),
            detail.is_some(),
            row.side() == Side::Ledger,
        )
    };
    let mut best = (*candidates().max_by_key(rank)?).clone();
    for other in candidates() {
        best.finding.committed = surest(best.finding.committed, other.finding.committed);
        let Some(cause) = &other.finding.cause else { continue };
        let chosen = best.finding.cause.as_ref();
        if chosen.is_some_and(|chosen| causes::adds_sender(cause, chosen)) {
            best.finding.cause = Some(cause.clone());
            // The detail names the sender of a parent's registration.
            best.finding.detail.clone_from(&other.finding.detail);
        } else if !chosen.is_some_and(causes::is_known) && causes::is_upheld(cause, other.side(), start, authority) {
            best.finding.cause = Some(cause.clone());
        }
    }
    Some(best)
}

fn surest(a: Option<Committed>, b: Option<Committed>) -> Option<Committed> {
    [Committed::Proven, Committed::Inferred, Committed::Unknown]
        .into_iter()
        .find(|level| [a, b].contains(&Some(*level)))
}

/// Returns the part of a finding that is known only from the start of `merged` on. It keeps the cause and the first
/// numbers only if they still stand for that part.
fn without_beginning(row: &FindingRow, merged: &MergedPeriod, authority: &Authority) -> FindingRow {
    let mut finding = Finding { at: state_at(merged.start), ..row.finding.clone() };
    if merged.is_later_part() || authority.overrules_entry(row.side(), row.start()) {
        finding.cause = finding.cause.map(|_| causes::unknown(merged.start));
        finding.value = None;
        finding.stored = None;
        finding.recount = None;
        finding.leader_change = None;
        if finding.counter.is_some() {
            finding.detail = None;
        }
    }
    FindingRow { id: None, finding, children: None }
}

/// Merges findings about single entries. The run's replace the ledger's of the same entries, and take their IDs.
fn merge_single_entries(rows: &[&FindingRow], authority: &Authority) -> Vec<FindingRow> {
    let mut by_index: BTreeMap<Index, Vec<&FindingRow>> = BTreeMap::new();
    for row in rows {
        by_index.entry(row.start()).or_default().push(row);
    }
    let mut merged = Vec::new();
    for (index, rows) in by_index {
        let (stored, found): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.side() == Side::Ledger);
        if !found.is_empty() && !authority.overrules(Side::Run, index) {
            let mut ids = stored.iter().filter_map(|row| row.id);
            merged.extend(found.into_iter().map(|row| FindingRow { id: ids.next(), ..row.clone() }));
        } else if !authority.overrules(Side::Ledger, index) {
            merged.extend(stored.into_iter().cloned());
        }
    }
    merged
}
