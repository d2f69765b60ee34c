//! Adds the keys of the first release to the JSON of `audit` and `why`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use raftscope::audit::answer::broken::BrokenCount;
use raftscope::audit::answer::json::{AnswerJson, FindingJson};
use raftscope::audit::finding::Finding;
use raftscope::evidence::Log;
use raftscope::evidence::excerpt::Excerpt;
use raftscope::query::history::why::Explanation;
use raftscope::run::auditor::AuditAnswer;
use raftscope::types::Index;
use serde::Serialize;

use super::baseline::Fingerprint;
use super::preview::ReconcilePreview;
use crate::cli::error::CommandError;

#[derive(Serialize)]
pub struct AuditDocument<'a> {
    #[serde(flatten)]
    pub answer: AnswerJson<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview: Option<&'a ReconcilePreview>,
}

/// Returns the rows of NDJSON. If `counts_later` is true, the first row of each fingerprint gets the key `more`, which
/// counts the other findings with that fingerprint.
pub fn finding_rows<'a>(
    answer: &'a AuditAnswer,
    findings: Vec<&'a Finding>,
    counts_later: bool,
) -> Vec<FindingJson<'a>> {
    let mut later = BTreeMap::new();
    for finding in answer.report().all_findings() {
        later.entry(Fingerprint::of(finding)).and_modify(|more| *more += 1).or_insert(0usize);
    }
    later.retain(|_, more| counts_later && *more > 0);
    let mut rows = Vec::new();
    for finding in findings {
        let mut row = FindingJson::new(finding, answer.negative_children());
        row.more = later.remove(&Fingerprint::of(finding));
        rows.push(row);
    }
    rows
}

#[derive(Serialize)]
pub struct WhyDocument<'e> {
    #[serde(flatten)]
    explanation: Explanation<'e>,
    #[serde(skip_serializing_if = "Option::is_none")]
    appended_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    broken_counts: Vec<BrokenCount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    excerpt: Option<Excerpt>,
}

impl<'e> WhyDocument<'e> {
    pub fn new(
        explanation: Explanation<'e>,
        broken_counts: Vec<BrokenCount>,
        log: &dyn Log,
        at: Index,
    ) -> Result<Self, CommandError> {
        let mut appended_at = None;
        log.entries(at..=at, &mut |record| appended_at = record.appended_at)?;
        Ok(WhyDocument { explanation, appended_at, broken_counts, excerpt: log.facts().excerpt.cloned() })
    }
}
