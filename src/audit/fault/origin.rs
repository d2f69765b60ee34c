//! Completes a fault that is older than its log, with the beginning and the causes that older evidence shows.
//!
//! That evidence is a ledger or an older copy of the log. A copy is used only if it ends with the same errors with
//! which the audited log begins.

use std::cmp::{Ordering, Reverse};
use std::collections::HashMap;
use std::path::PathBuf;

use super::{DatedEntry, Fault, FaultCause, FaultEnd};
use crate::audit::finding::{Counter, Finding, FindingKind, Rule};
use crate::fsm::state::State;
use crate::replay::clock::EntryRef;
use crate::replay::counts::Balance;
use crate::types::{Index, JobKey, Term};

pub(crate) struct FaultOrigin {
    pub since: DatedEntry,
    pub causes: Vec<FaultCause>,
    pub leader_change: Option<DatedEntry>,
}

impl Fault {
    /// Returns true if the fault is open, and was there before the entries that could be counted.
    pub(crate) fn lacks_beginning(&self) -> bool {
        self.wrong_now && self.since.at.is_state()
    }

    /// Replaces the fault's beginning, and puts the older causes in place of one that only says it was already wrong.
    pub(crate) fn begin_with(&mut self, origin: FaultOrigin) {
        self.since = origin.since;
        self.leader_change = origin.leader_change;
        let later = std::mem::replace(&mut self.causes, origin.causes);
        for cause in later.into_iter().filter(|cause| cause.first.rule != Rule::Base) {
            self.add_cause(cause);
        }
    }

    /// Returns true if the earlier state has the same job, with the error that this fault was first seen with.
    pub(crate) fn continues(&self, earlier: &State, later: &State) -> bool {
        let created = |state: &State| state.job(&self.key()).map(|job| job.indexes.create);
        let error = Balance::in_state(&self.key(), earlier).error;
        let has_same_error = |counter: Counter| {
            let mut drifts = self.findings.iter().filter(|f| f.kind == FindingKind::Drift && f.at.is_state());
            let first = drifts.find(|finding| finding.children_counter() == Some(counter));
            // A counter without such a finding was right.
            let first_error = first.map_or(Some(0), |finding| finding.value);
            error[counter].exact() == first_error
        };
        self.groups.is_empty()
            && created(earlier) == created(later)
            && has_same_error(Counter::Pending)
            && has_same_error(Counter::Running)
    }
}

/// A copy of the log that ends before the audited one begins.
pub(crate) struct OlderCopy {
    pub path: PathBuf,
    pub last: Index,
    /// The base of the audited log, at which all counts are known again.
    pub next_state: Index,
    /// The faults that are open at the end of this copy, and with whose errors the audited log begins.
    pub faults: HashMap<JobKey, Fault>,
}

/// The older copies of one audit. Each copy is applied once.
#[derive(Default)]
pub(crate) struct OlderCopies {
    waiting: Vec<OlderCopy>,
    /// A clause for each copy that has supplied the beginning of a fault.
    pub omissions: Vec<String>,
}

impl OlderCopies {
    pub fn new(mut copies: Vec<OlderCopy>) -> Self {
        // The latest copy leaves the smallest gap, and an earlier one is asked only for what that copy lacks.
        copies.sort_by_key(|copy| Reverse(copy.last));
        OlderCopies { waiting: copies, omissions: Vec::new() }
    }

    /// Extends the faults that lack a beginning, and returns true if any was extended. A second call does nothing.
    pub fn apply(&mut self, faults: &mut [Fault]) -> bool {
        let earlier_omissions = self.omissions.len();
        for copy in std::mem::take(&mut self.waiting) {
            let mut has_extended = false;
            for fault in faults.iter_mut() {
                has_extended |= copy.extend(fault);
            }
            if has_extended {
                self.omissions.push(copy.omission());
            }
        }
        self.omissions.len() > earlier_omissions
    }
}

impl OlderCopy {
    fn omission(&self) -> String {
        format!(
            "the causes up to entry {} come from {}, which ends with the same errors; any missing entry after it could \
             have repaired a count and broken it again",
            self.last,
            self.path.display()
        )
    }

    /// Adds the earlier part to a fault whose beginning is unknown. Returns false if this copy has nothing to add.
    fn extend(&self, fault: &mut Fault) -> bool {
        let (Some(earlier), Some(first)) = (self.faults.get(&fault.key()), fault.findings.first()) else {
            return false;
        };
        let first_seen = first.at.index;
        let has_more = match earlier.since.at.index.cmp(&fault.since.at.index) {
            Ordering::Less => fault.lacks_beginning(),
            // A ledger has supplied this beginning, but not the findings that followed it.
            Ordering::Equal => fault.wrong_now && fault.since.at.index < first_seen,
            Ordering::Greater => false,
        };
        if !has_more {
            return false;
        }
        let Fault { since, causes, leader_change, findings, .. } = earlier.clone();
        for later in &mut fault.findings {
            // A ledger copies the detail of an earlier finding into a later one. That earlier finding is added below.
            if later.at.is_state() && findings.iter().any(|old| old.detail == later.detail) {
                later.detail = None;
            }
            if later.cause.as_ref().is_some_and(|cause| cause.rule == Rule::Base)
                && let Some(old) = findings.iter().rfind(|old| old.counter == later.counter)
            {
                later.cause.clone_from(&old.cause);
            }
        }
        let (ended, open): (Vec<_>, Vec<_>) = findings
            .into_iter()
            .filter(|finding| finding.at.index <= first_seen)
            .partition(|finding| finding.end().is_some_and(|end| end <= first_seen));
        for finding in open {
            self.carry_across_gap(finding, &mut fault.findings, self.next_state.max(first_seen));
        }
        fault.findings.extend(ended);
        fault.findings.sort_by(|a, b| a.order().cmp(&b.order()));
        fault.begin_with(FaultOrigin { since, causes, leader_change });
        fault.lose_track_after(self.last);
        true
    }

    /// A finding that is open before the gap continues if the next state has its symptom, and has ended otherwise.
    fn carry_across_gap(&self, mut earlier: Finding, later: &mut Vec<Finding>, next_state: Index) {
        let next = later.iter_mut().find(|next| next.has_same_symptom(&earlier) && next.at.index <= next_state);
        match next {
            // A finding with a detail has begun anew, at the entry that the detail describes.
            Some(next) if next.at.is_state() && next.detail.is_none() => next.begin_with(earlier),
            _ => {
                if earlier.end().is_none() {
                    let end = next.map_or(next_state, |next| next.at.index);
                    earlier.close(&EntryRef::snapshot(end, Term::default()));
                    earlier.ended = Some(FaultEnd::Between { between: (self.last, end) });
                }
                later.push(earlier);
            }
        }
    }
}

impl Finding {
    /// Gives this finding the beginning of an earlier one with the same symptom. It keeps its end and its last numbers.
    fn begin_with(&mut self, earlier: Finding) {
        *self = Finding {
            severity: self.severity,
            min_value: self.min_value.into_iter().chain(earlier.min_value).min(),
            final_value: self.final_value,
            count: self.count,
            until: self.until,
            until_entry: self.until_entry.take(),
            ended: self.ended.take(),
            worsened: std::mem::take(&mut self.worsened),
            ..earlier
        };
    }
}
