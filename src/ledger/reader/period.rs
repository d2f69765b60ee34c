//! The time that a range of a ledger stands for, and the parts of it in which the health of jobs was recorded.

use jiff::{SignedDuration, Timestamp};
use rusqlite::{Connection, Result as Sqlite};

use super::gaps::state_before;
use super::problems::mark;
use super::{LedgerFile, LedgerSpan};
use crate::doctor::Mark;
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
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
            last.time = until.or(mark(conn, to)?.time.max(last.time));
            let unrecorded = Unrecorded::Health.through(conn)?;
            let mut ranges = ranges(conn, unrecorded, self.last)?;
            ranges.retain(|range| range.first.index <= to);
            let unrecorded_through = unrecorded.filter(|through| *through >= from);
            Ok(Some(RecordedPeriod { first, last, ranges, unrecorded_through }))
        })
    }
}

fn ranges(conn: &Connection, unrecorded: Option<Index>, end: Index) -> Sqlite<Vec<RecordedRange>> {
    let Some(base) = conn.value::<i64>("SELECT min(idx) FROM snapshot", [])? else { return Ok(Vec::new()) };
    let sql = "SELECT DISTINCT idx FROM snapshot WHERE role IN ('gap', 'restored') AND idx > ? AND idx <= ? ORDER BY 1";
    let mut unbroken = Vec::new();
    let mut start = index(base);
    for snapshot in conn.rows(sql, [base, int(end.0)], |row| row.get(0))? {
        let last_known = state_before(conn, index(snapshot))?;
        if last_known < index(snapshot) {
            unbroken.push(start..=last_known);
            start = index(snapshot);
        }
    }
    unbroken.push(start..=state_before(conn, end)?.max(start));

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
    let outermost = |order: &str| -> Sqlite<Option<Timestamp>> {
        let sql = format!(
            "SELECT appended_at, idx FROM entry WHERE idx BETWEEN ?1 AND ?2 AND appended_at NOT NULL
             UNION ALL SELECT time, idx FROM entry_time WHERE idx BETWEEN ?1 AND ?2 ORDER BY idx {order} LIMIT 1"
        );
        Ok(conn.value::<String>(&sql, [int(first.0), int(last.0)])?.and_then(|time| time.parse().ok()))
    };
    Ok([
        Mark { index: first, time: outermost("ASC")?, or_earlier: false },
        Mark { index: last, time: outermost("DESC")?, or_earlier: false },
    ])
}
