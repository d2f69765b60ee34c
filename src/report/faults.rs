//! The faults of a report, with the facts and the table of entries that `raftscope audit` prints for each.

use super::facts::ReportFact;
use super::postmortem::LaneKey;
use crate::audit::answer::AuditAnswer;
use crate::audit::fault::Fault;
use crate::audit::report::AuditReport;
use crate::audit::words;
use crate::audit::words::facts::{FactKind, FaultDescriber, FaultDetail};
use crate::audit::words::rows::EntryLine;
use crate::doctor::{Problem, ProblemHint};
use crate::types::{Index, JobKey};

/// A report describes at most this many faults.
pub(super) const MAX_FAULTS: usize = 250;

/// The headings of the table of a fault's entries.
pub(super) const ENTRY_HEADINGS: [&str; 6] = ["Entry", "Term", "What happened", "Pending", "Running", "Dead"];

#[derive(Debug)]
pub(super) struct DescribedFault {
    pub job: JobKey,
    since: Index,
    pub entries: Vec<EntryLine>,
    pub facts: Vec<ReportFact>,
}

impl DescribedFault {
    fn new(fault: &Fault, entries: Vec<EntryLine>, facts: Vec<ReportFact>) -> Self {
        DescribedFault { job: fault.key(), since: fault.since.at.index, entries, facts }
    }

    /// Returns true if the doctor has made this problem of the fault.
    pub fn is_same_as(&self, problem: &Problem) -> bool {
        problem.is_wrong_count()
            && problem.since.index == self.since
            && LaneKey::of(problem) == LaneKey::Job(self.job.clone())
    }
}

/// Says whether the description of a fault may rely on an earlier one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultLayout {
    /// The faults appear together in the order of the audit, so a shared cause and repair are spelled out once.
    InOrder,
    /// The faults are sorted and cut with their incidents, so each description must be complete.
    Separate,
}

/// Describes the first faults of an audit, in their order.
pub(super) fn describe(audit: &AuditAnswer, layout: FaultLayout) -> Vec<DescribedFault> {
    let faults = &audit.report().faults;
    let faults = faults.get(..MAX_FAULTS).unwrap_or(faults);
    match layout {
        FaultLayout::InOrder => describe_together(audit, faults),
        FaultLayout::Separate => faults.chunks(1).flat_map(|alone| describe_together(audit, alone)).collect(),
    }
}

/// Leaves out of each description what an earlier one has said.
fn describe_together<'a>(audit: &'a AuditAnswer, faults: &'a [Fault]) -> Vec<DescribedFault> {
    let mut describer = FaultDescriber::new(audit);
    let mut unverified_remedy = words::unverified_remedy(audit.report());
    let mut described = Vec::new();
    for fault in faults {
        let description = describer.describe(fault, FaultDetail::Usual);
        let entries = fault.entries();
        let mut facts: Vec<_> = description.facts.iter().map(|fact| ReportFact::of_fault(fact, &entries)).collect();
        if words::unverified_remedy_of(fault).is_some()
            && let Some(hint) = unverified_remedy.take()
        {
            facts.push(ReportFact::of_hint(&ProblemHint::plain(hint)));
        }
        described.push(DescribedFault::new(fault, description.entries, facts));
    }
    described
}

/// Describes the faults of a bare report, which lacks the entries behind them.
pub(super) fn describe_without_entries(report: &AuditReport) -> Vec<DescribedFault> {
    let mut described = Vec::new();
    for (fault, words) in words::of_all(&report.faults) {
        let entries = fault.entries();
        let mut facts = vec![ReportFact::with_entries("When", &words.since, &entries).with_kind(FactKind::Period)];
        facts.push(ReportFact::with_entries("Cause", &words.explanation.join(" "), &entries));
        if !words.remedy.is_empty() {
            facts.push(ReportFact::of_hint(&ProblemHint::plain(words.remedy.join(" "))));
        }
        described.push(DescribedFault::new(fault, Vec::new(), facts));
    }
    described
}
