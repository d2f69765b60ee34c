//! Finds the *turns* of a job's faults. A turn is a gap across which the counts are wrong in another way than before.
//!
//! A count that is wrong on both sides of a gap is taken for one fault. But whatever made it too low cannot explain why
//! it is now too high, or why another counter is wrong in its place. A new fault then begins after the gap.

use std::collections::{BTreeMap, BTreeSet};

use super::authority::Side;
use super::merge::FindingSubject;
use super::periods::{MergedPeriod, Period, Sighting};
use crate::audit::finding::{Counter, Finding, FindingKind};
use crate::ledger::store::finding::FindingRow;
use crate::types::Index;

/// For each wrong counter, the signs that its error is known to have had.
type ErrorSigns = BTreeMap<FindingSubject, BTreeSet<i64>>;

/// Returns the last index of each such gap. `merged` are the faults as they would be without these breaks.
pub(super) fn find(merged: &[MergedPeriod], periods: &[Period], findings: &[FindingRow]) -> Vec<Index> {
    let mut turns = Vec::new();
    for fault in merged {
        let Some((mut earlier, later)) = fault.sightings.split_first() else { continue };
        for next in later {
            let has_gap = earlier.last.next() < next.first;
            if has_gap && has_turned(earlier, next, periods, findings) {
                turns.push(next.first.prev());
            }
            if next.last >= earlier.last {
                earlier = next;
            }
        }
    }
    turns
}

/// Compares the two sightings around a gap. It returns true if no counter is wrong in both, or if one is too high in
/// one and too low in the other.
fn has_turned(last: &Sighting, next: &Sighting, periods: &[Period], findings: &[FindingRow]) -> bool {
    let (Some(earlier), Some(later)) = (periods.get(last.period), periods.get(next.period)) else { return false };
    if last.period == next.period {
        return false;
    }
    // Both periods stand for the time just before the later sighting, or else the earlier one has ended in the gap.
    let moment = if earlier.contains(next.first) { next.first } else { last.last };
    let before = error_signs(findings, earlier.side, |finding| holds_at(finding, moment));
    // A reconstruction can take a while to show all counters that were wrong from its start.
    let is_found_late =
        |finding: &Finding| finding.at.is_state() && finding.at.index > next.first && later.contains(finding.at.index);
    let after = error_signs(findings, later.side, |finding| holds_at(finding, next.first) || is_found_late(finding));

    let mut shared = after.iter().filter_map(|(counter, signs)| Some((before.get(counter)?, signs))).peekable();
    if shared.peek().is_none() {
        return !before.is_empty() && !after.is_empty();
    }
    shared.any(|(before, after)| !before.is_empty() && !after.is_empty() && before.is_disjoint(after))
}

fn holds_at(finding: &Finding, index: Index) -> bool {
    finding.at.index <= index && finding.end().is_none_or(|end| index < end)
}

/// Returns the signs of the errors in the chosen drifts of one side. Dead is left out, because garbage collection
/// changes its error.
fn error_signs(findings: &[FindingRow], side: Side, is_chosen: impl Fn(&Finding) -> bool) -> ErrorSigns {
    let mut signs = ErrorSigns::new();
    for finding in findings.iter().filter(|row| row.side() == side).map(|row| &row.finding) {
        let is_drift = matches!(finding.kind, FindingKind::Drift | FindingKind::GroupDrift);
        if is_drift && finding.children_counter() != Some(Counter::Dead) && is_chosen(finding) {
            let errors = [finding.value, finding.final_value].into_iter().flatten().filter(|error| *error != 0);
            signs.entry(FindingSubject::of(finding)).or_default().extend(errors.map(i64::signum));
        }
    }
    signs
}
