//! The problems in a ledger.

use rusqlite::types::Type;
use rusqlite::{Connection, Result as Sqlite, Row};

use super::LedgerFile;
use super::gaps::{OpenTimes, StateGaps};
use crate::doctor::{Mark, Problem, ProblemRecord};
use crate::ledger::sql::{CachedQueries, index, int, stored};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{CountGap, LedgerError, LedgerSummary, RangeCoverage, revisions, summary};
use crate::types::Index;

impl LedgerFile {
    /// Those that were known by the entry `until`, as they were then. One that an older schema recorded has its latest
    /// wording.
    pub fn problems(&self, until: Index) -> Result<Vec<Problem>, LedgerError> {
        let now = self.mark(until)?;
        Ok(self.problem_records(until)?.into_iter().map(|record| record.render(now)).collect())
    }

    pub(crate) fn problem_records(&self, until: Index) -> Result<Vec<ProblemRecord>, LedgerError> {
        let sql = "SELECT json FROM problem WHERE idx <= ? ORDER BY idx, id";
        self.read(|conn| {
            let has_revisions = Unrecorded::Revisions.through(conn)? < Some(until) && until < self.last;
            let gaps = StateGaps::read(conn)?;
            let mut problems = Vec::new();
            let stored = conn.rows(sql, [int(until.0)], |row| problem_at(row, 0))?;
            let mut open_times = OpenTimes::default();
            for problem in &stored {
                open_times.add(problem);
            }
            for mut problem in stored {
                if problem.closed().is_none_or(|closed| closed > until) {
                    problem.open = true;
                    problem.until = None;
                    problem.links.closed = None;
                    if has_revisions {
                        let Some(then) = revisions::of(conn, &problem, until)? else { continue };
                        problem = then;
                    }
                }
                gaps.bound(conn, &mut problem, &open_times, until)?;

                problems.push(problem);
            }
            Ok(problems)
        })
    }

    /// A warning if the problems at this entry have a later wording.
    #[doc(hidden)]
    pub fn unrecorded_revisions(&self, until: Index) -> Result<Option<String>, LedgerError> {
        self.read(|conn| {
            if until < self.last && Unrecorded::Revisions.through(conn)? >= Some(until) {
                Ok(Unrecorded::Revisions.warning(conn)?)
            } else {
                Ok(None)
            }
        })
    }

    /// The entry after which every problem was recorded, apart from those in gaps.
    #[doc(hidden)]
    pub fn first_examined(&self) -> Result<Mark, LedgerError> {
        self.read(|conn| Ok(mark(conn, summary::first_examined(conn)?)?))
    }

    pub(crate) fn summary(&self) -> Result<LedgerSummary, LedgerError> {
        self.read(|conn| Ok(LedgerSummary::read(conn, &self.gaps)?))
    }

    /// An entry with its time, if the ledger has that.
    pub fn mark(&self, index: Index) -> Result<Mark, LedgerError> {
        self.read(|conn| Ok(mark(conn, index)?))
    }

    /// A warning if no run has looked for problems at some of the entries from `first` to `last`. Gaps do not count.
    pub fn unexamined(&self, first: Index, last: Index) -> Result<Option<String>, LedgerError> {
        self.read(|conn| {
            // A log has no problems from before its first state either.
            let base = conn.value("SELECT min(idx) FROM snapshot", [])?.map_or(first, index);
            let first = first.max(base.next()).min(last);
            if Unrecorded::Problems.through(conn)? >= Some(first) {
                return Ok(Unrecorded::Problems.warning(conn)?);
            }
            for gap in CountGap::read_all(conn)?.iter().filter(|gap| gap.coverage == RangeCoverage::EntriesOnly) {
                let entry = gap.first_index.max(first);
                if gap.entries().touches(first, last) && !conn.knows_state(entry)? {
                    return Ok(Some(format!(
                        "no copy had the state at entry {entry}, so problems of that time can be missing"
                    )));
                }
            }
            Ok(None)
        })
    }
}

pub(in crate::ledger) fn mark(conn: &Connection, index: Index) -> Sqlite<Mark> {
    let mut time = conn.value::<String>("SELECT appended_at FROM entry WHERE idx = ?", [int(index.0)])?;
    if time.is_none() {
        let sql = "SELECT time FROM entry_time WHERE idx <= ?1 AND EXISTS (SELECT 1 FROM entry WHERE idx = ?1)
                    ORDER BY idx DESC LIMIT 1";
        time = conn.value(sql, [int(index.0)])?;
    }
    if time.is_none() {
        // A snapshot has a time even if the ledger lacks its entry.
        time = conn.value("SELECT time FROM health WHERE idx = ? AND time NOT NULL", [int(index.0)])?;
    }
    Ok(Mark { index, time: time.and_then(|time| time.parse().ok()), or_earlier: false })
}

/// Returns the last entry or snapshot up to `entry` that [`mark`] can date. An index in a gap has no time of its own.
pub(in crate::ledger) fn last_dated(conn: &Connection, entry: Index) -> Sqlite<Mark> {
    let sql = "SELECT max(idx) FROM (SELECT max(idx) AS idx FROM entry WHERE idx <= ?1
                            UNION ALL SELECT max(idx) FROM health WHERE idx <= ?1 AND time NOT NULL)";
    mark(conn, conn.find_index(sql, [stored(entry)])?.unwrap_or(entry))
}

pub(in crate::ledger) fn problem_at(row: &Row<'_>, column: usize) -> Sqlite<ProblemRecord> {
    let problem = serde_json::from_str(&row.get::<_, String>(column)?);
    problem.map_err(|error| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, error.into()))
}
