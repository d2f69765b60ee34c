//! Bounds the times of the problems that touch a gap.
//!
//! The reader does this, so it holds for the ledgers of every release, and follows a gap that a later run fills in part.

use std::collections::HashMap;

use rusqlite::{Connection, Result as Sqlite, params};

use super::health::{self, HealthObject};
use super::problems::mark;
use crate::doctor::{EndEvidence, Mark, ProblemKey, ProblemObject, ProblemRecord, StateGap};
use crate::ledger::revisions;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::Index;

/// The gaps are in order.
pub(super) struct StateGaps(Vec<StateGap>);

impl StateGaps {
    pub fn read(conn: &Connection) -> Sqlite<Self> {
        let snapshots = conn.rows("SELECT idx FROM snapshot WHERE role = 'gap' ORDER BY idx", [], |row| row.get(0))?;
        let mut gaps = Vec::new();
        for idx in snapshots {
            let last_known = mark(conn, state_before(conn, index(idx))?)?;
            let mut snapshot = mark(conn, index(idx))?;
            if snapshot.time <= last_known.time {
                let sql = "SELECT coalesce((SELECT appended_at FROM entry WHERE idx >= ?1 ORDER BY idx LIMIT 1),
                                           (SELECT time FROM entry_time WHERE idx >= ?1 ORDER BY idx LIMIT 1))";
                snapshot.time = conn.value::<String>(sql, [idx])?.and_then(|time| time.parse().ok());
            }
            gaps.extend((last_known.index < snapshot.index).then_some(StateGap { last_known, snapshot }));
        }
        Ok(StateGaps(gaps))
    }

    /// Gives the snapshot after a gap its own time. Older releases stored the time of the last entry before the gap.
    pub fn date_state(&self, state: &mut EntryRef) {
        if state.is_state()
            && let Some(gap) = StateGap::ending_at(&self.0, state.index)
            && let Some(time) = gap.snapshot.time
            && state.time.is_none_or(|own| own.time < time)
        {
            state.time = Some(EntryTime { time, time_from: Some(TimeSource::Snapshot) });
        }
    }

    /// Returns the gap in which the problem ended, or may have.
    fn gap_with_end(&self, conn: &Connection, problem: &ProblemRecord) -> Sqlite<Option<&StateGap>> {
        let Some(until) = problem.until else { return Ok(None) };
        let end = problem.closed().unwrap_or_default().max(until.index);
        let later = self.0.iter().skip(self.0.partition_point(|gap| gap.last_known.index < problem.since.index));
        for gap in later.take_while(|gap| gap.last_known.index < end) {
            if gap.hides_end_of(problem)
                || (gap.may_hide_last_start(problem)
                    && recovery(conn, problem, until.index)?.is_some_and(|whole| whole.index <= gap.snapshot.index))
            {
                return Ok(Some(gap));
            }
        }
        Ok(None)
    }

    /// Only the entries up to `now` count as evidence that the problem ended.
    pub fn bound(&self, conn: &Connection, problem: &mut ProblemRecord, others: &OpenTimes, now: Index) -> Sqlite<()> {
        StateGap::correct_times(&self.0, problem);
        let Some(gap) = self.gap_with_end(conn, problem)? else { return Ok(()) };
        let before = revisions::of(conn, problem, gap.last_known.index)?;
        problem.links.lowest = before.and_then(|before| before.links.lowest).or(problem.links.lowest.take());
        let recovered = recovery(conn, problem, gap.last_known.index)?;
        gap.bound_end(problem, recovered);
        let next_gap = self.0.get(self.0.partition_point(|next| next.snapshot.index <= gap.snapshot.index));
        let seen_through = next_gap.map_or(now, |next| next.last_known.index.min(now));
        problem.may_have_continued = gap.hides_end_of(problem)
            && !end_evidence(conn, problem, others, *gap, seen_through)?.proves_end_of(problem);
        Ok(())
    }
}

/// The entries during which each stored problem was open.
#[derive(Default)]
pub(super) struct OpenTimes(HashMap<ProblemKey, Vec<OpenTime>>);

struct OpenTime {
    id: String,
    since: Index,
    closed: Index,
    /// The entry by which this problem and all earlier ones with its key had been closed.
    all_closed: Index,
}

impl OpenTimes {
    /// The problems must be added in order of their starts.
    pub fn add(&mut self, problem: &ProblemRecord) {
        let times = self.0.entry(problem.key()).or_default();
        let closed = problem.closed().unwrap_or(Index(u64::MAX));
        let all_closed = times.last().map_or(closed, |earlier| earlier.all_closed.max(closed));
        times.push(OpenTime { id: problem.id.clone(), since: problem.since.index, closed, all_closed });
    }

    /// Returns true if another problem with the same key was open after the entry `at`.
    fn has_other(&self, problem: &ProblemRecord, at: Index) -> bool {
        let Some(times) = self.0.get(&problem.key()) else { return false };
        let begun = &times[..times.partition_point(|time| time.since <= at)];
        let mut latest = begun.iter().rev().take_while(|time| time.all_closed > at);
        latest.any(|time| time.closed > at && time.id != problem.id)
    }
}

fn end_evidence(
    conn: &Connection,
    problem: &ProblemRecord,
    others: &OpenTimes,
    gap: StateGap,
    seen_through: Index,
) -> Sqlite<EndEvidence> {
    let snapshot = int(gap.snapshot.index.0);
    let mut status = None;
    let mut unchanged_until = gap.snapshot;
    if let Some(object) = health_object(problem) {
        status = health::recorded(conn, &object, snapshot)?;
        let last = health::next_change(conn, &object, gap.snapshot.index, seen_through)?.unwrap_or(seen_through);
        unchanged_until = gap.snapshot.max_by_entry(mark(conn, last)?);
    }
    let before = job_at(conn, problem, gap.last_known.index)?;
    let after = job_at(conn, problem, gap.snapshot.index)?;
    Ok(EndEvidence {
        status,
        unchanged_until,
        is_long_running: before.is_some_and(|job| job.is_long_running),
        has_new_version: before.zip(after).is_some_and(|(before, after)| before.version != after.version),
        has_similar_problem: others.has_other(problem, gap.snapshot.index),
    })
}

fn health_object(problem: &ProblemRecord) -> Option<HealthObject<'_>> {
    let (kind, id) = match problem.object_kind {
        ProblemObject::Job => ("job", &problem.object),
        ProblemObject::Node => ("node", problem.evidence.nodes.first()?),
        _ => return None,
    };
    Some(HealthObject { kind, namespace: problem.namespace.as_deref().unwrap_or_default(), id: id.into() })
}

#[derive(Clone, Copy)]
struct RecordedJob {
    version: i64,
    is_long_running: bool,
}

/// Returns the problem's job as it last existed by the entry `at`.
fn job_at(conn: &Connection, problem: &ProblemRecord, at: Index) -> Sqlite<Option<RecordedJob>> {
    if problem.object_kind != ProblemObject::Job {
        return Ok(None);
    }
    let sql = "SELECT version, type IN ('service', 'system') FROM job_row
                WHERE namespace = ? AND job = ? AND idx <= ? AND version NOT NULL AND type NOT NULL
                ORDER BY idx DESC, id DESC LIMIT 1";
    let mut rows = conn.rows(sql, params![problem.namespace, problem.object, int(at.0)], |row| {
        Ok(RecordedJob { version: row.get(0)?, is_long_running: row.get(1)? })
    })?;
    Ok(rows.pop())
}

/// Returns the last entry up to `at` that was replayed, or else the last snapshot before `at`, whichever is later.
pub(in crate::ledger) fn state_before(conn: &Connection, at: Index) -> Sqlite<Index> {
    let sql =
        "SELECT coalesce((SELECT max(idx) FROM entry WHERE idx > state AND idx <= ?1 AND outcome != 'unknown'), state)
                 FROM (SELECT coalesce(max(idx), 0) AS state FROM snapshot WHERE idx < ?1)";
    Ok(conn.find_index(sql, [int(at.0)])?.unwrap_or(at))
}

/// Returns the moment since which the problem's job had lacked nothing by the entry `at`.
fn recovery(conn: &Connection, problem: &ProblemRecord, at: Index) -> Sqlite<Option<Mark>> {
    let sql = "WITH own AS (SELECT idx, working, wanted FROM health
                             WHERE idx BETWEEN ? AND ? AND object_kind = 'job' AND namespace = ? AND object = ?)
               SELECT min(idx) FROM own
                WHERE working >= wanted AND idx > (SELECT coalesce(max(idx), 0) FROM own WHERE working < wanted)";
    let idx = conn.value(sql, params![int(problem.since.index.0), int(at.0), problem.namespace, problem.object])?;
    idx.map(|idx| mark(conn, index(idx))).transpose()
}
