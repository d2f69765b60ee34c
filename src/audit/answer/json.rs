//! Serializes the answer of an audit as the JSON that `docs/schema/audit.schema.json` describes.
//!
//! A released [`AuditReport`] or [`Fault`] has the same form, but lacks the children of its negative counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use super::AuditAnswer;
use super::scope::AuditScope;
use super::summary::ExplainedSummary;
use crate::audit::fault::negative::{NegativeChildren, SubtractedChild};
use crate::audit::fault::{DatedEntry, Fault, FaultCause, FaultEnd, WrongCount};
use crate::audit::finding::Finding;
use crate::audit::remedy::Remedy;
use crate::audit::report::{AuditReport, AuditVerdict, EvidenceSummary, NothingChecked};
use crate::audit::words;
use crate::replay::rules::VersionStretch;
use crate::types::{Index, JobKey};

#[derive(Serialize)]
pub struct AnswerJson<'a> {
    #[serde(flatten)]
    report: ReportJson<'a>,
    #[serde(flatten)]
    scope: &'a AuditScope,
    /// This names the remedy if the evidence cannot show that it does no harm.
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job_summary: Option<&'a ExplainedSummary>,
}

impl<'a> AnswerJson<'a> {
    pub fn new(answer: &'a AuditAnswer) -> Self {
        AnswerJson {
            report: ReportJson::new(answer.listed(), &answer.children),
            scope: &answer.scope,
            hint: words::unverified_remedy(&answer.report),
            job_summary: answer.job_summary.as_ref(),
        }
    }
}

#[derive(Serialize)]
struct ReportJson<'a> {
    schema_version: u32,
    evidence: &'a EvidenceSummary,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    versions: &'a [VersionStretch],
    verdict: AuditVerdict,
    complete: bool,
    wrong_now: usize,
    healed: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    nothing_checked: Option<NothingChecked>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    wrong_outside_filter: &'a [JobKey],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    restores: &'a [Index],
    faults: Vec<FaultJson<'a>>,
    findings: &'a [Finding],
}

impl<'a> ReportJson<'a> {
    fn new(report: &'a AuditReport, children: &'a NegativeChildren) -> Self {
        ReportJson {
            schema_version: report.schema_version,
            evidence: &report.evidence,
            versions: &report.versions,
            verdict: report.verdict,
            complete: report.complete,
            wrong_now: report.wrong_now,
            healed: report.healed,
            nothing_checked: report.nothing_checked,
            wrong_outside_filter: &report.wrong_outside_filter,
            restores: &report.restores,
            faults: report.faults.iter().map(|fault| FaultJson::new(fault, children)).collect(),
            findings: &report.findings,
        }
    }
}

#[derive(Serialize)]
struct FaultJson<'a> {
    namespace: &'a str,
    parent: &'a str,
    wrong_now: bool,
    since: &'a DatedEntry,
    until: Option<&'a FaultEnd>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown_from: Option<Index>,
    counters: &'a BTreeMap<&'static str, WrongCount>,
    groups: &'a BTreeMap<Arc<str>, BTreeMap<&'static str, WrongCount>>,
    causes: &'a [FaultCause],
    leader_change: &'a Option<DatedEntry>,
    remedy: &'a Option<Remedy>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    known: bool,
    findings: Vec<FindingJson<'a>>,
}

impl<'a> FaultJson<'a> {
    fn new(fault: &'a Fault, children: &'a NegativeChildren) -> Self {
        let unknown_from = fault.unknown_from();
        FaultJson {
            namespace: &fault.namespace,
            parent: &fault.parent,
            wrong_now: fault.wrong_now,
            since: &fault.since,
            until: if unknown_from.is_some() { None } else { fault.until.as_ref() },
            unknown_from,
            counters: &fault.counters,
            groups: &fault.groups,
            causes: &fault.causes,
            leader_change: &fault.leader_change,
            remedy: &fault.remedy,
            known: fault.known,
            findings: fault.findings.iter().map(|finding| FindingJson::new(finding, children)).collect(),
        }
    }
}

#[derive(Serialize)]
pub struct FindingJson<'a> {
    #[serde(flatten)]
    finding: &'a Finding,
    /// In NDJSON, the first finding of a kind, a job and a counter says how many more follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub more: Option<usize>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    children: &'a [SubtractedChild],
}

impl<'a> FindingJson<'a> {
    pub fn new(finding: &'a Finding, children: &'a NegativeChildren) -> Self {
        FindingJson { finding, more: None, children: children.of(finding) }
    }
}

impl Serialize for AuditReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ReportJson::new(self, &NegativeChildren::default()).serialize(serializer)
    }
}

impl Serialize for Fault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        FaultJson::new(self, &NegativeChildren::default()).serialize(serializer)
    }
}
