//! Separates the first negative count of each counter from its repeats.
//!
//! A count that is too low can go below zero after every run. Answers describe the first time, and sum up the others.

use std::collections::HashSet;

use super::Fault;
use crate::audit::finding::{Finding, FindingKind};
use crate::types::Index;

/// The counters that have gone negative so far, while the findings of one fault are read in order.
#[derive(Default)]
pub(crate) struct NegativeCounters(HashSet<Option<&'static str>>);

impl NegativeCounters {
    /// Notes a finding, and returns true if it is the first negative count of its counter.
    pub fn is_first(&mut self, finding: &Finding) -> bool {
        finding.kind == FindingKind::Negative && self.0.insert(finding.counter)
    }
}

/// Returns the first negative count of each counter among these findings.
pub(crate) fn among<'f>(findings: impl IntoIterator<Item = &'f Finding>) -> impl Iterator<Item = &'f Finding> {
    let mut counters = NegativeCounters::default();
    findings.into_iter().filter(move |finding| counters.is_first(finding))
}

impl Fault {
    /// Returns the first negative count of each counter, unless the fault began with it. Other children can keep a
    /// count that is too low at zero or above for a long time.
    pub fn later_negatives(&self) -> impl Iterator<Item = &Finding> {
        let start = self.findings.first().map(|first| first.at.index).unwrap_or_default();
        among(&self.findings).filter(move |finding| finding.at.index > start)
    }

    /// Notes that some findings after the entry `last` can be missing. A later negative count need not be the first
    /// then.
    pub(crate) fn lose_track_after(&mut self, last: Index) {
        let mut counters = NegativeCounters::default();
        for finding in &mut self.findings {
            if counters.is_first(finding) && finding.at.index > last {
                finding.at = finding.at.or_earlier();
            }
        }
    }
}
