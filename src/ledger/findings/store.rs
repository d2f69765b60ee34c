//! Reads the stored faults and findings that a commit can change, and writes those that it has changed.

use std::collections::HashMap;

use rusqlite::types::Value;
use rusqlite::{Connection, Result as Sqlite, params, params_from_iter};

use super::guilty_entries;
use super::merge::JobRows;
use super::rows::{FaultRow, FindingRow, MergedRow};
use crate::audit::fault::DatedEntry;
use crate::ledger::job_ids::JobIds;
use crate::ledger::reader::counts::findings::dated_entry;
use crate::ledger::sql::{CachedQueries, stored};
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::{Index, Term};

/// Reads the rows of some jobs that had not ended before the index `first`.
pub(super) fn read(conn: &Connection, first: Index, jobs: &JobIds) -> Sqlite<JobRows> {
    let reaches = "(lasts = 1 OR (lasts = 0 AND until_idx >= ?1))";
    let faults = format!("{} WHERE {reaches} AND {} ORDER BY +id", FaultRow::SELECT, JobIds::condition("job", "?2"));
    let of_jobs = JobIds::condition("coalesce(parent, job)", "?2");
    let lasting = format!("{} WHERE {reaches} AND {of_jobs} ORDER BY +id", FindingRow::SELECT);
    let single = format!(
        "{} WHERE idx >= ?1 AND NOT +lasts AND +until_idx IS NULL AND {of_jobs} ORDER BY +id",
        FindingRow::SELECT
    );
    let values = params![stored(first), jobs];
    let mut findings = conn.rows(&lasting, values, FindingRow::read)?;
    findings.extend(conn.rows(&single, values, FindingRow::read)?);
    let mut faults = conn.rows(&faults, values, FaultRow::read)?;
    for fault in &mut faults {
        guilty_entries::read(conn, fault, first)?;
    }
    Ok(JobRows { faults, findings })
}

/// Gives a stored fault the exact time of its start, and its unlisted guilty entries from the index `first` on.
pub(in crate::ledger) fn complete_fault(conn: &Connection, fault: &mut FaultRow, first: Index) -> Sqlite<()> {
    fault.since.time = best_time(conn, &fault.since.at, fault.since.time)?;
    guilty_entries::read(conn, fault, first)
}

/// Gives the entries that only the merging has brought up their terms, and gives all entries their best times.
pub(super) fn add_dates(conn: &Connection, rows: &mut JobRows) -> Sqlite<()> {
    for fault in &mut rows.faults {
        for DatedEntry { at, time } in fault.leader_change.iter_mut().chain([&mut fault.since]) {
            *time = date(conn, at, *time)?;
        }
        for cause in &mut fault.causes {
            cause.time = date(conn, &mut cause.first.at, cause.time)?;
        }
        if let Some(until) = &mut fault.until {
            until.time = best_time(conn, until, until.time)?;
        }
    }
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
        return best_time(conn, at, time);
    }
    *at = dated_entry(conn, at.index, at.entry.clone())?;
    Ok(time.or(at.time))
}

/// Prefers the entry's own time, if the ledger has it, to a time that is missing, rounded, or taken from a body.
fn best_time(conn: &Connection, at: &EntryRef, time: Option<EntryTime>) -> Sqlite<Option<EntryTime>> {
    let is_time_of_state = match time.and_then(|time| time.time_from) {
        Some(source) => source == TimeSource::Snapshot,
        None => at.is_state(),
    };
    if is_time_of_state {
        return Ok(time);
    }
    let stored = dated_entry(conn, at.index, at.entry.clone())?.time;
    Ok(stored.filter(|stored| stored.time_from.is_none()).or(time))
}

/// The changes to one table. New rows are inserted last and in order, so that their IDs follow the log.
#[derive(Default)]
pub(super) struct TableChanges {
    statements: Vec<RowChange>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ChangeKind {
    Delete,
    Update,
    Insert { start: Index },
}

struct RowChange {
    kind: ChangeKind,
    values: Vec<Value>,
}

impl TableChanges {
    /// Notes how to turn the stored rows among `before` into `after`. Returns true if they differ.
    pub fn add<R: MergedRow>(&mut self, before: &[R], after: &[R]) -> bool {
        let earlier_changes = self.statements.len();
        let mut unmatched: HashMap<i64, &R> = before.iter().filter_map(|row| Some((row.id()?, row))).collect();
        for row in after {
            let mut values = row.values();
            match row.id() {
                Some(id) if unmatched.remove(&id).is_some_and(|old| old.values() == values) => {}
                Some(id) => {
                    values.push(id.into());
                    self.statements.push(RowChange { kind: ChangeKind::Update, values });
                }
                None => self.statements.push(RowChange { kind: ChangeKind::Insert { start: row.start() }, values }),
            }
        }
        self.statements
            .extend(unmatched.into_keys().map(|id| RowChange { kind: ChangeKind::Delete, values: vec![id.into()] }));
        self.statements.len() > earlier_changes
    }

    pub fn write<R: MergedRow>(mut self, conn: &Connection) -> Sqlite<()> {
        let table = R::TABLE;
        let columns = R::COLUMNS;
        let values = columns.split(',').map(|_| "?").collect::<Vec<_>>().join(", ");
        let delete = format!("DELETE FROM {table} WHERE id = ?");
        let update = format!("UPDATE {table} SET ({columns}) = ({values}) WHERE id = ?");
        let insert = format!("INSERT INTO {table} ({columns}) VALUES ({values})");
        self.statements.sort_by(|a, b| a.kind.cmp(&b.kind));
        for change in self.statements {
            let sql = match change.kind {
                ChangeKind::Delete => &delete,
                ChangeKind::Update => &update,
                ChangeKind::Insert { .. } => &insert,
            };
            conn.run(sql, params_from_iter(change.values))?;
        }
        Ok(())
    }
}
