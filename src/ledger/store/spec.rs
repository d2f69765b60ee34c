//! Reads and writes the table `spec`, which has each submitted specification of a job.

use std::collections::BTreeSet;

use rusqlite::{Connection, Result};

use super::sql::{self, CachedQueries, ReadColumns, values};
use crate::query::questions::spec::{JobFile, JobSpec};
use crate::types::{Index, JobKey};

pub(crate) struct SpecRow<'r> {
    /// The entry that made this version, or the snapshot that restored it.
    pub index: Index,
    pub job: &'r JobKey,
    /// This is `None` if nothing shows the number.
    pub version: Option<u64>,
    pub spec: &'r JobSpec,
}

/// The column `version` has this value if nothing shows the number.
const UNKNOWN_VERSION: i64 = -1;

/// Inserts a row. If the ledger has it already, that row gains only a version number or a file that it lacks.
pub(crate) fn add(conn: &Connection, row: &SpecRow<'_>) -> Result<()> {
    let SpecRow { index, job, version, spec } = *row;
    let file = spec.file.as_ref();
    conn.run(
        "INSERT INTO spec (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)
         ON CONFLICT DO UPDATE SET version = max(version, ?4), file = coalesce(file, ?6), format = coalesce(format, ?7),
                                   is_own = coalesce(is_own, ?8), has_variables = coalesce(has_variables, ?9)
          WHERE (version < 0 AND ?4 >= 0) OR (file IS NULL AND ?6 NOT NULL)",
        values![
            index,
            job.namespace,
            job.id,
            version.map_or(UNKNOWN_VERSION, sql::signed),
            String::from_utf8_lossy(&spec.json),
            file.map(|file| &file.source),
            file.map(|file| &file.format),
            file.map(|file| file.is_own),
            file.map(|file| file.has_variables),
            spec.has_secrets,
        ],
    )
}

/// Makes a stored version the job's current one again at the first snapshot after the index `after`, if that snapshot
/// has the version although a later one was submitted. A restore has then undone the later one.
pub(crate) fn repeat_restored_versions(conn: &Connection, after: Index) -> Result<()> {
    let sql = "INSERT OR IGNORE INTO spec
                      (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
               SELECT j.idx, s.namespace, s.job, s.version, json, file, format, is_own, has_variables, has_secrets
                 FROM job_row j JOIN spec s ON (s.namespace, s.job, s.idx) = (j.namespace, j.job, j.version_idx)
                WHERE j.idx = (SELECT min(idx) FROM snapshot WHERE idx > ?) AND EXISTS (
                      SELECT 1 FROM spec
                       WHERE namespace = j.namespace AND job = j.job AND idx > s.idx AND idx < j.idx)";
    conn.run(sql, values![after])
}

pub(crate) fn delete_all_at(conn: &Connection, at: Index) -> Result<()> {
    conn.run("DELETE FROM spec WHERE idx = ?", values![at])
}

pub(crate) fn delete(conn: &Connection, job: &JobKey, at: Index) -> Result<()> {
    conn.run("DELETE FROM spec WHERE namespace = ? AND job = ? AND idx = ?", values![job.namespace, job.id, at])
}

pub(crate) fn has_any(conn: &Connection) -> Result<bool> {
    conn.has("SELECT 1 FROM spec", [])
}

pub(crate) fn count(conn: &Connection) -> Result<i64> {
    conn.count_rows("SELECT count(*) FROM spec", [])
}

/// Returns a version of a job, or else its newest one, as it was by the entry `last`. The result does not say whether
/// the job was purged, and an unknown version has the largest number.
pub(crate) fn find(conn: &Connection, job: &JobKey, version: Option<u64>, last: Index) -> Result<Option<JobSpec>> {
    let sql = "SELECT version, json, file, format, is_own, has_variables, has_secrets FROM spec
                WHERE namespace = ? AND job = ? AND idx <= ? AND version = coalesce(?, version)
                ORDER BY idx DESC LIMIT 1";
    conn.first_row(sql, values![job.namespace, job.id, last, version], |row| {
        let file = match row.get(2)? {
            Some(source) => {
                Some(JobFile { source, format: row.get(3)?, is_own: row.get(4)?, has_variables: row.get(5)? })
            }
            None => None,
        };
        Ok(JobSpec {
            version: row.get::<_, i64>(0)?.try_into().unwrap_or(u64::MAX),
            purged: None,
            json: row.get::<_, String>(1)?.into_bytes(),
            file,
            has_secrets: row.get(6)?,
            was_child: false,
        })
    })
}

/// Returns the index of a job's last row up to the entry `last`.
pub(crate) fn last_index(conn: &Connection, job: &JobKey, last: Index) -> Result<Option<Index>> {
    conn.find_index(
        "SELECT max(idx) FROM spec WHERE namespace = ? AND job = ? AND idx <= ?",
        values![job.namespace, job.id, last],
    )
}

/// Returns the index of a job's last row up to the entry `last` that has this version, or an unknown one.
pub(crate) fn last_index_of_version(
    conn: &Connection,
    job: &JobKey,
    version: u64,
    last: Index,
) -> Result<Option<Index>> {
    let sql = "SELECT max(idx) FROM spec WHERE namespace = ? AND job = ? AND idx <= ? AND version IN (?, ?)";
    conn.find_index(sql, values![job.namespace, job.id, last, version, UNKNOWN_VERSION])
}

/// Returns the known numbers of a job's versions up to the entry `last`.
pub(crate) fn versions(conn: &Connection, job: &JobKey, last: Index) -> Result<BTreeSet<u64>> {
    let sql = "SELECT DISTINCT version FROM spec WHERE namespace = ? AND job = ? AND idx <= ?";
    let versions = conn.rows(sql, values![job.namespace, job.id, last], |row| row.get::<_, i64>(0))?;
    Ok(versions.into_iter().filter_map(|version| u64::try_from(version).ok()).collect())
}

/// A version that only a snapshot has shown.
pub(crate) struct VersionWithoutAct {
    pub index: Index,
    pub job: JobKey,
    pub version: i64,
}

/// Returns the versions at whose index the ledger has neither an entry nor an act.
pub(crate) fn versions_without_acts(conn: &Connection) -> Result<Vec<VersionWithoutAct>> {
    let sql = "SELECT idx, namespace, job, version FROM spec
                WHERE idx NOT IN (SELECT idx FROM entry) AND idx NOT IN (SELECT idx FROM event)";
    conn.rows(sql, [], |row| {
        Ok(VersionWithoutAct { index: row.index_at(0)?, job: row.job_at(1)?, version: row.get(3)? })
    })
}
