//! Defines the report of an audit, with its verdict, and decides which findings fail an audit.

use std::sync::Arc;

use clap::ValueEnum;
use serde::Serialize;

use super::draft::DraftReport;
use super::fault::Fault;
use super::finding::{self, Finding, FindingKind, Severity, Until};
use super::verdict::{self, AuditDoubt};
use super::{Audited, baseline, remedy};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::evidence::DamageKind;
use crate::evidence::coverage::PartialSource;
use crate::evidence::window::Window;
use crate::query::filter::Filter;
use crate::replay::Replay;
use crate::replay::base::{Base, Hole};
use crate::replay::notes::Notes;
use crate::replay::rules::{RulesFrom, VersionStretch};
use crate::types::{Index, JobKey, Term, Version};

pub(super) const SCHEMA_VERSION: u32 = 2;

/// The value of `store` and of `rules_from` if the evidence is a ledger.
pub(crate) const LEDGER: &str = "ledger";

/// What an audit has read, and under which rules.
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
    /// The ranges of missing entries, including those before the base.
    pub gaps: Vec<MissingEntries>,
    pub undecodable: u64,
    pub rejected: u64,
    pub rules: String,
    /// `flag`, `snapshot`, `writer`, `default` or `ledger`.
    pub rules_from: String,
    /// Other rules that the evidence allows and that would answer differently.
    pub rules_also_possible: Vec<String>,
    /// The changes that `--skip` and similar options made. If there are any, the audited history did not happen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub altered: Vec<String>,
    #[serde(skip)]
    pub cluster: Option<Arc<str>>,
    /// The last entry before damage that ended the replay.
    #[serde(skip)]
    pub stopped_at: Option<Index>,
}

impl EvidenceSummary {
    /// Returns the summary of a log, or of a range of it, that has no entries.
    pub fn of_nothing(window: &Window) -> Self {
        // The store gets the name that it has in other JSON documents.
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

    pub(super) fn of(replay: &Replay, audited: &Audited) -> Self {
        let missing = |first_index, last_index| MissingEntries { first_index, last_index };
        let stopped = replay.reached.stopped_by.iter().filter(|damage| damage.kind == DamageKind::Gap);
        let stopped = stopped.filter_map(|damage| Some(missing(damage.first?, damage.last?)));
        let holes = replay.holdings.holes.iter().filter(|hole| hole.last <= replay.last() && !is_restore(hole, replay));
        let holes = holes.map(|hole| missing(hole.first, hole.last));
        let mut gaps: Vec<MissingEntries> = holes.chain(stopped).collect();
        gaps.dedup();
        let base = replay.base;
        let chosen = &replay.chosen;
        let mut summary = EvidenceSummary::of_nothing(&replay.evidence.window);
        if let Some(coverage) = replay.evidence.coverage() {
            summary.store = coverage.source.name().to_owned();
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
            ..summary
        }
    }
}

/// Returns true if the hole consists of the indexes that the restore of a backup skipped.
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
    /// True if no fault could hide behind a hole or an unreadable entry, or in a missing table.
    pub complete: bool,
    pub wrong_now: usize,
    pub healed: usize,
    pub nothing_checked: Option<NothingChecked>,
    /// Jobs that are counted wrong now, but do not match the filter.
    pub wrong_outside_filter: Vec<JobKey>,
    /// The indexes in the range at which a backup was restored.
    pub restores: Vec<Index>,
    /// The faults that last to the end come first, with the harmless ones after the others. Each part is in order of
    /// index.
    pub faults: Vec<Fault>,
    /// The findings that are not part of a fault, in order of index.
    pub findings: Vec<Finding>,
    /// Every parent job, for the formats that also list what is right.
    pub parents: Vec<JobKey>,
    /// True if a baseline, and not a ledger, decided which faults are known.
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

    /// Returns true if the fault makes the verdict `findings`.
    pub fn fails_by(self, fault: &Fault) -> bool {
        if self.least_severity().is_some() {
            return fault.findings.iter().any(|finding| self.fails(finding));
        }
        self.objects_to_fault(fault) && !fault.known
    }

    /// Returns true if a finding that is not part of a fault makes the verdict `findings`.
    pub fn fails(self, finding: &Finding) -> bool {
        self.objects_to(finding) && !finding.known
    }

    /// Returns true if the fault fails the audit, or would fail it without a baseline or a ledger.
    #[doc(hidden)]
    pub fn objects_to_fault(self, fault: &Fault) -> bool {
        match self {
            FailOn::Now | FailOn::New => fault.wrong_now && !fault.is_harmless(),
            FailOn::Ever => fault.findings.iter().any(|finding| !finding.is_harmless()),
            FailOn::Error | FailOn::Warning | FailOn::Note => {
                fault.findings.iter().any(|finding| self.objects_to(finding))
            }
        }
    }

    /// Returns true if the finding fails the audit, or would fail it without a baseline or a ledger.
    #[doc(hidden)]
    pub fn objects_to(self, finding: &Finding) -> bool {
        if let Some(least) = self.least_severity() {
            return finding.severity >= least && !finding.is_about_evidence();
        }
        let ever = self == FailOn::Ever;
        match finding.kind {
            // Such a finding exists only if the user has asked for it with `--min-running`.
            FindingKind::RestartBelowThreshold => true,
            FindingKind::StatusMismatch | FindingKind::SummaryShape => ever || finding.until == Some(Until::Never),
            FindingKind::SnapshotMismatch => ever,
            _ => false,
        }
    }

    /// Returns true if the finding is listed without `--all`.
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
        let mut draft = DraftReport::of_replay(audited, replay, self.filter, &mut notes);
        self.narrow_replayed(&mut draft, replay)?;
        let report = draft.into_report(self.fail_on, None);
        self.warn_of_filter(&report, replay.last(), notes);
        Ok(report)
    }
}

/// Returns true if the log does not show its version, and another one would apply some entry differently.
pub(super) fn depends_on_guess(versions: &[VersionStretch]) -> bool {
    versions.iter().any(|stretch| stretch.is_guess && stretch.rivals_in_words().is_some())
}

impl AuditReport {
    /// Makes a report with its verdict. `reaches` is false if the replay ended early or began without a base.
    pub fn new(evidence: EvidenceSummary, audited: Audited, fail_on: FailOn, reaches: bool) -> Self {
        let mut draft = DraftReport::new(evidence, audited);
        if !reaches {
            draft.doubts.push(AuditDoubt::MissingEntries);
        }
        draft.into_report(fail_on, None)
    }

    /// Marks the findings that a baseline lists, and decides the verdict again. A fault is known if the baseline
    /// lists each of its findings that could fail the audit.
    pub fn apply_baseline(&mut self, fail_on: FailOn, lists: impl Fn(&Finding) -> bool) {
        // A finished report shows only whether it had a doubt, so our own commands apply their baseline to the draft.
        let has_doubt = self.verdict != AuditVerdict::Clean && !self.is_conclusive();
        let doubt = has_doubt.then_some(AuditDoubt::MissingEntries);
        baseline::mark_known(&mut self.faults, &mut self.findings, self.evidence.base.index, fail_on, lists);
        self.has_baseline = true;
        self.verdict = verdict::judge(&self.faults, &self.findings, doubt.as_slice(), fail_on);
    }

    /// Returns true if no fault can hide in missing or refused entries, or behind a guessed version.
    pub(super) fn is_conclusive(&self) -> bool {
        self.complete && !self.depends_on_guessed_version() && self.verdict != AuditVerdict::Inconclusive
    }

    pub(super) fn depends_on_guessed_version(&self) -> bool {
        self.evidence.is_ledger_with_guess() || depends_on_guess(&self.versions)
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

    /// Returns false if the list of faults was shortened. A job without a listed fault may then have one.
    pub(crate) fn lists_all_faults(&self) -> bool {
        self.faults.len() == self.wrong_now + self.healed
    }

    pub fn all_findings(&self) -> Vec<&Finding> {
        finding::all(&self.faults, &self.findings)
    }
}
