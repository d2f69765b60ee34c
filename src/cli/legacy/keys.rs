//! JSON keys of the first release in `audit` and `why`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use raftscope::audit::finding::Finding;
use raftscope::audit::report::AuditReport;
use raftscope::audit::summary::ExplainedSummary;
use raftscope::audit::words;
use raftscope::coverage::CoverageLimits;
use raftscope::error::Error;
use raftscope::evidence::Log;
use raftscope::history::why::Explanation;
use raftscope::types::Index;
use serde::Serialize;

use super::baseline::Fingerprint;
use super::preview::ReconcilePreview;

#[derive(Serialize)]
pub struct AuditDocument {
    #[serde(flatten)]
    pub report: AuditReport,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coverage: Option<CoverageLimits>,
    /// This names the remedy if the evidence cannot show that it does no harm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job_summary: Option<ExplainedSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview: Option<ReconcilePreview>,
}

impl From<AuditReport> for AuditDocument {
    fn from(report: AuditReport) -> Self {
        let hint = words::unverified_remedy(&report);
        AuditDocument { report, coverage: None, hint, job_summary: None, preview: None }
    }
}

#[derive(Serialize)]
pub struct FindingRow<'f> {
    #[serde(flatten)]
    finding: &'f Finding,
    /// On the first finding of a kind, job and counter: how many more follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    more: Option<usize>,
}

pub fn finding_rows(report: &AuditReport) -> Vec<FindingRow<'_>> {
    let findings = report.all_findings();
    let mut later = BTreeMap::new();
    for finding in &findings {
        later.entry(Fingerprint::of(finding)).and_modify(|more| *more += 1).or_insert(0usize);
    }
    later.retain(|_, more| *more > 0);
    findings.into_iter().map(|finding| FindingRow { finding, more: later.remove(&Fingerprint::of(finding)) }).collect()
}

#[derive(Serialize)]
pub struct WhyDocument<'e> {
    #[serde(flatten)]
    explanation: Explanation<'e>,
    #[serde(skip_serializing_if = "Option::is_none")]
    appended_at: Option<Timestamp>,
}

impl<'e> WhyDocument<'e> {
    pub fn new(explanation: Explanation<'e>, log: &dyn Log, at: Index) -> Result<Self, Error> {
        let mut appended_at = None;
        log.entries(at..=at, &mut |record| appended_at = record.appended_at)?;
        Ok(WhyDocument { explanation, appended_at })
    }
}
