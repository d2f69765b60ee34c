//! Completes the faults of a run with what the ledger knows from earlier runs.

use rusqlite::{Connection, Result, params};

use super::rows::FaultRow;
use super::store::complete_fault;
use crate::audit::fault::Fault;
use crate::audit::fault::origin::FaultOrigin;
use crate::ledger::sql::{CachedQueries, int, stored};
use crate::types::Index;

/// Gives faults that are older than the log the beginning and the causes that the ledger knows. A long list of guilty
/// entries is complete only from the index `first` on.
pub fn complete(conn: &Connection, faults: &mut [Fault], first: Index) -> Result<()> {
    let sql = format!(
        "{} WHERE namespace = ?1 AND job = ?2 AND (+idx < ?3 OR (+idx = ?3 AND entry != 'snapshot'))
              AND (lasts = 1 OR (lasts = 0 AND until_idx > ?3))",
        FaultRow::SELECT
    );
    for fault in faults.iter_mut().filter(|fault| fault.since.at.is_state()) {
        let subject = params![fault.namespace, fault.parent, stored(fault.since.at.index)];
        if let Some(mut row) = conn.rows(&sql, subject, FaultRow::read)?.pop() {
            complete_fault(conn, &mut row, first)?;
            fault.begin_with(FaultOrigin { since: row.since, causes: row.causes, leader_change: row.leader_change });
            complete_details(conn, fault)?;
        }
    }
    Ok(())
}

/// Gives the findings that begin with a snapshot what the ledger knows of the first such entry in their fault.
fn complete_details(conn: &Connection, fault: &mut Fault) -> Result<()> {
    let sql = "SELECT detail FROM finding
                WHERE (kind, namespace, parent, counter) = (?, ?, ?, ?) AND idx BETWEEN ? AND ? AND detail NOT NULL
                ORDER BY idx LIMIT 1";
    let first = int(fault.since.at.index.0);
    for finding in fault.findings.iter_mut().filter(|finding| finding.at.is_state() && finding.detail.is_none()) {
        let last = int(finding.at.index.0);
        let subject = params![finding.kind.name(), finding.namespace, finding.parent, finding.counter, first, last];
        finding.detail = conn.value(sql, subject)?;
    }
    Ok(())
}
