//! Reads the rows of `finding`, and adds the times and the children that other tables have for them.

use std::collections::BTreeSet;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::{StoredCounts, term, term_at};
use crate::audit::fault::negative::{NegativeChildren, SubtractedChild};
use crate::audit::fault::{FaultEnd, counter_named};
use crate::audit::finding::{Cause, Counter, Finding, FindingKind, Rule, Severity, Until};
use crate::audit::mechanism::Mechanism;
use crate::audit::restore;
use crate::entry::message_type::MessageTypes;
use crate::ledger::LedgerError;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, index, int, json_in, time_at};
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::replay::committed::Committed;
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
        let known = BTreeSet::from_iter(findings.iter().filter(|f| f.is_about_evidence()).map(|f| f.at.index));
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
    let sql = "SELECT *, json_quote(kind) AS kind_json, json_quote(severity) AS severity_json FROM finding ORDER BY id";
    conn.rows(sql, [], |row| finding_in(conn, row))
}

fn finding_in(conn: &Connection, row: &Row<'_>) -> Sqlite<Finding> {
    let mut finding = Finding {
        kind: json_in(row, "kind_json")?,
        severity: json_in(row, "severity_json")?,
        namespace: row.get("namespace")?,
        parent: row.get("parent")?,
        job: row.get("job")?,
        group: row.get("task_group")?,
        counter: row.get_ref("counter")?.as_str_or_null()?.and_then(counter_named),
        value: row.get("value")?,
        min_value: row.get("min_value")?,
        stored: row.get("stored")?,
        recount: row.get("recount")?,
        final_value: row.get("final_value")?,
        at: dated(conn, row.get("idx")?, row.get("term")?, row.get("entry")?)?,
        until: row.get::<_, bool>("lasts")?.then_some(Until::Never),
        until_entry: row.get("until_entry")?,
        partial: row.get("partial")?,
        last_index: row.get::<_, Option<i64>>("last_idx")?.map(index),
        detail: row.get("detail")?,
        committed: row.get_ref("committed")?.as_str_or_null()?.map(committed_named),
        cause: cause_in(conn, row)?,
        ..Finding::default()
    };
    if let Some(until) = row.get("until_idx")? {
        finding.until = Some(Until::Index(index(until)));
        finding.ended = Some(end_of(conn, &finding, until)?);
    }
    if let Some(election) = row.get("leader_idx")? {
        finding.leader_change = Some(dated(conn, election, row.get("leader_term")?, None)?);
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

fn committed_named(name: &str) -> Committed {
    match name {
        "proven" => Committed::Proven,
        "inferred" => Committed::Inferred,
        _ => Committed::Unknown,
    }
}

fn cause_in(conn: &Connection, row: &Row<'_>) -> Sqlite<Option<Cause>> {
    let Some(rule) = row.get_ref("cause_rule")?.as_str_or_null()? else { return Ok(None) };
    let cause = Cause {
        at: dated(conn, row.get("cause_idx")?, row.get("cause_term")?, row.get("cause_entry")?)?,
        namespace: row.get("cause_namespace")?,
        job: row.get("cause_job")?,
        status: row.get("cause_status")?,
        by: row.get("cause_by")?,
        detail: row.get::<_, Option<String>>("cause_detail")?.unwrap_or_default(),
        ..Cause::default()
    };
    Ok(Some(cause.with_mechanism(Mechanism::named(rule).unwrap_or(Rule::Unexplained.into()))))
}

fn end_of(conn: &Connection, finding: &Finding, until: i64) -> Sqlite<FaultEnd> {
    let entry = finding.until_entry.clone();
    if entry.as_deref() == Some("snapshot") || finding.has_unknown_result() {
        let known = state_before(conn, index(until))?.max(finding.at.index);
        if known < index(until) {
            return Ok(FaultEnd::Between { between: (known, index(until)) });
        }
    }
    let term = term_at(conn, index(until))?;
    Ok(FaultEnd::Entry((&dated(conn, until, int(term.0), entry)?).into()))
}

/// As in a replay, an entry without a time has that of the last one before it, and a restore has that of the next.
/// No time carries across a gap, so a reconstructed state has only that of its own entry, and a missing entry
/// has none.
fn dated(conn: &Connection, idx: i64, stored_term: i64, entry: Option<Arc<str>>) -> Sqlite<EntryRef> {
    let at = EntryRef { index: index(idx), term: term(stored_term), entry: entry.unwrap_or_default(), time: None };
    let sql = "SELECT appended_at, time FROM entry LEFT JOIN entry_time USING (idx)
                WHERE idx BETWEEN ?1 - ?2 AND ?1 AND coalesce(appended_at, time) NOT NULL
                  AND iif(?3, iif(?1 IN (SELECT idx FROM snapshot), outcome != 'unknown', idx = ?1),
                          ?1 IN (SELECT idx FROM entry))
                  AND NOT EXISTS (SELECT 1 FROM snapshot s WHERE role = 'gap' AND s.idx > entry.idx AND s.idx <= ?1)
                ORDER BY idx DESC LIMIT 1";
    let [last, reach] = if restore::is_at(&at) { [idx.saturating_add(1), 0] } else { [idx, MAX_UNDATED_ENTRIES] };
    Ok(EntryRef { time: conn.rows(sql, params![last, reach, at.is_state()], time_in)?.pop().flatten(), ..at })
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
