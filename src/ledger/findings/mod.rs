//! Saves what the audit found, as rows of `fault` and `finding`.
//!
//! `table.rs` describes the two tables, and `replacement.rs` brings their rows up to date. `recall.rs` gives a run's
//! faults what only the ledger knows.

mod recall;
mod replacement;
mod table;

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result, params};

pub(super) use self::recall::recall;
use self::replacement::RowReplacement;
use self::table::{FAULTS, FINDINGS, FoundRow, RowSubject};
use super::job_ids::JobIds;
use super::sql::{CachedQueries, index, int, stored};
use crate::audit::fault::Fault;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::origin::OlderCopies;
use crate::audit::{Audited, ChangedFindings};
use crate::types::{Index, JobKey};

/// The faults and findings for one commit.
pub(crate) struct FindingBatch<'b> {
    /// The faults gain what only the ledger knows.
    pub audited: &'b mut Audited,
    pub children: &'b NegativeChildren,
    /// These copies give a fault its beginning if the ledger does not know it.
    pub older: Option<&'b mut OlderCopies>,
    /// The batch can lack the findings that do not reach this entry.
    pub complete_from: Index,
    /// If this is set, the batch has only these findings, and the ledger has all others from this run already.
    pub changed: Option<&'b ChangedFindings>,
}

impl<'b> FindingBatch<'b> {
    /// Returns the jobs whose rows this batch can change.
    pub(super) fn job_ids(&self) -> JobIds {
        match self.changed {
            Some(changed) if !changed.has_others => JobIds::of(changed.jobs.iter().map(|job| job.id.clone())),
            _ => JobIds::ALL,
        }
    }

    pub fn whole(audited: &'b mut Audited, children: &'b NegativeChildren) -> Self {
        FindingBatch { audited, children, older: None, complete_from: Index(0), changed: None }
    }
}

/// The entries for which a run's findings replace the ledger's.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AuditedSpan {
    pub from: Index,
    /// The ledger's findings about the entry `from` itself stay.
    pub keeps_first: bool,
    /// From this index on, the ledger's findings stay.
    pub resumes: Option<Index>,
}

/// What is wrong on both sides of an end of a span becomes one row, with the earlier start and cause. The children counts
/// of the `parents` have spans of their own.
pub(super) fn replace(
    conn: &Connection,
    batch: &FindingBatch<'_>,
    common: AuditedSpan,
    parents: &BTreeMap<JobKey, AuditedSpan>,
) -> Result<()> {
    // An older copy writes the beginning of a lasting fault again, but it is still the same fault.
    let mut lasting: Vec<(i64, String, String, i64)> = Vec::new();
    if common.resumes.is_some() {
        lasting = conn.rows("SELECT id, namespace, job, idx FROM fault WHERE lasts = 1", [], |row| row.try_into())?;
    }
    let span_of = |row: &RowSubject| *row.counted_parent().and_then(|parent| parents.get(&parent)).unwrap_or(&common);
    let own_spans = BTreeSet::from_iter(parents.values().copied().filter(|span| *span != common));
    for span in own_spans.into_iter().chain([common]) {
        let includes = &|row: &RowSubject| {
            span_of(row) == span && batch.changed.is_none_or(|changed| changed.includes(row.counted_job().as_ref()))
        };
        replace_rows(
            &RowReplacement { conn, span, includes, jobs: batch.job_ids(), rewrites_all: batch.changed.is_none() },
            batch,
        )?;
        inherit_causes(conn, span.from)?;
    }
    for fault in lasting {
        conn.run(
            "UPDATE OR IGNORE fault SET id = ? WHERE lasts = 1 AND namespace = ? AND job = ? AND +idx <= ?",
            fault,
        )?;
    }
    Ok(())
}

/// Gives the rows that begin with a snapshot the earlier beginning that a run has found. They keep their IDs. Returns
/// false, and changes nothing, if the ledger has no such row for the fault.
pub(super) fn backdate(conn: &Connection, fault: &Fault, children: &NegativeChildren) -> Result<bool> {
    let is_backdated = FAULTS.backdate(conn, &FoundRow::Fault(fault))? > 0;
    if is_backdated {
        add_findings_up_to(conn, fault, Index(u64::MAX), children)?;
    }
    Ok(is_backdated)
}

/// Stores the findings of a fault that began by the entry `last`, as far as the ledger lacks them or their beginnings.
pub(super) fn add_findings_up_to(
    conn: &Connection,
    fault: &Fault,
    last: Index,
    children: &NegativeChildren,
) -> Result<()> {
    let sql = "SELECT DISTINCT idx FROM finding WHERE idx > ? AND entry = 'snapshot'";
    let states = conn.rows(sql, [stored(fault.since.at.index)], |row| row.get(0).map(index))?;
    for finding in fault.findings.iter().filter(|finding| finding.at.index <= last) {
        let row = FoundRow::Finding(finding, children);
        // Backdating reads all earlier rows, and can only change a row that begins with a state during this finding.
        if states.iter().any(|state| row.start() < *state && row.outlasts(*state)) {
            FINDINGS.backdate(conn, &row)?;
        }
        FINDINGS.add_if_missing(conn, &row)?;
    }
    inherit_causes(conn, fault.since.at.index)
}

fn replace_rows(replacement: &RowReplacement<'_>, batch: &FindingBatch<'_>) -> Result<()> {
    let AuditedSpan { from, keeps_first, .. } = replacement.span;
    let faults = batch.audited.faults.iter().map(FoundRow::Fault).filter(|fault| fault.outlasts(from));
    replacement.apply(&FAULTS, faults)?;
    let findings = batch.audited.all_findings().into_iter().filter(|finding| {
        let is_kept = keeps_first && from > Index(0) && finding.at.index == from && finding.until.is_none();
        !is_kept && finding.reaches(from)
    });
    replacement.apply(&FINDINGS, findings.map(|finding| FoundRow::Finding(finding, batch.children)))
}

/// A counter that goes negative has the cause of its drift, which another copy may have shown.
fn inherit_causes(conn: &Connection, from: Index) -> Result<()> {
    let cause = "cause_rule, cause_idx, cause_term, cause_entry, cause_namespace, cause_job, cause_status, cause_by, cause_detail";
    let drift = format!(
        "SELECT {cause} FROM finding WHERE kind = 'drift' AND value < 0 AND +idx <= n.idx
            AND (lasts = 1 OR (lasts = 0 AND until_idx > n.idx))
            AND (namespace, parent, counter) = (n.namespace, n.parent, n.counter)"
    );
    let inherit = format!(
        "UPDATE finding AS n SET ({cause}) = ({drift})
          WHERE idx >= ? AND kind = 'negative' AND cause_rule = 'base' AND EXISTS ({drift})
            AND ({cause}) IS NOT ({drift})"
    );
    conn.run(&inherit, [stored(from)]).map(drop)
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
            fill.execute(params![FoundRow::Fault(fault).json(), idx, id])?;
        }
    }
    Ok(())
}
