//! Describes the tables `fault` and `finding`, whose rows are made from the JSON of `audit`.

use std::sync::Arc;

use rusqlite::{Connection, Result, Row, params};

use crate::audit::answer::json::{FaultJson, FindingJson};
use crate::audit::fault::Fault;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::finding::{Finding, Until};
use crate::ledger::sql::CachedQueries;
use crate::types::{Index, JobKey};

/// A table of what lasts from `idx` to `until_idx`.
pub(super) struct LastingTable {
    pub table: &'static str,
    /// All columns but `id`.
    pub columns: &'static str,
    /// The values of those columns for the JSON document `f`, with an index of at least `?2`.
    pub row: &'static str,
    /// The values of a [`RowSubject`].
    pub subject: &'static str,
    /// The ID of the job that the row is about.
    pub job: &'static str,
    /// The columns that describe the beginning.
    beginning: &'static str,
    /// The assignments for a row that is cut off from its first entry.
    pub without_entry: &'static str,
    /// The columns that can change between two commits of one run.
    pub changing: &'static str,
    /// The columns that a later run knows better.
    pub later_columns: &'static str,
    /// The values of those columns if the row `new` continues the row `old`.
    pub later_values: &'static str,
}

pub(super) const FAULTS: LastingTable = LastingTable {
    table: "fault",
    columns: "namespace, job, idx, term, entry, time, time_from, until_idx, until_entry, until_time, lasts, counters,
              groups, cause_rule, cause_idx, cause_by, explanation, causes, leader_change",
    row: "f ->> 'namespace', f ->> 'parent', max(f ->> '$.since.index', ?2), f ->> '$.since.term',
          iif(f ->> '$.since.index' < ?2, 'snapshot', f ->> '$.since.entry'),
          strftime('%FT%H:%M:%f000000Z', f ->> '$.since.time'), f ->> '$.since.time_from',
          coalesce(f ->> '$.until.index', f ->> '$.until.between[1]', f ->> 'unknown_from'),
          CASE WHEN f ->> 'unknown_from' NOT NULL THEN 'unknown' WHEN f -> '$.until.between' NOT NULL THEN 'snapshot'
               ELSE f ->> '$.until.entry' END,
          strftime('%FT%H:%M:%f000000Z', f ->> '$.until.time'),
          f ->> 'wrong_now', f -> 'counters', f -> 'groups', f ->> '$.causes[0].rule', f ->> '$.causes[0].index',
          f ->> '$.causes[0].by', f ->> '$.causes[0].explanation', f -> 'causes', f ->> 'leader_change'",
    subject: "NULL, namespace, job, NULL, NULL, NULL",
    job: "job",
    without_entry: "entry = 'snapshot'",
    changing: "time, until_idx, until_entry, until_time, lasts, counters, groups, causes",
    beginning: "idx, term, entry, time, time_from, cause_rule, cause_idx, cause_by, explanation, causes, leader_change",
    later_columns: "until_idx, until_entry, until_time, lasts, counters, groups, causes",
    later_values:
        "new.until_idx, new.until_entry, new.until_time, new.lasts, new.counters, new.groups,
         (SELECT json_group_array(json(cause)) FROM (
              SELECT coalesce((SELECT n.value FROM json_each(new.causes) n WHERE n.value ->> 'rule' = o.value ->> 'rule'
                                  AND n.value ->> 'index' = o.value ->> 'index'), o.value) AS cause
                FROM json_each(old.causes) o
              UNION ALL
              SELECT value FROM json_each(new.causes)
               WHERE value ->> 'rule' NOT IN (SELECT 'base' UNION SELECT value ->> 'rule' FROM json_each(old.causes))))",
};

pub(super) const FINDINGS: LastingTable = LastingTable {
    table: "finding",
    columns: "kind, severity, namespace, parent, job, task_group, counter, value, min_value, stored, recount, final_value,
              idx, term, entry, until_idx, until_entry, lasts, last_idx, partial, detail, committed, leader_idx,
              leader_term, cause_rule, cause_idx, cause_term, cause_entry, cause_namespace, cause_job, cause_status,
              cause_by, cause_detail, children",
    row: "f ->> 'kind', f ->> 'severity', f ->> 'namespace', f ->> 'parent', f ->> 'job', f ->> 'group', f ->> 'counter',
          f ->> 'value', f ->> 'min_value', f ->> 'stored', f ->> 'recount', f ->> 'final_value', max(f ->> 'index', ?2),
          f ->> 'term', f ->> 'entry', f ->> 'until', f ->> 'until_entry', json_type(f, '$.until') IS 'null',
          f ->> 'last_index', f ->> 'partial', f ->> 'detail', f ->> 'committed', f ->> '$.leader_change.index',
          f ->> '$.leader_change.term', f ->> '$.cause.rule', f ->> '$.cause.index', f ->> '$.cause.term',
          f ->> '$.cause.entry', f ->> '$.cause.namespace', f ->> '$.cause.job', f ->> '$.cause.status', f ->> '$.cause.by',
          f ->> '$.cause.detail', iif(f ->> 'index' < ?2, NULL, f -> 'children')",
    subject: "kind, namespace, parent, job, task_group, counter",
    job: "coalesce(parent, job)",
    without_entry: "entry = 'snapshot', children = NULL",
    changing: "severity, value, min_value, final_value, until_idx, until_entry, lasts, detail, committed",
    beginning: "value, min_value, stored, recount, idx, term, entry, detail, leader_idx, leader_term, cause_rule, cause_idx,
                cause_term, cause_entry, cause_namespace, cause_job, cause_status, cause_by, cause_detail, children",
    later_columns: "until_idx, until_entry, lasts, severity, final_value, min_value",
    later_values: "new.until_idx, new.until_entry, new.lasts, new.severity, new.final_value,
         coalesce(min(old.min_value, new.min_value), old.min_value, new.min_value)",
};

impl LastingTable {
    /// Leaves a row alone if the ledger has an earlier one of the same subject that the new beginning would overlap.
    pub fn backdate(&self, conn: &Connection, found: &FoundRow<'_>) -> Result<usize> {
        let LastingTable { table, columns, row, subject, beginning, .. } = self;
        let overlapping = format!(
            "SELECT id FROM {table} WHERE ({subject}) IS (SELECT {subject} FROM found)
                AND (lasts = 1 OR until_idx > (SELECT idx FROM found))"
        );
        let sql = format!(
            "WITH found ({columns}) AS (SELECT {row} FROM (SELECT ?1 AS f))
             UPDATE {table} SET ({beginning}) = (SELECT {beginning} FROM found)
              WHERE id = ({overlapping} ORDER BY idx LIMIT 1) AND entry = 'snapshot' AND idx > (SELECT idx FROM found)
                AND idx < (SELECT coalesce(until_idx, {table}.idx + 1) FROM found)"
        );
        conn.run(&sql, params![found.json(), 0])
    }

    /// Adds a row that has ended, unless it would overlap one of the same subject.
    pub fn add_if_missing(&self, conn: &Connection, found: &FoundRow<'_>) -> Result<usize> {
        let LastingTable { table, columns, row, subject, .. } = self;
        let sql = format!(
            "WITH found ({columns}) AS (SELECT {row} FROM (SELECT ?1 AS f))
             INSERT INTO {table} ({columns}) SELECT * FROM found
              WHERE until_idx NOT NULL AND 1 IS NOT (
                        SELECT lasts OR until_idx > found.idx FROM {table}
                         WHERE ({subject}) IS (SELECT {subject} FROM found) AND idx < found.until_idx
                         ORDER BY idx DESC LIMIT 1)"
        );
        conn.run(&sql, params![found.json(), 0])
    }
}

/// What a row is about. Together with its period, this lets another run find the row again.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct RowSubject {
    /// A fault has no kind, and has its job in `parent`.
    kind: Option<Arc<str>>,
    namespace: Option<Arc<str>>,
    parent: Option<Arc<str>>,
    job: Option<Arc<str>>,
    group: Option<Arc<str>>,
    counter: Option<Arc<str>>,
}

impl RowSubject {
    /// The row must begin with the values of [`LastingTable::subject`].
    pub fn read(row: &Row<'_>) -> Result<Self> {
        let (kind, namespace, parent, job, group, counter) = row.try_into()?;
        Ok(RowSubject { kind, namespace, parent, job, group, counter })
    }

    /// Returns `None` unless the row is about the counts of a job.
    pub fn counted_job(&self) -> Option<JobKey> {
        if self.kind.is_some() && self.counter.is_none() {
            return None;
        }
        Some(JobKey::new(self.namespace.clone()?, self.parent.as_ref().or(self.job.as_ref())?.clone()))
    }

    /// Returns `None` unless the row is a fault, or is about a count of children.
    pub fn counted_parent(&self) -> Option<JobKey> {
        self.parent.as_ref().and(self.counted_job())
    }
}

/// What a run has found, and wants to store as a row.
pub(super) enum FoundRow<'f> {
    Fault(&'f Fault),
    Finding(&'f Finding, &'f NegativeChildren),
}

impl FoundRow<'_> {
    pub fn subject(&self) -> RowSubject {
        match self {
            FoundRow::Fault(fault) => RowSubject {
                namespace: Some(fault.namespace.clone()),
                parent: Some(fault.parent.clone()),
                ..RowSubject::default()
            },
            FoundRow::Finding(finding, _) => RowSubject {
                kind: Some(finding.kind.name().into()),
                namespace: finding.namespace.clone(),
                parent: finding.parent.clone(),
                job: finding.job.clone(),
                group: finding.group.clone(),
                counter: finding.counter.map(Arc::from),
            },
        }
    }

    pub fn start(&self) -> Index {
        match self {
            FoundRow::Fault(fault) => fault.since.at.index,
            FoundRow::Finding(finding, _) => finding.at.index,
        }
    }

    /// Returns true if it lasts, or ends after this index.
    pub fn outlasts(&self, index: Index) -> bool {
        match self {
            FoundRow::Fault(fault) => fault.until.as_ref().is_none_or(|until| until.index() > index),
            FoundRow::Finding(finding, _) => {
                finding.until == Some(Until::Never) || finding.end().is_some_and(|end| end > index)
            }
        }
    }

    pub fn json(&self) -> String {
        let json = match self {
            FoundRow::Fault(fault) => serde_json::to_string(&FaultJson::without_findings(fault)),
            FoundRow::Finding(finding, children) => serde_json::to_string(&FindingJson::new(finding, children)),
        };
        // Texts and numbers always become JSON.
        json.unwrap_or_default()
    }
}
