//! Describes the entries that took a counter below zero.

use std::collections::{BTreeSet, HashSet};

use super::{list, number};
use crate::audit::detect::cause::{never_counted, registered_with_status};
use crate::audit::fault::first_negatives::{self, NegativeCounters};
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::{Fault, negative};
use crate::audit::finding::{Finding, FindingKind, Rule};
use crate::cluster::words::capitalized;

/// Returns a sentence for the first entry that took each counter below zero, with the children and their statuses.
pub(crate) fn first_negatives(fault: &Fault) -> Vec<String> {
    let described = fault.findings.iter().filter(|finding| finding.detail.is_some());
    first_negatives::among(described).filter_map(negative_sentence).collect()
}

/// Sums up the entries that took a counter of children below zero again, in one sentence. `may_lack_some` is true if
/// the evidence has entries whose counts are unknown.
#[doc(hidden)]
pub fn repeated_negatives(fault: &Fault, may_lack_some: bool) -> Option<String> {
    let negatives =
        fault.findings.iter().filter(|finding| finding.kind == FindingKind::Negative && finding.group.is_none());
    let mut details = HashSet::new();
    let mut seen = NegativeCounters::default();
    let mut repeats = Vec::new();
    for finding in negatives {
        // A snapshot after a gap can show a negative count that has never ended. Such a finding has no detail, or a
        // ledger has copied the detail of the first one into it.
        let is_new = match &finding.detail {
            Some(detail) => details.insert(detail),
            None => !finding.at.is_state(),
        };
        if is_new && !seen.is_first(finding) {
            repeats.push(finding);
        }
    }
    let counters = list(repeats.iter().filter_map(|finding| finding.counter).collect::<BTreeSet<_>>(), "and");
    match repeats[..] {
        [] => None,
        [only] if only.detail.is_some() => negative_sentence(only),
        [only] => Some(format!("{counters} went negative again at entry {}.", only.at.index)),
        [first, .., last] => Some(format!(
            "{counters} went negative {}{} more times, from entry {} to entry {}.",
            if may_lack_some { "at least " } else { "" },
            number(repeats.len()),
            first.at.index,
            last.at.index
        )),
    }
}

/// Explains a fault that one registration began, caused and took below zero. The line before the explanation has
/// already named that entry, so these sentences begin with "This entry", and name the child only once. Returns `None`
/// for any other fault.
pub(super) fn cause_with_negative(fault: &Fault, is_brief: bool, negatives: &NegativeChildren) -> Option<String> {
    let cause = &fault.causes.first()?.first;
    // Only the stored explanation has the accessor of a sender's token.
    if cause.rule != Rule::RegisterWithStatus || cause.by.is_some() {
        return None;
    }
    let finding = fault.findings.iter().find(|finding| finding.kind == FindingKind::Negative)?;
    let is_one_entry = cause.at.index == fault.since.at.index && finding.at.index == cause.at.index;
    if !is_one_entry || fault.since.at.is_state() || fault.until.is_some() || first_negatives(fault).len() != 1 {
        return None;
    }
    let child = cause.job.as_deref()?;
    let status = cause.status.as_deref()?;
    let mut sentences =
        vec![format!("This entry {}.", registered_with_status(negative::child_name(&fault.key(), child), status))];
    if !is_brief {
        sentences.push(never_counted(status));
    }
    sentences.push(negative::follow_up_sentence(finding, negatives.of(finding))?);
    Some(sentences.join(" "))
}

/// Returns `None` unless the finding is a negative count whose entry is known.
#[doc(hidden)]
pub fn negative_sentence(finding: &Finding) -> Option<String> {
    let (FindingKind::Negative, Some(clause)) = (finding.kind, &finding.detail) else { return None };
    Some(format!("{}.", capitalized(clause)))
}
