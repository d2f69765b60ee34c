//! Completes the faults of a run with what the ledger knows from earlier runs.

use rusqlite::{Connection, OptionalExtension, Result, params};

use crate::audit::fault::Fault;
use crate::audit::fault::origin::FaultOrigin;
use crate::ledger::sql::{CachedQueries, int};

/// Gives faults that are older than the log the beginning and the causes that the ledger knows.
pub fn recall<'f>(conn: &Connection, faults: impl Iterator<Item = &'f mut Fault>) -> Result<()> {
    let sql = "SELECT json_object('since', json_object('index', idx, 'term', term, 'entry', entry, 'time', time,
                                                       'time_from', time_from),
                                  'causes', json(causes), 'leader_change', json(leader_change))
                 FROM fault WHERE namespace = ? AND job = ? AND (+idx < ?3 OR (+idx = ?3 AND entry != 'snapshot'))
                  AND (lasts = 1 OR (lasts = 0 AND until_idx > ?3))";
    let mut known = conn.prepare_cached(sql)?;
    for fault in faults.filter(|fault| fault.since.at.is_state()) {
        let subject = params![fault.namespace, fault.parent, int(fault.since.at.index.0)];
        let origin = known.query_row(subject, |row| row.get::<_, String>(0)).optional()?;
        if let Some(origin) = origin.and_then(|origin| serde_json::from_str::<FaultOrigin>(&origin).ok()) {
            fault.begin_with(origin);
            recall_details(conn, fault)?;
        }
    }
    Ok(())
}

/// Gives the findings that begin with a snapshot what the ledger knows of the first such entry in their fault.
fn recall_details(conn: &Connection, fault: &mut Fault) -> Result<()> {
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
