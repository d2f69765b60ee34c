//! Marks the faults and findings that the user has accepted.

use super::fault::Fault;
use super::finding::Finding;
use super::report::FailOn;
use crate::types::Index;

/// A list of findings that do not fail an audit.
pub trait AcceptedFindings {
    fn accepts(&self, finding: &Finding) -> bool;
}

/// Marks as known the findings that a baseline lists. A fault is known if the baseline lists each of its findings that
/// could fail the audit. `base` is the index of the replay's first state.
pub(super) fn mark_known(
    faults: &mut [Fault],
    findings: &mut [Finding],
    base: Index,
    fail_on: FailOn,
    is_listed: impl Fn(&Finding) -> bool,
) {
    for finding in faults.iter_mut().flat_map(|fault| &mut fault.findings).chain(findings) {
        finding.known |= is_listed(finding);
    }
    for fault in faults {
        // A baseline from a snapshot or from an older release lacks the symptoms that had ended before the base.
        let ignores_healed = fault.wrong_now && matches!(fail_on, FailOn::Now | FailOn::New);
        let can_fail =
            |finding: &&Finding| if ignores_healed { finding.end().is_none() } else { finding.reaches(base) };
        let mut relevant = fault.findings.iter().filter(can_fail).peekable();
        if relevant.peek().is_some() && relevant.all(|finding| finding.known) {
            for finding in &mut fault.findings {
                finding.known = true;
            }
        }
        fault.known |= fault.findings.iter().all(|finding| finding.known);
    }
}
