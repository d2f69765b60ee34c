//! The audit as one document, with its verdict.

use std::path::Path;
use std::sync::Arc;

use clap::ValueEnum;
use serde::Serialize;

use super::answer::selection::WholeAudit;
use super::fault::Fault;
use super::finding::{self, Finding, FindingKind, Severity, Until};
use super::{Audited, remedy, restore};
use crate::coverage::CoverageLimits;
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::evidence::DamageKind;
use crate::evidence::coverage::PartialSource;
use crate::evidence::window::Window;
use crate::filter::Filter;
use crate::replay::base::{Base, Hole};
use crate::replay::notes::Notes;
use crate::replay::rules::{RulesFrom, VersionStretch};
use crate::replay::{self, Replay};
use crate::types::{Index, JobKey, Term, Version};

const SCHEMA_VERSION: u32 = 2;

/// The value of `store` and of `rules_from` if the evidence is a ledger.
pub(crate) const LEDGER: &str = "ledger";

#[derive(Clone, Debug, Default, Serialize)]
pub struct EvidenceSummary {
    pub path: String,
    /// `boltdb`, `wal`, `snapshot`, `json`, `print`, `bundle`, `live` or `ledger`.
    pub store: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_index: Option<Index>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<Index>,
    pub entries: u64,
    pub base: ReplayBase,
    /// Those before the base too.
    pub gaps: Vec<MissingEntries>,
    pub undecodable: u64,
    pub rejected: u64,
    pub rules: String,
    /// `flag`, `snapshot`, `writer`, `default` or `ledger`.
    pub rules_from: String,
    /// Other rules that the evidence allows and that would answer differently.
    pub rules_also_possible: Vec<String>,
    /// What `--skip` and the like changed: this history did not happen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub altered: Vec<String>,
    #[serde(skip)]
    pub cluster: Option<Arc<str>>,
    /// The last entry before damage that ended the replay.
    #[serde(skip)]
    pub stopped_at: Option<Index>,
}

impl EvidenceSummary {
    /// Of a log, or a range of it, without entries.
    pub fn of_nothing(window: &Window) -> Self {
        // The name that other documents have for it.
        let store = serde_json::to_value(window.store).ok().and_then(|store| Some(store.as_str()?.to_owned()));
        EvidenceSummary {
            path: window.path.clone(),
            store: store.unwrap_or_default(),
            first_index: window.first_index,
            last_index: window.last_index,
            base: ReplayBase { kind: Base::Empty.name(), ..ReplayBase::default() },
            rules: Version::NEWEST.to_string(),
            rules_from: RulesFrom::Default.name().to_owned(),
            ..EvidenceSummary::default()
        }
    }

    /// Returns the kind of the evidence, if it is a printed state or a debug bundle.
    #[doc(hidden)]
    pub fn partial_source(&self) -> Option<PartialSource> {
        PartialSource::ALL.into_iter().find(|source| source.name() == self.store)
    }

    /// A ledger keeps other possible rules only if a run had to guess the version.
    pub(super) fn is_ledger_with_guess(&self) -> bool {
        self.store == LEDGER && !self.rules_also_possible.is_empty()
    }

    fn of(replay: &Replay, audited: &Audited) -> Self {
        let missing = |first_index, last_index| MissingEntries { first_index, last_index };
        let stopped = replay.reached.stopped_by.iter().filter(|damage| damage.kind == DamageKind::Gap);
        let stopped = stopped.filter_map(|damage| Some(missing(damage.first?, damage.last?)));
        let holes = replay.holdings.holes.iter().filter(|hole| hole.last <= replay.last() && !is_restore(hole, replay));
        let holes = holes.map(|hole| missing(hole.first, hole.last));
        let mut gaps: Vec<MissingEntries> = holes.chain(stopped).collect();
        gaps.dedup();
        let (base, chosen) = (replay.base, &replay.chosen);
        let mut of_window = EvidenceSummary::of_nothing(&replay.evidence.window);
        if let Some(coverage) = replay.evidence.coverage() {
            of_window.store = coverage.source.name().to_owned();
        }
        EvidenceSummary {
            entries: audited.entries,
            base: ReplayBase { kind: base.name(), index: base.index(), term: base.term(&replay.evidence) },
            gaps,
            undecodable: audited.undecodable,
            rejected: audited.rejected,
            rules: chosen.rules.name(),
            rules_from: chosen.from.name().to_owned(),
            rules_also_possible: chosen.also_possible.iter().map(ToString::to_string).collect(),
            altered: replay.altered.clone(),
            cluster: replay.state().cluster_id().cloned(),
            stopped_at: replay.reached.stopped_by.as_ref().map(|_| replay.reached.index),
            ..of_window
        }
    }
}

pub(super) fn is_restore(hole: &Hole, replay: &Replay) -> bool {
    !hole.is_damage && replay.evidence.restore_explains_gap(hole.last)
}

/// The state that a replay started from.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ReplayBase {
    /// `empty` or `snapshot`.
    pub kind: &'static str,
    pub index: Index,
    pub term: Term,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct MissingEntries {
    pub first_index: Index,
    pub last_index: Index,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum AuditVerdict {
    /// Nothing is wrong, and nothing can hide.
    Clean,
    /// Something is wrong with Nomad's state.
    Findings,
    /// Nothing was found, but a part of the evidence is missing or nothing was checked.
    Inconclusive,
}

/// Why an audit checked nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum NothingChecked {
    /// The log or the range is empty.
    NoEntries,
    /// The filter matches no job and no entry.
    NoMatch,
}

#[derive(Clone, Debug)]
pub struct AuditReport {
    pub schema_version: u32,
    pub evidence: EvidenceSummary,
    /// The releases of Nomad that fit each part of the log.
    pub versions: Vec<VersionStretch>,
    /// `versions` as a phrase that follows the word "Nomad".
    pub version_words: String,
    pub verdict: AuditVerdict,
    /// Nothing could hide behind a hole or an unreadable entry, or in a missing table.
    pub complete: bool,
    pub wrong_now: usize,
    pub healed: usize,
    pub nothing_checked: Option<NothingChecked>,
    /// Jobs that are counted wrong now, but do not match the filter.
    pub wrong_outside_filter: Vec<JobKey>,
    /// The indexes in the range at which a backup was restored.
    pub restores: Vec<Index>,
    /// First those that last to the end, with the harmless ones after the others. Each part is in order of index.
    pub faults: Vec<Fault>,
    /// Those about anything else, in order of index.
    pub findings: Vec<Finding>,
    /// Every parent, for the formats that list what is right too.
    pub parents: Vec<JobKey>,
    /// A baseline decided what is known.
    pub has_baseline: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum FailOn {
    /// Something is wrong at the end of the range.
    #[default]
    Now,
    /// Something was wrong at any time.
    Ever,
    /// Something is wrong at the end of the range, and the ledger of --db did not know it yet.
    New,
    /// There is an error, even one that healed.
    #[value(hide = true)]
    Error,
    /// There is a warning or an error, even one that healed.
    #[value(hide = true)]
    Warning,
    /// There is any finding about the state.
    #[value(hide = true)]
    Note,
}

impl FailOn {
    fn least_severity(self) -> Option<Severity> {
        match self {
            FailOn::Now | FailOn::Ever | FailOn::New => None,
            FailOn::Error => Some(Severity::Error),
            FailOn::Warning => Some(Severity::Warning),
            FailOn::Note => Some(Severity::Note),
        }
    }

    fn verdict(self, faults: &[Fault], findings: &[Finding], complete: bool) -> AuditVerdict {
        let fails = faults.iter().any(|fault| self.fails_by(fault)) || findings.iter().any(|f| self.fails(f));
        match (fails, complete) {
            (true, _) => AuditVerdict::Findings,
            (false, true) => AuditVerdict::Clean,
            (false, false) => AuditVerdict::Inconclusive,
        }
    }

    pub fn fails_by(self, fault: &Fault) -> bool {
        if self.least_severity().is_some() {
            return fault.findings.iter().any(|finding| self.fails(finding));
        }
        let does_harm = match self {
            FailOn::Ever => fault.findings.iter().any(|finding| !finding.is_harmless()),
            _ => fault.wrong_now && !fault.is_harmless(),
        };
        does_harm && !fault.known
    }

    /// Whether a finding that is no part of a fault makes the verdict `findings`.
    pub fn fails(self, finding: &Finding) -> bool {
        if let Some(least) = self.least_severity() {
            return finding.severity >= least && !finding.is_about_evidence() && !finding.known;
        }
        let ever = self == FailOn::Ever;
        let is_wrong = match finding.kind {
            // Somebody asked for it.
            FindingKind::RestartBelowThreshold => true,
            FindingKind::StatusMismatch | FindingKind::SummaryShape => ever || finding.until == Some(Until::Never),
            FindingKind::SnapshotMismatch => ever,
            _ => false,
        };
        is_wrong && !finding.known
    }

    /// Whether people see a finding without `--all`.
    pub fn lists(self, finding: &Finding) -> bool {
        finding.is_about_evidence() || self.fails(finding)
    }
}

/// What to report of an audited replay.
#[derive(Clone, Copy)]
pub struct AuditPlan<'p> {
    pub fail_on: FailOn,
    pub filter: &'p Filter,
    pub types: &'p MessageTypes,
}

impl AuditPlan<'_> {
    /// Makes the report for a program that has run an [`Audit`](super::Audit) itself, to the end of the replay's range.
    /// Our own commands get theirs from the module `auditor`.
    pub fn report(
        &self,
        mut audited: Audited,
        replay: &mut Replay,
        mut notes: impl Notes,
    ) -> Result<AuditReport, Error> {
        remedy::find(&mut audited.faults, replay);
        let whole = self.unfiltered_report(audited, replay, &mut notes);
        let report = self.filtered_report(whole, replay)?;
        self.warn_of_filter(&report, replay.last(), notes);
        Ok(report)
    }

    /// Finishes a report from [`AuditPlan::unfiltered_report`].
    pub(crate) fn filtered_report(&self, whole: AuditReport, replay: &Replay) -> Result<AuditReport, Error> {
        let mut report = self.narrow(whole, replay.since().unwrap_or_default(), replay)?;
        if let Some(limits) = CoverageLimits::of_audit(replay.state(), self.filter.scope()) {
            report.complete &= limits.is_complete;
        }
        Ok(report)
    }

    /// Returns a report with every fault and finding of the range.
    pub(crate) fn unfiltered_report(&self, audited: Audited, replay: &Replay, notes: impl Notes) -> AuditReport {
        let from = replay.since().unwrap_or_default();
        let limits = CoverageLimits::of_audit(replay.state(), self.filter.scope());
        let is_answered = replay.reached.is_sure()
            && !matches!(replay.base, Base::Nothing(_))
            && !replay.begins_before_base()
            && limits.as_ref().is_none_or(|limits| limits.answered);
        let whole = WholeAudit { summary: EvidenceSummary::of(replay, &audited), audited, from, is_answered };
        let report = self.report_on_range(whole, notes);
        let restores = restore::indexes(replay).filter(|index| (from..=replay.range.1).contains(index)).collect();
        let (versions, version_words) = (replay.chosen.stretches.clone(), replay.chosen.versions());
        let mut report = AuditReport { versions, version_words, restores, ..report };
        report.judge_again(self.fail_on);
        report
    }
}

impl AuditReport {
    /// `reaches` is false if the replay ended early or began without a base.
    pub fn new(evidence: EvidenceSummary, audited: Audited, fail_on: FailOn, reaches: bool) -> Self {
        let Audited { faults, findings, parents, .. } = audited;
        let is_empty =
            evidence.entries == 0 && evidence.base.index == Index(0) && faults.is_empty() && findings.is_empty();
        let complete = reaches && !is_empty && !findings.iter().any(Finding::is_about_evidence);
        let verdict = fail_on.verdict(&faults, &findings, complete && !evidence.is_ledger_with_guess());
        let wrong_now = faults.iter().filter(|fault| fault.wrong_now).count();
        let healed = faults.len() - wrong_now;
        let schema_version = SCHEMA_VERSION;
        AuditReport {
            schema_version,
            versions: Vec::new(),
            version_words: evidence.rules.clone(),
            evidence,
            verdict,
            complete,
            wrong_now,
            healed,
            nothing_checked: is_empty.then_some(NothingChecked::NoEntries),
            wrong_outside_filter: Vec::new(),
            restores: Vec::new(),
            faults,
            findings,
            parents,
            has_baseline: false,
        }
    }

    /// Returns the report on a log, or a range of it, without entries.
    pub(crate) fn of_nothing(path: &Path) -> Result<Self, Error> {
        let summary = EvidenceSummary::of_nothing(&replay::open(path)?.window);
        Ok(AuditReport::new(summary, Audited::default(), FailOn::default(), true))
    }

    /// Marks the findings that a baseline lists, and decides the verdict again. A fault is known if the baseline
    /// lists each of its findings that could fail the audit.
    pub fn apply_baseline(&mut self, fail_on: FailOn, lists: impl Fn(&Finding) -> bool) {
        for finding in self.faults.iter_mut().flat_map(|fault| &mut fault.findings).chain(&mut self.findings) {
            finding.known |= lists(finding);
        }
        for fault in &mut self.faults {
            // A baseline from a snapshot or from an older release lacks the symptoms that had ended before the base.
            let base = self.evidence.base.index;
            let ignores_healed = fault.wrong_now && matches!(fail_on, FailOn::Now | FailOn::New);
            let can_fail =
                |finding: &&Finding| if ignores_healed { finding.end().is_none() } else { finding.reaches(base) };
            let mut later = fault.findings.iter().filter(can_fail).peekable();
            if later.peek().is_some() && later.all(|finding| finding.known) {
                fault.findings.iter_mut().for_each(|finding| finding.known = true);
            }
            fault.known |= fault.findings.iter().all(|finding| finding.known);
        }
        self.has_baseline = true;
        self.verdict = self.verdict_under(fail_on);
    }

    /// Renews the totals and the verdict after the lists have changed.
    pub(super) fn judge_again(&mut self, fail_on: FailOn) {
        self.wrong_now = self.faults.iter().filter(|fault| fault.wrong_now).count();
        self.healed = self.faults.len() - self.wrong_now;
        self.verdict = self.verdict_under(fail_on);
    }

    fn verdict_under(&self, fail_on: FailOn) -> AuditVerdict {
        fail_on.verdict(&self.faults, &self.findings, self.is_conclusive())
    }

    /// Returns true if no fault can hide in missing evidence, or behind a guessed version.
    pub(super) fn is_conclusive(&self) -> bool {
        self.complete && !self.depends_on_guessed_version()
    }

    /// Returns true if the log does not show its version, and another one would apply some entry differently.
    pub(super) fn depends_on_guessed_version(&self) -> bool {
        self.evidence.is_ledger_with_guess()
            || self.versions.iter().any(|stretch| stretch.is_guess && stretch.rivals_in_words().is_some())
    }

    /// Keeps at most `limit` faults and as many other findings, and prefers those that fail the audit. The verdict and
    /// the totals stay as they are.
    pub(super) fn shorten(&mut self, limit: usize, fail_on: FailOn) {
        if self.faults.len() > limit {
            self.faults.sort_by_key(|fault| !fail_on.fails_by(fault));
            self.faults.truncate(limit);
        }
        if self.findings.len() > limit {
            self.findings.sort_by_key(|finding| (!fail_on.fails(finding), !fail_on.lists(finding)));
            self.findings.truncate(limit);
            self.findings.sort_by(|a, b| a.order().cmp(&b.order()));
        }
    }

    /// Returns true if counts are wrong now, but none of them needs a repair.
    pub(crate) fn has_only_harmless_faults(&self) -> bool {
        let harmless = self.faults.iter().filter(|fault| fault.wrong_now && fault.is_harmless());
        self.wrong_now > 0 && harmless.count() == self.wrong_now
    }

    /// False once the list was shortened: a job without a listed fault may then have one.
    pub(crate) fn lists_all_faults(&self) -> bool {
        self.faults.len() == self.wrong_now + self.healed
    }

    pub fn all_findings(&self) -> Vec<&Finding> {
        finding::all(&self.faults, &self.findings)
    }
}
