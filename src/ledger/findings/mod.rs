//! Merges what a run's audit has found with the ledger's rows of `fault` and `finding`, and saves the result.
//!
//! ```text
//! the run's rows + the ledger's rows + who has replayed what → the merged rows → the rows that differ are written
//! ```
//!
//! | module | what it does |
//! | --- | --- |
//! | `authority` | It says whether the run or the ledger decides at each index. |
//! | `rows` | It reduces a row to the period in which something was wrong. |
//! | `merge`, with `periods`, `turns` and `causes` | It merges the rows of one job, and reads and writes nothing. |
//! | `dates` | It gives the merged rows their terms and times. |
//! | `complete` | It gives a run's faults what only the ledger knows. |

mod authority;
mod causes;
mod complete;
mod dates;
mod merge;
mod periods;
mod rows;
#[cfg(test)]
mod tests;
mod turns;

use std::collections::BTreeMap;

use rusqlite::{Connection, Result};

use super::store;
use super::store::fault::FaultRow;
use super::store::finding::FindingRow;
use super::store::job_ids::JobIds;
use super::store::row_changes::TableChanges;
use crate::audit::fault::job_of;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::origin::OlderCopies;
use crate::audit::{Audited, ChangedFindings};
use crate::types::{Index, JobKey};

pub(super) use self::authority::{Authority, Side, SideRange};
pub(super) use self::complete::complete;
pub(super) use self::merge::JobRows;

/// The faults and findings for one commit.
pub(crate) struct FindingBatch<'b> {
    /// The faults gain what only the ledger knows.
    pub audited: &'b mut Audited,
    /// The children that took counts below zero.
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

    /// Returns a batch with all findings of a run.
    pub fn whole(audited: &'b mut Audited, children: &'b NegativeChildren) -> Self {
        FindingBatch { audited, children, older: None, complete_from: Index(0), changed: None }
    }
}

/// What a run has seen, apart from its findings.
pub(super) struct MergeScope<'s> {
    /// This says whether the run or the ledger decides at each index.
    pub authority: Authority,
    /// The ledger's rows that had ended before this index stay as they are.
    pub first: Index,
    /// The run's findings about single entries are saved from this index on.
    pub first_new: Index,
    /// For each parent, the indexes without a state at which the run can tell whether its counts were wrong.
    pub judged_at: &'s BTreeMap<JobKey, Vec<Index>>,
}

/// The rows about the counts of one job, or those that are not about counts.
pub(super) struct MergedJob {
    /// This is `None` for the findings that are not about counts.
    pub job: Option<JobKey>,
    /// The ledger's rows, followed by the run's.
    pub sources: JobRows,
    pub merged: JobRows,
    /// True once a row of the job has been written.
    pub has_changed: bool,
}

impl MergedJob {
    /// Returns the stored faults that turn out not to have begun when the ledger said.
    pub fn refuted_faults(&self) -> impl Iterator<Item = &FaultRow> {
        let is_confirmed = |stored: &FaultRow| self.merged.faults.iter().any(|fault| fault.contains(stored.start()));
        self.sources.faults.iter().filter(move |fault| fault.id.is_some() && !is_confirmed(fault))
    }
}

/// Merges a batch with the ledger's rows of the same `jobs`, but writes nothing.
pub(super) fn merge(
    conn: &Connection,
    batch: &FindingBatch<'_>,
    jobs: &JobIds,
    scope: &MergeScope<'_>,
) -> Result<Vec<MergedJob>> {
    let mut findings = store::finding::reaching(conn, scope.first, jobs)?;
    let mut faults = store::fault::reaching(conn, scope.first, jobs)?;
    faults.extend(batch.audited.faults.iter().map(FaultRow::found));
    for finding in batch.audited.all_findings() {
        if finding.until.is_some() || finding.at.index >= scope.first_new {
            findings.push(FindingRow::found(finding, batch.children));
        }
    }
    let mut by_job: BTreeMap<Option<JobKey>, JobRows> = BTreeMap::new();
    for fault in faults {
        by_job.entry(Some(fault.job.clone())).or_default().faults.push(fault);
    }
    for row in findings {
        by_job.entry(job_of(&row.finding)).or_default().findings.push(row);
    }
    by_job.retain(|job, _| batch.changed.is_none_or(|changed| changed.includes(job.as_ref())));
    let merge_job = |(job, sources): (Option<JobKey>, JobRows)| {
        let judged_at = job.as_ref().and_then(|job| scope.judged_at.get(job)).map_or(&[][..], Vec::as_slice);
        let merged = merge::merge(&sources, judged_at, &scope.authority);
        MergedJob { job, sources, merged, has_changed: false }
    };
    Ok(by_job.into_iter().map(merge_job).collect())
}

/// Writes the rows that the merging has changed, and notes for each job whether it has any.
pub(super) fn write(conn: &Connection, jobs: &mut [MergedJob], scope: &MergeScope<'_>) -> Result<()> {
    let mut faults = TableChanges::default();
    let mut findings = TableChanges::default();
    for job in jobs {
        dates::add(conn, &mut job.merged)?;
        job.has_changed = faults.add(&job.sources.faults, &job.merged.faults);
        if let Some(key) = &job.job
            && (job.has_changed || store::guilty_entry::has_unlisted(&job.merged.faults))
        {
            store::guilty_entry::replace(conn, key, &job.merged.faults, scope.first)?;
        }
        job.has_changed |= findings.add(&job.sources.findings, &job.merged.findings);
    }
    faults.write::<FaultRow>(conn)?;
    findings.write::<FindingRow>(conn)
}
