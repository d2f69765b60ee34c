//! Counts the runs of periodic and parameterized jobs, which are their *parents*.
//!
//! A run is one child job, however often Nomad retries it. A child that has failed can still be retried, and every
//! snapshot repeats its end. It is therefore counted only when it is removed, or at the end of the period.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use foldhash::HashMap;

use crate::cluster::acts::parent_by_name;
use crate::doctor::Mark;
use crate::ledger::JobPhase;
use crate::types::{ChildId, Index, JobKey};

#[derive(Debug, Default)]
pub(super) struct ParentReview {
    pub succeeded: usize,
    pub failed: usize,
    pub stopped: usize,
    pub under_way: usize,
    /// The runs that ended in a way that the ledger does not show.
    pub unknown: usize,
    /// The job had an error in the period, or has an open problem at its end.
    pub has_serious_problem: bool,
    /// The last success can be older than the period.
    pub last_success: Option<Mark>,
    /// The entry since which the job itself has been stopped or gone.
    pub retired: Option<Index>,
}

impl ParentReview {
    pub fn runs(&self) -> usize {
        self.succeeded + self.failed + self.stopped + self.under_way + self.unknown
    }

    pub fn had_problems(&self) -> bool {
        self.has_serious_problem || self.failed > 0 || self.succeeded == 0
    }

    /// Returns a sort key that puts the worst job first.
    pub fn rank(&self) -> impl Ord + use<> {
        let failed_share = self.failed * 1000 / self.runs().max(1);
        Reverse((self.had_problems(), self.has_serious_problem, failed_share, self.failed))
    }
}

/// The latest phase of a child, and the entry at which it began.
#[derive(Clone, Copy)]
struct ChildPhase {
    phase: JobPhase,
    since: Index,
}

pub(super) struct RunCounter {
    /// The first entry of the period.
    first: Index,
    children: HashMap<JobKey, ChildPhase>,
    parents: BTreeMap<JobKey, ParentReview>,
}

impl RunCounter {
    pub fn new(first: Index) -> Self {
        RunCounter { first, children: HashMap::default(), parents: BTreeMap::new() }
    }

    pub fn note(&mut self, job: JobKey, at: Index, phase: JobPhase) {
        match phase {
            JobPhase::Parent => self.parents.entry(job).or_default().retired = None,
            JobPhase::UnderWay => _ = self.children.insert(job, ChildPhase { phase, since: at }),
            JobPhase::Succeeded(end) | JobPhase::Failed(end) => {
                // A snapshot repeats the end of a child, which must not move it.
                let ended = ChildPhase { phase, since: end.index };
                let recorded = self.children.entry(job).or_insert(ended);
                if std::mem::discriminant(&recorded.phase) != std::mem::discriminant(&phase) {
                    *recorded = ended;
                }
            }
            JobPhase::Ended | JobPhase::Stopped | JobPhase::Gone => self.remove(&job, ChildPhase { phase, since: at }),
            JobPhase::Wanted(_) | JobPhase::WithoutNodes => {}
        }
    }

    /// Handles a gap in the ledger. Every job counts as gone until a later row shows it.
    pub fn interrupt(&mut self, at: Index) {
        for child in self.children.values_mut().filter(|child| child.phase == JobPhase::UnderWay) {
            *child = ChildPhase { phase: JobPhase::Gone, since: at };
        }
        for parent in self.parents.values_mut() {
            parent.retired.get_or_insert(at);
        }
    }

    /// Returns the parents that were active or had a run in the period.
    pub fn finish(mut self) -> BTreeMap<JobKey, ParentReview> {
        for (job, child) in std::mem::take(&mut self.children) {
            self.count(&job, child);
        }
        self.parents.retain(|_, parent| parent.runs() > 0 || parent.retired.is_none_or(|at| at >= self.first));
        self.parents
    }

    fn remove(&mut self, job: &JobKey, end: ChildPhase) {
        if let Some(child) = self.children.remove(job) {
            self.count(job, if child.phase == JobPhase::UnderWay { end } else { child });
        } else if let Some(parent) = self.parents.get_mut(job) {
            parent.retired.get_or_insert(end.since);
        }
    }

    /// A child's ID can be split in several ways, so a parent that the ledger has shown is preferred.
    fn parent_of(&self, job: &JobKey) -> Option<JobKey> {
        for child in ChildId::readings(&job.id) {
            let parent = JobKey::new(job.namespace.clone(), child.parent);
            if self.parents.contains_key(&parent) && ChildId::is_child_of(&job.id, child.parent) {
                return Some(parent);
            }
        }
        parent_by_name(job)
    }

    fn count(&mut self, job: &JobKey, child: ChildPhase) {
        let Some(parent) = self.parent_of(job) else { return };
        // A child can outlive its parent.
        let unseen = ParentReview { retired: Some(Index(0)), ..ParentReview::default() };
        let parent = self.parents.entry(parent).or_insert(unseen);
        if let JobPhase::Succeeded(end) = child.phase
            && parent.last_success.is_none_or(|last| (end.index, end.time) >= (last.index, last.time))
        {
            parent.last_success = Some(end);
        }
        match child.phase {
            JobPhase::UnderWay => parent.under_way += 1,
            _ if child.since < self.first => {}
            JobPhase::Succeeded(_) => parent.succeeded += 1,
            JobPhase::Failed(_) => parent.failed += 1,
            JobPhase::Stopped => parent.stopped += 1,
            _ => parent.unknown += 1,
        }
    }
}
