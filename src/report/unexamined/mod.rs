//! The time of a report that could not be examined for problems, because the evidence has no state for it.
//!
//! That is the time before the oldest snapshot, and the time from a hole in a log or a gap in a ledger to the next
//! snapshot. The entries of such a time still show failures and stops, which `failures.rs` and `stops.rs` take from
//! their acts. They do not show how many allocations worked, or for how long, so none of this becomes an incident.
//! `words.rs` has the sentences for the title and the summary, and `table.rs` the list that follows them.

mod failures;
mod stops;
pub(super) mod table;
mod words;

use std::ops::RangeInclusive;

use jiff::Timestamp;

use super::postmortem::mark;
use super::stops::ReportStop;
use crate::cluster::acts::Act;
use crate::doctor::Mark;
use crate::error::Error;
use crate::ledger::ranges::lies_in;
use crate::types::Index;
pub(super) use failures::ReportedFailure;
use failures::{FailureList, FailureSeries};
use stops::StopFinder;

/// Gathers what the entries without a state show, while a log or a ledger is read.
#[derive(Default)]
pub(super) struct UnexaminedEntries {
    /// The ranges are in order. Each ends at the next known state, or at the largest index if no state follows.
    pub ranges: Vec<RangeInclusive<Index>>,
    pub is_of_ledger: bool,
    pub failures: FailureList,
    stops: StopFinder,
}

/// The parts of a report's period that were not examined, and what their entries show.
#[derive(Debug, Default)]
pub(super) struct UnexaminedTime {
    ranges: Vec<UnexaminedRange>,
    is_of_ledger: bool,
    failures: Vec<FailureSeries>,
    /// The stops of this time that the report has neither in its summary nor among its problems.
    pub stops: Vec<ReportStop>,
}

#[derive(Debug)]
struct UnexaminedRange {
    /// The first entry, with the time of the state before it if the period has that state.
    first: Mark,
    last: Mark,
    /// The period begins with this range.
    is_leading: bool,
    /// The state after the last entry is known.
    ends_with_state: bool,
}

/// What a report has examined of its period.
pub(super) enum ExaminedPeriod {
    /// The evidence has no state in the whole period.
    Nothing,
    /// The report examined the entries since `start`. If `has_gaps` is true, it did not examine all of them.
    Since { start: Mark, has_gaps: bool },
}

impl UnexaminedEntries {
    /// Call this with the acts of all entries in order, because a stop can end in an entry that has a state.
    pub fn note_act(&mut self, act: &Act) {
        self.stops.note(act, lies_in(&self.ranges, act.index()));
    }

    /// Returns the parts of the ranges that lie between two entries.
    pub fn within(&self, first: Index, last: Index) -> Vec<RangeInclusive<Index>> {
        let parts = self.ranges.iter().map(|range| first.max(*range.start())..=last.min(*range.end()));
        parts.filter(|part| !part.is_empty()).collect()
    }

    /// Returns what was not examined of the period from `start` to the entry `last`, and all stops that were found.
    pub fn finish(
        self,
        start: Mark,
        last: Index,
        time_of: impl Fn(Index) -> Result<Option<Timestamp>, Error>,
    ) -> Result<(UnexaminedTime, Vec<ReportStop>), Error> {
        let mut ranges = Vec::new();
        for range in &self.ranges {
            let from = start.index.max(*range.start());
            let to = last.min(*range.end());
            let is_leading = from == start.index;
            let ends_with_state = to == *range.end();
            // A period that begins with the entry of a snapshot lacks nothing.
            if from > to || (is_leading && ends_with_state && from == to) {
                continue;
            }
            let first = if is_leading { start } else { mark(from, time_of(from.prev())?) };
            let mut end_time = time_of(to)?;
            // An older recorder gave the state after a gap the time of the last entry before the gap.
            let is_misdated = self.is_of_ledger && !is_leading && end_time <= first.time;
            if to < last && (end_time.is_none() || is_misdated) {
                end_time = time_of(to.next())?.or(end_time);
            }
            ranges.push(UnexaminedRange { first, last: mark(to, end_time), is_leading, ends_with_state });
        }
        let failures = if ranges.is_empty() { Vec::new() } else { self.failures.finish() };
        let time = UnexaminedTime { ranges, is_of_ledger: self.is_of_ledger, failures, stops: Vec::new() };
        Ok((time, self.stops.finish()))
    }
}

impl UnexaminedTime {
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    pub fn contains(&self, index: Index) -> bool {
        let next = self.ranges.get(self.ranges.partition_point(|range| range.last.index < index));
        next.is_some_and(|range| range.first.index <= index)
    }

    /// Returns the part of the period from `start` to the entry `last` that was examined.
    pub fn examined(&self, start: Mark, last: Index) -> ExaminedPeriod {
        let has_gaps = self.ranges.iter().any(|range| !range.is_leading && range.first.index <= last);
        match self.ranges.first().filter(|range| range.is_leading) {
            None => ExaminedPeriod::Since { start, has_gaps },
            Some(leading) if leading.ends_with_state => {
                ExaminedPeriod::Since { start: mark(leading.last.index.next(), leading.last.time), has_gaps }
            }
            Some(_) => ExaminedPeriod::Nothing,
        }
    }
}
