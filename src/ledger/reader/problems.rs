//! The problems in a ledger.

use rusqlite::types::Type;
use rusqlite::{Connection, Result as Sqlite, Row};

use super::LedgerFile;
use crate::doctor::{Mark, Problem};
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, migrate};
use crate::types::Index;

impl LedgerFile {
    /// Those that had begun by the entry `until`, open or resolved as they were then. Each has its latest wording.
    pub fn problems(&self, until: Index) -> Result<Vec<Problem>, LedgerError> {
        if self.schema < migrate::WITH_SOURCES {
            return Ok(Vec::new());
        }
        let (sql, now) = ("SELECT json FROM problem WHERE idx <= ? ORDER BY idx, id", self.mark(until)?);
        let mut problems = self.read(|conn| Ok(conn.rows(sql, [int(until.0)], |row| problem_at(row, 0))?))?;
        for problem in &mut problems {
            problem.until.take_if(|end| end.index > until);
            problem.open = problem.until.is_none();
            problem.measure(now);
        }
        Ok(problems)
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
            let sql = "SELECT min(idx) FROM entry WHERE idx BETWEEN ? AND ? AND outcome = 'unknown'
                          AND idx NOT IN (SELECT idx FROM snapshot)";
            let unknown = conn.value::<i64>(sql, [int(first.0), int(last.0)])?;
            Ok(unknown
                .map(|idx| format!("no copy had the state at entry {idx}, so problems of that time can be missing")))
        })
    }
}

pub(in crate::ledger) fn mark(conn: &Connection, index: Index) -> Sqlite<Mark> {
    let time = conn.value::<String>("SELECT appended_at FROM entry WHERE idx = ?", [int(index.0)])?;
    Ok(Mark { index, time: time.and_then(|time| time.parse().ok()), or_earlier: false })
}

pub(in crate::ledger) fn problem_at(row: &Row<'_>, column: usize) -> Sqlite<Problem> {
    let problem = serde_json::from_str(&row.get::<_, String>(column)?);
    problem.map_err(|error| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, error.into()))
}
