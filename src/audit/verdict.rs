//! Decides the verdict of an audit.
//!
//! Each step that meets a limit of the evidence adds an [`AuditDoubt`] to the draft of the report. [`judge`] alone
//! turns the findings and those doubts into the verdict, once the filter and the baseline have been applied.

use super::fault::Fault;
use super::finding::Finding;
use super::report::{AuditVerdict, FailOn, NothingChecked};

/// A reason why an audit that finds no fault may have missed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuditDoubt {
    /// The evidence or the range has no entry and no state.
    EmptyRange,
    /// The filter matches no job and no entry.
    NoMatch,
    /// Entries are missing or unreadable, or there is no state to apply them to.
    MissingEntries,
    /// A printed state, a debug bundle or a running cluster lacks rows that the question needs.
    MissingRows,
    /// Partial evidence answers the question, but some jobs or namespaces could not be checked.
    UncheckedJobs,
    /// The log does not show its version of Nomad, and another version would apply some entry differently.
    GuessedVersion,
    /// An excerpt lacks the beginning of a parent, whose counts can have been wrong already.
    AssumedParent,
    /// The log registers jobs, but none of them ever existed.
    AllJobsRefused,
}

impl AuditDoubt {
    /// Returns true if something that the audit was asked to check is missing.
    pub fn makes_incomplete(self) -> bool {
        !matches!(self, AuditDoubt::GuessedVersion | AuditDoubt::AllJobsRefused)
    }

    /// Nearly every debug bundle has a job that changed while it was taken, so that alone does not prevent a pass.
    fn makes_inconclusive(self) -> bool {
        self != AuditDoubt::UncheckedJobs
    }
}

/// Returns true if nothing that the audit was asked to check is missing.
pub(crate) fn is_complete(doubts: &[AuditDoubt]) -> bool {
    !doubts.iter().any(|doubt| doubt.makes_incomplete())
}

pub(crate) fn nothing_checked(doubts: &[AuditDoubt]) -> Option<NothingChecked> {
    if doubts.contains(&AuditDoubt::NoMatch) {
        Some(NothingChecked::NoMatch)
    } else if doubts.contains(&AuditDoubt::EmptyRange) {
        Some(NothingChecked::NoEntries)
    } else {
        None
    }
}

/// Returns the verdict on the faults and the other findings that match the filter. Those that a baseline or a ledger
/// excuses must be marked as known.
pub(super) fn judge(faults: &[Fault], findings: &[Finding], doubts: &[AuditDoubt], fail_on: FailOn) -> AuditVerdict {
    if faults.iter().any(|fault| fail_on.fails_by(fault)) || findings.iter().any(|finding| fail_on.fails(finding)) {
        AuditVerdict::Findings
    } else if doubts.iter().any(|doubt| doubt.makes_inconclusive()) {
        AuditVerdict::Inconclusive
    } else {
        AuditVerdict::Clean
    }
}
