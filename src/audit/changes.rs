//! Passes on only what has changed, and forgets what is settled, so that an audit can run indefinitely.
//!
//! The audit calls the recorder's observer after each entry. A follower asks for the changes after each read of the log.

use std::collections::BTreeMap;
use std::mem::take;

use super::detect::jobs::PATIENCE;
use super::fault::kept::KeptFault;
use super::fault::{Fault, job_of};
use super::finding::Finding;
use super::{Audit, AuditResults, Audited, ChangedFindings};
use crate::fsm::state::State;
use crate::replay::committed::Committed;
use crate::types::{Index, JobKey};

/// What [`Audit::forget_settled`] has dropped.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ForgottenFindings {
    /// The audit still has every finding that reaches this entry.
    pub before: Index,
    /// The number of faults.
    pub healed: usize,
    pub has_damage: bool,
}

/// What a follower has yet to take, and what it has to be told again if that changes.
#[derive(Default)]
pub(super) struct PendingChanges {
    changed: ChangedFindings,
    /// The findings about restarts are worked out anew each time. These are the ones that the follower knows.
    restarts: Vec<Finding>,
    /// What the follower knows of the recent entries with a finding that are not proven to be committed.
    unproven: BTreeMap<FindingEntry, Committed>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FindingEntry {
    index: Index,
    /// This is `None` if the finding is not about a count.
    job: Option<JobKey>,
}

impl Audit<'_> {
    /// Stays the same as long as the findings do.
    pub fn revision(&self) -> u64 {
        // Any entry can change a restart.
        self.findings.revision + if self.restarts.is_some() { self.audited.entries } else { 0 }
    }

    /// Ends the work on an entry or a snapshot.
    pub(super) fn pass_on_changes(&mut self, state: &State) {
        if self.findings.changed.is_empty() {
            return;
        }
        let changed = take(&mut self.findings.changed);
        if let Some(mut observer) = self.fault_observer.take() {
            for job in &changed.jobs {
                let faults = self.outlines(self.findings.latest_fault(job), state);
                let is_present = |fault: &&Fault| fault.until.as_ref().is_none_or(|until| until.index() >= self.last);
                observer(self.last, job, faults.last().filter(is_present));
            }
            self.fault_observer = Some(observer);
        }
        self.pending.changed.merge(changed);
    }

    /// Says which findings may have changed since the last call.
    pub(crate) fn take_changes(&mut self) -> ChangedFindings {
        let mut changed = take(&mut self.pending.changed);
        // Damage can follow the last entry.
        changed.merge(take(&mut self.findings.changed));
        let restarts = self.restart_findings();
        if restarts != self.pending.restarts {
            changed.has_others = true;
            changed.has_new = true;
            self.pending.restarts = restarts;
        }
        for (entry, known) in take(&mut self.pending.unproven) {
            if self.commit_signs.judge(entry.index, self.proven, self.last_read()) != known {
                changed.insert(entry.job.as_ref());
            } else if entry.index >= self.forgotten.before {
                self.pending.unproven.insert(entry, known);
            }
        }
        changed
    }

    /// Makes each of these findings count as changed once its entry is more surely committed than it is now.
    pub(crate) fn await_commitment(&mut self, audited: &Audited) {
        for finding in audited.all_findings() {
            if let Some(known @ (Committed::Unknown | Committed::Inferred)) = finding.committed {
                self.pending.unproven.insert(FindingEntry { index: finding.at.index, job: job_of(finding) }, known);
            }
        }
    }

    /// Returns the part of the results that has changed. It lists no parents. No entry may have come since
    /// [`Audit::take_changes`], which has worked out the restarts.
    pub(crate) fn changed_results(&self, changed: &ChangedFindings, state: &State) -> AuditResults {
        let mut others = Vec::new();
        if changed.has_others {
            others.extend(self.findings.others.values().chain(&self.pending.restarts).cloned());
        }
        self.sum_up(self.changed_faults(changed).cloned(), others, state)
    }

    pub(crate) fn changed_outlines(&self, changed: &ChangedFindings, state: &State) -> Vec<Fault> {
        self.outlines(self.changed_faults(changed), state)
    }

    pub(crate) fn all_outlines(&self, state: &State) -> Vec<Fault> {
        self.outlines(self.findings.faults.values().flatten(), state)
    }

    fn changed_faults(&self, changed: &ChangedFindings) -> impl Iterator<Item = &KeptFault> {
        changed.jobs.iter().filter_map(|job| self.findings.faults.get(job)).flatten()
    }

    /// Returns every finding that a follower can be given again.
    pub(crate) fn remembered_findings(&self) -> Vec<&Finding> {
        let of_faults = self.findings.faults.values().flatten().flat_map(KeptFault::findings);
        of_faults.chain(self.findings.others.values()).chain(&self.pending.restarts).collect()
    }

    /// Drops the findings that no later entry can change, so that an audit can run indefinitely. An open fault keeps
    /// those that its description needs.
    pub fn forget_settled(&mut self, state: &State) {
        // A wait is reported late, under the entry at which it began.
        let before = Index(self.last.0.saturating_sub(PATIENCE + 1));
        self.forgotten.before = before;
        let healed = self.findings.take_faults_before(before);
        self.forgotten.healed += self.outlines(&healed, state).len();
        let mut settled = self.findings.others.values().filter(|finding| !finding.reaches(before));
        self.forgotten.has_damage |= settled.any(Finding::is_about_evidence);
        self.findings.others.retain(|_, finding| finding.reaches(before));
        // A caller of the public methods never takes the changes.
        self.pending.changed.jobs.retain(|job| self.findings.faults.contains_key(job));
        if let Some((collector, _)) = &mut self.restarts {
            collector.forget_settled(state);
        }
        self.audited.rebased.retain(|index| *index >= before);
    }

    /// Shortens the lists of guilty entries to the first and the recent ones, for a caller that has passed on the others.
    pub(crate) fn forget_old_guilty_entries(&mut self) {
        let kept = self.findings.faults.values_mut().flatten().flat_map(KeptFault::outline_mut);
        for (_, entries) in kept.flat_map(|kept| &mut kept.finding.worsened) {
            let first = entries.first().copied();
            entries.retain(|entry| *entry >= self.forgotten.before || Some(*entry) == first);
        }
    }

    pub fn forgotten(&self) -> ForgottenFindings {
        self.forgotten
    }
}
