//! Decides at which indexes a run's findings count, and at which the ledger's do.
//!
//! The run decides wherever it has replayed entries that it knows better than the ledger. The ledger decides at every
//! other index whose state it has. Where neither has a state, the facts of both count.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rusqlite::Result as Sqlite;

use super::rules::RulesFit;
use super::run::{Run, RunRanges};
use crate::ledger::findings::{Authority, FindingBatch, MergeScope, Side, SideRange};
use crate::ledger::handover::CountHandover;
use crate::ledger::ranges::lies_in;
use crate::ledger::store::{self, NEVER};
use crate::types::Index;

/// Returns what the merging of findings needs to know of a run. The ledger must have the run's entries and states
/// already.
pub(super) fn merge_scope<'h>(
    run: &Run<'_>,
    batch: &FindingBatch<'_>,
    handover: &'h CountHandover,
) -> Sqlite<MergeScope<'h>> {
    let ranges = &run.ranges;
    let resumes = run.ledger_resumes()?;
    let first = last_settled(run, batch)?;
    let first_better = first_known_better(run, batch.complete_from, resumes)?;
    // If the ledger knows later states, the last of them holds to the end.
    let last_state = if resumes.is_some() { NEVER } else { ranges.end };
    let unreplayed = store::states::unknown_ranges(run.conn(), first, resumes.unwrap_or(ranges.end))?;
    let states =
        share_states(last_state, &unreplayed, first_better.unwrap_or(NEVER)..=ranges.end, ranges.gaps.ranges());

    // The run can have reconstructed counts after its last state.
    let last_read = run.copy.reconstruction.after(ranges.end).last().map_or(ranges.end, |range| range.end.index);
    let last = last_read.max(ranges.last_known());
    let is_run_latest =
        ranges.is_past_ledger(last_read) || (first_better.is_some() && ranges.reaches_ledger_end(ranges.end));
    let latest: &[Side] = if is_run_latest {
        &[Side::Run]
    } else if last_read == last {
        &[Side::Ledger, Side::Run]
    } else {
        &[Side::Ledger]
    };

    let first_new = match first_better {
        Some(first) => first,
        // Damage after the last entry is news even if the ledger has all entries.
        None if ranges.ledger_last == Some(ranges.end) => ranges.end.next(),
        None => NEVER,
    };
    let authority = Authority { states, withdrawn: withdrawn_ranges(run), latest, last };
    Ok(MergeScope { authority, first, first_new, judged_at: &handover.judged_at })
}

/// Returns the entries that the run or the ledger has, but that are not part of the current history.
fn withdrawn_ranges(run: &Run<'_>) -> Vec<SideRange> {
    let of_run = run.ranges.stale.ranges().iter().chain(&run.ranges.undone).cloned();
    let of_run = of_run.map(|indexes| SideRange { side: Side::Run, indexes });
    of_run.chain(run.removed.ranges().map(|indexes| SideRange { side: Side::Ledger, indexes })).collect()
}

/// Returns an index up to which the run can change nothing.
fn last_settled(run: &Run<'_>, batch: &FindingBatch<'_>) -> Sqlite<Index> {
    let RunRanges { base, end, first_state, .. } = run.ranges;
    if batch.complete_from > base {
        return Ok(batch.complete_from);
    }
    // What was counted under other rules must not be mixed with the ledger's account of the same entries.
    let first_fact = if run.rules.fit == RulesFit::Other && first_state != Some(base) {
        first_state.map_or(end, Index::prev)
    } else {
        let first_counted = run.copy.reconstruction.ranges.first().map(|range| range.start.index);
        let starts = batch.audited.faults.iter().map(|fault| fault.since.at.index);
        starts.chain(first_counted).fold(base, Index::min)
    };
    Ok(store::states::before(run.conn(), first_fact)?.max(batch.complete_from))
}

/// Returns the first index from which the run knows its states better than the ledger, if there is one.
fn first_known_better(run: &Run<'_>, complete_from: Index, resumes: Option<Index>) -> Sqlite<Option<Index>> {
    let RunRanges { base, end, first_state, .. } = run.ranges;
    let first = if !run.replays_alike() {
        // The ledger's replay may be better, so the run counts only where it has added states.
        first_state
    } else if base == Index(0) && resumes.is_none() {
        // The run has replayed the whole history.
        Some(base)
    } else {
        // A copy that began earlier can know a cause that this one lacks, so the run counts where it supplies the acts.
        run.ranges.supplied.first_after(base).into_iter().chain(first_state).min()
    };
    let Some(mut first) = first else { return Ok(None) };
    // Older entries were audited when their rules were in force.
    first = first.max(store::states::last_change_of_rules(run.conn(), first_state.unwrap_or(end))?.unwrap_or_default());
    if complete_from > Index(0) {
        first = first.max(complete_from.next());
    }
    Ok((first <= end).then_some(first))
}

/// Divides the states up to `last` between the two sides, and leaves out the `unreplayed` indexes. The run gets those
/// in `better` that it has itself.
fn share_states(
    last: Index,
    unreplayed: &[RangeInclusive<Index>],
    better: RangeInclusive<Index>,
    gaps_of_run: &[RangeInclusive<Index>],
) -> Vec<SideRange> {
    // The side can change only where one of the ranges begins or ends.
    let all = unreplayed.iter().chain(gaps_of_run).chain([&better]);
    let mut edges: BTreeSet<_> = all.flat_map(|range| [*range.start(), range.end().next()]).collect();
    edges.retain(|edge| *edge <= last);
    edges.extend([Index(0), last.next()]);

    let mut states: Vec<SideRange> = Vec::new();
    for (&first, next) in edges.iter().zip(edges.iter().skip(1)).filter(|(first, _)| !lies_in(unreplayed, **first)) {
        let side = if better.contains(&first) && !lies_in(gaps_of_run, first) { Side::Run } else { Side::Ledger };
        let continued = states.pop_if(|earlier| earlier.side == side && earlier.indexes.end().next() == first);
        let first = continued.map_or(first, |earlier| *earlier.indexes.start());
        states.push(SideRange { side, indexes: first..=next.prev() });
    }
    states
}
