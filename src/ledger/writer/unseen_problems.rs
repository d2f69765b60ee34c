//! Finds out how a problem went on that is open at a run's end, and that the ledger's later runs could not see.
//!
//! A snapshot does not show that a voter has left, or why a collected job failed. So a run that began at one says
//! nothing against such a problem. It lasts until the ledger shows a change that ends it, or until its time is up.

use std::collections::HashMap;
use std::time::Duration;

use rusqlite::{Result as Sqlite, params};

use super::run::Run;
use crate::doctor::{EndingSign, Problem};
use crate::ledger::reader::problems::mark;
use crate::ledger::sql::{CachedQueries, index, indexes, stored};
use crate::types::Index;

/// Returns the run's problems as they would be if this much time passed without an entry.
pub(crate) type ProblemForecast<'f> = &'f dyn Fn(Duration) -> Vec<Problem>;

const JOB_STARTED: &str = "
    SELECT min(idx) FROM health
     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3 AND condition != 'idle'";

const JOB_CHANGED: &str = "
    SELECT min(idx) FROM event
     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND job = ?3 AND object IS NULL AND scope = 'cluster'";

const JOB_WORKS: &str = "
    SELECT min(idx) FROM health
     WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3
       AND condition IN ('working', 'succeeded', 'parent')";

/// Finds each change of the servers, with the sum of the changes in voters so far. A new server gets its vote in an
/// entry that adds no address. Before Nomad 1.3, whose entries have no times, it had the vote at once.
const VOTER_CHANGES: &str = "
    SELECT idx, sum(CASE WHEN removed THEN -removed WHEN added THEN appended_at IS NULL ELSE 1 END) OVER (ORDER BY idx)
      FROM (SELECT idx, json_array_length(facts, '$.details.added') AS added,
                   json_array_length(facts, '$.details.removed') AS removed
              FROM event WHERE idx > ?1 AND verb IN ('servers', 'servers_changed'))
      JOIN entry USING (idx) ORDER BY idx";

pub(super) struct UnseenProblems<'r> {
    run: &'r Run<'r>,
    forecast: ProblemForecast<'r>,
    /// The first later state that no replayed entry leads to.
    after_next_gap: Option<Index>,
    /// The forecast for the time of each entry that was asked about.
    forecasts: HashMap<Index, Vec<Problem>>,
}

impl<'r> UnseenProblems<'r> {
    pub fn new(run: &'r Run<'r>, forecast: ProblemForecast<'r>) -> Sqlite<Self> {
        let sql = "SELECT min(idx) FROM snapshot WHERE idx > ? AND role IN ('base', 'gap', 'restored')";
        let after_next_gap = run.conn().find_index(sql, indexes([run.ranges.end]))?;
        Ok(UnseenProblems { run, forecast, after_next_gap, forecasts: HashMap::new() })
    }

    /// Returns the entry by which the problem had ended, or `None` if it is open at the ledger's end.
    /// `next_state` is the first state that the ledger has after the run's end.
    pub fn ended_by(&mut self, problem: &Problem, next_state: Index) -> Sqlite<Option<Index>> {
        let (conn, end) = (self.run.conn(), self.run.ranges.end);
        let of_job = |sql| conn.find_index(sql, params![stored(end), problem.namespace, problem.object]);
        let mut signs = Vec::new();
        for sign in problem.ending_signs() {
            signs.extend(match sign {
                EndingSign::AnyState => return Ok(Some(next_state)),
                EndingSign::Gap => self.after_next_gap,
                EndingSign::JobStarted => of_job(JOB_STARTED)?,
                EndingSign::JobChanged => of_job(JOB_CHANGED)?,
                EndingSign::JobWorks => of_job(JOB_WORKS)?,
                EndingSign::VotersRestored => {
                    let changes =
                        conn.rows(VOTER_CHANGES, indexes([end]), |row| Ok((index(row.get(0)?), row.get(1)?)))?;
                    changes.into_iter().find_map(|(entry, change)| problem.ends_with_voters(change).then_some(entry))
                }
            });
        }
        let first_sign = signs.into_iter().min();
        let expired = self.expired_by(problem, first_sign.unwrap_or(self.run.ranges.last_known()))?;
        Ok(expired.or(first_sign).map(|ended| ended.max(next_state)))
    }

    /// Bisects the entries up to `last` for the first one whose time alone ends the problem.
    fn expired_by(&mut self, problem: &Problem, last: Index) -> Sqlite<Option<Index>> {
        if self.is_open_at(problem, last)? {
            return Ok(None);
        }
        let (mut open, mut ended) = (self.run.ranges.end, last);
        while open.next() < ended {
            let middle = Index(open.0.midpoint(ended.0));
            if self.is_open_at(problem, middle)? { open = middle } else { ended = middle }
        }
        Ok(Some(ended))
    }

    fn is_open_at(&mut self, problem: &Problem, entry: Index) -> Sqlite<bool> {
        let (now, then) = (mark(self.run.conn(), self.run.ranges.end)?, mark(self.run.conn(), entry)?);
        let quiet = then.elapsed(now).and_then(|quiet| quiet.try_into().ok()).unwrap_or_default();
        let problems = self.forecasts.entry(entry).or_insert_with(|| (self.forecast)(quiet));
        Ok(problems.iter().any(|later| later.open && later.object == problem.object && later.key() == problem.key()))
    }
}
