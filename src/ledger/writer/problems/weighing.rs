//! Looks at a run's problems together with the ledger's ended ones, as a report would. One problem can turn out to be
//! the cause of another, so that can change the causes on both sides.

use rusqlite::{Connection, Result as Sqlite};

use crate::doctor::{ProblemRecord, final_pass};
use crate::ledger::store;
use crate::ledger::store::problem::{ClosedProblemCache, ProblemRow};
use crate::types::Index;

/// This many of the ledger's latest problems are looked at.
const WEIGHED_ROWS: usize = 100;

#[derive(Default)]
pub(super) struct EndedProblems(ClosedProblemCache);

impl EndedProblems {
    /// Weighs the problems with those that the ledger has closed by the entry `from`, and saves the changed causes.
    pub fn weigh_with(&mut self, conn: &Connection, problems: &mut Vec<ProblemRecord>, from: Index) -> Sqlite<()> {
        let mut ended = Vec::new();
        if problems.iter().any(ProblemRecord::bears_on_others) {
            ended = self.0.read_latest(conn, from, WEIGHED_ROWS)?;
            ended.retain(|row| problems.iter().all(|problem| problem.id != row.problem.id));
        }
        let count = problems.len();
        problems.extend(ended.iter().map(|row| row.problem.clone()));
        final_pass(problems);
        // The older half of the rows is weighed without the problems before it, so its causes stay.
        for (row, weighed) in ended.iter().zip(problems.split_off(count)).take(WEIGHED_ROWS / 2) {
            if weighed.cause != row.problem.cause && !row.problem.has_cause_from_earlier_release() {
                store::problem::delete(conn, row)?;
                store::problem::insert(conn, &ProblemRow { problem: weighed, ..*row })?;
            }
        }
        Ok(())
    }
}
