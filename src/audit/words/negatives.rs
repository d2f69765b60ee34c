//! Describes the entries that took a counter below zero.

use std::collections::{BTreeSet, HashSet};

use super::{list, number};
use crate::audit::fault::Fault;
use crate::audit::fault::first_negatives::{self, NegativeCounters};
use crate::audit::finding::{Finding, FindingKind};
use crate::cluster::words::capitalized;

/// Returns a sentence for the first entry that took each counter below zero, with the children and their statuses.
pub(crate) fn first_negatives(fault: &Fault) -> Vec<String> {
    let described = fault.findings.iter().filter(|finding| finding.detail.is_some());
    first_negatives::among(described).filter_map(negative_sentence).collect()
}

/// Sums up the entries that took a counter of children below zero again, in one sentence. `may_lack_some` is true if
/// the evidence has entries whose counts are unknown.
pub(super) fn repeated_negatives(fault: &Fault, may_lack_some: bool) -> Option<String> {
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

/// Returns `None` unless the finding is a negative count whose entry is known.
#[doc(hidden)]
pub fn negative_sentence(finding: &Finding) -> Option<String> {
    let (FindingKind::Negative, Some(clause)) = (finding.kind, &finding.detail) else { return None };
    Some(format!("{}.", capitalized(clause)))
}
