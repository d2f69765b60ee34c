//! Gives the entries in merged rows their terms and their most exact times.
//!
//! The merging knows some starts and ends only as an index, and a stored fault has only rounded times.

use rusqlite::{Connection, Result as Sqlite};

use super::merge::JobRows;
use crate::audit::fault::DatedEntry;
use crate::ledger::store;
use crate::ledger::store::finding::FindingRow;
use crate::replay::clock::{EntryRef, EntryTime};
use crate::types::Term;

pub(super) fn add(conn: &Connection, rows: &mut JobRows) -> Sqlite<()> {
    for fault in &mut rows.faults {
        for DatedEntry { at, time } in fault.leader_change.iter_mut().chain([&mut fault.since]) {
            *time = date(conn, at, *time)?;
        }
        for cause in &mut fault.causes {
            cause.time = date(conn, &mut cause.first.at, cause.time)?;
        }
        if let Some(until) = &mut fault.until {
            until.time = store::times::most_exact(conn, until, until.time)?;
        }
    }
    // The table of findings has terms, but no times.
    for FindingRow { finding, .. } in &mut rows.findings {
        if finding.until.is_some() {
            date(conn, &mut finding.at, None)?;
        }
        if let Some(cause) = &mut finding.cause {
            date(conn, &mut cause.at, None)?;
        }
    }
    Ok(())
}

/// Gives an entry its term if it lacks one, and returns its time.
fn date(conn: &Connection, at: &mut EntryRef, time: Option<EntryTime>) -> Sqlite<Option<EntryTime>> {
    if at.term != Term::default() {
        return store::times::most_exact(conn, at, time);
    }
    *at = store::times::dated_entry(conn, at.index, at.entry.clone())?;
    Ok(time.or(at.time))
}
