//! Gives merged faults and findings their causes. A guilty entry belongs to the fault in which it struck.

use std::collections::BTreeSet;

use super::authority::{Authority, Side};
use super::merge::state_at;
use super::periods::MergedPeriod;
use super::rows::{FaultRow, FindingRow, MergedRow};
use crate::audit::fault::FaultCause;
use crate::audit::finding::{Cause, Finding, FindingKind, Rule};
use crate::audit::restore;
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

/// Returns true if a known cause of something that began at `start` stands.
pub(super) fn is_upheld(cause: &Cause, side: Side, start: Index, authority: &Authority) -> bool {
    is_known(cause) && !is_refuted(cause.at.index, side, start, authority)
}

/// Returns true if both causes are the same, and only the `other` names who sent its entry. A copy can lack the token.
pub(super) fn adds_sender(other: &Cause, own: &Cause) -> bool {
    other.at.index == own.at.index && other.mechanism() == own.mechanism() && other.by.is_some() && own.by.is_none()
}

/// A purge makes a count wrong only when its job comes back, so the other side must have replayed both entries.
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
    candidates.max_by_key(|row| {
        let is_valid = !authority.overrules_entry(row.side(), merged.start);
        (is_valid, !row.since.at.is_state(), row.since.time.is_some(), row.side() == Side::Ledger)
    })
}

/// Gives each of the `faults` the causes that `rows` have for it. `merged` has the period of each.
pub(super) fn share_out(faults: &mut [FaultRow], merged: &[MergedPeriod], rows: &[FaultRow], authority: &Authority) {
    for (fault, period) in faults.iter_mut().zip(merged) {
        let seen = period.sightings.iter().map(|sighting| sighting.period);
        let mut members: Vec<_> =
            seen.chain(period.predecessors.iter().copied()).collect::<BTreeSet<_>>().into_iter().collect();
        // If both sides describe the same entry, the first description stays.
        members.sort_by_key(|number| rows.get(*number).map(|row| Some(row.side()) != authority.side_at(period.start)));
        for (number, row) in members.into_iter().filter_map(|number| Some((number, rows.get(number)?))) {
            let is_predecessor = period.predecessors.contains(&number);
            for cause in row.causes.iter().filter(|cause| is_known(&cause.first)) {
                let mut entries = cause.entries.clone();
                entries.retain(|&entry| {
                    let is_within = period.contains(entry) || (is_predecessor && entry <= row.start());
                    is_within && !is_refuted(entry, row.side(), row.start(), authority)
                });
                add(&mut fault.causes, cause, entries, if is_predecessor { unread_entries(cause) } else { 0 });
            }
        }
        for other in period.predecessors.iter().filter_map(|number| rows.get(*number)).flat_map(|row| &row.causes) {
            for own in fault.causes.iter_mut().filter(|own| adds_sender(&other.first, &own.first)) {
                own.first = other.first.clone();
                own.explanation.clone_from(&other.explanation);
            }
        }
        fault.causes.sort_by_key(|cause| cause.first.at.index);
        if let Some(cause) = unknown_beginning(period, rows, &fault.causes, authority) {
            fault.causes.insert(0, cause);
        }
    }
}

/// A stored cause can have old entries that no commit needs to read.
fn unread_entries(cause: &FaultCause) -> usize {
    cause.times.saturating_sub(cause.entries.len())
}

/// Adds some entries of a cause.
fn add(causes: &mut Vec<FaultCause>, cause: &FaultCause, mut entries: BTreeSet<Index>, mut unread: usize) {
    let Some(&earliest) = entries.first() else { return };
    let mut described = describe(cause, earliest);
    if let Some(position) = causes.iter().position(|known| known.first.mechanism() == cause.first.mechanism()) {
        let mut known = causes.remove(position);
        unread += unread_entries(&known);
        entries.append(&mut known.entries);
        let rank = |cause: &FaultCause| (cause.first.at.index, cause.first.at.term == Term::default());
        if rank(&known) <= rank(&described) {
            described = known;
        }
    }
    causes.push(FaultCause { times: entries.len() + unread, entries, ..described });
}

/// Returns a cause without its entries, as it struck at one of them. A ledger has the details of only its first entry.
fn describe(cause: &FaultCause, entry: Index) -> FaultCause {
    let mut first = cause.first.clone();
    let mut described = (cause.time, cause.explanation.clone());
    if cause.entries.first() != Some(&entry) {
        let mechanism = first.mechanism();
        let at = EntryRef { index: entry, entry: first.at.entry, ..EntryRef::default() };
        first = Cause { at, ..Cause::default() }.with_mechanism(mechanism);
        described =
            (None, format!("Entry {entry} made the count wrong. {}", mechanism.description()).trim_end().to_owned());
    }
    let (time, explanation) = described;
    FaultCause { first, time, times: 0, entries: BTreeSet::new(), explanation }
}

/// Returns the cause that says that the beginning is unexplained, unless another side has explained it.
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
    let explains_start = |cause: &FaultCause| {
        cause.first.at.index <= period.start
            && earliest.causes.iter().all(|own| own.first.at.index != cause.first.at.index || !is_known(&own.first))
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

fn has_better_cause(drift: &Finding, negative: &Finding) -> bool {
    let (Some(own), Some(of_drift)) = (&negative.cause, &drift.cause) else { return false };
    if drift.end().is_some_and(|end| end <= negative.at.index) {
        return false;
    }
    let is_from_earlier_fault = own.at.index < drift.at.index && own.at.index != of_drift.at.index;
    match drift.value {
        Some(error) => error < 0 && (own.rule == Rule::Base || is_from_earlier_fault),
        None => is_from_earlier_fault,
    }
}
