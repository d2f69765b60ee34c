//! Writes the table `problem`, and joins a run's problems to the ledger's on either side of its range.

use std::collections::{HashMap, HashSet};

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::run::{NEVER, Run};
use super::unseen_problems::{ProblemForecast, UnseenProblems};
use crate::doctor::{Mark, Problem, final_pass};
use crate::ledger::reader::gaps::state_before;
use crate::ledger::reader::problems::{mark, problem_at};
use crate::ledger::sql::{CachedQueries, index, indexes, stored, time_text};
use crate::ledger::stored_json;
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;

/// The ended problems that the last commit read, by their JSON. The next commit mostly reads the same rows.
#[derive(Default)]
pub(super) struct EndedProblems(HashMap<String, Problem>);

#[derive(Clone, PartialEq)]
pub(super) struct ProblemRow {
    pub id: Option<i64>,
    pub found: Index,
    pub problem: Problem,
}

/// Where this run's account meets the ledger's.
#[derive(Clone, Copy)]
struct MergeBoundary {
    idx: Index,
    /// The last known state before it, if the states in between are unknown.
    gap_after: Option<Index>,
    /// The end of a problem that does not cross it.
    end: Mark,
}

impl MergeBoundary {
    /// In a gap, a problem can have ended and come back for another reason.
    fn joins(self, later: &Problem) -> bool {
        self.gap_after.is_none_or(|last_known| !later.has_cause_after(last_known))
    }
}

impl ProblemRow {
    /// Reads the columns `id`, `found_idx` and `json`.
    pub fn read(row: &Row<'_>) -> Sqlite<Self> {
        Ok(ProblemRow { id: row.get(0)?, found: index(row.get(1)?), problem: problem_at(row, 2)? })
    }

    fn close(&mut self, until: Mark) {
        (self.problem.open, self.problem.until, self.problem.links.closed) = (false, Some(until), None);
    }

    fn holds_at(&self, idx: Index) -> bool {
        self.found <= idx && outlasts(&self.problem, idx)
    }

    fn continued(&self, later: &Problem) -> Self {
        let mut problem = self.problem.continued(later);
        // Garbage collection can leave a later replay nothing but the shortfall itself.
        if later.lacks_reason() && !self.problem.lacks_reason() {
            problem =
                Problem { open: later.open, until: later.until, severity: later.severity, ..self.problem.clone() };
            problem.links.closed = later.links.closed;
        }
        ProblemRow { problem, ..*self }
    }
}

pub(super) fn outlasts(problem: &Problem, idx: Index) -> bool {
    problem.closed().is_none_or(|closed| closed > idx)
}

/// The problems with one key.
#[derive(Default)]
struct Accounts {
    kept: Vec<ProblemRow>,
    /// This run's, in order.
    new: Vec<ProblemRow>,
}

impl Accounts {
    /// Returns where the ledger's account goes on after a run whose last entry is `last`. That is its next state, unless
    /// reconstructed counts have shown how the problem ended by then.
    fn end_boundary(&self, last: Index, next_state: MergeBoundary) -> MergeBoundary {
        let wrong_counts = self.kept.iter().filter(|row| row.problem.check == Problem::WRONG_COUNT);
        let mut ends = wrong_counts.filter(|row| row.holds_at(last)).filter_map(|row| row.problem.until);
        match ends.find(|end| !end.or_earlier && last < end.index && end.index <= next_state.idx) {
            Some(end) => MergeBoundary { idx: last, gap_after: None, end },
            None => next_state,
        }
    }

    fn join_start(&mut self, start: MergeBoundary) {
        let Accounts { kept, new } = self;
        // The doctor has adopted the problems that go on, so they have their IDs. Only a wrong count has none.
        for earlier in kept.iter().filter(|row| row.holds_at(start.idx)) {
            let id = earlier.problem.clone().identified().id;
            let is_free = |row: &&mut ProblemRow| row.id.is_none();
            if let Some(row) = new.iter_mut().filter(is_free).find(|row| row.problem.id == id) {
                (row.id, row.found) = (earlier.id, earlier.found);
            } else if let Some(row) = new.iter_mut().filter(is_free).find(|row| row.holds_at(start.idx))
                && start.joins(&row.problem)
            {
                *row = earlier.continued(&row.problem);
            } else {
                let mut row = earlier.clone();
                row.close(start.end);
                new.insert(0, row);
            }
        }
    }

    fn join_end(&mut self, conn: &Connection, start: MergeBoundary, end: MergeBoundary) -> Sqlite<()> {
        let Accounts { kept, new } = self;
        let mut later_rows = kept.iter().filter(|row| row.holds_at(end.idx));
        let Some(mut later) = later_rows.next().cloned() else { return Ok(()) };
        let others = Vec::from_iter(later_rows.filter(|row| new.iter().all(|own| own.id != row.id)).cloned());
        new.splice(..0, others);
        if let Some(row) = new.last_mut().filter(|row| row.holds_at(end.idx)) {
            if end.joins(&later.problem) {
                *row = row.continued(&later.problem);
                return Ok(());
            }
            row.close(end.end);
        }
        if later.found <= start.idx {
            // The ledger assumed that the problem went on through a gap, and this run has seen it end there. A later
            // checkpoint would bring it back.
            conn.run("DELETE FROM checkpoint WHERE idx >= ?", indexes([end.idx]))?;
            if !later.problem.has_symptom_after(end.idx) {
                return Ok(());
            }
            (later.id, later.found, later.problem.since, later.problem.cause) = (None, end.idx, end.end, None);
            later.problem.id.clear();
        }
        new.push(later);
        Ok(())
    }

    /// Decides how a problem went on that the ledger lacks at the run's end. A later run may have noticed it late.
    fn follow_unseen(&mut self, conn: &Connection, end: MergeBoundary, unseen: &mut UnseenProblems<'_>) -> Sqlite<()> {
        let Some(row) = self.new.last_mut().filter(|row| row.problem.open) else { return Ok(()) };
        let ended = unseen.ended_by(&row.problem, end.end.index)?;
        let sql = "SELECT id, found_idx, json FROM problem
                    WHERE object = ? AND found_idx > ? AND found_idx < ? ORDER BY found_idx";
        let values = params![row.problem.object, stored(end.idx), stored(ended.unwrap_or(NEVER))];
        let later = conn.rows(sql, values, ProblemRow::read)?;
        if let Some(later) = later.into_iter().find(|later| later.problem.key() == row.problem.key()) {
            *row = row.continued(&later.problem);
            self.kept.push(later);
        } else if let Some(ended) = ended {
            row.close(mark(conn, ended)?.at_the_latest());
        }
        Ok(())
    }
}

impl EndedProblems {
    /// Weighs the problems together with those that the ledger has closed by the entry `from`, as a report would. It saves
    /// a changed cause only for the later half of those rows, because the earlier half lacks its own neighbours.
    pub fn weigh_with(&mut self, conn: &Connection, problems: &mut Vec<Problem>, from: Index) -> Sqlite<()> {
        const ENDED_ROWS: usize = 100;
        let mut ended = Vec::new();
        if problems.iter().any(Problem::bears_on_others) {
            let sql = "SELECT id, found_idx, json FROM problem WHERE closed_idx <= ? ORDER BY closed_idx DESC LIMIT ?";
            let mut known = std::mem::take(&mut self.0);
            ended = conn.rows(sql, [stored(from), ENDED_ROWS as i64], |row| {
                let json: String = row.get(2)?;
                let problem = match known.remove(&json) {
                    Some(problem) => problem,
                    None => problem_at(row, 2)?,
                };
                self.0.insert(json, problem.clone());
                Ok(ProblemRow { id: row.get(0)?, found: index(row.get(1)?), problem })
            })?;
            ended.retain(|row| problems.iter().all(|own| own.id != row.problem.id));
        }
        let count = problems.len();
        problems.extend(ended.iter().map(|row| row.problem.clone()));
        final_pass(problems);
        for (row, problem) in ended.iter().zip(problems.split_off(count)).take(ENDED_ROWS / 2) {
            if problem.cause != row.problem.cause && !row.problem.has_cause_from_earlier_release() {
                conn.run("DELETE FROM problem WHERE id = ?", [row.id])?;
                insert_problem(conn, &ProblemRow { problem, ..*row })?;
            }
        }
        Ok(())
    }
}

/// With `objects`, the problems of all other objects are left as they are.
pub(super) fn merge(
    run: &Run<'_>,
    problems: &[Problem],
    from: Index,
    objects: Option<&HashSet<String>>,
    forecast: ProblemForecast<'_>,
) -> Sqlite<()> {
    let is_merged = |object: &str| objects.is_none_or(|objects| objects.contains(object));
    let conn = run.conn();
    let (start, end) = (boundary(conn, from)?, run.ledger_resumes()?.map(|idx| boundary(conn, idx)).transpose()?);
    let sql = "SELECT id, found_idx, json, object FROM problem
                WHERE (closed_idx IS NULL OR closed_idx > ?) AND found_idx <= ? AND check_name != 'wrong_count'";
    let kept = conn.rows(sql, indexes([from, end.map_or(NEVER, |end| end.idx)]), |row| {
        is_merged(row.get_ref(3)?.as_str()?).then(|| ProblemRow::read(row)).transpose()
    })?;
    let mut accounts: HashMap<_, Accounts> = HashMap::new();
    for row in kept.into_iter().flatten() {
        // What an older schema stored as a problem of its own can be a stage of an outage now.
        let id = || row.problem.clone().identified().id;
        let adopted =
            row.problem.links.facts.is_none().then(id).and_then(|id| problems.iter().find(|new| new.id == id));
        let key = adopted.unwrap_or(&row.problem).key();
        accounts.entry(key).or_default().kept.push(row);
    }
    for problem in problems.iter().filter(|problem| is_merged(&problem.object)) {
        let row = ProblemRow { id: None, found: problem.since.index.max(from), problem: problem.clone() };
        accounts.entry(problem.key()).or_default().new.push(row);
    }
    let (mut changed, mut unseen) = (Vec::new(), UnseenProblems::new(run, forecast)?);
    for account in accounts.values_mut() {
        let end = end.map(|end| account.end_boundary(run.ranges.end, end));
        // This run knows nothing of a problem that began after it, and does not cross the boundary.
        account.kept.retain(|row| row.found <= run.ranges.end || end.is_none_or(|end| row.holds_at(end.idx)));
        account.join_start(start);
        match end {
            Some(end) if account.kept.iter().any(|row| row.holds_at(end.idx)) => account.join_end(conn, start, end)?,
            Some(end) => account.follow_unseen(conn, end, &mut unseen)?,
            None => {}
        }
        for row in account.kept.iter().filter(|row| !account.new.contains(row)) {
            conn.run("DELETE FROM problem WHERE id = ?", [row.id])?;
        }
        changed.extend(account.new.iter().filter(|row| !account.kept.contains(row)));
    }
    // A new row must not take the ID of one that is yet to be written back.
    changed.sort_by_cached_key(|row| (row.id.is_none(), row.found, row.problem.key()));
    changed.into_iter().try_for_each(|row| insert_problem(conn, row))?;
    Unrecorded::Problems.filled(conn, from, run.ranges.end)
}

/// Returns the problems that have ended most recently.
pub(super) fn recently_ended(conn: &Connection) -> Sqlite<Vec<Problem>> {
    let sql = "SELECT json FROM problem WHERE until_idx NOT NULL ORDER BY until_idx DESC LIMIT 20000";
    conn.rows(sql, [], |row| problem_at(row, 0))
}

fn boundary(conn: &Connection, idx: Index) -> Sqlite<MergeBoundary> {
    let is_after_gap = !conn.has("SELECT 1 FROM entry WHERE idx = ? AND outcome != 'unknown'", indexes([idx]))?;
    let end = if is_after_gap || !conn.knows_state(idx.next())? { idx } else { idx.next() };
    let gap_after = is_after_gap.then(|| state_before(conn, idx)).transpose()?;
    Ok(MergeBoundary { idx, gap_after, end: Mark { or_earlier: true, ..mark(conn, end)? } })
}

pub(super) fn insert_problem(conn: &Connection, ProblemRow { id, found, problem }: &ProblemRow) -> Sqlite<()> {
    let Problem { check, namespace, object, since, until, .. } = problem;
    let found = stored(*found);
    // A problem that comes back with the same start had not ended after all.
    let resumed = "DELETE FROM problem
                    WHERE object = ?1 AND (check_name = ?2 OR json ->> 'id' = ?7) AND namespace IS ?3 AND idx = ?4
                      AND time IS ?5 AND until_idx BETWEEN ?4 AND ?6";
    let time = since.time.map(time_text);
    conn.run(resumed, params![object, check, namespace, stored(since.index), time, found, problem.id])?;
    let sql = "INSERT INTO problem (id, check_name, severity, namespace, object, idx, time, until_idx, until_time,
                                    lasts, text, cause_idx, cause_by, cause_text, found_idx, json, closed_idx,
                                    cause_basis)
               SELECT ?1, p ->> 'check', p ->> 'severity', p ->> 'namespace', p ->> 'object', p ->> '$.since.index', ?2,
                      p ->> '$.until.index', ?3, p ->> 'open', p ->> 'text', p ->> '$.cause.index', p ->> '$.cause.by',
                      p ->> '$.cause.text', ?4, p, ?6, p ->> '$.cause.basis'
                 FROM (SELECT ?5 AS p)";
    // Texts and numbers always become JSON.
    let json = stored_json::to_string(&problem.as_stored()).unwrap_or_default();
    let (until_time, closed) = (until.and_then(|until| until.time).map(time_text), problem.closed().map(stored));
    conn.run(sql, params![id, time, until_time, found, json, closed]).map(drop)
}
