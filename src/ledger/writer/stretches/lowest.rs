//! Finds the lowest number of running allocations in a job restart that no replay has seen whole.
//!
//! A later replay may recognise neither the rest of the restart nor a shortfall that was already under way. It does
//! record the job's health, so an outage is taken from there.

use jiff::SignedDuration;
use rusqlite::{Connection, Result as Sqlite};

use super::stretch::KnownStretch;
use crate::cluster::acts::RunningCount;
use crate::cluster::health::timeline::WorkingCount;
use crate::ledger::store::{self, NEVER};
use crate::query::restarts::DEFAULT_MAX_WAIT;
use crate::types::{Index, JobKey};

/// Lowers the count of a partly seen restart to the worst that the ledger shows up to the entry `last`.
pub(super) fn add_recorded(conn: &Connection, stretch: &mut KnownStretch, last: Index) -> Sqlite<()> {
    let job = stretch.job();
    let first = stretch.first();
    let Some(restart) = stretch.summary.restart_mut().filter(|restart| restart.least.is_none()) else { return Ok(()) };
    for (entry, working_count) in store::health::short_counts(conn, &job, first, last)? {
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
    if !store::health::is_short_at(conn, job, at)? {
        return Ok(at);
    }
    let recovery = store::health::next_not_short(conn, job, at)?.unwrap_or(NEVER);
    let last = recovery.min(store::states::next_discontinuity(conn, at)?.unwrap_or(NEVER)).prev();
    let longest_wait = SignedDuration::from_nanos(DEFAULT_MAX_WAIT);
    let Some(deadline) = store::times::mark(conn, at)?.time.and_then(|time| time.checked_add(longest_wait).ok()) else {
        return Ok(last);
    };
    Ok(store::times::first_appended_after(conn, at.next()..=last, deadline)?.map_or(last, Index::prev))
}
