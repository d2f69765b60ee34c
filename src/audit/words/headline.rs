//! Says which counts of a fault are wrong, and by how much.

use std::collections::BTreeSet;
use std::fmt;

use super::job_name;
use crate::audit::detect::cause::error_in_words;
use crate::audit::fault::{Fault, WrongCount};
use crate::audit::finding::{Counter, Finding, FindingKind};

/// A counter of a task group, or of the job's children if it has no group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SummaryCounter<'f> {
    group: Option<&'f str>,
    name: &'static str,
}

impl<'f> SummaryCounter<'f> {
    fn of(finding: &'f Finding) -> Option<Self> {
        Some(SummaryCounter { group: finding.group.as_deref(), name: finding.counter? })
    }

    fn has_value_in(self, fault: &Fault) -> bool {
        let counts = self.group.map_or(Some(&fault.counters), |group| fault.groups.get(group));
        counts.is_some_and(|counts| counts.contains_key(self.name))
    }
}

impl fmt::Display for SummaryCounter<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.group {
            Some(group) => write!(f, "{} in group {group}", self.name),
            None => f.write_str(self.name),
        }
    }
}

struct KnownCount<'f> {
    counter: SummaryCounter<'f>,
    count: WrongCount,
}

pub(crate) fn headline(fault: &Fault) -> String {
    format!("{}: {}", job_name(&fault.key()), wrong_counts(fault))
}

/// Returns clauses such as `Running is -18, should be 0; Dead is 2 too low`.
pub(crate) fn wrong_counts(fault: &Fault) -> String {
    let (is, should_be) = if fault.wrong_now { ("is", "should be") } else { ("was", "should have been") };
    let mut clauses = Vec::new();
    for KnownCount { counter, count } in known_wrong_counts(fault) {
        let least = if fault.has_only_bound(counter.group, counter.name) { "at least " } else { "" };
        clauses.push(format!("{counter} {is} {}, {should_be} {least}{}", count.now, count.should_be));
    }
    for counter in counters_without_value(fault) {
        if let Some(error) = last_error(fault, counter) {
            clauses.push(format!("{counter} {is} {error}"));
        }
    }
    if clauses.is_empty() { format!("a count {is} wrong") } else { clauses.join("; ") }
}

fn known_wrong_counts(fault: &Fault) -> Vec<KnownCount<'_>> {
    let of_groups = fault.groups.iter().map(|(group, counts)| (Some(&**group), counts));
    let mut wrong = Vec::new();
    for (group, counts) in [(None, &fault.counters)].into_iter().chain(of_groups) {
        for (&name, &count) in counts.iter().filter(|(_, count)| count.now != count.should_be) {
            wrong.push(KnownCount { counter: SummaryCounter { group, name }, count });
        }
    }
    // People notice a negative count first, and a low Dead does the least harm.
    wrong.sort_by_key(|KnownCount { counter, count }| (count.now >= 0, counter.name == Counter::Dead.name()));
    wrong
}

/// Returns the counters that the fault has no value for: those of children, and the group counters of its findings.
fn counters_without_value(fault: &Fault) -> impl Iterator<Item = SummaryCounter<'_>> {
    let of_children = Counter::ALL.iter().map(|counter| SummaryCounter { group: None, name: counter.name() });
    let of_groups = fault.findings.iter().filter_map(SummaryCounter::of).filter(|counter| counter.group.is_some());
    of_children.chain(of_groups.collect::<BTreeSet<_>>()).filter(|counter| !counter.has_value_in(fault))
}

/// Describes a counter whose value is unknown, as in `2 too low`. Returns `None` if it is not part of the fault.
fn last_error(fault: &Fault, counter: SummaryCounter<'_>) -> Option<String> {
    let findings = fault.findings.iter().filter(|finding| SummaryCounter::of(finding) == Some(counter));
    let is_drift = |finding: &&Finding| matches!(finding.kind, FindingKind::Drift | FindingKind::GroupDrift);
    let drift = findings.clone().rfind(is_drift).filter(|drift| !fault.wrong_now || drift.end().is_none())?;
    let error = if fault.wrong_now { drift.final_value } else { drift.value };
    if let Some(error) = error {
        return Some(error_in_words(error));
    }
    Some(match findings.filter_map(|finding| finding.min_value).min() {
        Some(lowest) => format!("wrong by an unknown amount (its lowest known value was {lowest})"),
        None => "wrong by an unknown amount".to_owned(),
    })
}
