//! Passes on only what has changed, and forgets what is settled, so that an audit can run indefinitely.
//!
//! There are two consumers. The recorder of a ledger has an observer, which the audit calls after each entry. A
//! *follower* watches a growing log, and asks for the changes after each read.
//!
//! The *outline* of a fault is the fault without the findings that only repeat others; see `fault/kept.rs`.

use std::collections::BTreeMap;
use std::mem::take;

use super::detect::jobs::MAX_WAIT_ENTRIES;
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
    /// The number of healed faults that were dropped.
    pub healed: usize,
    /// True if a dropped finding was about the evidence, such as a gap.
    pub has_damage: bool,
}

/// The changes that a follower has yet to take, and the facts that it must be given again if they change.
#[derive(Default)]
pub(super) struct PendingChanges {
    changed: ChangedFindings,
    /// The findings about restarts that the follower has been given. They are computed anew each time.
    restarts: Vec<Finding>,
    /// The commitment that the follower was given for each recent finding whose entry is not proven to be committed.
    unproven: BTreeMap<FindingEntry, Committed>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FindingEntry {
    index: Index,
    /// This is `None` if the finding is not about a count.
    job: Option<JobKey>,
}

impl Audit<'_> {
    /// Returns a number that stays the same as long as the findings do.
    pub fn revision(&self) -> u64 {
        // Any entry can change a restart.
        self.findings.revision + if self.restarts.is_some() { self.audited.entries } else { 0 }
    }

    /// Passes the changes of an entry or a snapshot to the observer, and keeps them for a follower.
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
        for (entry, commitment) in take(&mut self.pending.unproven) {
            if self.commit_signs.judge(entry.index, self.proven, self.last_read()) != commitment {
                changed.insert(entry.job.as_ref());
            } else if entry.index >= self.forgotten.before {
                self.pending.unproven.insert(entry, commitment);
            }
        }
        changed
    }

    /// Makes each of these findings count as changed as soon as more is known about whether its entry was committed.
    pub(crate) fn await_commitment(&mut self, audited: &Audited) {
        for finding in audited.all_findings() {
            if let Some(commitment @ (Committed::Unknown | Committed::Inferred)) = finding.committed {
                self.pending
                    .unproven
                    .insert(FindingEntry { index: finding.at.index, job: job_of(finding) }, commitment);
            }
        }
    }

    /// Returns the part of the results that has changed, without a list of parents. The audit must not have read an
    /// entry since [`Audit::take_changes`], because this reuses the restarts which that call computed.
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
    /// the findings that its description needs.
    pub fn forget_settled(&mut self, state: &State) {
        // An overdue job or evaluation is reported late, under the entry at which its wait began.
        let before = Index(self.last.0.saturating_sub(MAX_WAIT_ENTRIES + 1));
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

    /// Keeps only the first and the recent guilty entries of each cause. The caller must have passed on the others.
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
