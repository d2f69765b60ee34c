//! Holds the findings of a running audit, which the detectors open, change and close.
//!
//! A finding about a count goes into the [`KeptFault`] of its job. The list notes which jobs have changed, so that
//! nobody has to look at the others.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;

use super::detect::cause::BaseReason;
use super::fault::job_of;
use super::fault::kept::{KeptFault, KeptFinding};
use super::fault::negative::SubtractedChild;
use super::fault::steps::ParentSteps;
use super::finding::{Finding, FindingKind, Until};
use super::restore;
use crate::cluster::acts::senders::Senders;
use crate::fsm::state::State;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(crate) struct FindingList<'b> {
    /// The faults of each job, in order. Only the last one can change.
    pub faults: BTreeMap<JobKey, Vec<KeptFault>>,
    /// The findings that are not about counts, by their numbers.
    pub others: BTreeMap<u64, Finding>,
    /// This number grows whenever a finding may have changed.
    pub revision: u64,
    /// What the present entry has changed.
    pub changed: ChangedFindings,
    /// The first entry of the present leader, without its type.
    pub leader_change: Option<EntryRef>,
    /// The recent and the marked entries of each parent, for the tables of its faults.
    pub steps: HashMap<JobKey, ParentSteps>,
    pub senders: Senders<'b>,
    /// The first entry of the log that the replay could not apply, for lack of a state.
    pub first_unreplayed: Option<Index>,
    pub is_json: bool,
    /// True if the log lacks entries on purpose.
    pub is_excerpt: bool,
}

/// Identifies a finding in a [`FindingList`].
pub(crate) struct FindingId {
    /// This is `None` if the finding is not about a count.
    job: Option<JobKey>,
    number: u64,
}

/// Says which findings may have changed.
#[derive(Default)]
pub(crate) struct ChangedFindings {
    /// The jobs whose faults may have changed.
    pub jobs: BTreeSet<JobKey>,
    /// True if a finding that is not about a count may have changed.
    pub has_others: bool,
    /// True if a finding was added.
    pub has_new: bool,
}

impl ChangedFindings {
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty() && !self.has_others
    }

    /// Returns true if the findings about this job may have changed. `None` stands for those that are not about counts.
    pub fn includes(&self, job: Option<&JobKey>) -> bool {
        job.map_or(self.has_others, |job| self.jobs.contains(job))
    }

    pub fn insert(&mut self, job: Option<&JobKey>) {
        match job {
            Some(job) => {
                self.jobs.insert(job.clone());
            }
            None => self.has_others = true,
        }
    }

    pub fn merge(&mut self, later: ChangedFindings) {
        self.jobs.extend(later.jobs);
        self.has_others |= later.has_others;
        self.has_new |= later.has_new;
    }
}

impl FindingList<'_> {
    /// Says why the audit has not seen the entries behind the counts of the state at `at`.
    pub fn base_reason(&self, at: &EntryRef, state: &State) -> BaseReason {
        let mut at_this_state = self.others.values().rev().take_while(|finding| finding.at == *at);
        if let Some(coverage) = state.coverage() {
            BaseReason::Partial(coverage.source)
        } else if restore::is_at(at) {
            BaseReason::Restored
        } else if at_this_state.any(|finding| finding.kind == FindingKind::SnapshotMismatch) {
            BaseReason::ReplayDisagrees
        } else if self.has_unreplayed_entry_up_to(at.index) {
            BaseReason::EntriesWithoutState
        } else {
            BaseReason::NoEarlierEntries
        }
    }

    pub fn has_unreplayed_entry_up_to(&self, index: Index) -> bool {
        self.first_unreplayed.is_some_and(|first| first <= index)
    }

    /// Adds a finding about a single entry.
    pub fn add(&mut self, finding: Finding) {
        self.insert(finding, Vec::new());
    }

    /// Adds a finding that lasts until it is closed.
    pub fn open(&mut self, finding: Finding) -> FindingId {
        self.open_with_children(finding, Vec::new())
    }

    pub fn open_with_children(&mut self, finding: Finding, children: Vec<SubtractedChild>) -> FindingId {
        self.insert(Finding { until: Some(Until::Never), ..finding }, children)
    }

    fn insert(&mut self, mut finding: Finding, children: Vec<SubtractedChild>) -> FindingId {
        finding.leader_change.clone_from(&self.leader_change);
        let id = FindingId { job: job_of(&finding), number: self.revision };
        self.note_change(id.job.as_ref());
        self.changed.has_new = true;
        let Some(job) = &id.job else {
            self.others.insert(id.number, finding);
            return id;
        };
        let faults = self.faults.entry(job.clone()).or_default();
        let mut fault = faults.pop_if(|last| last.continues_at(finding.at.index)).unwrap_or_default();
        fault.add(KeptFinding { number: id.number, finding, children });
        faults.push(fault);
        id
    }

    /// Returns a finding that is still open, and marks it as changed.
    pub fn change(&mut self, id: &FindingId) -> Option<&mut Finding> {
        self.note_change(id.job.as_ref());
        let Some(job) = &id.job else { return self.others.get_mut(&id.number) };
        let kept = self.faults.get_mut(job)?.last_mut()?.outline_mut().find(|kept| kept.number == id.number)?;
        Some(&mut kept.finding)
    }

    /// Marks all findings as changed. Returns at least the open ones, and those that the last snapshot or restore
    /// closed.
    pub fn change_all(&mut self) -> impl Iterator<Item = &mut Finding> {
        self.note_change(None);
        self.changed.jobs.extend(self.faults.keys().cloned());
        let latest = self.faults.values_mut().filter_map(|faults| faults.last_mut());
        latest.flat_map(KeptFault::outline_mut).map(|kept| &mut kept.finding).chain(self.others.values_mut())
    }

    pub fn latest_fault(&self, job: &JobKey) -> Option<&KeptFault> {
        self.faults.get(job)?.last()
    }

    /// Notes that the job's open fault, if it has one, needs a new description although its findings are the same.
    pub fn describe_again(&mut self, job: &JobKey) {
        if self.latest_fault(job).is_some_and(KeptFault::is_open) {
            self.note_change(Some(job));
        }
    }

    fn note_change(&mut self, job: Option<&JobKey>) {
        self.revision += 1;
        self.changed.insert(job);
    }

    /// Drops the repeats that ended before `first`. Removes and returns the faults that ended by then.
    pub fn take_faults_before(&mut self, first: Index) -> Vec<KeptFault> {
        let mut healed = Vec::new();
        for (job, faults) in &mut self.faults {
            let earlier = healed.len();
            healed.extend(faults.extract_if(.., |fault| !fault.outline().any(|finding| finding.reaches(first))));
            let ends = healed.iter().skip(earlier).flat_map(KeptFault::outline).filter_map(Finding::end);
            if let (Some(end), Some(steps)) = (ends.max(), self.steps.get_mut(job)) {
                steps.forget_kept_before(if faults.is_empty() { Index(u64::MAX) } else { end });
            }
            for fault in faults {
                fault.forget_repeats_before(first);
            }
        }
        self.faults.retain(|_, faults| !faults.is_empty());
        healed
    }
}
