//! Applies a filter to the draft of a report, for both a log and a ledger.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::audit::draft::DraftReport;
use crate::audit::fault::Fault;
use crate::audit::finding::{Finding, FindingKind};
use crate::audit::report::{AuditPlan, AuditReport, NothingChecked};
use crate::audit::verdict::AuditDoubt;
use crate::cluster::coverage::CoverageLimits;
use crate::error::Error;
use crate::evidence::Scanned;
use crate::query::filter::{EntryType, Facts, Filter, JobFact, carried};
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::types::Index;

/// What a filter needs to know of a log or a ledger.
pub(crate) trait AuditedEvidence {
    fn last_index(&self) -> Index;

    /// Returns the sender of an entry, in the form that the filter compares.
    fn sender(&self, entry: Index, filter: &Filter) -> Option<Cow<'static, str>>;

    /// Returns true if the filter selects anything that could have had a finding.
    fn matches_job_or_entry(&self, filter: &Filter) -> Result<bool, Error>;
}

impl AuditPlan<'_> {
    /// Applies the filter to the draft of a replay that has reached the end of its range.
    pub(crate) fn narrow_replayed(&self, draft: &mut DraftReport, replay: &Replay) -> Result<(), Error> {
        if CoverageLimits::of_audit(replay.state(), self.filter.scope()).is_some_and(|limits| !limits.is_complete) {
            draft.doubts.push(AuditDoubt::UncheckedJobs);
        }
        self.narrow(draft, replay.since().unwrap_or_default(), replay)
    }

    /// Applies the filter to a draft whose range begins at the entry `from`.
    pub(crate) fn narrow(
        &self,
        draft: &mut DraftReport,
        from: Index,
        evidence: &dyn AuditedEvidence,
    ) -> Result<(), Error> {
        if self.filter.is_empty() {
            return Ok(());
        }
        let DraftReport { faults, findings, parents, .. } = draft;
        let is_hidden = |fault: &mut Fault| {
            !fault.findings.iter().any(|finding| finding.reaches(from) && self.matches_filter(finding, evidence))
        };
        let hidden: Vec<_> = faults.extract_if(.., is_hidden).collect();
        findings.retain(|finding| finding.is_about_evidence() || self.matches_filter(finding, evidence));
        let has_match = !faults.is_empty()
            || findings.iter().any(|finding| self.matches_filter(finding, evidence))
            || evidence.matches_job_or_entry(self.filter)?;
        // A parent without a listed fault appears to have passed, so the parents of hidden faults are removed too.
        let failed: BTreeSet<_> =
            hidden.iter().filter(|fault| fault.wrong_now || self.fail_on.fails_by(fault)).map(Fault::key).collect();
        parents.retain(|parent| has_match && !failed.contains(parent));
        draft.wrong_outside_filter = hidden.iter().filter(|fault| fault.wrong_now).map(Fault::key).collect();
        if !has_match {
            draft.doubts.push(AuditDoubt::NoMatch);
        }
        Ok(())
    }

    pub(crate) fn warn_of_filter(&self, report: &AuditReport, last: Index, mut notes: impl Notes) {
        if report.nothing_checked == Some(NothingChecked::NoMatch) {
            notes.warn("the filter matches nothing that the audit checks");
        }
        if let Some(finding) =
            report.findings.iter().find(|finding| finding.is_about_evidence() && !self.selects_row(finding, last))
        {
            let kind = finding.kind.words();
            notes.warn(format!(
                "{kind} at index {}, outside the filter: a matching fault could hide behind it",
                finding.at.index
            ));
        }
    }

    /// Returns true if a finding matches the filter by itself. A report, in contrast, keeps a whole fault if one of its
    /// findings matches. The filters `by` and `status` describe a cause, so they select all findings of its fault.
    /// `last` is the end of the evidence.
    pub(super) fn selects_row(&self, finding: &Finding, last: Index) -> bool {
        if finding.is_about_evidence() {
            // An unreadable entry can belong to any job or sender, and a gap can hide any entry.
            let Facts { index, term, kind, .. } = self.facts(finding);
            return finding.kind == FindingKind::Gap || self.filter.may_match(index, term, kind, last);
        }
        self.filter.needs_sender() || self.filter.needs_status() || self.filter.matches(&self.facts(finding), last)
    }

    /// Returns true if the filter matches the finding's parent, its job, or the job of its cause.
    fn matches_filter(&self, finding: &Finding, evidence: &dyn AuditedEvidence) -> bool {
        let mut facts = self.facts(finding);
        if self.filter.needs_sender()
            && let Some(cause) = &finding.cause
        {
            facts.sender = evidence.sender(cause.at.index, self.filter);
        }
        self.filter.matches(&facts, evidence.last_index())
    }

    fn facts<'f>(&self, finding: &'f Finding) -> Facts<'f> {
        fn text(text: &Option<Arc<str>>) -> Option<Cow<'_, str>> {
            text.as_deref().map(Cow::Borrowed)
        }
        let kind = self.types.lookup(&finding.at.entry).map_or(EntryType::Snapshot, EntryType::Command);
        let mut facts = Facts::of(finding.at.index, finding.at.term, kind);
        facts.add_job(JobFact {
            namespace: text(&finding.namespace),
            job: text(&finding.job).or_else(|| text(&finding.parent)),
            parent: text(&finding.parent),
            status: None,
        });
        if let Some(cause) = &finding.cause {
            facts.add_job(JobFact {
                namespace: text(&cause.namespace),
                job: text(&cause.job),
                parent: text(&finding.parent),
                status: cause.child_status().map(|status| Cow::Borrowed(&**status)),
            });
        }
        facts
    }
}

impl AuditedEvidence for Replay {
    fn last_index(&self) -> Index {
        self.last()
    }

    fn sender(&self, entry: Index, filter: &Filter) -> Option<Cow<'static, str>> {
        let mut sender = None;
        self.evidence.log.entries(entry..=entry, &mut |record| sender = filter.sender_of_entry(&record)).ok()?;
        sender
    }

    fn matches_job_or_entry(&self, filter: &Filter) -> Result<bool, Error> {
        let mut has_match = self.state().jobs().any(|job| {
            let mut facts = Facts::of(self.reached.index, self.reached.term, EntryType::Snapshot);
            // Findings about a parent name it as both job and parent.
            let parent = if job.parent_id.is_empty() && job.is_parent() { &*job.key.id } else { &*job.parent_id };
            facts.add_job(JobFact {
                parent: Some(parent.into()),
                status: Some(job.status.as_str().into()),
                ..JobFact::of(&job.key)
            });
            filter.matches(&facts, self.last())
        });
        // If no job of the last state matches, an audited entry still can.
        let audited = self.range.0.max(self.base.index().next())..=self.reached.index;
        if !has_match && !audited.is_empty() {
            self.evidence.log.scan(audited, &mut |scanned| {
                if let Scanned::Entry(record) = scanned {
                    // The other facts are dropped, because no finding names an allocation, evaluation, node or
                    // deployment.
                    let (Facts { index, term, kind, jobs, .. }, ..) = carried::facts(&record);
                    let sender = filter.sender_of_entry(&record);
                    has_match = (jobs.iter().any(|fact| fact.job.is_some()) || !filter.needs_body())
                        && filter.matches(&Facts { jobs, sender, ..Facts::of(index, term, kind) }, self.last());
                }
                if has_match { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
        }
        Ok(has_match)
    }
}
