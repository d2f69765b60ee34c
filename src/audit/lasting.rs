//! The findings of a running audit, which open, change and close.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::Hash;

use foldhash::fast::RandomState;

use super::fault::{self, FaultEnd};
use super::finding::{Finding, FindingKind, Until};
use crate::acts::senders::Senders;
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct FindingList<'b> {
    /// By the revision that added each.
    pub list: BTreeMap<u64, Finding>,
    /// Grows whenever a finding may have changed.
    pub revision: u64,
    /// The first entry of the present leader, without its type.
    pub leader_change: Option<EntryRef>,
    pub senders: Senders<'b>,
}

impl FindingList<'_> {
    /// Whether the replay disagreed with the snapshot `at`.
    pub fn has_mismatch(&self, at: &EntryRef) -> bool {
        let mut here = self.list.values().rev().take_while(|finding| finding.at == *at);
        here.any(|finding| finding.kind == FindingKind::SnapshotMismatch)
    }

    pub fn add(&mut self, finding: Finding) {
        self.list.insert(self.revision, Finding { leader_change: self.leader_change.clone(), ..finding });
        self.revision += 1;
    }

    fn change(&mut self, position: u64) -> Option<&mut Finding> {
        self.revision += 1;
        self.list.get_mut(&position)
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
pub(super) struct Lasting<K>(HashMap<K, u64, RandomState>);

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
                self.0.insert(key, findings.revision);
                findings.add(Finding { until: Some(Until::Never), ..finding() });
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
