//! Saves doctor's problems for the entries that this run knows best, and joins them to the ledger's on either side.

use std::collections::{HashMap, HashSet};

use rusqlite::{Result as Sqlite, params};

use super::LedgerWriter;
use crate::doctor::{Mark, Problem, ProblemRevision, RecordedProblems, final_pass};
use crate::ledger::reader::gaps::state_before;
use crate::ledger::reader::problems::{mark, problem_at};
use crate::ledger::sql::{CachedQueries, index, int, time_text};
use crate::ledger::stored_json;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, revisions};
use crate::types::Index;

/// What the last commit saved.
pub(super) struct SavedProblems {
    end: i64,
    problems: Vec<Problem>,
}

/// The ended problems that the last commit read, by their JSON. The next commit mostly reads the same rows.
#[derive(Default)]
pub(super) struct ParsedProblems(HashMap<String, Problem>);

/// The revisions of problems since the last commit.
#[derive(Default)]
pub(super) struct PendingRevisions {
    /// Those that are not saved yet.
    list: Vec<ProblemRevision>,
    /// This run's revisions have replaced the ledger's up to this entry.
    replaced_through: Option<i64>,
}

#[derive(Clone, PartialEq)]
struct ProblemRow {
    id: Option<i64>,
    found: i64,
    problem: Problem,
}

/// Where this run's account meets the ledger's.
#[derive(Clone, Copy)]
struct Seam {
    idx: i64,
    /// The last known state before it, if the states in between are unknown.
    gap_after: Option<Index>,
    /// The end of a problem that does not cross it.
    end: Mark,
}

impl Seam {
    /// In a gap, a problem can have ended and come back for another reason.
    fn joins(self, later: &Problem) -> bool {
        self.gap_after.is_none_or(|last_known| !later.has_cause_after(last_known))
    }

    fn close(self, row: &mut ProblemRow) {
        (row.problem.open, row.problem.until, row.problem.links.closed) = (false, Some(self.end), None);
    }
}

impl ProblemRow {
    fn holds_at(&self, idx: i64) -> bool {
        self.found <= idx && outlasts(&self.problem, idx)
    }

    fn continued(&self, later: &Problem) -> Self {
        ProblemRow { problem: self.problem.continued(later), ..*self }
    }
}

fn outlasts(problem: &Problem, idx: i64) -> bool {
    problem.closed().is_none_or(|closed| int(closed.0) > idx)
}

/// Returns the names of the objects whose problems differ between two commits.
fn changed_objects(before: &[Problem], now: &[Problem]) -> HashSet<String> {
    let mut objects: HashMap<&str, [Vec<&Problem>; 2]> = HashMap::new();
    before.iter().for_each(|problem| objects.entry(&problem.object).or_default()[0].push(problem));
    now.iter().for_each(|problem| objects.entry(&problem.object).or_default()[1].push(problem));
    objects.into_iter().filter(|(_, [before, now])| before != now).map(|(object, _)| object.to_owned()).collect()
}

/// The problems with one key.
#[derive(Default)]
struct Accounts {
    kept: Vec<ProblemRow>,
    /// This run's, in order.
    new: Vec<ProblemRow>,
}

impl Accounts {
    fn merge(&mut self, start: Seam, end: Option<Seam>) {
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
                start.close(&mut row);
                new.insert(0, row);
            }
        }
        let Some(end) = end else { return };
        let mut later_rows = kept.iter().filter(|row| row.holds_at(end.idx));
        let next = later_rows.next();
        let others = Vec::from_iter(later_rows.filter(|row| new.iter().all(|own| own.id != row.id)).cloned());
        new.splice(..0, others);
        match (new.last_mut().filter(|row| row.holds_at(end.idx)), next) {
            (Some(row), Some(later)) if end.joins(&later.problem) => *row = row.continued(&later.problem),
            (row, later) => {
                row.into_iter().for_each(|row| end.close(row));
                let Some(mut later) = later.cloned() else { return };
                if later.found <= start.idx {
                    // The ledger took two problems on either side of a gap for one.
                    (later.id, later.found, later.problem.since, later.problem.cause) = (None, end.idx, end.end, None);
                    later.problem.id.clear();
                }
                new.push(later);
            }
        }
    }
}

impl LedgerWriter<'_> {
    /// `problems` are the open ones, and at least those that ended since the last call.
    pub(crate) fn write_problems(&mut self, mut problems: Vec<Problem>) {
        if !self.has_base {
            return;
        }
        self.finish_health();
        self.write_problem_revisions(Vec::new());
        if self.first_revised() == Some(self.base) {
            let (base, end) = (index(self.base), index(self.end));
            self.attempt(|writer| Ok(Unrecorded::Revisions.filled(&writer.ledger.conn, base, end)?));
        }
        self.revisions = PendingRevisions::default();
        let Some(from) = self.problems_from() else { return };
        let saved = self.problems.take();
        self.attempt(|writer| Ok(writer.final_pass_with_ended(&mut problems, from)?));
        problems.retain(|problem| outlasts(problem, from) && int(problem.since.index.0) <= self.end);
        problems.sort_by_key(|problem| (problem.open, problem.until.map(|until| until.index)));
        // A duration grows with every entry, so readers work it out.
        problems
            .iter_mut()
            .for_each(|problem| (problem.seconds, problem.shortfall, problem.availability) = (None, None, None));
        // Beyond the ledger's earlier end, its open problems are exactly those of the last commit.
        let changed = saved.filter(|_| from > self.last).map(|saved| changed_objects(&saved.problems, &problems));
        if changed.as_ref().is_none_or(|objects| !objects.is_empty()) {
            self.attempt(|writer| Ok(writer.merge_problems(&problems, from, changed.as_ref())?));
        }
        self.problems = Some(SavedProblems { end: self.end, problems });
    }

    /// Weighs the problems together with those that the ledger has closed by the entry `from`, as a report would. It saves
    /// a changed cause only for the later half of those rows, because the earlier half lacks its own neighbours.
    fn final_pass_with_ended(&mut self, problems: &mut Vec<Problem>, from: i64) -> Sqlite<()> {
        const ENDED_ROWS: usize = 100;
        let conn = &self.ledger.conn;
        let mut ended = Vec::new();
        if problems.iter().any(Problem::bears_on_others) {
            let sql = "SELECT id, found_idx, json FROM problem WHERE closed_idx <= ? ORDER BY closed_idx DESC LIMIT ?";
            let mut known = std::mem::take(&mut self.ended_problems.0);
            ended = conn.rows(sql, [from, ENDED_ROWS as i64], |row| {
                let json: String = row.get(2)?;
                let problem = match known.remove(&json) {
                    Some(problem) => problem,
                    None => problem_at(row, 2)?,
                };
                self.ended_problems.0.insert(json, problem.clone());
                Ok(ProblemRow { id: row.get(0)?, found: row.get(1)?, problem })
            })?;
            ended.retain(|row| problems.iter().all(|own| own.id != row.problem.id));
        }
        let count = problems.len();
        problems.extend(ended.iter().map(|row| row.problem.clone()));
        final_pass(problems);
        for (row, problem) in ended.iter().zip(problems.split_off(count)).take(ENDED_ROWS / 2) {
            if problem.cause != row.problem.cause && !row.problem.has_cause_from_earlier_release() {
                conn.run("DELETE FROM problem WHERE id = ?", [row.id])?;
                self.insert_problem(&ProblemRow { problem, ..*row })?;
            }
        }
        Ok(())
    }

    /// Whether the last commit has the problems of the replay's latest entry, and nothing was written since.
    pub(crate) fn is_committed(&self) -> bool {
        self.error.is_none() && !self.has_changes() && self.problems.as_ref().is_some_and(|saved| saved.end == self.end)
    }

    /// Whether an older schema left this out for entries after the base.
    pub(super) fn lacks(&self, what: Unrecorded) -> bool {
        what.through(&self.ledger.conn).is_ok_and(|last| last.is_some_and(|last| int(last.0) > self.base))
    }

    /// Whether the ledger has no account of the problems in this run's first state.
    fn is_base_news(&self) -> bool {
        self.first_written == Some(self.base) || (self.ledger.is_migrating && self.lacks(Unrecorded::Problems))
    }

    /// The entry after which the next commit replaces the ledger's problems; `None` if this run knows no better so far.
    pub(super) fn problems_from(&self) -> Option<i64> {
        match &self.problems {
            Some(saved) => Some(saved.end),
            None if self.is_base_news() => Some(self.base),
            None => {
                let first = self.sources.first_won_after(self.keeps_problems_through.unwrap_or(self.base));
                first.map(|first| first - 1).filter(|from| *from < self.end)
            }
        }
    }

    /// The first entry whose revisions the next commit replaces.
    pub(super) fn first_revised(&self) -> Option<i64> {
        let is_whole = self.problems.is_none()
            && (self.is_base_news() || (self.lacks(Unrecorded::Revisions) && self.has_changes()));
        if is_whole {
            return Some(self.base);
        }
        let from = self.problems_from()?;
        // The first new entry can follow a new state, such as a restore, which has revisions of its own.
        let is_new_state = self.problems.is_none() && self.first_written == Some(from) && from > self.last;
        Some(if is_new_state { from } else { from + 1 })
    }

    /// Takes the revisions since the last call, at any point of the replay. They replace the ledger's wherever this run
    /// knows better.
    pub(crate) fn write_problem_revisions(&mut self, revisions: Vec<ProblemRevision>) {
        self.revisions.list.extend(revisions);
        let first = self.first_revised();
        // If the ledger lacks revisions, any later change makes this run save all of its own.
        if !self.has_base || (first.is_none() && self.lacks(Unrecorded::Revisions)) {
            return;
        }
        let end = self.end;
        let reached = Vec::from_iter(self.revisions.list.extract_if(.., |revision| int(revision.at.0) <= end));
        let Some(first) = first else { return };
        let replaced = self.revisions.replaced_through.replace(end);
        self.attempt(|writer| {
            let conn = &writer.ledger.conn;
            revisions::remove(conn, replaced.map_or(first, |through| through + 1), end)?;
            // Frequent commits would leave many tiny blocks, but the handovers between two commits are far apart.
            let fills_blocks = replaced.is_none();
            Ok(revisions::add(conn, reached.into_iter().filter(|revision| int(revision.at.0) >= first), fills_blocks)?)
        });
    }

    /// With `objects`, the problems of all other objects are left as they are.
    fn merge_problems(&self, problems: &[Problem], from: i64, objects: Option<&HashSet<String>>) -> Sqlite<()> {
        let is_merged = |object: &str| objects.is_none_or(|objects| objects.contains(object));
        let conn = &self.ledger.conn;
        let (start, end) = (self.seam(from)?, self.ledger_resumes()?.map(|idx| self.seam(idx)).transpose()?);
        let sql = "SELECT id, found_idx, object, json FROM problem
                    WHERE (closed_idx IS NULL OR closed_idx > ?) AND found_idx <= ?";
        let kept = conn.rows(sql, [from, end.map_or(i64::MAX, |end| end.idx)], |row| {
            if !is_merged(row.get_ref(2)?.as_str()?) {
                return Ok(None);
            }
            Ok(Some(ProblemRow { id: row.get(0)?, found: row.get(1)?, problem: problem_at(row, 3)? }))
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
            let row = ProblemRow { id: None, found: int(problem.since.index.0).max(from), problem: problem.clone() };
            accounts.entry(problem.key()).or_default().new.push(row);
        }
        let mut changed = Vec::new();
        for account in accounts.values_mut() {
            let is_hidden =
                end.is_some() && account.new.last().map_or(Ok(false), |row| self.is_hidden_later(&row.problem))?;
            account.merge(start, end.filter(|_| !is_hidden));
            for row in account.kept.iter().filter(|row| !account.new.contains(row)) {
                conn.run("DELETE FROM problem WHERE id = ?", [row.id])?;
            }
            changed.extend(account.new.iter().filter(|row| !account.kept.contains(row)));
        }
        // A new row must not take the ID of one that is yet to be written back.
        changed.sort_by_cached_key(|row| (row.id.is_none(), row.found, row.problem.key()));
        changed.into_iter().try_for_each(|row| self.insert_problem(row))?;
        Unrecorded::Problems.filled(conn, index(from), index(self.end))
    }

    /// Whether a problem is open to the ledger's end, although the runs that recorded the later states could not see it.
    fn is_hidden_later(&self, problem: &Problem) -> Sqlite<bool> {
        let conn = &self.ledger.conn;
        let is_back = "SELECT 1 FROM job_row WHERE idx > ? AND namespace = ? AND job = ? AND status NOT NULL";
        Ok(problem.outlasts_its_job_at(mark(conn, index(self.last))?)
            && !conn.has(is_back, params![self.end, problem.namespace, problem.object])?)
    }

    /// Returns the ledger's open problems once the replay has come to the entry from which it knows better, or to the
    /// ledger's end. Until then, it returns `None`.
    pub(crate) fn problems_to_adopt(&mut self) -> Option<RecordedProblems> {
        let from = self.problems_from().or((self.end >= self.last).then_some(self.end)).filter(|_| self.has_base)?;
        let mut recorded = None;
        self.attempt(|writer| {
            let conn = &writer.ledger.conn;
            let sql = "SELECT json FROM problem WHERE (closed_idx IS NULL OR closed_idx > ?1) AND found_idx <= ?1";
            let problems = conn.rows(sql, [from], |row| problem_at(row, 0).map(Problem::identified))?;
            let known_through = state_before(conn, from)?;
            recorded = Some(RecordedProblems { problems, known_through, handed_over: index(from) });
            Ok(())
        });
        recorded
    }

    /// Returns the problems that have ended most recently.
    pub(crate) fn ended_problems(&self) -> Result<Vec<Problem>, LedgerError> {
        let sql = "SELECT json FROM problem WHERE until_idx NOT NULL ORDER BY until_idx DESC LIMIT 20000";
        let problems = self.ledger.conn.rows(sql, [], |row| problem_at(row, 0));
        problems.map_err(|error| self.ledger.failed(error.into()))
    }

    fn seam(&self, idx: i64) -> Sqlite<Seam> {
        let conn = &self.ledger.conn;
        let is_after_gap = !conn.has("SELECT 1 FROM entry WHERE idx = ? AND outcome != 'unknown'", [idx])?;
        let end = if is_after_gap || !conn.knows_state(idx.saturating_add(1))? { idx } else { idx.saturating_add(1) };
        let gap_after = is_after_gap.then(|| state_before(conn, idx)).transpose()?;
        Ok(Seam { idx, gap_after, end: Mark { or_earlier: true, ..mark(conn, index(end))? } })
    }

    fn insert_problem(&self, ProblemRow { id, found, problem }: &ProblemRow) -> Sqlite<()> {
        let (conn, Problem { check, namespace, object, since, until, .. }) = (&self.ledger.conn, problem);
        // A problem that comes back with the same start had not ended after all.
        let resumed = "DELETE FROM problem
                        WHERE object = ?1 AND (check_name = ?2 OR json ->> 'id' = ?7) AND namespace IS ?3 AND idx = ?4
                          AND time IS ?5 AND until_idx BETWEEN ?4 AND ?6";
        let time = since.time.map(time_text);
        conn.run(resumed, params![object, check, namespace, int(since.index.0), time, found, problem.id])?;
        let sql = "INSERT INTO problem (id, check_name, severity, namespace, object, idx, time, until_idx, until_time,
                                        lasts, text, cause_idx, cause_by, cause_text, found_idx, json, closed_idx,
                                        cause_basis)
                   SELECT ?1, p ->> 'check', p ->> 'severity', p ->> 'namespace', p ->> 'object', p ->> '$.since.index', ?2,
                          p ->> '$.until.index', ?3, p ->> 'open', p ->> 'text', p ->> '$.cause.index', p ->> '$.cause.by',
                          p ->> '$.cause.text', ?4, p, ?6, p ->> '$.cause.basis'
                     FROM (SELECT ?5 AS p)";
        // Texts and numbers always become JSON.
        let json = stored_json::to_string(&problem.as_stored()).unwrap_or_default();
        let (until_time, closed) =
            (until.and_then(|until| until.time).map(time_text), problem.closed().map(|at| int(at.0)));
        conn.run(sql, params![id, time, until_time, found, json, closed]).map(drop)
    }
}
