//! Keeps the rows of `job_row` and `count_row` consistent with the snapshots between them.
//!
//! In both tables, a row holds until the next one of the same job. A job that a snapshot lacks therefore needs an
//! *ending row* at that snapshot, which says that it is gone.

use rusqlite::{Connection, Result};

use super::snapshot::LISTS_ALL_JOBS;
use super::sql::{CachedQueries, values};
use crate::types::Index;

/// The names that differ between the two tables.
struct ChangeTable {
    name: &'static str,
    job_column: &'static str,
    /// This column is NULL in an ending row.
    value_column: &'static str,
    /// This is the part of an `INSERT` that makes an ending row at the index `?1`.
    ending_row: &'static str,
}

const JOB_ROW: ChangeTable = ChangeTable {
    name: "job_row",
    job_column: "job",
    value_column: "status",
    ending_row: "(idx, namespace, job, from_snapshot) SELECT ?1, namespace, job, 1",
};

const COUNT_ROW: ChangeTable = ChangeTable {
    name: "count_row",
    job_column: "parent",
    value_column: "pending",
    ending_row: "(idx, namespace, parent) SELECT ?1, namespace, parent",
};

/// Calls `insert_jobs` to insert all jobs of the snapshot at `at`, and then ends the jobs that it has not inserted.
pub(crate) fn write_snapshot(conn: &Connection, at: Index, insert_jobs: impl FnOnce() -> Result<()>) -> Result<()> {
    let last_job_id = JOB_ROW.last_id(conn)?;
    let last_count_id = COUNT_ROW.last_id(conn)?;
    insert_jobs()?;
    JOB_ROW.end_missing(conn, at, last_job_id)?;
    COUNT_ROW.end_missing(conn, at, last_count_id)
}

/// Works out the ending rows of a stored snapshot again, after the rows before it have changed.
pub(crate) fn renew_ending_rows(conn: &Connection, at: Index) -> Result<()> {
    for table in [JOB_ROW, COUNT_ROW] {
        let ChangeTable { name, value_column, .. } = table;
        conn.run(&format!("DELETE FROM {name} WHERE idx = ? AND {value_column} IS NULL"), values![at])?;
        table.end_missing(conn, at, 0)?;
    }
    Ok(())
}

impl ChangeTable {
    fn last_id(&self, conn: &Connection) -> Result<i64> {
        Ok(conn.value(&format!("SELECT max(id) FROM {}", self.name), [])?.unwrap_or(0))
    }

    /// Ends the jobs that the snapshot at `at` lacks. The snapshot's own rows have IDs above `last_id`.
    fn end_missing(&self, conn: &Connection, at: Index, last_id: i64) -> Result<()> {
        let ChangeTable { name, job_column, value_column, ending_row } = self;
        let sql = format!(
            "INSERT INTO {name} {ending_row}
               FROM (SELECT *,
                            row_number() OVER (PARTITION BY namespace, {job_column} ORDER BY idx DESC, id DESC) AS age
                       FROM {name}
                      WHERE idx <= ?1
                        AND idx >= (SELECT coalesce(max(idx), 0) FROM snapshot WHERE idx < ?1 AND {LISTS_ALL_JOBS}))
              WHERE age = 1 AND {value_column} NOT NULL AND (idx < ?1 OR id <= ?2)"
        );
        conn.run(&sql, values![at, last_id])
    }
}

/// Gives the rows from the index `first` on new IDs, in the order of the log. Queries order these tables by their IDs,
/// so this must follow any insertion before the ledger's end.
pub(crate) fn renumber_from(conn: &Connection, first: Index) -> Result<()> {
    for table in ["job_row", "count_row", "health", "snapshot"] {
        conn.execute_batch(&format!(
            "CREATE TEMP TABLE later AS SELECT * FROM {table} WHERE idx >= {first} ORDER BY idx, id;
             DELETE FROM {table} WHERE idx >= {first};
             UPDATE temp.later SET id = NULL;
             INSERT INTO {table} SELECT * FROM temp.later ORDER BY rowid;
             DROP TABLE temp.later"
        ))?;
    }
    Ok(())
}
