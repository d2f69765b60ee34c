//! The findings of a running audit, which open, change and close.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::Hash;

use foldhash::fast::RandomState;

use super::detect::cause::BaseReason;
use super::fault::negative::{NegativeChildren, SubtractedChild};
use super::fault::{self, FaultEnd};
use super::finding::{Finding, FindingKind, Until};
use super::restore;
use crate::acts::senders::Senders;
use crate::fsm::state::State;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(crate) struct FindingList<'b> {
    /// By the revision that added each.
    pub list: BTreeMap<FindingId, Finding>,
    pub children: NegativeChildren,
    /// Grows whenever a finding may have changed.
    pub revision: u64,
    /// The first entry of the present leader, without its type.
    pub leader_change: Option<EntryRef>,
    pub senders: Senders<'b>,
    /// The first entry of the log that the replay could not apply, for lack of a state.
    pub first_unreplayed: Option<Index>,
}

/// The key of a finding in a [`FindingList`].
pub(super) type FindingId = u64;

impl FindingList<'_> {
    /// Says why the audit has not seen the entries behind the counts of the state at `at`.
    pub fn base_reason(&self, at: &EntryRef, state: &State) -> BaseReason {
        let mut here = self.list.values().rev().take_while(|finding| finding.at == *at);
        if let Some(coverage) = state.coverage() {
            BaseReason::Partial(coverage.source)
        } else if restore::is_at(at) {
            BaseReason::Restored
        } else if here.any(|finding| finding.kind == FindingKind::SnapshotMismatch) {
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

    pub fn add(&mut self, finding: Finding) {
        self.list.insert(self.revision, Finding { leader_change: self.leader_change.clone(), ..finding });
        self.revision += 1;
    }

    /// Adds a finding that lasts until it is closed.
    pub fn open(&mut self, finding: Finding) -> FindingId {
        let id = self.revision;
        self.add(Finding { until: Some(Until::Never), ..finding });
        id
    }

    pub fn open_with_children(&mut self, finding: Finding, children: Vec<SubtractedChild>) -> FindingId {
        self.children.insert(&finding, children);
        self.open(finding)
    }

    pub fn change(&mut self, id: FindingId) -> Option<&mut Finding> {
        self.revision += 1;
        self.list.get_mut(&id)
    }

    pub fn change_all(&mut self) -> impl Iterator<Item = &mut Finding> {
        self.revision += 1;
        self.list.values_mut()
    }

    /// Removes and returns the findings that ended before `first`. A fault that reaches further stays whole.
    pub fn take_before(&mut self, first: Index) -> Vec<Finding> {
        let reaching = self.list.values().filter(|finding| finding.reaches(first));
        let jobs: HashSet<JobKey> = reaching.filter_map(fault::job_of).collect();
        let stays = |f: &Finding| f.reaches(first) || fault::job_of(f).is_some_and(|job| jobs.contains(&job));
        let ended: Vec<u64> = self.list.iter().filter(|(_, f)| !stays(f)).map(|(position, _)| *position).collect();
        ended.iter().filter_map(|position| self.list.remove(position)).collect()
    }
}

/// A detector's findings that still last, by what they are about: their positions in the list of all findings.
pub(super) struct Lasting<K>(HashMap<K, FindingId, RandomState>);

impl<K> Default for Lasting<K> {
    fn default() -> Self {
        Lasting(HashMap::default())
    }
}

impl<K: Eq + Hash> Lasting<K> {
    /// Opens a finding when something becomes wrong, and closes it when that is over. Returns the finding if it was open
    /// before.
    pub fn update<'f>(
        &mut self,
        key: impl FnOnce() -> K,
        is_wrong: bool,
        at: &EntryRef,
        findings: &'f mut FindingList,
        finding: impl FnOnce() -> Finding,
    ) -> Option<&'f mut Finding> {
        if !is_wrong && self.0.is_empty() {
            return None;
        }
        let key = key();
        let Some(position) = self.0.get(&key).copied() else {
            if is_wrong {
                self.0.insert(key, findings.open(finding()));
            }
            return None;
        };
        let finding = findings.change(position)?;
        if !is_wrong {
            self.0.remove(&key);
            close(finding, at);
        }
        Some(finding)
    }

    pub fn close(&mut self, at: &EntryRef, findings: &mut FindingList, is_over: impl Fn(&K) -> bool) {
        self.0.retain(|key, position| {
            let is_over = is_over(key);
            if is_over && let Some(finding) = findings.change(*position) {
                close(finding, at);
            }
            !is_over
        });
    }
}

pub(super) fn close(finding: &mut Finding, at: &EntryRef) {
    finding.until = Some(Until::Index(at.index));
    finding.until_entry = Some(at.entry.clone());
    finding.ended = Some(FaultEnd::Entry(at.into()));
}
