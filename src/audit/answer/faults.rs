//! Lets a program that uses this library read the faults of an audit's answer.

use super::AuditAnswer;
use crate::audit::fault::Fault;
use crate::audit::fault::negative::SubtractedChild;
use crate::audit::finding::{Finding, FindingKind};
use crate::types::{Index, JobKey, Term};

/// One job, and one unbroken period in which its counts were wrong.
#[derive(Clone, Copy)]
pub struct JobFault<'a> {
    fault: &'a Fault,
    answer: &'a AuditAnswer,
}

/// An entry that took a counter below zero.
#[derive(Clone, Copy, Debug)]
pub struct NegativeCount<'a> {
    finding: &'a Finding,
    children: &'a [SubtractedChild],
}

impl AuditAnswer {
    /// Returns the open faults, and then those that have healed.
    pub fn faults(&self) -> impl Iterator<Item = JobFault<'_>> {
        self.report.faults.iter().map(|fault| JobFault { fault, answer: self })
    }

    /// Returns false if a fault could hide in evidence that is missing, or behind a guess of Nomad's version.
    pub fn is_complete(&self) -> bool {
        self.report.is_conclusive()
    }
}

impl<'a> JobFault<'a> {
    pub fn job(&self) -> JobKey {
        self.fault.key()
    }

    /// Returns the first entry that took a counter below zero. Returns `None` if no entry did, or if the evidence does
    /// not show which one was the first.
    pub fn first_negative(&self) -> Option<NegativeCount<'a>> {
        let finding = self.fault.findings.iter().find(|finding| finding.kind == FindingKind::Negative)?;
        let mut gaps = self.answer.report.evidence.gaps.iter();
        let follows_gap = gaps.any(|gap| (self.fault.since.at.index..finding.at.index).contains(&gap.first_index));
        if follows_gap || !self.fault.has_seen_all_before(finding) {
            return None;
        }
        Some(NegativeCount { finding, children: self.answer.children.of(finding) })
    }
}

impl<'a> NegativeCount<'a> {
    pub fn index(&self) -> Index {
        self.finding.at.index
    }

    pub fn term(&self) -> Term {
        self.finding.at.term
    }

    /// Returns the children that the entry subtracted from the counter. The list is empty if they are unknown.
    pub fn children(&self) -> &'a [SubtractedChild] {
        self.children
    }
}
