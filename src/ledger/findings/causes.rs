//! Gives merged faults and findings their causes.
//!
//! A cause is one mechanism with its *guilty entries*, at which it made a count wrong or worse. A guilty entry belongs
//! to the merged fault in which it struck, unless the other side has replayed it and found it harmless. A *side* is
//! either the ledger or the run that is being merged into it.

use std::collections::BTreeSet;

use super::authority::{Authority, Side};
use super::merge::state_at;
use super::periods::MergedPeriod;
use crate::audit::fault::FaultCause;
use crate::audit::finding::{Cause, Finding, FindingKind, Rule};
use crate::audit::restore;
use crate::ledger::store::fault::FaultRow;
use crate::ledger::store::finding::FindingRow;
use crate::replay::clock::EntryRef;
use crate::types::{Index, Term};

/// Returns false for the cause that only says that a count was already wrong in some state.
pub(super) fn is_known(cause: &Cause) -> bool {
    cause.rule != Rule::Base || restore::is_at(&cause.at)
}

/// Returns the cause of a wrong count whose beginning no copy shows.
pub(super) fn unknown(index: Index) -> Cause {
    let detail = format!(
        "The count was already wrong at entry {index}. The entry that caused it lies in a gap of the ledger; another \
         copy of the log may have it."
    );
    Cause { rule: Rule::Base, at: state_at(index), detail, ..Cause::default() }
}

/// Returns true if a cause that `side` gives for something that began at `start` is known, and not refuted.
pub(super) fn is_upheld(cause: &Cause, side: Side, start: Index, authority: &Authority) -> bool {
    is_known(cause) && !is_refuted(cause.at.index, side, start, authority)
}

/// Returns true if both causes are the same, and only the `candidate` names who sent its entry. A copy can lack the
/// token.
pub(super) fn adds_sender(candidate: &Cause, chosen: &Cause) -> bool {
    let is_same = candidate.at.index == chosen.at.index && candidate.mechanism() == chosen.mechanism();
    is_same && candidate.by.is_some() && chosen.by.is_none()
}

/// Returns true if the other side has replayed both the guilty entry and the start. Both are needed, because a purge
/// makes a count wrong only when its job comes back.
fn is_refuted(guilty: Index, side: Side, start: Index, authority: &Authority) -> bool {
    authority.overrules_entry(side, guilty) && authority.overrules_entry(side, guilty.max(start))
}

pub(super) fn guilty_entries(fault: &FaultRow) -> impl Iterator<Item = Index> {
    fault.causes.iter().filter(|cause| is_known(&cause.first)).flat_map(|cause| cause.entries.iter().copied())
}

/// Returns the row that knows best how a merged fault began, or `None` if no row begins with it.
pub(super) fn best_beginning<'r>(
    merged: &MergedPeriod,
    rows: &'r [FaultRow],
    authority: &Authority,
) -> Option<&'r FaultRow> {
    let candidates =
        merged.predecessors.iter().filter_map(|number| rows.get(*number)).filter(|row| row.start() == merged.start);
    // An entry beats a snapshot that only shows the fault. If nothing else differs, the stored row stays.
    candidates.max_by_key(|row| {
        let is_valid = !authority.overrules_entry(row.side(), merged.start);
        (is_valid, !row.since.at.is_state(), row.since.time.is_some(), row.side() == Side::Ledger)
    })
}

/// Returns the causes that `rows` have for one merged fault, the oldest first.
pub(super) fn of_fault(period: &MergedPeriod, rows: &[FaultRow], authority: &Authority) -> Vec<FaultCause> {
    let mut causes = Vec::new();
    for number in contributing_rows(period, rows, authority) {
        let Some(row) = rows.get(number) else { continue };
        // The causes from before a row's start go to the first merged fault that overlaps the row.
        let is_predecessor = period.predecessors.contains(&number);
        for cause in row.causes.iter().filter(|cause| is_known(&cause.first)) {
            let mut entries = cause.entries.clone();
            entries.retain(|&entry| {
                let is_within = period.contains(entry) || (is_predecessor && entry <= row.start());
                is_within && !is_refuted(entry, row.side(), row.start(), authority)
            });
            add(&mut causes, cause, entries, if is_predecessor { unread_entries(cause) } else { 0 });
        }
    }
    for candidate in period.predecessors.iter().filter_map(|number| rows.get(*number)).flat_map(|row| &row.causes) {
        for cause in causes.iter_mut().filter(|cause| adds_sender(&candidate.first, &cause.first)) {
            cause.first = candidate.first.clone();
            cause.explanation.clone_from(&candidate.explanation);
        }
    }
    causes.sort_by_key(|cause| cause.first.at.index);
    if let Some(cause) = unknown_beginning(period, rows, &causes, authority) {
        causes.insert(0, cause);
    }
    causes
}

/// Returns the positions of the rows that overlap a merged fault. The side that decides at its start comes first,
/// because the first description of an entry stays.
fn contributing_rows(period: &MergedPeriod, rows: &[FaultRow], authority: &Authority) -> Vec<usize> {
    let seen = period.sightings.iter().map(|sighting| sighting.period);
    let distinct: BTreeSet<_> = seen.chain(period.predecessors.iter().copied()).collect();
    let mut numbers: Vec<_> = distinct.into_iter().collect();
    let deciding = authority.side_at(period.start);
    numbers.sort_by_key(|number| rows.get(*number).is_some_and(|row| Some(row.side()) != deciding));
    numbers
}

/// Returns how many old entries of a stored cause the commit has not needed to read.
fn unread_entries(cause: &FaultCause) -> usize {
    cause.times.saturating_sub(cause.entries.len())
}

/// Adds some entries of a cause, and a number of `unread` ones. Each mechanism has only one item in `causes`.
fn add(causes: &mut Vec<FaultCause>, cause: &FaultCause, mut entries: BTreeSet<Index>, mut unread: usize) {
    let Some(&earliest) = entries.first() else { return };
    let mut described = describe(cause, earliest);
    if let Some(position) = causes.iter().position(|earlier| earlier.first.mechanism() == cause.first.mechanism()) {
        let mut earlier = causes.remove(position);
        unread += unread_entries(&earlier);
        entries.append(&mut earlier.entries);
        // The earlier entry describes the cause. For the same entry, a description with a term beats one without.
        let rank = |cause: &FaultCause| (cause.first.at.index, cause.first.at.term == Term::default());
        if rank(&earlier) <= rank(&described) {
            described = earlier;
        }
    }
    causes.push(FaultCause { times: entries.len() + unread, entries, ..described });
}

/// Returns a cause without its entries, as it struck at one of them. A ledger has the details of only its first entry.
fn describe(cause: &FaultCause, entry: Index) -> FaultCause {
    if cause.entries.first() == Some(&entry) {
        let FaultCause { first, time, explanation, .. } = cause;
        return FaultCause {
            first: first.clone(),
            time: *time,
            times: 0,
            entries: BTreeSet::new(),
            explanation: explanation.clone(),
        };
    }
    let mechanism = cause.first.mechanism();
    let at = EntryRef { index: entry, entry: cause.first.at.entry.clone(), ..EntryRef::default() };
    let first = Cause { at, ..Cause::default() }.with_mechanism(mechanism);
    let explanation = format!("Entry {entry} made the count wrong. {}", mechanism.description()).trim_end().to_owned();
    FaultCause { first, time: None, times: 0, entries: BTreeSet::new(), explanation }
}

/// Returns the cause that says that the beginning is unexplained, unless one of the `known` causes explains it.
fn unknown_beginning(
    period: &MergedPeriod,
    rows: &[FaultRow],
    known: &[FaultCause],
    authority: &Authority,
) -> Option<FaultCause> {
    let Some(earliest) = best_beginning(period, rows, authority) else {
        if known.iter().any(|cause| cause.first.at.index <= period.start) {
            return None;
        }
        let mut first = unknown(period.start);
        let explanation = std::mem::take(&mut first.detail);
        let entries = BTreeSet::from([period.start]);
        return Some(FaultCause { first, time: None, times: 1, entries, explanation });
    };
    // A cause that the earliest row has itself did not explain the start to that row, so it does not now.
    let explains_start = |cause: &FaultCause| {
        let index = cause.first.at.index;
        index <= period.start
            && !earliest.causes.iter().any(|listed| listed.first.at.index == index && is_known(&listed.first))
    };
    if known.iter().any(explains_start) {
        return None;
    }
    earliest.causes.iter().find(|cause| !is_known(&cause.first)).cloned()
}

/// A counter that goes negative has the cause of its drift, which another copy may have shown or corrected. The
/// `findings` are those of one job, in order.
pub(super) fn pass_to_negative_counts(findings: &mut [FindingRow]) {
    let drifts = findings.iter().map(|row| &row.finding).filter(|finding| finding.kind == FindingKind::Drift);
    let drifts: Vec<_> = drifts.cloned().collect();
    for negative in findings.iter_mut().map(|row| &mut row.finding).filter(|row| row.kind == FindingKind::Negative) {
        let begun = drifts.partition_point(|drift| drift.at.index <= negative.at.index);
        let drift = drifts.iter().take(begun).rfind(|drift| drift.counter == negative.counter);
        if let Some(drift) = drift.filter(|drift| has_better_cause(drift, negative)) {
            negative.cause.clone_from(&drift.cause);
        }
    }
}

/// Returns true if a drift that includes a negative count explains it better than its own cause does. That is so if its
/// own cause belongs to an earlier fault, or is unknown. A drift that makes the count too high explains nothing.
fn has_better_cause(drift: &Finding, negative: &Finding) -> bool {
    let (Some(of_negative), Some(of_drift)) = (&negative.cause, &drift.cause) else { return false };
    if drift.end().is_some_and(|end| end <= negative.at.index) {
        return false;
    }
    let is_from_earlier_fault = of_negative.at.index < drift.at.index && of_negative.at.index != of_drift.at.index;
    match drift.value {
        Some(error) => error < 0 && (of_negative.rule == Rule::Base || is_from_earlier_fault),
        None => is_from_earlier_fault,
    }
}
