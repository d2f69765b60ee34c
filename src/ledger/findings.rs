//! What the audit found, as rows of `fault` and `finding`.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rusqlite::{Connection, OptionalExtension, Result, params};
use serde::Serialize;

use super::sql::{CachedQueries, int, stored};
use crate::audit::Audited;
use crate::audit::fault::Fault;
use crate::audit::fault::origin::FaultOrigin;
use crate::types::{Index, JobKey};

/// A table of what lasts from `idx` to `until_idx`.
struct Lasting {
    table: &'static str,
    /// All columns but `id`.
    columns: &'static str,
    /// Makes their values of the JSON document `f`, with an index of at least `?2`.
    row: &'static str,
    /// The columns by which another run knows it again.
    subject: &'static [&'static str],
    /// The job whose children the row is about.
    parent: &'static str,
    /// The columns that describe the beginning.
    beginning: &'static str,
    /// What a later run knows better, and how it is taken from there.
    later: [&'static str; 2],
}

const FAULTS: Lasting = Lasting {
    table: "fault",
    columns: "namespace, job, idx, term, entry, time, time_from, until_idx, until_entry, until_time, lasts, counters,
              groups, cause_rule, cause_idx, cause_by, explanation, causes, leader_change",
    row: "f ->> 'namespace', f ->> 'parent', max(f ->> '$.since.index', ?2), f ->> '$.since.term',
          iif(f ->> '$.since.index' < ?2, 'snapshot', f ->> '$.since.entry'),
          strftime('%FT%H:%M:%f000000Z', f ->> '$.since.time'), f ->> '$.since.time_from',
          coalesce(f ->> '$.until.index', f ->> '$.until.between[1]'),
          iif(f -> '$.until.between' IS NULL, f ->> '$.until.entry', 'snapshot'), strftime('%FT%H:%M:%f000000Z', f ->> '$.until.time'),
          f ->> 'wrong_now', f -> 'counters', f -> 'groups', f ->> '$.causes[0].rule', f ->> '$.causes[0].index',
          f ->> '$.causes[0].by', f ->> '$.causes[0].explanation', f -> 'causes', f ->> 'leader_change'",
    subject: &["namespace", "job"],
    parent: "fault.job",
    beginning: "idx, term, entry, time, time_from, cause_rule, cause_idx, cause_by, explanation, causes, leader_change",
    later: [
        "until_idx, until_entry, until_time, lasts, counters, groups, causes",
        "new.until_idx, new.until_entry, new.until_time, new.lasts, new.counters, new.groups,
         (SELECT json_group_array(json(cause)) FROM (
              SELECT coalesce((SELECT n.value FROM json_each(new.causes) n WHERE n.value ->> 'rule' = o.value ->> 'rule'
                                  AND n.value ->> 'index' = o.value ->> 'index'), o.value) AS cause
                FROM json_each(old.causes) o
              UNION ALL
              SELECT value FROM json_each(new.causes)
               WHERE value ->> 'rule' NOT IN (SELECT 'base' UNION SELECT value ->> 'rule' FROM json_each(old.causes))))",
    ],
};

const FINDINGS: Lasting = Lasting {
    table: "finding",
    columns: "kind, severity, namespace, parent, job, task_group, counter, value, min_value, stored, recount, final_value,
              idx, term, entry, until_idx, until_entry, lasts, last_idx, partial, detail, committed, leader_idx,
              leader_term, cause_rule, cause_idx, cause_term, cause_entry, cause_namespace, cause_job, cause_status,
              cause_by, cause_detail",
    row: "f ->> 'kind', f ->> 'severity', f ->> 'namespace', f ->> 'parent', f ->> 'job', f ->> 'group', f ->> 'counter',
          f ->> 'value', f ->> 'min_value', f ->> 'stored', f ->> 'recount', f ->> 'final_value', max(f ->> 'index', ?2),
          f ->> 'term', f ->> 'entry', f ->> 'until', f ->> 'until_entry', json_type(f, '$.until') IS 'null',
          f ->> 'last_index', f ->> 'partial', f ->> 'detail', f ->> 'committed', f ->> '$.leader_change.index',
          f ->> '$.leader_change.term', f ->> '$.cause.rule', f ->> '$.cause.index', f ->> '$.cause.term',
          f ->> '$.cause.entry', f ->> '$.cause.namespace', f ->> '$.cause.job', f ->> '$.cause.status', f ->> '$.cause.by',
          f ->> '$.cause.detail'",
    subject: &["kind", "namespace", "parent", "job", "task_group", "counter"],
    parent: "iif(finding.counter NOT NULL, finding.parent, NULL)",
    beginning: "value, stored, recount, idx, term, entry, detail, leader_idx, leader_term, cause_rule, cause_idx, cause_term,
                cause_entry, cause_namespace, cause_job, cause_status, cause_by, cause_detail",
    later: [
        "until_idx, until_entry, lasts, severity, final_value, min_value",
        "new.until_idx, new.until_entry, new.lasts, new.severity, new.final_value,
         coalesce(min(old.min_value, new.min_value), old.min_value, new.min_value)",
    ],
};

/// The entries for which a run's findings replace the ledger's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AuditedSpan {
    pub from: Index,
    /// The ledger's findings about the entry `from` itself stay.
    pub keeps_first: bool,
    /// From this index on, the ledger's findings stay.
    pub resumes: Option<Index>,
}

/// The rows that one replacement concerns: those about the children of some parents, or all others.
struct ReplacedRows<'p> {
    parents: BTreeSet<&'p JobKey>,
    is_inside: bool,
}

impl ReplacedRows<'_> {
    fn includes(&self, parent: Option<JobKey>) -> bool {
        parent.is_some_and(|parent| self.parents.contains(&parent)) == self.is_inside
    }

    fn parents_json(&self) -> String {
        // Texts always become JSON.
        serde_json::to_string(&self.parents).unwrap_or_default()
    }
}

/// What is wrong on both sides of an end of a span becomes one row, with the earlier start and cause. The children counts
/// of the `parents` have spans of their own.
pub(super) fn replace(
    conn: &Connection,
    audited: &Audited,
    common: AuditedSpan,
    parents: &BTreeMap<JobKey, AuditedSpan>,
) -> Result<()> {
    let lasting: Vec<(i64, String, String, i64)> =
        conn.rows("SELECT id, namespace, job, idx FROM fault WHERE lasts = 1", [], |row| row.try_into())?;
    let mut by_span: BTreeMap<AuditedSpan, BTreeSet<&JobKey>> = BTreeMap::new();
    for (parent, span) in parents.iter().filter(|(_, span)| **span != common) {
        by_span.entry(*span).or_default().insert(parent);
    }
    let others = ReplacedRows { parents: by_span.values().flatten().copied().collect(), is_inside: false };
    for (span, parents) in by_span {
        replace_rows(conn, audited, span, &ReplacedRows { parents, is_inside: true })?;
    }
    replace_rows(conn, audited, common, &others)?;
    // An older copy writes the beginning of a lasting fault again, but it is still the same fault.
    if common.resumes.is_some() {
        let keep_id = "UPDATE OR IGNORE fault SET id = ? WHERE lasts = 1 AND namespace = ? AND job = ? AND +idx <= ?";
        lasting.into_iter().try_for_each(|fault| conn.run(keep_id, fault).map(drop))?;
    }
    Ok(())
}

/// Gives the rows that begin with a snapshot the earlier beginning that a run has reconstructed. They keep their IDs.
pub(super) fn backdate(conn: &Connection, fault: &Fault) -> Result<()> {
    if FAULTS.backdate(conn, fault)? > 0 {
        fault.findings.iter().try_for_each(|finding| FINDINGS.backdate(conn, finding).map(drop))?;
    }
    Ok(())
}

fn replace_rows(conn: &Connection, audited: &Audited, span: AuditedSpan, scope: &ReplacedRows<'_>) -> Result<()> {
    let from = span.from;
    let last = span.resumes.unwrap_or(Index(u64::MAX));
    let faults = audited.faults.iter().filter(|fault| {
        let reaches = fault.until.as_ref().is_none_or(|until| until.index() > from);
        reaches && fault.since.at.index <= last && scope.includes(Some(fault.key()))
    });
    FAULTS.replace(conn, faults, span, scope)?;
    let findings = audited.all_findings().into_iter().filter(|finding| {
        let is_kept = span.keeps_first && from > Index(0) && finding.at.index == from && finding.until.is_none();
        let parent = finding.children_counter().and(finding.parent_key());
        !is_kept && finding.reaches(from) && finding.at.index <= last && scope.includes(parent)
    });
    FINDINGS.replace(conn, findings, span, scope)?;
    // A counter that goes negative has the cause of its drift, which another copy may have shown.
    let cause = "cause_rule, cause_idx, cause_term, cause_entry, cause_namespace, cause_job, cause_status, cause_by, cause_detail";
    let drift = format!(
        "SELECT {cause} FROM finding WHERE kind = 'drift' AND value < 0 AND +idx <= n.idx
            AND (lasts = 1 OR (lasts = 0 AND until_idx > n.idx))
            AND (namespace, parent, counter) = (n.namespace, n.parent, n.counter)"
    );
    let inherit = format!(
        "UPDATE finding AS n SET ({cause}) = ({drift})
          WHERE idx >= ? AND kind = 'negative' AND cause_rule = 'base' AND EXISTS ({drift})"
    );
    conn.run(&inherit, [stored(span.from)]).map(drop)
}

/// Fills in the faults that a migration derived from findings, if this run found them too.
pub(super) fn complete(conn: &Connection, faults: &[Fault]) -> Result<()> {
    let mut derived = conn.prepare("SELECT id, idx FROM fault WHERE counters = '{}' AND groups = '{}'")?;
    let derived = derived.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect::<Result<Vec<(i64, i64)>>>()?;
    let mut fill = conn.prepare(&format!(
        "INSERT OR REPLACE INTO fault (id, {}) SELECT id, {} FROM fault, (SELECT ?1 AS f)
          WHERE id = ?3 AND namespace = f ->> 'namespace' AND job = f ->> 'parent'
            AND (lasts OR until_idx = f ->> '$.until.index')",
        FAULTS.columns, FAULTS.row
    ))?;
    for (id, idx) in derived {
        for fault in faults.iter().filter(|fault| int(fault.since.at.index.0) == idx) {
            fill.execute(params![serde_json::to_string(fault).unwrap_or_default(), idx, id])?;
        }
    }
    Ok(())
}

/// A row that has not ended at `?1`, in the form that the index on these columns serves.
const GOES_ON: &str = "(lasts = 1 OR (lasts = 0 AND until_idx > ?1))";

impl Lasting {
    /// Returns the condition for the [`ReplacedRows`] whose two parts are the parameters `?2` and `?3`.
    fn in_scope(&self) -> String {
        let Lasting { table, parent, .. } = self;
        format!(
            "EXISTS (SELECT 1 FROM json_each(?2) own
                      WHERE own.value ->> 'namespace' = {table}.namespace AND own.value ->> 'id' = {parent}) = ?3"
        )
    }

    fn replace<T: Serialize>(
        &self,
        conn: &Connection,
        rows: impl Iterator<Item = T>,
        span: AuditedSpan,
        scope: &ReplacedRows<'_>,
    ) -> Result<()> {
        let Lasting { table, columns, row, .. } = self;
        let AuditedSpan { from, keeps_first, resumes } = span;
        let from = stored(from);
        let last = resumes.map_or(i64::MAX, stored);
        let in_scope = self.in_scope();
        if resumes.is_some() {
            conn.execute(
                &format!(
                    "CREATE TEMP TABLE rest AS SELECT * FROM {table} WHERE idx <= ?1 AND {GOES_ON} AND {in_scope}"
                ),
                params![last, scope.parents_json(), scope.is_inside],
            )?;
        }
        let delete = format!(
            "DELETE FROM {table} WHERE idx BETWEEN ?1 AND ?4 AND (idx > ?1 OR entry IS 'snapshot' OR NOT ?5) AND {in_scope}"
        );
        conn.run(&delete, params![from, scope.parents_json(), scope.is_inside, last, keeps_first])?;
        self.cut(conn, from, scope)?;
        let insert = format!("INSERT INTO {table} ({columns}) SELECT {row} FROM (SELECT ?1 AS f)");
        for row in rows {
            // Texts and numbers always become JSON.
            conn.run(&insert, params![serde_json::to_string(&row).unwrap_or_default(), from])?;
        }
        self.join(conn, from)?;
        if resumes.is_some() {
            self.cut(conn, last, scope)?;
            conn.execute("UPDATE temp.rest SET id = NULL, entry = iif(idx < ?1, 'snapshot', entry), idx = ?1", [last])?;
            conn.execute_batch(&format!("INSERT INTO {table} SELECT * FROM temp.rest; DROP TABLE temp.rest"))?;
            self.join(conn, last)?;
        }
        Ok(())
    }

    /// Leaves a row alone if the ledger has an earlier one of the same subject that the new beginning would overlap.
    fn backdate(&self, conn: &Connection, found: &impl Serialize) -> Result<usize> {
        let Lasting { table, columns, row, beginning, .. } = self;
        let subject = self.subject.join(", ");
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
        conn.run(&sql, params![serde_json::to_string(found).unwrap_or_default(), 0])
    }

    /// Ends the rows that hold at `seam`.
    fn cut(&self, conn: &Connection, seam: i64, scope: &ReplacedRows<'_>) -> Result<usize> {
        let end = "lasts = 0, until_idx = ?1, until_entry = 'snapshot'";
        let sql = format!("UPDATE {} SET {end} WHERE +idx <= ?1 AND {GOES_ON} AND {}", self.table, self.in_scope());
        conn.run(&sql, params![seam, scope.parents_json(), scope.is_inside])
    }

    /// Continues each row that was cut at `seam` with one of the same subject that begins there.
    fn join(&self, conn: &Connection, seam: i64) -> Result<()> {
        let Lasting { table, subject, later: [columns, values], .. } = self;
        let by_subject = |condition: &str| {
            let sql =
                format!("SELECT json_array({}), id FROM {table} WHERE {condition} ORDER BY id", subject.join(", "));
            conn.rows(&sql, [seam], |row| Ok((row.get::<_, String>(0)?, row.get::<_, i64>(1)?)))
        };
        let mut cut: HashMap<String, VecDeque<i64>> = HashMap::new();
        for (subject, id) in by_subject("lasts = 0 AND until_idx = ?1 AND until_entry = 'snapshot'")? {
            cut.entry(subject).or_default().push_back(id);
        }
        let go_on = format!(
            "UPDATE {table} AS old SET ({columns}) = ({values}) FROM {table} AS new WHERE old.id = ? AND new.id = ?"
        );
        for (subject, new) in by_subject(&format!("idx = ?1 AND {GOES_ON}"))? {
            if let Some(old) = cut.get_mut(&subject).and_then(VecDeque::pop_front) {
                conn.run(&go_on, [old, new])?;
                conn.run(&format!("DELETE FROM {table} WHERE id = ?"), [new])?;
            }
        }
        Ok(())
    }
}

/// Gives faults that are older than the log the beginning and the causes that the ledger knows.
pub(super) fn recall<'f>(conn: &Connection, faults: impl Iterator<Item = &'f mut Fault>) -> Result<()> {
    let sql = "SELECT json_object('since', json_object('index', idx, 'term', term, 'entry', entry, 'time', time,
                                                       'time_from', time_from),
                                  'causes', json(causes), 'leader_change', json(leader_change))
                 FROM fault WHERE namespace = ? AND job = ? AND (+idx < ?3 OR (+idx = ?3 AND entry != 'snapshot'))
                  AND (lasts = 1 OR (lasts = 0 AND until_idx > ?3))";
    let mut known = conn.prepare(sql)?;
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
