//! Weighs a run's problems together with the ledger's ended ones, as a report would. That can change the causes of both.

use std::collections::HashMap;

use rusqlite::{Connection, Result as Sqlite};

use crate::doctor::{ProblemRecord, final_pass};
use crate::ledger::reader::problems::problem_at;
use crate::ledger::sql::{CachedQueries, index, stored};
use crate::ledger::writer::problem_rows::{ProblemRow, delete_problem, insert_problem};
use crate::types::Index;

const WEIGHED_ROWS: usize = 100;

/// The ended problems that the last commit read, by their JSON. The next commit mostly reads the same rows.
#[derive(Default)]
pub(super) struct EndedProblems(HashMap<String, ProblemRecord>);

impl EndedProblems {
    /// Weighs the problems with those that the ledger has closed by the entry `from`, and saves the changed causes.
    pub fn weigh_with(&mut self, conn: &Connection, problems: &mut Vec<ProblemRecord>, from: Index) -> Sqlite<()> {
        let mut ended = Vec::new();
        if problems.iter().any(ProblemRecord::bears_on_others) {
            ended = self.read_latest(conn, from)?;
            ended.retain(|row| problems.iter().all(|own| own.id != row.problem.id));
        }
        let count = problems.len();
        problems.extend(ended.iter().map(|row| row.problem.clone()));
        final_pass(problems);
        // The earlier half of the rows lacks its own neighbours, so its causes stay.
        for (row, weighed) in ended.iter().zip(problems.split_off(count)).take(WEIGHED_ROWS / 2) {
            if weighed.cause != row.problem.cause && !row.problem.has_cause_from_earlier_release() {
                delete_problem(conn, row)?;
                insert_problem(conn, &ProblemRow { problem: weighed, ..*row })?;
            }
        }
        Ok(())
    }

    /// Returns the last problems that were closed by this entry, the latest first.
    fn read_latest(&mut self, conn: &Connection, closed_by: Index) -> Sqlite<Vec<ProblemRow>> {
        let sql = "SELECT id, found_idx, json FROM problem WHERE closed_idx <= ? ORDER BY closed_idx DESC LIMIT ?";
        let mut known = std::mem::take(&mut self.0);
        conn.rows(sql, [stored(closed_by), WEIGHED_ROWS as i64], |row| {
            let json: String = row.get(2)?;
            let problem = match known.remove(&json) {
                Some(problem) => problem,
                None => problem_at(row, 2)?,
            };
            self.0.insert(json, problem.clone());
            Ok(ProblemRow { id: row.get(0)?, found: index(row.get(1)?), problem })
        })
    }
}
