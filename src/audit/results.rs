//! Turns what an audit has kept into the public [`Fault`] and [`Finding`].
//!
//! A kept fault has every finding of its period. Only the state at the end shows which of them count: the evidence can
//! lack a table, and a job can stop being a parent. `fault::join` makes the public faults of those that do.

use std::collections::BTreeSet;

use super::fault::kept::KeptFault;
use super::fault::negative::NegativeChildren;
use super::fault::steps::FaultSteps;
use super::fault::{Fault, FinalJobs, JobsWithoutState, WrongCount};
use super::finding::{Finding, FindingKind};
use super::{Audit, fault, finding, restarts};
use crate::cluster::coverage::topics::{CHILD_COUNTS, GROUP_COUNTS};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// What an audit has found.
#[derive(Clone, Debug, Default)]
pub struct Audited {
    /// The faults, in order of index.
    pub faults: Vec<Fault>,
    /// The findings that are not part of a fault, in order of index.
    pub findings: Vec<Finding>,
    pub entries: u64,
    pub undecodable: u64,
    pub rejected: u64,
    /// Every parent that exists at the end or has a finding, in order.
    pub parents: Vec<JobKey>,
    /// The snapshots from which the replay continued.
    pub rebased: Vec<Index>,
}

impl Audited {
    pub fn all_findings(&self) -> Vec<&Finding> {
        finding::all(&self.faults, &self.findings)
    }
}

/// All that an audit has found, including what the public [`Audited`] has no field for.
#[doc(hidden)]
pub struct AuditResults {
    pub audited: Audited,
    pub children: NegativeChildren,
    pub(crate) steps: FaultSteps,
    /// True if a job has existed at any time.
    pub has_seen_job: bool,
}

impl Audit<'_> {
    pub fn finish(self, state: &State) -> Audited {
        self.into_results(state).audited
    }

    #[doc(hidden)]
    pub fn into_results(mut self, state: &State) -> AuditResults {
        let faults = std::mem::take(&mut self.findings.faults).into_values().flatten();
        self.sum_up(faults, self.other_findings(), state).with_parents(state)
    }

    /// Returns what [`Audit::finish`] would return now.
    pub fn so_far(&self, state: &State) -> Audited {
        self.results_so_far(state).audited
    }

    pub(crate) fn results_so_far(&self, state: &State) -> AuditResults {
        let faults = self.findings.faults.values().flatten().cloned();
        self.sum_up(faults, self.other_findings(), state).with_parents(state)
    }

    /// Returns the findings that are not about counts.
    fn other_findings(&self) -> Vec<Finding> {
        self.findings.others.values().cloned().chain(self.restart_findings()).collect()
    }

    pub(super) fn restart_findings(&self) -> Vec<Finding> {
        let Some((collector, amount)) = &self.restarts else { return Vec::new() };
        let restarts = collector.finish(Some(*amount)).restarts;
        restarts.iter().filter_map(|restart| restarts::finding(restart, &self.types)).collect()
    }

    pub(super) fn sum_up(
        &self,
        faults: impl Iterator<Item = KeptFault>,
        others: Vec<Finding>,
        state: &State,
    ) -> AuditResults {
        let mut findings = others;
        let mut children = NegativeChildren::default();
        for kept in faults.flat_map(KeptFault::into_findings) {
            children.insert(&kept.finding, kept.children);
            findings.push(kept.finding);
        }
        let (faults, findings) = self.describe(findings, state);
        let mut steps = FaultSteps::default();
        for job in faults.iter().map(Fault::key).collect::<BTreeSet<_>>() {
            if let Some(of_job) = self.findings.steps.get(&job) {
                steps.add(job, of_job.to_kept());
            }
        }
        AuditResults {
            audited: Audited { faults, findings, ..self.audited.clone() },
            children,
            steps,
            has_seen_job: self.has_seen_job,
        }
    }

    /// Describes faults without their repeats, and with only a few entries of each cause.
    pub(super) fn outlines<'k>(&self, faults: impl IntoIterator<Item = &'k KeptFault>, state: &State) -> Vec<Fault> {
        let findings = faults.into_iter().flat_map(KeptFault::outline).map(Finding::brief_copy);
        let (faults, _) = self.describe(findings.collect(), state);
        faults
    }

    /// Returns the faults and the other findings.
    fn describe(&self, mut findings: Vec<Finding>, state: &State) -> (Vec<Fault>, Vec<Finding>) {
        findings.retain(|finding| finding.kind == FindingKind::Negative || is_supported(finding, state));
        for finding in &mut findings {
            // A count below zero is wrong without a recount, but the right count is then unknown.
            if !is_supported(finding, state) {
                finding.count = finding.count.map(|count| WrongCount { should_be: 0, ..count });
            }
            finding.committed = self.committed(&finding.at);
        }
        findings.sort_by(|a, b| a.order().cmp(&b.order()));
        let jobs: &dyn FinalJobs = if self.has_current_state() { state } else { &JobsWithoutState(state) };
        let (mut faults, others) = fault::join(findings, jobs);
        self.forecast.advise(&mut faults, state);
        (faults, others)
    }
}

impl AuditResults {
    fn with_parents(mut self, state: &State) -> Self {
        let judged = state.jobs().filter(|job| job.is_parent() && CHILD_COUNTS.can_judge(&job.key, state.coverage()));
        let mut parents: BTreeSet<JobKey> = judged.map(|job| job.key.clone()).collect();
        parents.extend(self.audited.all_findings().into_iter().filter_map(Finding::parent_key));
        self.audited.parents = parents.into_iter().collect();
        self
    }
}

/// Returns true unless a row that the evidence may lack could refute the finding.
fn is_supported(finding: &Finding, state: &State) -> bool {
    let Some(coverage) = state.coverage() else { return true };
    let topic = match finding.kind {
        FindingKind::Negative if finding.group.is_some() => &GROUP_COUNTS,
        FindingKind::Negative | FindingKind::Drift | FindingKind::Orphan => &CHILD_COUNTS,
        FindingKind::GroupDrift => &GROUP_COUNTS,
        // These findings rest only on rows that are there.
        FindingKind::StatusMismatch | FindingKind::SummaryShape => return true,
        _ => return finding.is_about_evidence(),
    };
    let id = finding.job.as_ref().or(finding.parent.as_ref());
    let (Some(namespace), Some(id)) = (&finding.namespace, id) else { return false };
    topic.can_judge(&JobKey::new(namespace.clone(), id.clone()), Some(coverage))
}
