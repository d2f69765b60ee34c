//! Bounds the times of the problems that touch a gap.
//!
//! The reader does this, so it holds for the ledgers of every release, and follows a gap that a later run fills in part.

use rusqlite::{Connection, Result as Sqlite, params};

use super::problems::{mark, problem_at};
use crate::doctor::{Mark, Problem, ProofOfEnd, StateGap};
use crate::health::thresholds::STEADY_RUN;
use crate::ledger::revisions;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::types::Index;

pub(super) struct StateGaps(Vec<StateGap>);

impl StateGaps {
    pub fn read(conn: &Connection) -> Sqlite<Self> {
        let snapshots = conn.rows("SELECT idx FROM snapshot WHERE role = 'gap' ORDER BY idx", [], |row| row.get(0))?;
        let mut gaps = Vec::new();
        for idx in snapshots {
            let (last_known, mut snapshot) = (mark(conn, state_before(conn, idx)?)?, mark(conn, index(idx))?);
            if snapshot.time <= last_known.time {
                let sql = "SELECT coalesce((SELECT appended_at FROM entry WHERE idx >= ?1 ORDER BY idx LIMIT 1),
                                           (SELECT time FROM entry_time WHERE idx >= ?1 ORDER BY idx LIMIT 1))";
                snapshot.time = conn.value::<String>(sql, [idx])?.and_then(|time| time.parse().ok());
            }
            gaps.extend((last_known.index < snapshot.index).then_some(StateGap { last_known, snapshot }));
        }
        Ok(StateGaps(gaps))
    }

    /// Returns the gap in which the problem ended, or may have.
    fn gap_with_end(&self, conn: &Connection, problem: &Problem) -> Sqlite<Option<&StateGap>> {
        let Some(until) = problem.until else { return Ok(None) };
        for gap in &self.0 {
            if gap.hides_end_of(problem)
                || (gap.may_hide_last_start(problem)
                    && recovery(conn, problem, until.index)?.is_some_and(|whole| whole.index <= gap.snapshot.index))
            {
                return Ok(Some(gap));
            }
        }
        Ok(None)
    }

    pub fn bound(&self, conn: &Connection, problem: &mut Problem) -> Sqlite<()> {
        self.0.iter().for_each(|gap| gap.correct_times(problem));
        let Some(gap) = self.gap_with_end(conn, problem)? else { return Ok(()) };
        let before = revisions::of(conn, problem, gap.last_known.index)?;
        problem.links.lowest = before.and_then(|before| before.links.lowest).or(problem.links.lowest);
        let recovered = recovery(conn, problem, gap.last_known.index)?;
        gap.bound_end(problem, recovered);
        problem.may_have_continued = gap.hides_end_of(problem) && !is_end_proven(conn, problem, *gap)?;
        Ok(())
    }
}

/// Returns false if the object has the same trouble after the gap, or if garbage collection may only have hidden it.
fn is_end_proven(conn: &Connection, problem: &Problem, gap: StateGap) -> Sqlite<bool> {
    let Problem { namespace, object, .. } = problem;
    let snapshot = int(gap.snapshot.index.0);
    let sql = "SELECT json FROM problem
                WHERE namespace IS ?1 AND object = ?2 AND idx <= ?3 AND (closed_idx IS NULL OR closed_idx > ?3)";
    let later = conn.rows(sql, params![namespace, object, snapshot], |row| problem_at(row, 0))?;
    if later.iter().any(|other| other.id != problem.id && other.key() == problem.key()) {
        return Ok(false);
    }
    if problem.is_outage() && is_unsteady(conn, problem, gap.snapshot)? {
        return Ok(false);
    }
    const JOB: &str = "WITH own AS (SELECT * FROM job_row WHERE namespace = ?1 AND job = ?2 AND idx <= ?3),
                            newest AS (SELECT * FROM own ORDER BY idx DESC, id DESC LIMIT 1)";
    match ProofOfEnd::of(problem) {
        ProofOfEnd::NotCollected => {
            let sql = format!("{JOB} SELECT 1 FROM own, newest WHERE own.type LIKE '%batch' AND newest.status IS NULL");
            Ok(!conn.has(&sql, params![namespace, object, snapshot])?)
        }
        ProofOfEnd::JobHasChanged => {
            let sql = format!(
                "{JOB} SELECT 1 FROM newest WHERE status IS NULL
                           OR version != (SELECT version FROM own WHERE idx <= ?4 ORDER BY idx DESC, id DESC LIMIT 1)"
            );
            conn.has(&sql, params![namespace, object, snapshot, int(gap.last_known.index.0)])
        }
        ProofOfEnd::NodeIsUp => {
            let sql = "SELECT 1 FROM health WHERE idx = ? AND object = ? AND condition IN ('ready', 'unready')";
            conn.has(sql, params![snapshot, problem.evidence.nodes.first()])
        }
        ProofOfEnd::Impossible => Ok(false),
    }
}

/// Returns true if the snapshot may have caught the problem's job between two failures.
fn is_unsteady(conn: &Connection, problem: &Problem, snapshot: Mark) -> Sqlite<bool> {
    let sql = "SELECT 1 FROM (SELECT condition, facts FROM health
                               WHERE idx <= ? AND object_kind = 'job' AND namespace = ? AND object = ?
                               ORDER BY idx DESC, id DESC LIMIT 1)
                WHERE condition IN ('deploying', 'starting', 'degraded', 'running')
                   OR unixepoch(facts ->> '$.working.since.time') > ?";
    let steady_since = snapshot.time.map(|time| time.as_second() - STEADY_RUN.as_secs());
    conn.has(sql, params![int(snapshot.index.0), problem.namespace, problem.object, steady_since])
}

/// Returns the last entry up to `idx` that was replayed, or else the last snapshot before `idx`, whichever is later.
pub(in crate::ledger) fn state_before(conn: &Connection, idx: i64) -> Sqlite<Index> {
    let sql = "SELECT max(coalesce((SELECT max(idx) FROM entry WHERE idx <= ?1 AND outcome != 'unknown'), 0),
                          coalesce((SELECT max(idx) FROM snapshot WHERE idx < ?1), 0))";
    Ok(index(conn.value(sql, [idx])?.unwrap_or(idx)))
}

/// Returns the moment since which the problem's job had lacked nothing by the entry `at`.
fn recovery(conn: &Connection, problem: &Problem, at: Index) -> Sqlite<Option<Mark>> {
    let sql = "WITH own AS (SELECT idx, working, wanted FROM health
                             WHERE idx BETWEEN ? AND ? AND object_kind = 'job' AND namespace = ? AND object = ?)
               SELECT min(idx) FROM own
                WHERE working >= wanted AND idx > (SELECT coalesce(max(idx), 0) FROM own WHERE working < wanted)";
    let idx = conn.value(sql, params![int(problem.since.index.0), int(at.0), problem.namespace, problem.object])?;
    idx.map(|idx| mark(conn, index(idx))).transpose()
}
