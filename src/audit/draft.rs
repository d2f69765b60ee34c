//! Collects the parts of a report before it has a verdict.

use super::baseline::{self, AcceptedFindings};
use super::fault::Fault;
use super::finding::{Finding, FindingKind};
use super::report::{AuditReport, EvidenceSummary, FailOn, SCHEMA_VERSION, depends_on_guess};
use super::verdict::{self, AuditDoubt};
use super::{Audited, restore};
use crate::cluster::coverage::CoverageLimits;
use crate::entry::message_type::numbers::JOB_REGISTER;
use crate::entry::message_type::{known_type, short};
use crate::query::filter::Filter;
use crate::replay::Replay;
use crate::replay::base::Base;
use crate::replay::notes::Notes;
use crate::replay::rules::VersionStretch;
use crate::types::{Index, JobKey};

/// A report without a verdict. [`AuditReport`] explains the fields that both types have.
pub(crate) struct DraftReport {
    pub evidence: EvidenceSummary,
    pub versions: Vec<VersionStretch>,
    pub version_words: String,
    pub restores: Vec<Index>,
    pub faults: Vec<Fault>,
    pub findings: Vec<Finding>,
    pub parents: Vec<JobKey>,
    pub wrong_outside_filter: Vec<JobKey>,
    /// The number of healed faults that a follower has forgotten, and that are therefore not in `faults`.
    pub forgotten_faults: usize,
    pub doubts: Vec<AuditDoubt>,
}

impl DraftReport {
    /// Makes a draft of all that an audit has found, with the doubts that its findings and its evidence raise.
    pub fn new(evidence: EvidenceSummary, audited: Audited) -> Self {
        let Audited { faults, findings, parents, .. } = audited;
        let mut doubts = Vec::new();
        if evidence.entries == 0 && evidence.base.index == Index(0) && faults.is_empty() && findings.is_empty() {
            doubts.push(AuditDoubt::EmptyRange);
        }
        if findings.iter().any(Finding::is_about_evidence) {
            doubts.push(AuditDoubt::MissingEntries);
        }
        if evidence.is_ledger_with_guess() {
            doubts.push(AuditDoubt::GuessedVersion);
        }
        DraftReport {
            versions: Vec::new(),
            version_words: evidence.rules.clone(),
            evidence,
            restores: Vec::new(),
            faults,
            findings,
            parents,
            wrong_outside_filter: Vec::new(),
            forgotten_faults: 0,
            doubts,
        }
    }

    /// Makes a draft of the faults and findings that reach into the range, which begins at the entry `from`.
    pub fn of_range(evidence: EvidenceSummary, mut audited: Audited, from: Index, mut notes: impl Notes) -> Self {
        let Audited { faults, findings, .. } = &mut audited;
        // Damage before the range is not listed, but a fault in the range could hide behind it.
        let earlier_damage = findings.iter().find(|finding| finding.is_about_evidence() && finding.at.index < from);
        let has_earlier_damage = earlier_damage.is_some();
        if let Some(finding) = earlier_damage {
            let kind = finding.kind.words();
            let index = finding.at.index;
            notes.warn(format!("{kind} at index {index}, before the range: a fault in the range could hide behind it"));
        }
        faults.retain(|fault| fault.findings.iter().any(|finding| finding.reaches(from)));
        findings.retain(|finding| finding.reaches(from));
        faults.sort_by_key(|fault| (!fault.wrong_now, fault.wrong_now && fault.is_harmless()));
        let mut draft = DraftReport::new(evidence, audited);
        if has_earlier_damage {
            draft.doubts.push(AuditDoubt::MissingEntries);
        }
        draft
    }

    /// Makes a draft of every fault and finding in a replay's range. The filter is not applied here; it only says which
    /// rows the evidence must have.
    pub fn of_replay(audited: Audited, replay: &Replay, filter: &Filter, notes: impl Notes) -> Self {
        let from = replay.since().unwrap_or_default();
        let mut draft = DraftReport::of_range(EvidenceSummary::of(replay, &audited), audited, from, notes);
        draft.versions.clone_from(&replay.chosen.stretches);
        draft.version_words = replay.chosen.versions();
        draft.restores = restore::indexes(replay).filter(|index| (from..=replay.range.1).contains(index)).collect();
        if !replay.reached.is_sure() || matches!(replay.base, Base::Nothing(_)) || replay.begins_before_base() {
            draft.doubts.push(AuditDoubt::MissingEntries);
        }
        if CoverageLimits::of_audit(replay.state(), filter.scope()).is_some_and(|limits| !limits.answered) {
            draft.doubts.push(AuditDoubt::MissingRows);
        }
        if depends_on_guess(&draft.versions) {
            draft.doubts.push(AuditDoubt::GuessedVersion);
        }
        draft
    }

    /// Notes that no job has ever existed. That is a doubt if an entry has tried to register one.
    pub fn note_lack_of_jobs(&mut self) {
        let mut refusals = self.findings.iter().filter(|finding| finding.kind == FindingKind::RejectedEntry);
        if refusals.any(is_about_job_registration) {
            self.doubts.push(AuditDoubt::AllJobsRefused);
        }
    }

    /// Applies the baseline, and gives the report its verdict.
    pub fn into_report(mut self, fail_on: FailOn, accepted: Option<&dyn AcceptedFindings>) -> AuditReport {
        if let Some(accepted) = accepted {
            let base = self.evidence.base.index;
            baseline::mark_known(&mut self.faults, &mut self.findings, base, fail_on, |finding| {
                accepted.accepts(finding)
            });
        }
        let wrong_now = self.faults.iter().filter(|fault| fault.wrong_now).count();
        AuditReport {
            schema_version: SCHEMA_VERSION,
            verdict: verdict::judge(&self.faults, &self.findings, &self.doubts, fail_on),
            complete: verdict::is_complete(&self.doubts),
            nothing_checked: verdict::nothing_checked(&self.doubts),
            wrong_now,
            healed: self.faults.len() - wrong_now + self.forgotten_faults,
            has_baseline: accepted.is_some(),
            evidence: self.evidence,
            versions: self.versions,
            version_words: self.version_words,
            wrong_outside_filter: self.wrong_outside_filter,
            restores: self.restores,
            faults: self.faults,
            findings: self.findings,
            parents: self.parents,
        }
    }
}

/// A finding has only the name of its entry's type, so this compares names.
fn is_about_job_registration(finding: &Finding) -> bool {
    known_type(JOB_REGISTER).is_some_and(|registration| short(registration.name) == short(&finding.at.entry))
}
