//! Reads and writes the table `problem`, which has what `doctor` has found. A row is read from its column `json`. The
//! other columns repeat parts of that for queries.
//!
//! A problem is *closed* at the entry at which raftscope knew that it had ended. That can be later than its end.

use std::collections::HashMap;

use rusqlite::{Connection, Params, Result, Row};

use super::sql::{CachedQueries, ReadColumns, values};
use super::stored_json;
use crate::doctor::{Mark, Problem, ProblemRecord};
use crate::types::{Index, JobKey};

#[derive(Clone, PartialEq)]
pub(crate) struct ProblemRow {
    /// The ID of the row in SQLite, or `None` for a new row. The ID that users see is in the problem.
    pub id: Option<i64>,
    /// The first entry at which a run knew the problem. It is later than the start if the run found it under way.
    pub found: Index,
    pub problem: ProblemRecord,
}

impl ProblemRow {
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
pub(crate) fn outlasts(problem: &ProblemRecord, entry: Index) -> bool {
    problem.closed().is_none_or(|closed| closed > entry)
}

const SELECT: &str = "SELECT id, found_idx, json, object FROM problem";

fn read(row: &Row<'_>) -> Result<ProblemRow> {
    read_with(row, row.json_at::<ProblemRecord>(2)?)
}

/// Reads a row whose JSON has been parsed already.
fn read_with(row: &Row<'_>, problem: ProblemRecord) -> Result<ProblemRow> {
    Ok(ProblemRow { id: row.get(0)?, found: row.index_at(1)?, problem })
}

fn problems_where(conn: &Connection, condition: &str, values: impl Params) -> Result<Vec<ProblemRecord>> {
    conn.rows(&format!("{SELECT} WHERE {condition}"), values, |row| Ok(read(row)?.problem))
}

pub(crate) fn count(conn: &Connection) -> Result<i64> {
    conn.count_rows("SELECT count(*) FROM problem", [])
}

/// Returns the problems that began by the entry `last`, in order.
pub(crate) fn begun_by(conn: &Connection, last: Index) -> Result<Vec<ProblemRecord>> {
    problems_where(conn, "idx <= ? ORDER BY idx, id", values![last])
}

/// Returns the problems that were known to be open right after an entry.
pub(crate) fn open_at(conn: &Connection, entry: Index) -> Result<Vec<ProblemRecord>> {
    problems_where(conn, "(closed_idx IS NULL OR closed_idx > ?1) AND found_idx <= ?1", values![entry])
}

/// Returns the problems that have ended most recently.
pub(crate) fn recently_ended(conn: &Connection) -> Result<Vec<ProblemRecord>> {
    problems_where(conn, "until_idx NOT NULL ORDER BY until_idx DESC LIMIT 20000", [])
}

/// Returns each time that the node with this ID was down.
pub(crate) fn outages_of_node(conn: &Connection, node: &str) -> Result<Vec<ProblemRecord>> {
    problems_where(conn, "check_name = 'node_down' AND json ->> '$.evidence.nodes[0]' = ?", [node])
}

/// Returns the problems of the wanted objects that were open at some point from the entry `first` to the entry `last`,
/// apart from wrong counts.
pub(crate) fn open_between(
    conn: &Connection,
    first: Index,
    last: Index,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<ProblemRow>> {
    let sql = format!(
        "{SELECT} WHERE (closed_idx IS NULL OR closed_idx > ?) AND found_idx <= ? AND check_name != 'wrong_count'"
    );
    let rows =
        conn.rows(
            &sql,
            values![first, last],
            |row| {
                if is_wanted(row.text_at(3)?) { read(row).map(Some) } else { Ok(None) }
            },
        )?;
    Ok(rows.into_iter().flatten().collect())
}

/// Returns the problems of an object that were found after the entry `after`, and began before `before`, in that order.
pub(crate) fn found_after(conn: &Connection, object: &str, after: Index, before: Index) -> Result<Vec<ProblemRow>> {
    let sql = format!("{SELECT} WHERE object = ? AND found_idx > ? AND idx < ? ORDER BY found_idx");
    conn.rows(&sql, values![object, after, before], read)
}

/// Returns the wrong counts of a job that had not ended before the index `first`.
pub(crate) fn wrong_counts(conn: &Connection, job: &JobKey, first: Index) -> Result<Vec<ProblemRow>> {
    // With `OR`, SQLite would read all of the job's ended problems.
    let of_job = format!("{SELECT} WHERE object = ?1 AND check_name = ?2 AND namespace = ?3");
    let sql = format!("{of_job} AND until_idx >= ?4 UNION ALL {of_job} AND until_idx IS NULL");
    conn.rows(&sql, values![job.id, Problem::WRONG_COUNT, job.namespace, first], read)
}

/// Reads the problems that were closed last. It keeps them by their JSON, because the next commit mostly reads the
/// same.
#[derive(Default)]
pub(crate) struct ClosedProblemCache(HashMap<String, ProblemRecord>);

impl ClosedProblemCache {
    /// Returns at most `limit` problems that were closed by an entry, the latest first.
    pub fn read_latest(&mut self, conn: &Connection, closed_by: Index, limit: usize) -> Result<Vec<ProblemRow>> {
        let sql = format!("{SELECT} WHERE closed_idx <= ? ORDER BY closed_idx DESC LIMIT ?");
        let mut parsed = std::mem::take(&mut self.0);
        conn.rows(&sql, values![closed_by, limit], |row| {
            let json = row.text_at(2)?;
            let closed = match parsed.remove(json) {
                Some(problem) => read_with(row, problem)?,
                None => read(row)?,
            };
            self.0.insert(json.to_owned(), closed.problem.clone());
            Ok(closed)
        })
    }
}

/// Does nothing for a new row.
pub(crate) fn delete(conn: &Connection, row: &ProblemRow) -> Result<()> {
    conn.run("DELETE FROM problem WHERE id = ?", [row.id])
}

/// A row that has an ID must have been deleted first.
pub(crate) fn insert(conn: &Connection, row: &ProblemRow) -> Result<()> {
    withdraw_ending(conn, row)?;
    let sql = "INSERT INTO problem (id, check_name, severity, namespace, object, idx, time, until_idx, until_time,
                                    lasts, text, cause_idx, cause_by, cause_text, found_idx, json, closed_idx,
                                    cause_basis)
               SELECT ?1, p ->> 'check', p ->> 'severity', p ->> 'namespace', p ->> 'object', p ->> '$.since.index', ?2,
                      p ->> '$.until.index', ?3, p ->> 'open', p ->> 'text', p ->> '$.cause.index', p ->> '$.cause.by',
                      p ->> '$.cause.text', ?4, p, ?6, p ->> '$.cause.basis'
                 FROM (SELECT ?5 AS p)";
    let problem = &row.problem;
    let until_time = problem.until.and_then(|until| until.time);
    let json = stored_json::to_string(&problem.as_row()).map_err(stored_json::failed)?;
    conn.run(sql, values![row.id, problem.since.time, until_time, row.found, json, problem.closed()])
}

/// Deletes an ended row with the same start, because a problem that comes back had not ended after all.
fn withdraw_ending(conn: &Connection, row: &ProblemRow) -> Result<()> {
    let ProblemRecord { id, check, namespace, object, since, .. } = &row.problem;
    let sql = "DELETE FROM problem
                WHERE object = ?1 AND (check_name = ?2 OR json ->> 'id' = ?7) AND namespace IS ?3 AND idx = ?4
                  AND time IS ?5 AND until_idx BETWEEN ?4 AND ?6";
    conn.run(sql, values![object, check.name(), namespace, since.index, since.time, row.found, id])
}
