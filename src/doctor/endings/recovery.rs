//! Decides whether a job has recovered, and which acts can have led to that.
//!
//! A problem also ends when Nomad gives up a canary, or when the node on which a system job fails is drained. A job has
//! recovered only if what had failed works now. The allocations that show it decide which act can get the credit.

use super::EndedProblem;
use crate::cluster::health::Mark;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::thresholds::{REPORT_DELAY, TIME_TO_PLACE};
use crate::cluster::model::statuses::HasJobType;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::versions::JobVersion;
use crate::fsm::id::Id;
use crate::types::Index;

pub struct JobRecovery<'e> {
    /// The allocations whose work ended the problem. For a parent, they are those of the run that succeeded.
    pub allocs: Vec<CheckedAlloc<'e>>,
}

impl<'e> JobRecovery<'e> {
    /// Returns `None` if the problem has ended without a recovery.
    pub fn find(ended: EndedProblem<'e>, job: &CheckedJob<'e>) -> Option<Self> {
        let until = ended.until.index;
        let timeline = &job.tracked.timeline;
        let allocs = if ended.has_stage(CheckId::RunsFailing) {
            successful_run(ended, job)?
        } else if job.row.job_type().is_batch() && ended.has_stage(CheckId::TemplateWaiting) {
            working_successors(ended, job)?
        } else if timeline.capacity()?.is_short() {
            return None;
        } else if ended.has_stage(CheckId::DeploymentStalled) {
            job.allocs().filter(|alloc| alloc.tracked.healthy.is_some_and(|at| at.index == until)).collect()
        } else if !ended.problem.is_outage() {
            return None;
        } else if timeline
            .outage()
            .and_then(|outage| outage.recovery)
            .is_some_and(|recovery| recovery.at.index == until)
        {
            job.allocs().filter(|alloc| alloc.tracked.began_working == until).collect()
        } else {
            working_successors(ended, job)?
        };
        (!allocs.is_empty()).then_some(JobRecovery { allocs })
    }

    pub fn was_placed_right_after(&self, act: Mark) -> bool {
        self.allocs
            .iter()
            .map(|alloc| alloc.tracked.placed)
            .any(|at| at.is_after(act) && at.is_within(TIME_TO_PLACE, act))
    }

    /// Returns true if a request at this entry can have restarted one of the allocations.
    pub fn was_placed_before(&self, entry: Index) -> bool {
        self.allocs.iter().any(|alloc| alloc.row.indexes.create < entry)
    }

    pub fn is_on_node(&self, node: &Id) -> bool {
        self.allocs.iter().any(|alloc| alloc.row.node_id == *node)
    }

    /// Returns true if one of the allocations runs this version of the job or a later one. A run has the version that
    /// its parent had at its launch.
    pub fn has_version(&self, version: JobVersion<'_>, job: &CheckedJob<'_>) -> bool {
        if job.row.is_parent() {
            return version.at().index < job.tracked.runs().last_success;
        }
        self.allocs.iter().any(|alloc| alloc.version() >= version.number())
    }
}

/// Returns the allocations of the run whose success has just ended the problem of its parent.
fn successful_run<'e>(ended: EndedProblem<'e>, parent: &CheckedJob<'e>) -> Option<Vec<CheckedAlloc<'e>>> {
    let runs = parent.tracked.runs();
    if !ended.until.is_within(REPORT_DELAY, runs.succeeded_at?) {
        return None;
    }
    let run = ended.cluster.state.job(runs.successful_run.as_ref()?)?;
    Some(CheckedJob::new(ended.cluster, run).allocs().collect())
}

/// Returns the allocations that work in the places of those that had the problem, or `None` if a place has none. The
/// allocation of an older version that has worked beside a failed canary does not count, even if it was updated in
/// place.
fn working_successors<'e>(ended: EndedProblem<'e>, job: &CheckedJob<'e>) -> Option<Vec<CheckedAlloc<'e>>> {
    let mut successors = Vec::new();
    for failed in ended.problem.evidence.allocations.iter().filter_map(|id| ended.cluster.alloc(&Id::new(id))) {
        let in_same_place = job.allocs_in(&job.slot(failed)?.allocs);
        let successor = in_same_place.filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Working)).last()?;
        let is_replacement = successor.row.indexes.create > failed.row.indexes.create
            && (!failed.is_canary()
                || (successor.version() >= failed.version() && successor.tracked.updated.is_none()));
        if successor.row.id != failed.row.id && !is_replacement {
            return None;
        }
        successors.push(successor);
    }
    if successors.is_empty() && !ended.problem.evidence.allocations.is_empty() {
        // Garbage collection has removed the failed allocations, but a canary that works is a successor in any case.
        successors.extend(job.allocs().filter(|alloc| {
            alloc.is_canary() && alloc.tracked.phase == Some(AllocPhase::Working) && ended.covers(alloc.tracked.placed)
        }));
    }
    Some(successors)
}
