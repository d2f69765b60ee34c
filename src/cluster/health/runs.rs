//! Decides whether a batch job, or one run of a periodic or parameterized job, has ended, and how.

use serde::{Deserialize, Serialize};

use super::traces::GroupPast;
use super::{HealthRecord, Mark};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::{job_name, short};
use crate::cluster::coverage::KnownState;
use crate::cluster::model::memory::TaskMemory;
use crate::cluster::model::replacements::{has_replacement, is_withdrawn};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus, JobType};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::types::Index;

/// How a batch job, or one run of a parent, ended for good.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunEnd {
    pub outcome: RunOutcome,
    /// The first failure of a run that failed, and otherwise the end of the allocation.
    pub at: Mark,
    /// The allocation that decided the outcome. It is empty if only the job's summary shows a failure.
    pub alloc: Id,
    /// The end of an allocation that succeeded although Nomad had replaced it, if a replacement succeeded too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duplicate: Option<Box<RunEnd>>,
    /// The last entry that submitted the job without a change after this end. Only a status summary sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resubmitted: Option<Index>,
    /// The restore that brought the run back after it had ended before. Only a status summary sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revived: Option<Mark>,
    /// The evaluation that still keeps the job pending. Only a status summary sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Box<super::evals::StatusHold>>,
}

impl RunEnd {
    pub fn new(outcome: RunOutcome, at: Mark, alloc: Id) -> Self {
        RunEnd { outcome, at, alloc, duplicate: None, resubmitted: None, revived: None, hold: None }
    }

    /// Orders the ends of a run's allocations. The highest decides the run: the last unsuccessful end, or else the last
    /// success.
    pub(super) fn rank(&self) -> (bool, Index, Id) {
        (self.outcome != RunOutcome::Succeeded, self.at.index, self.alloc.clone())
    }
}

/// The facts from a row or from requests that, together with its `TrackedAlloc`, decide how an allocation ended.
pub(super) struct AllocEnding<'a> {
    pub id: &'a Id,
    pub node: &'a Id,
    pub status: ClientStatus,
    pub has_timed_out: bool,
    pub was_told_to_stop: bool,
    pub preemption: Option<KillReason>,
    pub last_change: Mark,
}

impl<'a> AllocEnding<'a> {
    pub(super) fn of_row(alloc: &'a Alloc, state: &State) -> Self {
        let winner = || state.alloc(&alloc.preempted_by).map(|winner| job_name(&winner.job_key));
        AllocEnding {
            id: &alloc.id,
            node: &alloc.node_id,
            status: alloc.client_status(),
            has_timed_out: has_timed_out(&alloc.client_description),
            was_told_to_stop: alloc.is_server_terminal(),
            preemption: (!alloc.preempted_by.is_empty()).then(|| KillReason::Preemption(winner())),
            last_change: Mark::at(alloc.indexes.modify, alloc.modify_time),
        }
    }
}

pub(super) fn has_timed_out(client_description: &str) -> bool {
    client_description.contains("exceeded max_run_duration")
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunOutcome {
    Succeeded,
    /// The failure is `None` if the client did not report one.
    Failed(Option<FailedTaskFacts>),
    Killed(KillReason),
    /// The client ended the allocation at its `max_run_duration`.
    TimedOut,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedTaskFacts {
    pub task: String,
    #[serde(rename = "trouble")]
    pub issue: TaskIssue,
    /// The memory that the task had, if it ran out of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<TaskMemory>,
}

/// What ended an allocation before its tasks had finished. Nodes and jobs are given by name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KillReason {
    Drain(String),
    LostNode(String),
    Preemption(Option<String>),
    Stop,
}

impl RunOutcome {
    /// Returns a clause that can follow the name of the job, such as `was killed by the drain of node birch`.
    pub fn words(&self) -> String {
        match self {
            RunOutcome::Succeeded => "succeeded".to_owned(),
            RunOutcome::Failed(None) => "failed".to_owned(),
            RunOutcome::Failed(Some(failure)) => format!("failed: {failure}"),
            RunOutcome::TimedOut => "was killed at its max_run_duration".to_owned(),
            RunOutcome::Killed(KillReason::Drain(node)) => format!("was killed by the drain of node {node}"),
            RunOutcome::Killed(KillReason::LostNode(node)) => format!("was lost with node {node}"),
            RunOutcome::Killed(KillReason::Preemption(Some(job))) => format!("was killed to make room for {job}"),
            RunOutcome::Killed(KillReason::Preemption(None)) => "was killed to make room for another job".to_owned(),
            RunOutcome::Killed(KillReason::Stop) => "was stopped before it had finished".to_owned(),
        }
    }
}

/// Writes a clause such as `task main ended with exit code 3`.
impl std::fmt::Display for FailedTaskFacts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "task {} {}{}", self.task, self.issue.words(), TaskMemory::suffix(self.memory))
    }
}

fn version_of(alloc: &Alloc) -> Option<u64> {
    alloc.job.as_ref().map(|job| job.version)
}

impl HealthRecord {
    fn has_placed_allocs(&self, job: &Job) -> bool {
        self.job(&job.key).allocs.groups.iter().any(|group| group.count.placed() > 0)
    }

    /// Returns true if Nomad will run no more of a batch job. Its status can lag behind its allocations: an evaluation
    /// that waits for a disconnected client keeps the job pending until its time is up, even if the client has
    /// returned.
    pub fn has_ended(&self, job: &Job, state: &State) -> bool {
        if job.status() == JobStatus::Dead {
            return true;
        }
        if self.has_placed_allocs(job) {
            return false;
        }
        let state = KnownState::new(state);
        let is_done = state.known(|| {
            let allocs = || state.allocs_of(&job.key);
            let current_allocs = || allocs().filter(|alloc| alloc.alloc_modify_index > job.job_modify_index);
            if current_allocs().next().is_none() || !allocs().all(|alloc| alloc.is_client_terminal()) {
                return false;
            }
            if state.unfinished_evals(&job.key).all(|eval| eval.triggered_by == "max-disconnect-timeout") {
                return true;
            }
            // Another evaluation is unfinished, but has nothing to place if every group has done its work.
            job.job_type() == JobType::Batch
                && job.groups.iter().all(|group| {
                    let completed = current_allocs().filter(|alloc| {
                        alloc.task_group == group.name
                            && !has_replacement(alloc, |id| state.alloc(id))
                            && !alloc.is_server_terminal()
                            && alloc.client_status() == ClientStatus::Complete
                    });
                    completed.count() as i64 >= group.count
                })
        });
        is_done == Some(true)
    }

    /// Returns how a batch job has ended, or `None` if it may still run or garbage collection has hidden its outcome.
    pub fn run_end(&self, job: &Job, state: &State) -> Option<RunEnd> {
        if job.is_parent() || !job.job_type().is_batch() || !self.has_ended(job, state) {
            return None;
        }
        let end = self.end_of_rows(job, state);
        if end.as_ref().is_some_and(|end| end.outcome != RunOutcome::Succeeded) {
            return end;
        }
        match self.traces(job, state).worst_batch_past() {
            GroupPast::Failed(failure) => Some(*failure),
            GroupPast::Ambiguous => None,
            _ => end,
        }
    }

    /// Returns how an ended batch job's remaining allocations have ended. An allocation that did not succeed counts
    /// only if no later one has taken its slot, and if the job still wants that slot.
    pub(super) fn end_of_rows(&self, job: &Job, state: &State) -> Option<RunEnd> {
        let allocs: Vec<_> = state.allocs_of(&job.key).filter(|alloc| super::recount::belongs_to(alloc, job)).collect();
        // An allocation without a job sorts before all versions.
        let newest_version = allocs.iter().map(|alloc| version_of(alloc)).max()?;
        // All allocations of a sysbatch job have one name, so each node is a slot.
        let slot_of = |alloc: &Alloc| {
            (&self.alloc(&alloc.id).name, (job.job_type() != JobType::Batch).then(|| alloc.node_id.clone()))
        };
        let mut last_placed = foldhash::HashMap::<_, Index>::default();
        for alloc in allocs.iter().filter(|alloc| !is_withdrawn(alloc)) {
            let last = last_placed.entry(slot_of(alloc)).or_default();
            *last = alloc.indexes.create.max(*last);
        }
        let is_superseded = |alloc: &Alloc| {
            let tracked = self.alloc(&alloc.id);
            let count = job.groups.iter().find(|group| group.name == alloc.task_group).map_or(0, |group| group.count);
            has_replacement(alloc, |id| state.alloc(id))
                || is_withdrawn(alloc)
                || (alloc.is_server_terminal() && version_of(alloc) != newest_version)
                || tracked.number().is_some_and(|number| number >= count.max(1))
                || last_placed.get(&slot_of(alloc)).is_some_and(|last| *last > alloc.indexes.create)
        };
        let mut ends = Vec::new();
        for alloc in &allocs {
            match self.end_of(AllocEnding::of_row(alloc, state)) {
                Some(end) if end.outcome == RunOutcome::Succeeded => ends.push(end),
                _ if is_superseded(alloc) => {}
                Some(end) => ends.push(end),
                None => return None,
            }
        }
        let duplicates = ends.iter().filter(|end| self.was_repeated(end, state));
        let duplicate = duplicates.min_by_key(|end| (end.at.index, &end.alloc)).cloned().map(Box::new);
        let last = ends.into_iter().max_by_key(RunEnd::rank)?;
        Some(RunEnd { duplicate, ..last })
    }

    /// Returns true if an allocation succeeded, and so did one that replaced it with the same version of the job.
    fn was_repeated(&self, end: &RunEnd, state: &State) -> bool {
        let Some(mut alloc) = state.alloc(&end.alloc) else { return false };
        while let Some(next) = state.alloc(&alloc.next)
            && next.indexes.create > alloc.indexes.create
            && version_of(next) == version_of(alloc)
        {
            if self.end_of(AllocEnding::of_row(next, state)).is_some_and(|end| end.outcome == RunOutcome::Succeeded) {
                return end.outcome == RunOutcome::Succeeded;
            }
            alloc = next;
        }
        false
    }

    /// Returns how an allocation has ended, or `None` until its client has reported that.
    pub(super) fn end_of(&self, alloc: AllocEnding<'_>) -> Option<RunEnd> {
        let tracked = self.alloc(alloc.id);
        let failing = tracked.tasks.iter().find_map(|task| Some((task, task.run.as_deref()?)));
        let outcome = match alloc.status {
            ClientStatus::Complete | ClientStatus::Failed if alloc.has_timed_out => RunOutcome::TimedOut,
            ClientStatus::Failed => RunOutcome::Failed(failing.map(|(task, run)| run.facts(&task.name))),
            ClientStatus::Lost => RunOutcome::Killed(KillReason::LostNode(self.node_name(alloc.node))),
            ClientStatus::Complete if !tracked.was_killed(alloc.was_told_to_stop) => RunOutcome::Succeeded,
            ClientStatus::Complete => RunOutcome::Killed(match alloc.preemption {
                Some(preemption) => preemption,
                None if tracked.is_drained() => KillReason::Drain(self.node_name(alloc.node)),
                None => KillReason::Stop,
            }),
            _ => return None,
        };
        let at = match (&outcome, failing) {
            (RunOutcome::Failed(_), Some((_, run))) => run.first,
            _ => tracked.changed,
        };
        let at = if at.index == Index(0) { alloc.last_change } else { at };
        Some(RunEnd::new(outcome, at, alloc.id.clone()))
    }

    pub(super) fn node_name(&self, node: &Id) -> String {
        self.nodes.get(node).map_or_else(|| short(node), |node| node.name.clone())
    }

    /// Notes how a batch job has ended, if it has. A job can be noted more than once.
    pub(super) fn note_run_end(&mut self, job: &Job, state: &State) {
        let end = if job.stop { None } else { self.run_end(job, state) };
        let is_live = super::jobs::is_live(job);
        // An evaluation that places nothing does not undo an end.
        if is_live && end.is_none() && !self.has_placed_allocs(job) {
            return;
        }
        if !job.parent_id.is_empty() {
            self.note_child_end(job, end, state);
            return;
        }
        // The end of a dead job outlives the collection of its allocations, and says more than its summary does.
        let ended = &mut self.job_mut(&job.key).ended;
        if is_live || ended.is_none() || end.as_ref().is_some_and(|end| !end.alloc.is_empty()) {
            *ended = end.map(Box::new);
        }
    }
}
