//! Reads and writes the table `health`, which has each change in the condition of a job or a node. A row holds until
//! the next one of the same object.

use std::borrow::Cow;
use std::ops::{ControlFlow, RangeInclusive};

use jiff::Timestamp;
use rusqlite::{Connection, Result, Row};
use serde::Serialize;

use super::sql::{self, CachedQueries, ReadColumns, insert, values};
use super::stored_json;
use crate::cluster::acts::Subject;
use crate::cluster::health::timeline::{Capacity, ServiceState, StateSince, WorkingCount};
use crate::doctor::{HealthStatus, StatusChange};
use crate::types::{Index, JobKey};

/// The columns that name an object in the table `health`.
pub(crate) struct HealthObject<'s> {
    pub kind: &'static str,
    pub namespace: &'s str,
    pub id: Cow<'s, str>,
}

impl<'s> HealthObject<'s> {
    /// Returns `None` unless the subject is a job or a node.
    pub fn of(subject: &'s Subject) -> Option<Self> {
        match subject {
            Subject::Job(key) => Some(HealthObject { kind: "job", namespace: &key.namespace, id: (*key.id).into() }),
            Subject::Node(id, _) => Some(HealthObject { kind: "node", namespace: "", id: id.to_string().into() }),
            _ => None,
        }
    }
}

/// A stored row. It borrows its JSON, which is slow to parse and often not needed.
pub(crate) struct HealthRow<'r> {
    pub index: Index,
    pub time: Option<Timestamp>,
    namespace: &'r str,
    object: &'r str,
    /// The name of the status, such as `working` or `idle`.
    pub condition: &'r str,
    /// For a service or a system job, this says how many allocations work, and how many it wants.
    pub capacity: Option<Capacity>,
    /// The state of the job's worst group. Schema 12 and older ones did not record it.
    pub state: Option<ServiceState>,
    facts: &'r str,
    correction: Option<&'r str>,
}

const SELECT: &str =
    "SELECT idx, time, namespace, object, condition, working, wanted, state, facts, correction FROM health";

const FACTS_COLUMN: usize = 8;
const CORRECTION_COLUMN: usize = 9;

impl<'r> HealthRow<'r> {
    fn read(row: &'r Row<'_>) -> Result<Self> {
        let counts = Option::zip(row.get(5)?, row.get(6)?);
        Ok(HealthRow {
            index: row.index_at(0)?,
            time: row.time_at(1)?,
            namespace: row.text_at(2)?,
            object: row.text_at(3)?,
            condition: row.text_at(4)?,
            capacity: counts.map(|(working, wanted)| Capacity { working, wanted, unknown: 0 }),
            state: row.get_ref(7)?.as_str_or_null()?.and_then(ServiceState::named),
            facts: row.text_at(FACTS_COLUMN)?,
            correction: row.get_ref(CORRECTION_COLUMN)?.as_str_or_null()?,
        })
    }

    pub fn job(&self) -> JobKey {
        JobKey::new(self.namespace, self.object)
    }

    pub fn status(&self) -> Result<HealthStatus> {
        sql::parse_json(self.facts, FACTS_COLUMN)
    }

    /// If the row's entry corrects the past, this returns the job's states from the first corrected moment.
    pub fn correction(&self) -> Result<Option<Vec<StateSince>>> {
        self.correction.map(|json| sql::parse_json(json, CORRECTION_COLUMN)).transpose()
    }
}

pub(crate) fn insert(conn: &Connection, change: &StatusChange) -> Result<()> {
    let StatusChange { at, object, status, availability, correction } = change;
    let Some(HealthObject { kind, namespace, id }) = HealthObject::of(object) else { return Ok(()) };
    let correction = (!correction.is_empty()).then(|| json(correction)).transpose()?;
    let capacity = availability.map(|job| job.capacity);
    insert!(conn, "INSERT INTO health", {
        idx: at.index,
        time: at.time,
        object_kind: kind,
        namespace: namespace,
        object: id,
        condition: status.name(),
        working: capacity.map(|capacity| capacity.working),
        wanted: capacity.map(|capacity| capacity.wanted),
        facts: json(status)?,
        unknown: capacity.map(|capacity| capacity.unknown),
        state: availability.map(|job| job.state.name()),
        correction: correction,
    })
}

fn json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(stored_json::failed)
}

pub(crate) fn delete(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<()> {
    conn.run("DELETE FROM health WHERE idx BETWEEN ? AND ?", values![indexes.start(), indexes.end()])
}

/// Gives the rows at these indexes the leader's time for their entries, where the ledger has it.
pub(crate) fn copy_times_of_entries(conn: &Connection, indexes: &RangeInclusive<Index>) -> Result<()> {
    let sql = "UPDATE health SET time = appended_at FROM entry
                WHERE health.idx BETWEEN ? AND ? AND entry.idx = health.idx
                  AND appended_at NOT NULL AND time IS NOT appended_at";
    conn.run(sql, values![indexes.start(), indexes.end()])
}

/// Visits the rows of all jobs at these indexes, in order. A week can have millions of them.
pub(crate) fn each_job_row(
    conn: &Connection,
    indexes: RangeInclusive<Index>,
    visit: &mut dyn FnMut(HealthRow<'_>) -> Result<()>,
) -> Result<()> {
    let sql = format!("{SELECT} WHERE idx BETWEEN ? AND ? AND object_kind = 'job' ORDER BY idx, id");
    sql::each_page(conn, "health", indexes, 65_536, &mut |first, last| {
        conn.each_row(&sql, values![first, last], |row| visit(HealthRow::read(row)?).map(ControlFlow::Continue))
    })
}

/// Visits the rows of one object up to the index `last`, the newest first.
pub(crate) fn each_backwards(
    conn: &Connection,
    object: &HealthObject<'_>,
    last: Index,
    visit: &mut dyn FnMut(HealthRow<'_>) -> Result<ControlFlow<()>>,
) -> Result<()> {
    let sql = format!(
        "{SELECT} WHERE idx <= ? AND object = ? AND namespace = ? AND object_kind = ? ORDER BY idx DESC, id DESC"
    );
    conn.each_row(&sql, values![last, object.id, object.namespace, object.kind], |row| visit(HealthRow::read(row)?))
}

/// Returns the first entry after `after`, and up to `last`, at which the object's status may have changed.
pub(crate) fn next_change(
    conn: &Connection,
    object: &HealthObject<'_>,
    after: Index,
    last: Index,
) -> Result<Option<Index>> {
    let sql =
        "SELECT min(idx) FROM health WHERE idx > ? AND idx <= ? AND object = ? AND namespace = ? AND object_kind = ?";
    conn.find_index(sql, values![after, last, object.id, object.namespace, object.kind])
}

/// Returns the entry since which all wanted allocations of a job had worked by the entry `last`. It looks no further
/// back than `first`.
pub(crate) fn whole_since(conn: &Connection, job: &JobKey, first: Index, last: Index) -> Result<Option<Index>> {
    let sql = "WITH of_job AS (SELECT idx, working, wanted FROM health
                                WHERE idx BETWEEN ? AND ? AND object_kind = 'job' AND namespace = ? AND object = ?)
               SELECT min(idx) FROM of_job
                WHERE working >= wanted AND idx > (SELECT coalesce(max(idx), 0) FROM of_job WHERE working < wanted)";
    conn.find_index(sql, values![first, last, job.namespace, job.id])
}

/// Returns true if fewer allocations of a job worked after the entry `at` than it wanted.
pub(crate) fn is_short_at(conn: &Connection, job: &JobKey, at: Index) -> Result<bool> {
    let sql =
        "SELECT working < wanted FROM health WHERE idx <= ? AND object_kind = 'job' AND namespace = ? AND object = ?
                ORDER BY idx DESC LIMIT 1";
    Ok(conn.value(sql, values![at, job.namespace, job.id])? == Some(true))
}

/// Returns the first row after the entry `after` in which a job lacks no allocation, or wants none.
pub(crate) fn next_not_short(conn: &Connection, job: &JobKey, after: Index) -> Result<Option<Index>> {
    let sql = "SELECT min(idx) FROM health
                WHERE idx > ? AND object_kind = 'job' AND namespace = ? AND object = ?
                  AND coalesce(working >= wanted, 1)";
    conn.find_index(sql, values![after, job.namespace, job.id])
}

/// Returns each entry from `first` to `last` at which a job was short, with the counts of its worst group.
pub(crate) fn short_counts(
    conn: &Connection,
    job: &JobKey,
    first: Index,
    last: Index,
) -> Result<Vec<(Index, Option<WorkingCount>)>> {
    let sql = "SELECT idx, coalesce(facts -> '$.degraded.supply', facts -> '$.deploying.supply', facts -> '$.starting',
                                    facts -> '$.between_runs')
                 FROM health
                WHERE idx BETWEEN ? AND ? AND object_kind = 'job' AND namespace = ? AND object = ? AND working < wanted
                ORDER BY idx";
    conn.rows(sql, values![first, last, job.namespace, job.id], |row| Ok((row.index_at(0)?, row.json_at(1)?)))
}

/// Returns the jobs that some finding names as a parent, but that are neither a parent nor idle after the entry `at`.
pub(crate) fn former_parents_at(conn: &Connection, at: Index) -> Result<Vec<JobKey>> {
    let sql = "SELECT namespace, object FROM (SELECT namespace, object, condition, max(id) FROM health
                                               WHERE idx <= ? AND object_kind = 'job'
                                                 AND object IN (SELECT parent FROM finding)
                                               GROUP BY namespace, object)
                WHERE condition NOT IN ('parent', 'idle')";
    conn.rows(sql, values![at], |row| row.job_at(0))
}
