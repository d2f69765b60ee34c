//! The one answer of an audit, from which every format is printed. A log, a state and a ledger all give this type.
//!
//! `selection` applies the filter, and `scope` records what was checked. `json_log` adds the limits of a filtered or
//! hand-written log. `json` serializes the answer, and `faults` lets other programs read its faults.

pub mod broken;
pub(crate) mod faults;
pub mod json;
pub mod json_log;
pub(crate) mod last_run;
pub mod reconstructed;
pub mod scope;
pub(crate) mod selection;
pub mod summary;
pub(crate) mod tally;

use std::path::Path;

use self::last_run::LastRun;
use self::scope::AuditScope;
use self::summary::ExplainedSummary;
use super::Audited;
use super::baseline::AcceptedFindings;
use super::draft::DraftReport;
use super::fault::negative::NegativeChildren;
use super::fault::steps::FaultSteps;
use super::finding::Finding;
use super::report::{AuditPlan, AuditReport, EvidenceSummary, FailOn};
use super::words::verdict::ScopedVerdict;
use crate::error::Error;
use crate::replay;
use crate::types::Index;

/// What an audit has found, and what it could check.
#[derive(Debug)]
pub struct AuditAnswer {
    pub(crate) report: AuditReport,
    pub(crate) children: NegativeChildren,
    pub(crate) steps: FaultSteps,
    pub(crate) scope: AuditScope,
    /// This is set if the request names a job, and the evidence has that job's summary.
    pub(crate) job_summary: Option<ExplainedSummary>,
    /// The last entry that was audited.
    pub(crate) reached: Index,
    /// The end of the evidence, from which `--filter index=~N` counts.
    pub(crate) last: Index,
    /// This is set under `--fail-on new`, if an earlier run has written the ledger.
    pub(crate) last_run: Option<LastRun>,
    /// A copy of the report whose lists a limit has shortened.
    pub(crate) shortened: Option<AuditReport>,
}

impl AuditAnswer {
    /// Gives a draft its verdict, and returns an answer that has only what the draft contains. The caller adds the
    /// rest.
    pub(crate) fn judge(draft: DraftReport, fail_on: FailOn, baseline: Option<&dyn AcceptedFindings>) -> Self {
        AuditAnswer {
            scope: AuditScope { doubts: draft.doubts.clone(), ..AuditScope::default() },
            report: draft.into_report(fail_on, baseline),
            children: NegativeChildren::default(),
            steps: FaultSteps::default(),
            job_summary: None,
            reached: Index(0),
            last: Index(0),
            last_run: None,
            shortened: None,
        }
    }

    /// Returns the answer for a log, or a range of it, without entries.
    #[doc(hidden)]
    pub fn of_nothing(path: &Path) -> Result<Self, Error> {
        let summary = EvidenceSummary::of_nothing(&replay::open(path)?.window);
        Ok(AuditAnswer::judge(DraftReport::new(summary, Audited::default()), FailOn::default(), None))
    }

    /// Returns the report with all its faults and findings. Every total and every verdict comes from this one.
    #[doc(hidden)]
    pub fn report(&self) -> &AuditReport {
        &self.report
    }

    /// Returns the report with only the faults and findings that [`AuditAnswer::shorten`] has left.
    #[doc(hidden)]
    pub fn listed(&self) -> &AuditReport {
        self.shortened.as_ref().unwrap_or(&self.report)
    }

    /// Returns each finding that matches the filter by itself, and not only through its fault. NDJSON and CSV list
    /// these.
    #[doc(hidden)]
    pub fn rows(&self, plan: &AuditPlan<'_>) -> Vec<&Finding> {
        let mut rows = self.report.all_findings();
        rows.retain(|finding| plan.selects_row(finding, self.last));
        rows
    }

    #[doc(hidden)]
    pub fn scoped_verdict(&self) -> ScopedVerdict<'_> {
        ScopedVerdict { report: &self.report, scope: &self.scope }
    }

    #[doc(hidden)]
    pub fn negative_children(&self) -> &NegativeChildren {
        &self.children
    }

    #[doc(hidden)]
    pub fn job_summary(&self) -> Option<&ExplainedSummary> {
        self.job_summary.as_ref()
    }

    #[doc(hidden)]
    pub fn reached(&self) -> Index {
        self.reached
    }

    /// Lists at most `limit` faults, and as many other findings.
    #[doc(hidden)]
    pub fn shorten(&mut self, limit: usize, fail_on: FailOn) {
        self.shortened.insert(self.report.clone()).shorten(limit, fail_on);
    }
}
