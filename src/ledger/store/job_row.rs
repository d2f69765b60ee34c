//! Reads and writes the table `job_row`. It has every job at a snapshot, and then a row whenever an entry changes a
//! job. Each row holds until the next one of the same job.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;

use rusqlite::{Connection, Result, Row};

use super::snapshot::LISTS_ALL_JOBS;
use super::sql::{self, CachedQueries, ReadColumns, insert, json_list, values};
use crate::fsm::id::Word;
use crate::fsm::row::{GroupSummary, Job, Summary};
use crate::query::questions::timeline::JobView;
use crate::types::{Index, JobKey};

pub(crate) struct JobRow {
    pub index: Index,
    pub job: JobKey,
    /// True if a snapshot shows the job, and false if the entry at `index` has changed it.
    pub is_from_snapshot: bool,
    /// In a row from a snapshot, this is the entry that made the job's version.
    pub version_index: Option<Index>,
    /// This is `None` in the row that says that the job is gone.
    pub values: Option<JobValues>,
}

/// What the ledger has of a job that exists. A reconstructed row lacks the kind, the version and `stop`.
pub(crate) struct JobValues {
    pub parent: Option<Arc<str>>,
    /// The job's type, such as `service` or `batch`.
    pub kind: Option<Word>,
    pub version: Option<u64>,
    pub stop: Option<bool>,
    /// The status and the summary. The task groups are in alphabetical order.
    pub view: JobView,
}

impl JobValues {
    pub fn of(job: &Job, summary: Option<&Summary>) -> Self {
        let mut groups = summary.map(|summary| summary.groups.clone());
        if let Some(groups) = &mut groups {
            groups.sort_by(|(a, _), (b, _)| a.cmp(b));
        }
        JobValues {
            parent: (!job.parent_id.is_empty()).then(|| job.parent_id.clone()),
            kind: Some(job.kind.clone()),
            version: Some(job.version),
            stop: Some(job.stop),
            view: JobView {
                status: job.status.clone(),
                children: summary.and_then(|summary| summary.children),
                groups,
            },
        }
    }
}

/// The column `groups` has a task group's Queued, Complete, Failed, Running, Starting, Lost and Unknown in this order.
type GroupNumbers = (Option<i64>, i64, i64, i64, i64, i64, i64);

const COLUMNS: &str = "idx, namespace, job, from_snapshot, version_idx, status, parent, type, version, stop,
                       pending, running, dead, groups";

fn read(row: &Row<'_>) -> Result<JobRow> {
    let mut values = None;
    if let Some(status) = row.get_ref(5)?.as_str_or_null()? {
        let groups = row.json_at::<Option<_>>(13)?.map(group_summaries);
        values = Some(JobValues {
            parent: row.get(6)?,
            kind: row.get_ref(7)?.as_str_or_null()?.map(Word::new),
            version: row.get::<_, Option<i64>>(8)?.map(i64::unsigned_abs),
            stop: row.get(9)?,
            view: JobView { status: Word::new(status), children: row.children_at(10)?, groups },
        });
    }
    Ok(JobRow {
        index: row.index_at(0)?,
        job: row.job_at(1)?,
        is_from_snapshot: row.get(3)?,
        version_index: row.optional_index_at(4)?,
        values,
    })
}

fn group_summaries(groups: BTreeMap<Arc<str>, GroupNumbers>) -> Vec<(Arc<str>, GroupSummary)> {
    let summaries = groups.into_iter().map(|(name, (queued, complete, failed, running, starting, lost, unknown))| {
        (name, GroupSummary { queued, complete, failed, running, starting, lost, unknown })
    });
    summaries.collect()
}

fn groups_as_json(groups: &[(Arc<str>, GroupSummary)]) -> String {
    let numbers = groups.iter().map(|(name, group)| {
        let GroupSummary { queued, complete, failed, running, starting, lost, unknown } = *group;
        (&**name, (queued, complete, failed, running, starting, lost, unknown))
    });
    let mut json = Vec::with_capacity(128);
    // Texts and numbers always become JSON.
    let _ = serde::Serializer::collect_map(&mut serde_json::Serializer::new(&mut json), numbers);
    String::from_utf8(json).unwrap_or_default()
}

pub(crate) fn insert(conn: &Connection, row: &JobRow) -> Result<()> {
    let job = row.values.as_ref();
    let children = job.and_then(|job| job.view.children);
    insert!(conn, "INSERT INTO job_row", {
        idx: row.index,
        namespace: row.job.namespace,
        job: row.job.id,
        parent: job.and_then(|job| job.parent.as_deref()),
        type: job.and_then(|job| job.kind.as_ref()).map(Word::as_str),
        version: job.and_then(|job| job.version),
        stop: job.and_then(|job| job.stop),
        status: job.map(|job| job.view.status.as_str()),
        pending: children.map(|children| children.pending),
        running: children.map(|children| children.running),
        dead: children.map(|children| children.dead),
        groups: job.and_then(|job| job.view.groups.as_deref()).map(groups_as_json),
        from_snapshot: row.is_from_snapshot,
        version_idx: row.version_index,
    })
}

pub(crate) fn delete_at(conn: &Connection, at: Index) -> Result<()> {
    conn.run("DELETE FROM job_row WHERE idx = ?", values![at])
}

pub(crate) fn in_range(conn: &Connection, indexes: &RangeInclusive<Index>) -> Result<Vec<JobRow>> {
    let sql = format!("SELECT {COLUMNS} FROM job_row WHERE idx BETWEEN ? AND ?");
    conn.rows(&sql, values![indexes.start(), indexes.end()], read)
}

/// Returns the rows that an entry has made, without those of a snapshot at the same index.
pub(crate) fn of_entry(conn: &Connection, entry: Index) -> Result<Vec<JobRow>> {
    conn.rows(&format!("SELECT {COLUMNS} FROM job_row WHERE idx = ? AND NOT from_snapshot"), values![entry], read)
}

/// Returns the last row of each job that exists at the index `at`. It reads all rows up to that index.
pub(crate) fn existing_at(conn: &Connection, at: Index) -> Result<Vec<JobRow>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM job_row
          WHERE id IN (SELECT max(id) FROM job_row WHERE +idx <= ? GROUP BY namespace, job) AND status NOT NULL"
    );
    conn.rows(&sql, values![at], read)
}

/// Returns the last row of each job in a state that the ledger knows. It reads only the rows since the last snapshot.
pub(crate) fn in_known_state(conn: &Connection, at: Index) -> Result<Vec<JobRow>> {
    let sql = format!(
        "SELECT * FROM (SELECT {COLUMNS}, max(id) FROM job_row
                         WHERE idx <= ?1 AND idx >= (SELECT max(idx) FROM snapshot WHERE idx <= ?1 AND {LISTS_ALL_JOBS})
                         GROUP BY namespace, job)
          WHERE status NOT NULL"
    );
    conn.rows(&sql, values![at], read)
}

/// Returns the job as it last existed by the index `at`, apart from reconstructed rows.
pub(crate) fn last_replayed(conn: &Connection, job: &JobKey, at: Index) -> Result<Option<JobValues>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM job_row
          WHERE namespace = ? AND job = ? AND idx <= ? AND version NOT NULL AND type NOT NULL
          ORDER BY idx DESC, id DESC LIMIT 1"
    );
    Ok(conn.first_row(&sql, values![job.namespace, job.id, at], read)?.and_then(|row| row.values))
}

/// Visits the rows up to the index `last` in order. With `families`, it can skip the jobs that are neither in that set
/// nor children of one that is.
pub(crate) fn each_up_to(
    conn: &Connection,
    last: Index,
    families: Option<&BTreeSet<JobKey>>,
    visit: &mut dyn FnMut(JobRow) -> Result<ControlFlow<()>>,
) -> Result<()> {
    let sql = format!(
        "WITH family AS (SELECT value FROM json_each(?2))
         SELECT {COLUMNS} FROM job_row
          WHERE idx <= ?1 AND (?2 IS NULL OR job IN family OR job IN (SELECT job FROM job_row WHERE parent IN family))
          ORDER BY idx, from_snapshot, namespace, job, id"
    );
    let ids = families.map(|jobs| json_list(jobs.iter().map(|job| &*job.id)));
    conn.each_row(&sql, values![last, ids], |row| visit(read(row)?))
}

/// Returns true if one of the rows of child jobs is wanted.
pub(crate) fn has_child_row(conn: &Connection, is_wanted: impl Fn(&JobRow) -> bool) -> Result<bool> {
    let mut has_match = false;
    conn.each_row(&format!("SELECT {COLUMNS} FROM job_row WHERE parent NOT NULL"), [], |row| {
        has_match = is_wanted(&read(row)?);
        Ok(if has_match { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(has_match)
}

pub(crate) fn has_any_up_to(conn: &Connection, last: Index) -> Result<bool> {
    conn.has("SELECT 1 FROM job_row WHERE idx <= ?", values![last])
}

pub(crate) fn has_row(conn: &Connection, at: Index, job: &JobKey) -> Result<bool> {
    conn.has("SELECT 1 FROM job_row WHERE idx = ? AND namespace = ? AND job = ?", values![at, job.namespace, job.id])
}

/// Returns the last snapshot up to the index `last` that has the job.
pub(crate) fn last_snapshot_with(conn: &Connection, job: &JobKey, last: Index) -> Result<Option<Index>> {
    let sql = "SELECT max(idx) FROM job_row WHERE namespace = ? AND job = ? AND status NOT NULL AND from_snapshot
                  AND idx IN (SELECT idx FROM snapshot WHERE idx <= ?)";
    conn.find_index(sql, values![job.namespace, job.id, last])
}

/// Returns the services and system jobs that existed at some index from `first` to `last`.
pub(crate) fn services_between(conn: &Connection, first: Index, last: Index) -> Result<BTreeSet<JobKey>> {
    let sql = "SELECT namespace, job, status IS NULL FROM job_row
                WHERE idx BETWEEN ? AND ? AND iif(status IS NULL, idx < ?, type IN ('service', 'system'))
                ORDER BY idx, id";
    let mut services = BTreeSet::new();
    sql::each_page(conn, "job_row", Index(0)..=last, 65_536, &mut |from, to| {
        conn.each_row(sql, values![from, to, first], |row| {
            let is_gone_before_first: bool = row.get(2)?;
            if is_gone_before_first {
                services.remove(&row.job_at(0)?);
            } else {
                services.insert(row.job_at(0)?);
            }
            Ok(ControlFlow::Continue(()))
        })
    })?;
    Ok(services)
}

/// Returns the jobs with a child that has a row from the index `first` to `last`.
pub(crate) fn parents_between(conn: &Connection, first: Index, last: Index) -> Result<Vec<JobKey>> {
    let sql = "SELECT DISTINCT namespace, parent FROM job_row WHERE idx BETWEEN ? AND ? AND parent NOT NULL";
    conn.rows(sql, values![first, last], |row| row.job_at(0))
}
