//! Reads, inserts and deletes the rows of the table `problem`. `problems/merge.rs` decides which rows it is to have.

use rusqlite::{Connection, Result as Sqlite, Row, params};

use crate::doctor::{Mark, ProblemRecord};
use crate::ledger::reader::problems::problem_at;
use crate::ledger::sql::{CachedQueries, index, stored, time_text};
use crate::ledger::stored_json;
use crate::types::Index;

#[derive(Clone, PartialEq)]
pub(super) struct ProblemRow {
    /// The ID of the row in SQLite, or `None` for a new row. The ID that users see is in the problem.
    pub id: Option<i64>,
    /// The first entry at which a run knew the problem. It is later than the start if the run found it under way.
    pub found: Index,
    pub problem: ProblemRecord,
}

impl ProblemRow {
    /// Reads the columns `id`, `found_idx` and `json`.
    pub fn read(row: &Row<'_>) -> Sqlite<Self> {
        Ok(ProblemRow { id: row.get(0)?, found: index(row.get(1)?), problem: problem_at(row, 2)? })
    }

    /// Returns true if the problem was known to be open right after this entry.
    pub fn holds_at(&self, entry: Index) -> bool {
        self.found <= entry && outlasts(&self.problem, entry)
    }

    pub fn close(&mut self, until: Mark) {
        self.problem.open = false;
        self.problem.until = Some(until);
        self.problem.links.closed = None;
    }

    /// Returns this row, extended by what a later run says of the same problem.
    pub fn continued(&self, later: &ProblemRecord) -> Self {
        ProblemRow { problem: self.problem.joined(later), ..*self }
    }
}

/// Returns true unless the problem was known to have ended by this entry.
pub(super) fn outlasts(problem: &ProblemRecord, entry: Index) -> bool {
    problem.closed().is_none_or(|closed| closed > entry)
}

/// Returns the problems that have ended most recently.
pub(super) fn recently_ended(conn: &Connection) -> Sqlite<Vec<ProblemRecord>> {
    let sql = "SELECT json FROM problem WHERE until_idx NOT NULL ORDER BY until_idx DESC LIMIT 20000";
    conn.rows(sql, [], |row| problem_at(row, 0))
}

/// Does nothing for a new row.
pub(super) fn delete_problem(conn: &Connection, row: &ProblemRow) -> Sqlite<()> {
    conn.run("DELETE FROM problem WHERE id = ?", [row.id]).map(drop)
}

/// A row that has an ID must have been deleted first.
pub(super) fn insert_problem(conn: &Connection, row: &ProblemRow) -> Sqlite<()> {
    withdraw_ending(conn, row)?;
    let sql = "INSERT INTO problem (id, check_name, severity, namespace, object, idx, time, until_idx, until_time,
                                    lasts, text, cause_idx, cause_by, cause_text, found_idx, json, closed_idx,
                                    cause_basis)
               SELECT ?1, p ->> 'check', p ->> 'severity', p ->> 'namespace', p ->> 'object', p ->> '$.since.index', ?2,
                      p ->> '$.until.index', ?3, p ->> 'open', p ->> 'text', p ->> '$.cause.index', p ->> '$.cause.by',
                      p ->> '$.cause.text', ?4, p, ?6, p ->> '$.cause.basis'
                 FROM (SELECT ?5 AS p)";
    let problem = &row.problem;
    let time = problem.since.time.map(time_text);
    let until_time = problem.until.and_then(|until| until.time).map(time_text);
    // Texts and numbers always become JSON.
    let json = stored_json::to_string(&problem.as_row()).unwrap_or_default();
    conn.run(sql, params![row.id, time, until_time, stored(row.found), json, problem.closed().map(stored)]).map(drop)
}

/// Deletes an ended row with the same start, because a problem that comes back had not ended after all.
fn withdraw_ending(conn: &Connection, row: &ProblemRow) -> Sqlite<()> {
    let ProblemRecord { id, check, namespace, object, since, .. } = &row.problem;
    let sql = "DELETE FROM problem
                WHERE object = ?1 AND (check_name = ?2 OR json ->> 'id' = ?7) AND namespace IS ?3 AND idx = ?4
                  AND time IS ?5 AND until_idx BETWEEN ?4 AND ?6";
    let time = since.time.map(time_text);
    conn.run(sql, params![object, check.name(), namespace, stored(since.index), time, stored(row.found), id]).map(drop)
}
