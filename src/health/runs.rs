//! How the runs of batch jobs ended, and what the runs of a periodic or parameterized job have shown.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::run_tally::RunTally;
use super::{HealthRecord, Mark};
use crate::acts::trouble::Trouble;
use crate::acts::{Act, Action, JobAction, JobTarget, job_name, short};
use crate::coverage::KnownState;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::model::memory::TaskMemory;
use crate::model::replacements::{has_replacement, is_withdrawn};
use crate::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus, JobType};
use crate::types::{Index, JobKey};

/// How a batch job, or one run of a parent, ended for good.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunEnd {
    pub outcome: RunOutcome,
    /// The first failure of a run that failed, and otherwise the end of the allocation.
    pub at: Mark,
    /// The allocation that decided the outcome.
    pub alloc: Id,
    /// The end of an allocation that succeeded although Nomad had replaced it, if a replacement succeeded too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duplicate: Option<Box<RunEnd>>,
    /// The last entry that submitted the job without a change after this end. Only a verdict sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resubmitted: Option<Index>,
    /// The restore that brought the run back after it had ended before. Only a verdict sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revived: Option<Mark>,
    /// The evaluation that still keeps the job pending. Only a verdict sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Box<super::evals::StatusHold>>,
}

impl RunEnd {
    pub fn new(outcome: RunOutcome, at: Mark, alloc: Id) -> Self {
        RunEnd { outcome, at, alloc, duplicate: None, resubmitted: None, revived: None, hold: None }
    }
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
    pub trouble: Trouble,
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

/// The children of a job that did not succeed.
#[derive(Debug, Serialize, Deserialize)]
pub struct FailedRuns {
    pub since: Mark,
    pub first_launch: Index,
    pub count: usize,
    pub last: ChildRun,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChildRun {
    pub child: JobKey,
    pub launch: Index,
    pub group: Box<str>,
    pub end: RunEnd,
}

/// What the runs of a periodic or parameterized job have shown.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ParentRuns {
    /// The newest children, if none or few of them succeeded.
    pub failing: Option<FailedRuns>,
    /// The newest child that did not succeed, even if later children did.
    pub last_failed: Option<ChildRun>,
    /// The entry that launched the newest child that was seen before it ended.
    pub last_launch: Index,
    /// The entry that launched the newest child that succeeded.
    pub last_success: Index,
    /// When a child last succeeded.
    pub succeeded_at: Option<Mark>,
    /// The child whose success was counted last.
    pub successful_run: Option<JobKey>,
    pub tally: RunTally,
    /// The longest time that an allocation of a child took to succeed.
    pub longest_success: Option<SignedDuration>,
    /// How many children are not dead, without those that are schedules of their own.
    pub(super) live: usize,
    /// The children that have ended and are counted, although Nomad does not call them dead yet.
    pub(super) ended_early: BTreeSet<JobKey>,
    /// The dispatched children that are periodic and not stopped, so that they launch runs themselves.
    pub schedules: Vec<JobKey>,
    /// The oldest launch of a periodic job that has not ended.
    pub live_launch: Option<JobKey>,
    /// The launch whose end left the job without a live one. It matters only during the entry that ended it.
    #[serde(skip)]
    pub ended_launch: Option<EndedLaunch>,
    /// When the job last began or ceased to have a live launch. From a snapshot, this is only an upper bound.
    pub overlap_changed: Option<Mark>,
    /// How many seconds after its time the last scheduled launch came, if it was late.
    pub late_by: Option<i64>,
}

#[derive(Debug)]
pub struct EndedLaunch {
    pub child: JobKey,
    /// Since when the job had had a live launch.
    pub live_since: Option<Mark>,
    entry: Index,
}

impl ParentRuns {
    pub fn under_way(&self) -> usize {
        self.live.saturating_sub(self.ended_early.len())
    }

    pub fn launch_ended_at(&self, now: Mark) -> Option<&EndedLaunch> {
        self.ended_launch.as_ref().filter(|ended| ended.entry == now.index)
    }
}

impl RunOutcome {
    /// The clause that follows the name of the job: `was killed by the drain of node birch`.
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

/// `task main ended with exit code 3`.
impl std::fmt::Display for FailedTaskFacts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "task {} {}{}", self.task, self.trouble.words(), TaskMemory::suffix(self.memory))
    }
}

/// Returns the parent of a job that exists and has not ended. A child loses its parent if somebody submits it again.
pub fn parent_while_live(job: Option<&Arc<Job>>) -> Option<JobKey> {
    job.filter(|job| super::jobs::is_live(job))?.parent()
}

impl HealthRecord {
    fn has_placed_allocs(&self, job: &Job) -> bool {
        self.job(&job.key).allocs.groups.iter().any(|group| group.count.placed() > 0)
    }

    /// Returns true if Nomad will run no more of a batch job. Its status can lag behind its allocations: an evaluation
    /// that waits for a disconnected client keeps the job pending until its time is up, even if the client has returned.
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
            let current = || allocs().filter(|alloc| alloc.alloc_modify_index > job.job_modify_index);
            let has_done_its_work = || {
                job.job_type() == JobType::Batch
                    && job.groups.iter().all(|group| {
                        let own = current().filter(|alloc| {
                            alloc.task_group == group.name
                                && !has_replacement(alloc, |id| state.alloc(id))
                                && !alloc.is_server_terminal()
                        });
                        own.filter(|alloc| alloc.client_status() == ClientStatus::Complete).count() as i64
                            >= group.count
                    })
            };
            current().next().is_some()
                && allocs().all(|alloc| alloc.is_client_terminal())
                && (state.unfinished_evals(&job.key).all(|eval| eval.triggered_by == "max-disconnect-timeout")
                    || has_done_its_work())
        });
        is_done == Some(true)
    }

    /// How a batch job has ended. `None` while it may still run, and if its allocations were collected.
    pub fn run_end(&self, job: &Job, state: &State) -> Option<RunEnd> {
        if job.is_parent() || !job.job_type().is_batch() || !self.has_ended(job, state) {
            return None;
        }
        let allocs = Vec::from_iter(state.allocs_of(&job.key).filter(|alloc| super::recount::belongs_to(alloc, job)));
        let version = |alloc: &Alloc| alloc.job.as_ref().map(|job| job.version);
        let newest_version = allocs.iter().map(|alloc| version(alloc)).max()?;
        // All allocations of a sysbatch job have one name, so each node is a place of its own.
        let place_of = |alloc: &Alloc| {
            (&self.alloc(&alloc.id).name, (job.job_type() != JobType::Batch).then(|| alloc.node_id.clone()))
        };
        let mut last_placed = foldhash::HashMap::<_, Index>::default();
        for alloc in allocs.iter().filter(|alloc| !is_withdrawn(alloc)) {
            let last = last_placed.entry(place_of(alloc)).or_default();
            *last = alloc.indexes.create.max(*last);
        }
        let is_superseded = |alloc: &Alloc| {
            let tracked = self.alloc(&alloc.id);
            let count = job.groups.iter().find(|group| group.name == alloc.task_group).map_or(0, |group| group.count);
            has_replacement(alloc, |id| state.alloc(id))
                || is_withdrawn(alloc)
                || (alloc.is_server_terminal() && version(alloc) < newest_version)
                || tracked.number().is_some_and(|number| number >= count.max(1))
                || last_placed.get(&place_of(alloc)).is_some_and(|last| *last > alloc.indexes.create)
        };
        let mut ends = Vec::new();
        for alloc in &allocs {
            match self.end_of(alloc, state) {
                Some(end) if end.outcome == RunOutcome::Succeeded => ends.push(end),
                _ if is_superseded(alloc) => {}
                end => ends.push(end?),
            }
        }
        let duplicates = ends.iter().filter(|end| self.was_repeated(end, state));
        let duplicate = duplicates.min_by_key(|end| (end.at.index, &end.alloc)).cloned().map(Box::new);
        let last = ends
            .into_iter()
            .max_by_key(|end| (end.outcome != RunOutcome::Succeeded, end.at.index, end.alloc.clone()))?;
        Some(RunEnd { duplicate, ..last })
    }

    /// Returns true if an allocation succeeded, and so did one that replaced it with the same version of the job.
    fn was_repeated(&self, end: &RunEnd, state: &State) -> bool {
        let Some(mut alloc) = state.alloc(&end.alloc) else { return false };
        let version = |alloc: &Alloc| alloc.job.as_ref().map(|job| job.version);
        while let Some(next) = state.alloc(&alloc.next)
            && next.indexes.create > alloc.indexes.create
            && version(next) == version(alloc)
        {
            if self.end_of(next, state).is_some_and(|end| end.outcome == RunOutcome::Succeeded) {
                return end.outcome == RunOutcome::Succeeded;
            }
            alloc = next;
        }
        false
    }

    /// `None` until the client has reported the end of the allocation.
    fn end_of(&self, alloc: &Alloc, state: &State) -> Option<RunEnd> {
        let tracked = self.alloc(&alloc.id);
        let node = || self.nodes.get(&alloc.node_id).map_or_else(|| short(&alloc.node_id), |node| node.name.clone());
        let failing = tracked.tasks.iter().find_map(|task| Some((task, task.run.as_deref()?)));
        let (mut at, was_killed) = (tracked.changed, tracked.was_killed(alloc));
        let outcome = match alloc.client_status() {
            ClientStatus::Complete | ClientStatus::Failed
                if alloc.client_description.contains("exceeded max_run_duration") =>
            {
                RunOutcome::TimedOut
            }
            ClientStatus::Failed => {
                at = failing.map_or(at, |(_, run)| run.first);
                RunOutcome::Failed(failing.map(|(task, run)| run.facts(&task.name)))
            }
            ClientStatus::Lost => RunOutcome::Killed(KillReason::LostNode(node())),
            ClientStatus::Complete if !was_killed => RunOutcome::Succeeded,
            ClientStatus::Complete if !alloc.preempted_by.is_empty() => {
                let winner = state.alloc(&alloc.preempted_by).map(|winner| job_name(&winner.job_key));
                RunOutcome::Killed(KillReason::Preemption(winner))
            }
            ClientStatus::Complete if tracked.is_drained => RunOutcome::Killed(KillReason::Drain(node())),
            ClientStatus::Complete => RunOutcome::Killed(KillReason::Stop),
            _ => return None,
        };
        let at = if at.index == Index(0) { Mark::at(alloc.indexes.modify, alloc.modify_time) } else { at };
        Some(RunEnd::new(outcome, at, alloc.id.clone()))
    }

    fn runs_of_parent(&mut self, child: &Job, state: &State) -> Option<&mut ParentRuns> {
        let parent = child.parent().filter(|parent| state.job(parent).is_some() && self.covers(parent))?;
        Some(self.job_mut(&parent).runs.get_or_insert_default())
    }

    /// Notes that a job was submitted without a change, or whether a scheduled launch was late.
    pub fn note_job_act(&mut self, act: &Act) {
        if let Action::Job(job, JobAction::Resubmitted) = &act.action
            && let Some(tracked) = self.jobs.get_mut(&job.key)
        {
            tracked.rollout.note_resubmission(self.now.index);
        }
        let Action::Job(JobTarget { parent: Some(parent), .. }, action) = &act.action else { return };
        let late_by = match action {
            JobAction::Launched | JobAction::LaunchedAgain => None,
            JobAction::LaunchedLate { seconds } => Some(*seconds),
            _ => return,
        };
        if self.covers(parent) && self.job(parent).runs().late_by != late_by {
            self.job_mut(parent).runs.get_or_insert_default().late_by = late_by;
        }
    }

    /// Notes that a child has begun or ceased to be live.
    pub(super) fn child_changed(&mut self, child: &Job, is_live: bool, state: &State) {
        if !is_live && let Some(restore) = &mut self.restore {
            restore.note_end(child);
        }
        let now = self.now;
        let Some(runs) = self.runs_of_parent(child, state) else { return };
        runs.last_launch = runs.last_launch.max(child.indexes.create);
        if child.is_parent() {
            runs.schedules.retain(|schedule| *schedule != child.key);
            runs.schedules.extend(is_live.then(|| child.key.clone()));
            return;
        }
        runs.live = if is_live { runs.live + 1 } else { runs.live.saturating_sub(1) };
        if state.job(&child.key).is_none_or(|job| job.parent_id != child.parent_id) {
            runs.ended_early.remove(&child.key);
        }
        let had_launch = runs.live_launch.is_some();
        if is_live && !child.dispatched {
            runs.live_launch.get_or_insert_with(|| child.key.clone());
        } else if let Some(parent) = child.parent().filter(|_| runs.live_launch.as_ref() == Some(&child.key)) {
            let live = state.children(&parent).filter(|child| child.status() != JobStatus::Dead);
            runs.live_launch = live.min_by_key(|child| child.indexes.create).map(|child| child.key.clone());
        }
        if had_launch != runs.live_launch.is_some() {
            let live_since = runs.overlap_changed.replace(now);
            runs.ended_launch =
                had_launch.then(|| EndedLaunch { child: child.key.clone(), live_since, entry: now.index });
        }
    }

    /// Notes how a batch job has ended, if it has. A job can be noted more than once.
    pub(super) fn note_run_end(&mut self, job: &Job, state: &State) {
        let end = if job.stop { None } else { self.run_end(job, state) };
        let is_live = super::jobs::is_live(job);
        // An evaluation that places nothing does not undo an end.
        if is_live && end.is_none() && !self.has_placed_allocs(job) {
            return;
        }
        if job.parent_id.is_empty() {
            // The end of a dead job outlives the collection of its allocations.
            if end.is_some() || is_live {
                self.job_mut(&job.key).ended = end.map(Box::new);
            }
            return;
        }
        let Some(runs) = self.runs_of_parent(job, state) else { return };
        let is_counted = runs.ended_early.remove(&job.key);
        let Some(end) = end else { return };
        if is_live {
            runs.ended_early.insert(job.key.clone());
        }
        if !is_counted {
            self.count_run(job, end, state);
        }
    }

    fn count_run(&mut self, job: &Job, end: RunEnd, state: &State) {
        let launch = job.indexes.create;
        let group = state.alloc(&end.alloc).map(|alloc| (*alloc.task_group).into()).unwrap_or_default();
        let lasted = end.at.elapsed(self.alloc(&end.alloc).placed);
        self.changes.jobs.extend(job.parent());
        let Some(runs) = self.runs_of_parent(job, state) else { return };
        runs.tally.count(launch, end.outcome != RunOutcome::Succeeded);
        if end.outcome == RunOutcome::Succeeded {
            runs.succeeded_at = Some(runs.succeeded_at.map_or(end.at, |earlier| earlier.max_by_entry(end.at)));
            runs.successful_run = Some(job.key.clone());
            runs.longest_success = runs.longest_success.max(lasted);
            runs.last_success = runs.last_success.max(launch);
            runs.failing.take_if(|failing| failing.last.launch <= launch && !runs.tally.is_mostly_failing);
            runs.last_failed.take_if(|failed| failed.launch == launch);
            return;
        }
        let run = ChildRun { child: job.key.clone(), launch, group, end };
        if runs.last_failed.as_ref().is_none_or(|failed| failed.launch <= launch) {
            runs.last_failed = Some(run.clone());
        }
        match &mut runs.failing {
            _ if launch < runs.last_success && !runs.tally.is_mostly_failing => {}
            Some(failing) => {
                failing.count += usize::from(failing.last.launch != launch);
                if failing.last.launch <= launch {
                    failing.last = run;
                }
            }
            None => runs.failing = Some(FailedRuns { since: run.end.at, first_launch: launch, count: 1, last: run }),
        }
    }

    /// Adds the failed runs that an earlier replay had counted by the entry `known_through`, unless one has succeeded since.
    pub fn recall_failed_runs(&mut self, parent: &JobKey, recorded: FailedRuns, known_through: Index, state: &State) {
        if state.job(parent).is_none_or(|job| job.indexes.create > known_through) {
            return;
        }
        let has_ended_since = |child: &&Arc<Job>| {
            self.run_end(child, state)
                .is_some_and(|end| end.at.index > known_through && child.key != recorded.last.child)
        };
        let later = state.children(parent).filter(has_ended_since).count();
        let runs = self.job_mut(parent).runs.get_or_insert_default();
        match &mut runs.failing {
            _ if runs.last_success > recorded.since.index => {}
            Some(own) => {
                own.since = recorded.since;
                own.first_launch = own.first_launch.min(recorded.first_launch);
                own.count = own.count.max(recorded.count + later);
            }
            None => runs.failing = Some(recorded),
        }
        if let Some(failing) = &runs.failing {
            runs.tally.streak = failing.count.try_into().unwrap_or(u32::MAX);
        }
    }

    /// A run that is live began with its first live allocation. One that has ended may have been collected since.
    pub(super) fn last_overlap_change(&self, job: &Job, state: &State) -> Option<Mark> {
        match &self.job(&job.key).runs().live_launch {
            Some(child) => {
                let has_finished_before =
                    state.allocs_of(child).any(|alloc| alloc.client_status() == ClientStatus::Complete);
                let live = state.allocs_of(child).filter(|alloc| has_finished_before && !alloc.is_terminal());
                live.map(|alloc| self.alloc(&alloc.id).placed).min_by_key(|at| at.index)
            }
            None => {
                let last = state.children(&job.key).max_by_key(|child| child.indexes.create);
                let ended = last.and_then(|last| state.allocs_of(&last.key).max_by_key(|alloc| alloc.modify_time));
                Some(ended.map_or(self.now, |alloc| Mark::at(alloc.indexes.modify, alloc.modify_time)))
            }
        }
    }
}
