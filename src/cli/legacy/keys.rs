//! JSON keys of the first release in `audit` and `why`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use raftscope::audit::answer::broken::BrokenCount;
use raftscope::audit::answer::scope::AuditScope;
use raftscope::audit::answer::summary::ExplainedSummary;
use raftscope::audit::fault::negative::{NegativeTracker, SubtractedChild};
use raftscope::audit::finding::Finding;
use raftscope::audit::report::AuditReport;
use raftscope::audit::words;
use raftscope::audit::words::verdict::ScopedVerdict;
use raftscope::error::Error;
use raftscope::evidence::Log;
use raftscope::history::why::Explanation;
use raftscope::types::Index;
use serde::Serialize;
use serde_json::{Value, json};

use super::baseline::Fingerprint;
use super::preview::ReconcilePreview;

#[derive(Serialize)]
pub struct AuditDocument {
    #[serde(flatten)]
    pub report: AuditReport,
    #[serde(flatten)]
    pub scope: AuditScope,
    /// This names the remedy if the evidence cannot show that it does no harm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job_summary: Option<ExplainedSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview: Option<ReconcilePreview>,
    #[serde(skip)]
    pub negatives: NegativeTracker,
    /// The last entry that was replayed.
    #[serde(skip)]
    pub reached: Index,
    /// The end of the evidence, from which `--filter index=~N` counts.
    #[serde(skip)]
    pub last: Index,
    /// The report as it was before `--limit` shortened its lists.
    #[serde(skip)]
    pub unlimited: Option<AuditReport>,
}

impl AuditDocument {
    /// Returns the report with all its faults and findings. Every total and every sentence comes from this one.
    pub fn whole(&self) -> &AuditReport {
        self.unlimited.as_ref().unwrap_or(&self.report)
    }

    pub fn verdict(&self) -> ScopedVerdict<'_> {
        ScopedVerdict { report: self.whole(), scope: &self.scope }
    }

    /// Returns the document with the `children` of each negative count, for which a [`Finding`] has no field.
    pub fn with_children(&self) -> Result<Value, Error> {
        let mut document = serde_json::to_value(self).map_err(|error| Error::Internal(error.to_string()))?;
        for (i, fault) in self.report.faults.iter().enumerate() {
            for (j, finding) in fault.findings.iter().enumerate() {
                if let Some(children) = self.negatives.children_of(finding)
                    && let Some(Value::Object(row)) = document.pointer_mut(&format!("/faults/{i}/findings/{j}"))
                {
                    row.insert("children".to_owned(), json!(children));
                }
            }
        }
        Ok(document)
    }
}

impl From<AuditReport> for AuditDocument {
    fn from(report: AuditReport) -> Self {
        let hint = words::unverified_remedy(&report);
        AuditDocument {
            report,
            scope: AuditScope::default(),
            hint,
            job_summary: None,
            preview: None,
            negatives: NegativeTracker::default(),
            reached: Index(0),
            last: Index(0),
            unlimited: None,
        }
    }
}

#[derive(Serialize)]
pub struct FindingRow<'f> {
    #[serde(flatten)]
    finding: &'f Finding,
    /// On the first finding of a kind, job and counter: how many more follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    more: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    children: Option<&'f [SubtractedChild]>,
}

impl<'f> FindingRow<'f> {
    pub fn new(finding: &'f Finding, negatives: &'f NegativeTracker) -> Self {
        FindingRow { finding, more: None, children: negatives.children_of(finding) }
    }
}

/// The rows have `more` only if `counts_later` is true.
pub fn finding_rows<'d>(
    document: &'d AuditDocument,
    findings: Vec<&'d Finding>,
    counts_later: bool,
) -> Vec<FindingRow<'d>> {
    let mut later = BTreeMap::new();
    for finding in document.report.all_findings() {
        later.entry(Fingerprint::of(finding)).and_modify(|more| *more += 1).or_insert(0usize);
    }
    later.retain(|_, more| counts_later && *more > 0);
    let rows = findings.into_iter().map(|finding| FindingRow {
        more: later.remove(&Fingerprint::of(finding)),
        ..FindingRow::new(finding, &document.negatives)
    });
    rows.collect()
}

#[derive(Serialize)]
pub struct WhyDocument<'e> {
    #[serde(flatten)]
    explanation: Explanation<'e>,
    #[serde(skip_serializing_if = "Option::is_none")]
    appended_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    broken_counts: Vec<BrokenCount>,
}

impl<'e> WhyDocument<'e> {
    pub fn new(
        explanation: Explanation<'e>,
        broken_counts: Vec<BrokenCount>,
        log: &dyn Log,
        at: Index,
    ) -> Result<Self, Error> {
        let mut appended_at = None;
        log.entries(at..=at, &mut |record| appended_at = record.appended_at)?;
        Ok(WhyDocument { explanation, appended_at, broken_counts })
    }
}
