//! Completes the faults of a run with what the ledger knows from earlier runs.

use rusqlite::{Connection, Result};

use crate::audit::fault::Fault;
use crate::audit::fault::origin::FaultOrigin;
use crate::ledger::store;
use crate::types::Index;

/// Gives faults that are older than the log the beginning and the causes that the ledger knows. A long list of guilty
/// entries is complete only from the index `first` on.
pub fn complete(conn: &Connection, faults: &mut [Fault], first: Index) -> Result<()> {
    for fault in faults.iter_mut().filter(|fault| fault.since.at.is_state()) {
        if let Some(row) = store::fault::begun_before_state(conn, &fault.key(), fault.since.at.index, first)? {
            fault.begin_with(FaultOrigin { since: row.since, causes: row.causes, leader_change: row.leader_change });
            complete_details(conn, fault)?;
        }
    }
    Ok(())
}

/// A finding that begins with a snapshot has no detail. This gives it the first one that the ledger has for the same
/// counter in its fault.
fn complete_details(conn: &Connection, fault: &mut Fault) -> Result<()> {
    let first = fault.since.at.index;
    for finding in fault.findings.iter_mut().filter(|finding| finding.at.is_state() && finding.detail.is_none()) {
        finding.detail = store::finding::first_detail(conn, finding, first)?;
    }
    Ok(())
}
