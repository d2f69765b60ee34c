//! Reads the rows of `finding`, and adds the times and the children that other tables have for them.

use std::collections::BTreeSet;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::{StoredCounts, term_at};
use crate::audit::fault::FaultEnd;
use crate::audit::fault::negative::{NegativeChildren, SubtractedChild};
use crate::audit::finding::{Counter, Finding, FindingKind, Severity};
use crate::audit::restore;
use crate::entry::message_type::MessageTypes;
use crate::ledger::LedgerError;
use crate::ledger::findings::FindingRow;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, index, int, json_in, time_at};
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::{Index, JobKey};

/// The search for a time ends after this many entries, because a ledger of an older schema can have no times at all.
const MAX_UNDATED_ENTRIES: i64 = 1000;

impl StoredCounts<'_> {
    /// Returns a finding for each part of the evidence that is missing or unreadable.
    pub fn damage(&self) -> Result<Vec<Finding>, LedgerError> {
        let mut findings = self.ledger.query(read)?;
        findings.retain(|finding| finding.is_about_evidence() && (self.is_open_ended || finding.at.index <= self.to));
        // A term that goes down hides no entry.
        findings.retain(|finding| finding.kind != FindingKind::TermRegression);
        self.ledger.query(|_| self.add_gaps(&mut findings))?;
        Ok(findings)
    }

    /// Adds the gaps between two copies of the log, which the audit of neither copy has seen.
    pub(super) fn add_gaps(&self, findings: &mut Vec<Finding>) -> Sqlite<()> {
        let known: BTreeSet<_> = findings.iter().filter(|f| f.is_about_evidence()).map(|f| f.at.index).collect();
        for gap in &self.gaps {
            if known.contains(&gap.first_index) {
                continue;
            }
            let term = term_at(&self.ledger.conn, gap.first_index.prev())?;
            let at = EntryRef { index: gap.first_index.max(self.from), term, ..EntryRef::default() };
            let counts = if self.reconstructed.contains(gap.last_index) { "some counts" } else { "the counts" };
            findings.push(Finding {
                last_index: Some(gap.last_index),
                detail: Some(format!("the ledger has a gap, and lacks {counts} for {gap}")),
                ..Finding::new(FindingKind::Gap, at)
            });
        }
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        Ok(())
    }
}

pub(super) fn read(conn: &Connection) -> Sqlite<Vec<Finding>> {
    conn.rows(&format!("{} ORDER BY id", FindingRow::SELECT), [], |row| {
        with_times(conn, FindingRow::read(row)?.finding)
    })
}

fn with_times(conn: &Connection, mut finding: Finding) -> Sqlite<Finding> {
    let cause = finding.cause.as_mut().map(|cause| &mut cause.at);
    for at in cause.into_iter().chain(&mut finding.leader_change).chain([&mut finding.at]) {
        at.time = time_of(conn, at)?;
    }
    if let Some(until) = finding.end() {
        finding.ended = Some(end_of(conn, &finding, until)?);
    }
    if finding.at.entry.is_empty() {
        // A lost entry has no time.
        finding.at.time = None;
    } else if matches!(finding.kind, FindingKind::UnknownType | FindingKind::UndecodableEntry) {
        // Only the flag that lets Nomad skip such an entry makes it a note.
        let is_ignored = finding.severity == Severity::Note;
        finding.ignore_flag = (is_ignored || finding.kind == FindingKind::UnknownType).then_some(is_ignored);
        finding.message_type = MessageTypes::new().lookup(&finding.at.entry);
    }
    Ok(finding)
}

fn end_of(conn: &Connection, finding: &Finding, until: Index) -> Sqlite<FaultEnd> {
    let entry = finding.until_entry.clone().unwrap_or_default();
    if *entry == *"snapshot" || finding.has_unknown_result() {
        let known = state_before(conn, until)?.max(finding.at.index);
        if known < until {
            return Ok(FaultEnd::Between { between: (known, until) });
        }
    }
    Ok(FaultEnd::Entry((&dated_entry(conn, until, entry)?).into()))
}

/// Returns an entry with its term and its time.
pub(in crate::ledger) fn dated_entry(conn: &Connection, index: Index, entry: Arc<str>) -> Sqlite<EntryRef> {
    let at = EntryRef { index, term: term_at(conn, index)?, entry, time: None };
    Ok(EntryRef { time: time_of(conn, &at)?, ..at })
}

/// As in a replay, an entry without a time has that of the last one before it, and a restore has that of the next.
/// No time carries across a gap, so a reconstructed state has only that of its own entry, and a missing entry
/// has none.
fn time_of(conn: &Connection, at: &EntryRef) -> Sqlite<Option<EntryTime>> {
    let idx = int(at.index.0);
    let sql = "SELECT appended_at, time FROM entry LEFT JOIN entry_time USING (idx)
                WHERE idx BETWEEN ?1 - ?2 AND ?1 AND coalesce(appended_at, time) NOT NULL
                  AND iif(?3, iif(?1 IN (SELECT idx FROM snapshot), outcome != 'unknown', idx = ?1),
                          ?1 IN (SELECT idx FROM entry))
                  AND NOT EXISTS (SELECT 1 FROM snapshot s WHERE role = 'gap' AND s.idx > entry.idx AND s.idx <= ?1)
                ORDER BY idx DESC LIMIT 1";
    let [last, reach] = if restore::is_at(at) { [idx.saturating_add(1), 0] } else { [idx, MAX_UNDATED_ENTRIES] };
    Ok(conn.rows(sql, params![last, reach, at.is_state()], time_in)?.pop().flatten())
}

/// The row must begin with an entry's own time and the time in its body.
pub(super) fn time_in(row: &Row<'_>) -> Sqlite<Option<EntryTime>> {
    if let Some(time) = time_at(row, 0)? {
        return Ok(Some(EntryTime { time, time_from: None }));
    }
    Ok(time_at(row, 1)?.map(|time| EntryTime { time, time_from: Some(TimeSource::Body) }))
}

/// Reads the children behind the negative counts up to the entry `last`.
pub(super) fn negatives(conn: &Connection, last: Index) -> Sqlite<NegativeChildren> {
    let sql = "SELECT *, json_quote(counter) AS counter_json FROM v_negative
                WHERE child NOT NULL AND idx <= ? ORDER BY child";
    let mut negatives = NegativeChildren::default();
    conn.rows(sql, [int(last.0)], |row| {
        let parent = JobKey::new(row.get_ref("namespace")?.as_str()?, row.get_ref("parent")?.as_str()?);
        let counter: Counter = json_in(row, "counter_json")?;
        let statuses = [row.get("status_before")?, row.get("status_after")?];
        negatives.add(
            parent,
            counter,
            index(row.get("idx")?),
            SubtractedChild::new(row.get("child")?, statuses, counter),
        );
        Ok(())
    })?;
    Ok(negatives)
}
