//! Finds the lowest count of a restart that no replay has seen whole.
//!
//! A later replay may recognise neither the rest of the restart nor a shortfall that was already under way. It does
//! record the job's health, so an outage is taken from there.

use jiff::SignedDuration;
use rusqlite::{Connection, Result as Sqlite, params};

use super::stretch::KnownStretch;
use crate::cluster::acts::RunningCount;
use crate::cluster::health::timeline::WorkingCount;
use crate::ledger::reader::problems::mark;
use crate::ledger::sql::{CachedQueries, index, json_in, stored, time_text};
use crate::ledger::writer::run::NEVER;
use crate::query::restarts::DEFAULT_MAX_WAIT;
use crate::types::{Index, JobKey};

const WORKING_COUNTS: &str = "
    SELECT idx, coalesce(facts -> '$.degraded.supply', facts -> '$.deploying.supply', facts -> '$.starting',
                         facts -> '$.between_runs') AS supply
      FROM health
     WHERE idx BETWEEN ? AND ? AND object_kind = 'job' AND namespace = ? AND object = ? AND working < wanted
     ORDER BY idx";

/// Lowers the count of a partly seen restart to the worst that the ledger shows up to the entry `last`.
pub(super) fn add_recorded(conn: &Connection, stretch: &mut KnownStretch, last: Index) -> Sqlite<()> {
    let job = stretch.job();
    let first = stretch.first();
    let Some(restart) = stretch.summary.restart_mut().filter(|restart| restart.least.is_none()) else { return Ok(()) };
    let values = params![stored(first), stored(last), &*job.namespace, &*job.id];
    let rows = conn.rows(WORKING_COUNTS, values, |row| {
        Ok((index(row.get(0)?), json_in::<Option<WorkingCount>>(row, "supply")?))
    })?;
    for (entry, working_count) in rows {
        // A restart counts the allocations that run, whether or not they are known to work.
        if let Some(WorkingCount { running, wanted, group, unknown: 0, counts_working: false, .. }) = working_count
            && restart.can_have_wanted(wanted)
            && restart.add_count(RunningCount { running, wanted }, group)
        {
            stretch.known = stretch.known.max(Some(entry));
        }
    }
    Ok(())
}

/// Returns the last entry of the shortfall that a job had at an entry, as far as no gap comes first and a restart
/// can still be waiting. Without such a shortfall, it returns the entry itself.
pub(super) fn end_of_shortfall(conn: &Connection, job: &JobKey, at: Index) -> Sqlite<Index> {
    let values = params![stored(at), &*job.namespace, &*job.id];
    let sql =
        "SELECT working < wanted FROM health WHERE idx <= ? AND object_kind = 'job' AND namespace = ? AND object = ?
                ORDER BY idx DESC LIMIT 1";
    if conn.value(sql, values)? != Some(true) {
        return Ok(at);
    }
    let sql = "SELECT min(idx) FROM (
                   SELECT min(idx) AS idx FROM health
                    WHERE idx > ?1 AND object_kind = 'job' AND namespace = ?2 AND object = ?3
                      AND coalesce(working >= wanted, 1)
                    UNION ALL SELECT min(idx) FROM snapshot WHERE idx > ?1 AND role IN ('base', 'gap', 'restored'))";
    let end = conn.find_index(sql, values)?.unwrap_or(NEVER);
    let deadline =
        mark(conn, at)?.time.and_then(|time| time.checked_add(SignedDuration::from_nanos(DEFAULT_MAX_WAIT)).ok());
    let sql = "SELECT min(idx) FROM entry WHERE idx > ? AND idx < ? AND appended_at > ?";
    let too_late = conn.find_index(sql, params![stored(at), stored(end), deadline.map(time_text)])?;
    Ok(too_late.unwrap_or(end).prev())
}
