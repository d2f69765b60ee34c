//! Reads the table `finding`, which has each wrong counter of a fault, and whatever else an audit has found.
//! `row_changes.rs` writes the rows.
//!
//! A finding about a count has a period: it lasts, or has an `until_idx`. A finding about a single entry has neither.

use std::ops::ControlFlow;
use std::sync::Arc;

use rusqlite::types::Value;
use rusqlite::{Connection, Result, Row};

use super::fault::FaultRow;
use super::job_ids::JobIds;
use super::row_changes::{ComparableRow, index_value, json_text, term_value, text_value, variant_name};
use super::sql::{CachedQueries, ReadColumns, non_empty, values};
use crate::audit::fault::counter_named;
use crate::audit::fault::negative::{NegativeChildren, SubtractedChild};
use crate::audit::finding::{Cause, Counter, Finding, FindingKind, Rule, Until};
use crate::audit::mechanism::Mechanism;
use crate::replay::clock::EntryRef;
use crate::replay::committed::Committed;
use crate::types::{Index, JobKey};

#[derive(Clone)]
pub(crate) struct FindingRow {
    /// This is `None` for a finding that the run has made, and that is not stored yet.
    pub id: Option<i64>,
    /// A stored finding has no times, and its end is only an index.
    pub finding: Finding,
    /// The JSON of the children that took the count below zero.
    pub children: Option<String>,
}

impl FindingRow {
    /// Returns the row for a finding that the run has made.
    pub fn found(finding: &Finding, children: &NegativeChildren) -> Self {
        let children = children.of(finding);
        FindingRow {
            id: None,
            finding: finding.brief_copy(),
            children: (!children.is_empty()).then(|| json_text(children)),
        }
    }

    pub fn start(&self) -> Index {
        self.finding.at.index
    }
}

const SELECT: &str = "SELECT *, json_quote(kind) AS kind_json, json_quote(severity) AS severity_json FROM finding";

fn read(row: &Row<'_>) -> Result<FindingRow> {
    let mut finding = Finding {
        kind: row.json_at("kind_json")?,
        severity: row.json_at("severity_json")?,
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
        at: entry_ref(row, "idx", "term", row.text_at("entry")?)?,
        until: row.get::<_, bool>("lasts")?.then_some(Until::Never),
        until_entry: row.get("until_entry")?,
        partial: row.get("partial")?,
        last_index: row.optional_index_at("last_idx")?,
        detail: row.get("detail")?,
        committed: row.get_ref("committed")?.as_str_or_null()?.map(committed_named),
        cause: read_cause(row)?,
        ..Finding::default()
    };
    if let Some(until) = row.optional_index_at("until_idx")? {
        finding.until = Some(Until::Index(until));
    }
    if row.optional_index_at("leader_idx")?.is_some() {
        finding.leader_change = Some(entry_ref(row, "leader_idx", "leader_term", "")?);
    }
    Ok(FindingRow { id: row.get("id")?, finding, children: row.get("children")? })
}

fn entry_ref(row: &Row<'_>, index_column: &str, term_column: &str, type_name: &str) -> Result<EntryRef> {
    Ok(EntryRef {
        index: row.index_at(index_column)?,
        term: row.term_at(term_column)?,
        entry: type_name.into(),
        time: None,
    })
}

fn read_cause(row: &Row<'_>) -> Result<Option<Cause>> {
    let Some(rule) = row.get_ref("cause_rule")?.as_str_or_null()? else { return Ok(None) };
    let cause = Cause {
        at: entry_ref(row, "cause_idx", "cause_term", row.text_at("cause_entry")?)?,
        namespace: row.get("cause_namespace")?,
        job: row.get("cause_job")?,
        status: row.get("cause_status")?,
        by: row.get("cause_by")?,
        detail: row.text_at("cause_detail")?.to_owned(),
        ..Cause::default()
    };
    Ok(Some(cause.with_mechanism(Mechanism::named(rule).unwrap_or(Rule::Unexplained.into()))))
}

fn committed_named(name: &str) -> Committed {
    match name {
        "proven" => Committed::Proven,
        "inferred" => Committed::Inferred,
        _ => Committed::Unknown,
    }
}

impl ComparableRow for FindingRow {
    const TABLE: &str = "finding";
    const COLUMNS: &str =
        "kind, severity, namespace, parent, job, task_group, counter, value, min_value, stored, recount,
                           final_value, idx, term, entry, until_idx, until_entry, lasts, last_idx, partial, detail,
                           committed, leader_idx, leader_term, cause_rule, cause_idx, cause_term, cause_entry,
                           cause_namespace, cause_job, cause_status, cause_by, cause_detail, children";

    fn id(&self) -> Option<i64> {
        self.id
    }

    fn index(&self) -> Index {
        self.start()
    }

    fn values(&self) -> Vec<Value> {
        let finding = &self.finding;
        let cause = finding.cause.as_ref();
        let election = finding.leader_change.as_ref();
        vec![
            text_value(finding.kind.name()),
            text_value(finding.severity.name()),
            finding.namespace.as_deref().map(text_value).into(),
            finding.parent.as_deref().map(text_value).into(),
            finding.job.as_deref().map(text_value).into(),
            finding.group.as_deref().map(text_value).into(),
            finding.counter.map(text_value).into(),
            finding.value.into(),
            finding.min_value.into(),
            finding.stored.into(),
            finding.recount.into(),
            finding.final_value.into(),
            index_value(finding.at.index),
            term_value(finding.at.term),
            non_empty(&finding.at.entry).map(text_value).into(),
            finding.end().map(index_value).into(),
            finding.until_entry.as_deref().map(text_value).into(),
            (finding.until == Some(Until::Never)).into(),
            finding.last_index.map(index_value).into(),
            finding.partial.into(),
            finding.detail.clone().into(),
            finding.committed.map(|committed| variant_name(&committed)).into(),
            election.map(|at| index_value(at.index)).into(),
            election.map(|at| term_value(at.term)).into(),
            cause.map(|cause| text_value(cause.mechanism().name())).into(),
            cause.map(|cause| index_value(cause.at.index)).into(),
            cause.map(|cause| term_value(cause.at.term)).into(),
            cause.and_then(|cause| non_empty(&cause.at.entry)).map(text_value).into(),
            cause.and_then(|cause| cause.namespace.as_deref()).map(text_value).into(),
            cause.and_then(|cause| cause.job.as_deref()).map(text_value).into(),
            cause.and_then(Cause::child_status).map(|status| text_value(status)).into(),
            cause.and_then(|cause| cause.by.as_deref()).map(text_value).into(),
            cause.and_then(|cause| non_empty(&cause.detail)).map(text_value).into(),
            self.children.clone().into(),
        ]
    }
}

/// Returns all findings in the order in which they were stored.
pub(crate) fn all(conn: &Connection) -> Result<Vec<Finding>> {
    conn.rows(&format!("{SELECT} ORDER BY id"), [], |row| Ok(read(row)?.finding))
}

/// Returns the findings about some jobs that began at the index `first` or later, in the order in which they were stored.
pub(crate) fn of_jobs(conn: &Connection, jobs: &JobIds, first: Index) -> Result<Vec<Finding>> {
    let [of_parents, of_jobs] = ["parent", "job"].map(|column| JobIds::condition(column, "?2"));
    let sql = format!("{SELECT} WHERE idx >= ?1 AND ({of_parents} OR {of_jobs}) ORDER BY +id");
    conn.rows(&sql, values![first, jobs], |row| Ok(read(row)?.finding))
}

/// Returns the findings of some jobs that had not ended before the index `first`. Those about single entries come last.
pub(crate) fn reaching(conn: &Connection, first: Index, jobs: &JobIds) -> Result<Vec<FindingRow>> {
    let of_jobs = JobIds::condition("coalesce(parent, job)", "?2");
    let mut rows = Vec::new();
    // A unary plus keeps SQLite from using the index on that column.
    for reaches in ["(lasts = 1 OR (lasts = 0 AND until_idx >= ?1))", "idx >= ?1 AND NOT +lasts AND +until_idx IS NULL"]
    {
        rows.extend(conn.rows(
            &format!("{SELECT} WHERE {reaches} AND {of_jobs} ORDER BY +id"),
            values![first, jobs],
            read,
        )?);
    }
    Ok(rows)
}

/// Searches a fault's findings of one kind and counter, and picks the first one and the first that has a detail.
/// Returns those of the two that had ended before the index `first`.
pub(crate) fn first_of_fault(
    conn: &Connection,
    fault: &FaultRow,
    kind: FindingKind,
    counter: Counter,
    first: Index,
) -> Result<Vec<Finding>> {
    let of_symptom = "FROM finding WHERE (parent, kind, counter, namespace) = (?1, ?2, ?3, ?4) AND idx >= ?5";
    let sql = format!(
        "{SELECT} WHERE +lasts = 0 AND +until_idx < ?6
                    AND id IN ((SELECT id {of_symptom} ORDER BY idx LIMIT 1),
                               (SELECT id {of_symptom} AND detail NOT NULL ORDER BY idx LIMIT 1))"
    );
    let job = &fault.job;
    conn.rows(&sql, values![job.id, kind.name(), counter.name(), job.namespace, fault.start(), first], |row| {
        Ok(read(row)?.finding)
    })
}

/// Returns the first stored detail of the same kind, parent and counter, from the index `first` to the finding's start.
pub(crate) fn first_detail(conn: &Connection, finding: &Finding, first: Index) -> Result<Option<String>> {
    let sql = "SELECT detail FROM finding
                WHERE (kind, namespace, parent, counter) = (?, ?, ?, ?) AND idx BETWEEN ? AND ? AND detail NOT NULL
                ORDER BY idx LIMIT 1";
    conn.value(
        sql,
        values![finding.kind.name(), finding.namespace, finding.parent, finding.counter, first, finding.at.index],
    )
}

/// Returns the last error of a parent's counter, which is 0 if only other counters drift. Only the drifts that began by
/// the index `last` and still last count. The result is `None` without any, or if the error in Pending or Running is
/// unknown.
pub(crate) fn lasting_error(conn: &Connection, parent: &JobKey, counter: Counter, last: Index) -> Result<Option<i64>> {
    let sql = "SELECT coalesce(sum(final_value) FILTER (WHERE counter = ?), 0) FROM finding
                WHERE lasts = 1 AND kind = 'drift' AND namespace = ? AND parent = ? AND +idx <= ?
                GROUP BY parent HAVING min(final_value NOT NULL OR counter = 'Dead')";
    conn.value(sql, values![counter.name(), parent.namespace, parent.id, last])
}

/// Returns the jobs whose counts of children still drift, but that have no lasting fault in those counts. The audit has
/// ignored the drift, because such a job is no longer a parent.
pub(crate) fn former_parents(conn: &Connection) -> Result<Vec<JobKey>> {
    let sql = "SELECT namespace, parent FROM finding WHERE lasts AND kind = 'drift'
               EXCEPT SELECT namespace, job FROM fault WHERE lasts AND (counters != '{}' OR groups = '{}')";
    conn.rows(sql, [], |row| row.job_at(0))
}

/// This is the kind of an [`OpenSubject`] that stands for a whole fault.
pub(crate) const FAULT_KIND: &str = "fault";

/// A fault, or a job's findings of one kind, that has not ended.
pub(crate) struct OpenSubject {
    pub kind: String,
    pub namespace: Option<Arc<str>>,
    pub job: Option<Arc<str>>,
    /// The latest start.
    pub since: Index,
}

/// Returns the faults and findings of some jobs that last.
pub(crate) fn lasting_subjects(conn: &Connection, jobs: &JobIds) -> Result<Vec<OpenSubject>> {
    subjects_where(conn, jobs, "lasts = 1")
}

/// Returns the faults and findings that last, and the findings about single entries. Those never end, and so grow in
/// number with the ledger's age.
pub(crate) fn unended_subjects(conn: &Connection) -> Result<Vec<OpenSubject>> {
    // Naming both values of `lasts` lets SQLite use the index that begins with it.
    subjects_where(conn, &JobIds::ALL, "lasts IN (0, 1) AND until_idx IS NULL")
}

fn subjects_where(conn: &Connection, jobs: &JobIds, condition: &str) -> Result<Vec<OpenSubject>> {
    let of_jobs = JobIds::condition("coalesce(parent, job)", "?2");
    // A harmless fault is left out. It has failed no run, so it is still new if it begins to do harm.
    let sql = format!(
        "SELECT ?1, namespace, job, idx FROM fault
          WHERE lasts = 1 AND (namespace, job) IN (
                SELECT namespace, coalesce(parent, job) FROM finding
                 WHERE lasts = 1 AND {of_jobs}
                   AND (kind IN ('negative', 'group_drift') OR (kind = 'drift' AND severity = 'error')))
         UNION ALL
         SELECT kind, namespace, coalesce(parent, job), max(idx) FROM finding
          WHERE {condition} AND {of_jobs} GROUP BY 1, 2, 3"
    );
    conn.rows(&sql, values![FAULT_KIND, jobs], |row| {
        Ok(OpenSubject { kind: row.get(0)?, namespace: row.get(1)?, job: row.get(2)?, since: row.index_at(3)? })
    })
}

/// An entry that could not be replayed.
pub(crate) struct UnreadableEntry {
    pub index: Index,
    /// If this is false, the entry's type is unknown.
    pub is_undecodable: bool,
    pub type_name: String,
}

/// Returns the unreadable entries after the ledger's base and up to `last`, in order.
///
/// In every schema, each such entry has a finding. Unlike `entry.outcome`, the findings can be searched without reading
/// all entries, and their severity shows the flag that lets a server ignore an unknown type.
pub(crate) fn unreadable_entries(conn: &Connection, last: Index) -> Result<Vec<UnreadableEntry>> {
    let sql = "SELECT DISTINCT idx, kind = 'undecodable_entry', coalesce(entry, '') FROM finding
                WHERE idx <= ? AND idx > (SELECT min(idx) FROM snapshot)
                  AND (kind = 'undecodable_entry' OR (kind = 'unknown_type' AND severity != 'note'))
                ORDER BY idx";
    conn.rows(sql, values![last], |row| {
        Ok(UnreadableEntry { index: row.index_at(0)?, is_undecodable: row.get(1)?, type_name: row.get(2)? })
    })
}

/// Returns the children behind the negative counts up to the entry `last`.
pub(crate) fn negative_children(conn: &Connection, last: Index) -> Result<NegativeChildren> {
    let sql = "SELECT namespace, parent, json_quote(counter), idx, child, status_before, status_after FROM v_negative
                WHERE child NOT NULL AND idx <= ? ORDER BY child";
    let mut negatives = NegativeChildren::default();
    conn.each_row(sql, values![last], |row| {
        let counter: Counter = row.json_at(2)?;
        let child = SubtractedChild::new(row.get(4)?, [row.get(5)?, row.get(6)?], counter);
        negatives.add(row.job_at(0)?, counter, row.index_at(3)?, child);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(negatives)
}
