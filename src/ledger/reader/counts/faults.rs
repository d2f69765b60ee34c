//! Reads the rows of `fault`. They add what the stored findings lack: the later causes, the last counts of task groups,
//! and a beginning whose findings have expired.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result as Sqlite};

use super::StoredCounts;
use crate::audit::fault::{Fault, FaultCause};
use crate::ledger::store;
use crate::ledger::store::fault::FaultRow;
use crate::types::{Index, JobKey};

/// The stored faults of each job, in order.
pub(super) struct FaultRows(BTreeMap<JobKey, Vec<FaultRow>>);

/// The end of an audit that stops before the ledger does.
pub(super) struct EarlyEnd {
    pub index: Index,
    /// The guilty entries that made a count wrong only after this end, as a purge does when the job comes back.
    pub dormant_causes: BTreeSet<Index>,
}

impl FaultRows {
    pub fn read(conn: &Connection) -> Sqlite<Self> {
        let mut by_job = BTreeMap::<_, Vec<_>>::new();
        for row in store::fault::all(conn)? {
            by_job.entry(row.job.clone()).or_default().push(row);
        }
        Ok(FaultRows(by_job))
    }

    /// Adds what is stored about a fault that was joined from its findings.
    pub fn complete(&self, fault: &mut Fault, end: Option<&EarlyEnd>, counts: &StoredCounts<'_>) {
        let start = fault.since.at.index;
        let rows = self.0.get(&fault.key()).map_or(&[][..], Vec::as_slice);
        // The fault belongs to the last row that had begun by its start.
        let Some(row) = rows[..rows.partition_point(|row| row.start() <= start)].last() else {
            return;
        };
        if row.end().is_some_and(|until| until < start) {
            return;
        }
        // Before schema 16, the row had its time only in milliseconds, so the entry's own time is better.
        if row.since.at.index < start || fault.since.time.is_none() {
            fault.since = row.since.clone();
        }
        if row.since.at.index < start || fault.leader_change.as_ref().is_some_and(|change| change.time.is_none()) {
            fault.leader_change.clone_from(&row.leader_change);
        }
        let found = std::mem::take(&mut fault.causes);
        fault.causes.extend(row.causes.iter().filter_map(|cause| cause_until(cause, end)));
        for cause in found {
            fault.add_cause(cause);
        }
        // The row has the counts at its own end, which serve only if the fault ends there too.
        let has_last_counts = end.is_none() || !fault.wrong_now;
        if !has_last_counts || row.end() != fault.until.as_ref().map(|until| until.index()) {
            return;
        }
        // A row of schema 4 has no counts.
        if !row.groups.is_empty() {
            fault.groups.clone_from(&row.groups);
        }
        // The children of reconstructed entries cannot be counted again.
        let lacks_state = |index| counts.reconstructed.contains(index) || index > counts.reached;
        if counts.reconstructed.contains(start.next()) || lacks_state(row.end().unwrap_or(counts.to)) {
            fault.counters.clone_from(&row.counters);
        }
    }
}

/// If an older copy has supplied the beginning of a fault, this returns the first later entry that the ledger has.
pub(super) fn entry_after_older_copy(conn: &Connection, fault: &Fault) -> Sqlite<Option<Index>> {
    let since = fault.since.at.index;
    let has_expired = store::meta::expired_through(conn)?.is_some_and(|last| last >= since);
    if has_expired || store::states::is_known(conn, since)? {
        return Ok(None);
    }
    let next = store::source::first_index_reaching(conn, since)?;
    Ok(next.filter(|next| since.next() < *next))
}

/// Returns `None` if the cause had not struck by the end of the audit.
fn cause_until(cause: &FaultCause, end: Option<&EarlyEnd>) -> Option<FaultCause> {
    let mut cause = cause.clone();
    if let Some(end) = end {
        cause.entries.retain(|entry| *entry <= end.index && !end.dormant_causes.contains(entry));
        cause.times = cause.entries.len();
    }
    (cause.times > 0).then_some(cause)
}
