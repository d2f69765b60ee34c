//! Finds the time that a range of a ledger stands for, and the parts of it in which the health of jobs was recorded.

use jiff::SignedDuration;
use rusqlite::{Connection, Result as Sqlite};

use super::{LedgerFile, LedgerSpan};
use crate::doctor::Mark;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, store};
use crate::types::Index;

#[derive(Debug)]
pub(crate) struct RecordedPeriod {
    /// The first and the last entry of the range. If an end was given as a time, its mark has that time.
    pub first: Mark,
    pub last: Mark,
    /// Every range that begins by the end of the period, in order. Their ends can lie outside the period.
    pub ranges: Vec<RecordedRange>,
    /// The last entry for which an older schema recorded no health, unless that is before the period.
    pub unrecorded_through: Option<Index>,
}

/// A snapshot, and the entries that were replayed from it without a break.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordedRange {
    pub first: Mark,
    pub last: Mark,
}

impl LedgerFile {
    /// Returns `None` if the range has no entries.
    pub(crate) fn period(&self, span: &LedgerSpan) -> Result<Option<RecordedPeriod>, LedgerError> {
        let Some((from, to)) = span.entries else { return Ok(None) };
        self.query(|conn| {
            let [mut first, mut last] = dated(conn, from, to)?;
            let [before, until] = span.cutoffs;
            let since = before.and_then(|before| before.checked_add(SignedDuration::from_nanos(1)).ok());
            first.time = since.or(first.time);
            // A range can end with a snapshot whose entry the ledger lacks.
            let time_of_end = [store::times::mark(conn, to)?.time, last.time].into_iter().flatten().max();
            last.time = until.or(time_of_end);
            let unrecorded = Unrecorded::Health.through(conn)?;
            let mut ranges = ranges(conn, unrecorded, self.last)?;
            ranges.retain(|range| range.first.index <= to);
            let unrecorded_through = unrecorded.filter(|through| *through >= from);
            Ok(Some(RecordedPeriod { first, last, ranges, unrecorded_through }))
        })
    }
}

/// Returns the unbroken ranges up to the index `end`. They leave out the entries up to `unrecorded`, which have no
/// health.
fn ranges(conn: &Connection, unrecorded: Option<Index>, end: Index) -> Sqlite<Vec<RecordedRange>> {
    let Some(base) = store::states::oldest_snapshot(conn)? else { return Ok(Vec::new()) };
    let mut unbroken = Vec::new();
    let mut start = base;
    for snapshot in store::states::interruptions(conn, base, end)? {
        let last_known = store::states::before(conn, snapshot)?;
        if last_known < snapshot {
            unbroken.push(start..=last_known);
            start = snapshot;
        }
    }
    unbroken.push(start..=store::states::before(conn, end)?.max(start));

    let mut ranges = Vec::new();
    for (first, last) in unbroken.into_iter().map(std::ops::RangeInclusive::into_inner) {
        if unrecorded.is_none_or(|through| through < last) {
            let [first, last] = dated(conn, first.max(unrecorded.unwrap_or_default()), last)?;
            ranges.push(RecordedRange { first, last });
        }
    }
    Ok(ranges)
}

/// Dates the two ends by the outermost entries between them that have a time.
fn dated(conn: &Connection, first: Index, last: Index) -> Sqlite<[Mark; 2]> {
    Ok([
        Mark { index: first, time: store::times::first_in(conn, first..=last)?, or_earlier: false },
        Mark { index: last, time: store::times::last_in(conn, first..=last)?, or_earlier: false },
    ])
}
