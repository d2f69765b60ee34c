//! Decides how batch jobs and the runs of parents ended, as far as the requests without a state show it.
//!
//! A plan carries the job of the allocations that it places. A run is judged by those allocations when it is collected,
//! stopped or purged, because a snapshot shows nothing of it after that. The runs of parents are kept here until that
//! snapshot. `batch_jobs.rs` handles the jobs without a parent.

use std::mem::take;

use foldhash::{HashMap, HashSet};
use jiff::SignedDuration;

use crate::cluster::acts::job_name;
use crate::cluster::health::HealthRecord;
use crate::cluster::health::jobs::is_live;
use crate::cluster::health::parent_runs::ChildRun;
use crate::cluster::health::runs::{AllocEnding, KillReason, RunEnd, RunOutcome, has_timed_out};
use crate::cluster::model::statuses::HasJobType;
use crate::entry::body::alloc::{AllocUpdate, ApplyPlanResults};
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct UnreplayedRuns {
    /// The batch jobs and the runs that plans have placed, and that have not been stopped or collected since.
    pub placed: HashMap<JobKey, PlacedRun>,
    /// The runs of parents that were stopped or collected.
    removed: Vec<RemovedRun>,
    /// The allocations that their clients ended at their `max_run_duration`.
    timed_out: HashSet<Id>,
    /// The name of the job that preempted each allocation.
    preemptors: HashMap<Id, Option<String>>,
}

pub(super) struct PlacedRun {
    /// It is empty for a job without a parent.
    pub parent_id: Box<str>,
    pub launch: Index,
    is_on_every_node: bool,
    /// An allocation has failed, and Nomad has yet to place its replacement.
    awaits_retry: bool,
    /// The allocations in the order of their placement.
    pub allocs: Vec<RunAlloc>,
}

pub(super) struct RunAlloc {
    pub id: Id,
    pub node: Id,
    pub group: Box<str>,
    pub version: u64,
}

/// A run whose end the next snapshot does not show.
pub(in crate::cluster::health) struct RemovedRun {
    pub parent_id: Box<str>,
    pub run: ChildRun,
    /// The last entry that changed the status of one of its allocations.
    pub ended: Index,
    pub lasted: Option<SignedDuration>,
    /// The node of the allocation that decided the outcome.
    node: Id,
}

impl UnreplayedRuns {
    fn note_plan(&mut self, plan: &ApplyPlanResults<'_>) {
        for body in &plan.preempted {
            let winner = plan.job.as_ref().map(|job| job_name(&JobKey::canonical(&job.namespace, &job.id)));
            self.preemptors.insert(Id::new(&body.id), winner);
        }
        for body in plan.updated.iter().chain(&plan.allocs) {
            let Some(job) = body.job.as_ref().or(plan.job.as_ref()) else { continue };
            if !job.job_type().is_batch() {
                continue;
            }
            let key = JobKey::canonical(&job.namespace, &job.id);
            if body.alloc_modify_index != 0 {
                self.note_update_in_place(&key, &Id::new(&body.id), job.version);
                continue;
            }
            let run = self.placed.entry(key).or_insert_with(|| PlacedRun {
                parent_id: (*job.parent_id).into(),
                launch: Index(job.create_index),
                is_on_every_node: job.job_type().is_on_every_node(),
                awaits_retry: false,
                allocs: Vec::with_capacity(1),
            });
            run.awaits_retry = false;
            let group = (*body.task_group).into();
            run.allocs.push(RunAlloc {
                id: Id::new(&body.id),
                node: Id::new(&body.node_id),
                group,
                version: job.version,
            });
        }
    }

    fn note_update_in_place(&mut self, job: &JobKey, id: &Id, version: u64) {
        if let Some(run) = self.placed.get_mut(job)
            && let Some(alloc) = run.allocs.iter_mut().find(|alloc| alloc.id == *id)
        {
            alloc.version = version;
        }
    }

    fn note_reports(&mut self, update: &AllocUpdate<'_>) {
        let timed_out = update.allocs.iter().filter(|body| has_timed_out(&body.client_description));
        self.timed_out.extend(timed_out.map(|body| Id::new(&body.id)));
        for eval in update.evals.iter().filter(|eval| eval.triggered_by == "alloc-failure") {
            if let Some(run) = self.placed.get_mut(&JobKey::canonical(&eval.namespace, &eval.job_id)) {
                run.awaits_retry = true;
            }
        }
    }
}

impl HealthRecord {
    pub(super) fn note_unreplayed_runs(&mut self, message: &Message<'_>) {
        match message {
            Message::ApplyPlanResults(plan) => self.unreplayed.runs.note_plan(plan),
            Message::AllocClientUpdate(update) => self.unreplayed.runs.note_reports(update),
            Message::JobRegister(register) => {
                if let Some(job) = &register.job {
                    self.unreplayed.collected_jobs.remove(&JobKey::canonical(&job.namespace, &job.id));
                }
            }
            Message::JobDeregister(stop) => {
                self.run_was_stopped(JobKey::canonical(&stop.namespace, &stop.job_id), stop.purge);
            }
            Message::JobBatchDeregister(batch) => {
                for (job, _) in &batch.jobs.0 {
                    self.run_was_collected(JobKey::canonical(&job.namespace, &job.id));
                }
            }
            _ => {}
        }
    }

    /// A run that somebody stops counts only if it had ended before. A stopped job without a parent never counts.
    fn run_was_stopped(&mut self, key: JobKey, is_purge: bool) {
        let Some(run) = self.unreplayed.runs.placed.remove(&key) else { return };
        if !run.awaits_retry && !run.parent_id.is_empty() {
            self.keep_removed_run(key, &run);
        }
        if is_purge {
            self.forget_ended_allocs(&run);
        }
    }

    fn run_was_collected(&mut self, key: JobKey) {
        let Some(run) = self.unreplayed.runs.placed.remove(&key) else { return };
        if run.parent_id.is_empty() {
            self.note_collected_job(key, &run);
        } else {
            self.keep_removed_run(key, &run);
        }
        self.forget_ended_allocs(&run);
    }

    fn keep_removed_run(&mut self, key: JobKey, run: &PlacedRun) {
        if let Some(removed) = self.judge_run(key, run) {
            self.unreplayed.runs.removed.push(removed);
        }
    }

    fn forget_ended_allocs(&mut self, run: &PlacedRun) {
        for alloc in &run.allocs {
            if self.alloc(&alloc.id).client_status().has_ended() {
                self.allocs.remove(&alloc.id);
            }
        }
    }

    /// Returns how a run has ended, or `None` if an allocation that matters has not ended. The last allocation of each
    /// slot decides, unless an earlier one of the same version has succeeded there. A slot is an allocation's name,
    /// together with its node for a sysbatch job.
    pub(super) fn judge_run(&self, child: JobKey, run: &PlacedRun) -> Option<RemovedRun> {
        let has_succeeded = |end: &RunEnd| end.outcome == RunOutcome::Succeeded;
        let mut slots: HashMap<_, (&RunAlloc, Option<RunEnd>)> = HashMap::default();
        for alloc in &run.allocs {
            let slot = (&self.alloc(&alloc.id).name, run.is_on_every_node.then_some(&alloc.node));
            let is_done = slots
                .get(&slot)
                .is_some_and(|(last, end)| last.version == alloc.version && end.as_ref().is_some_and(has_succeeded));
            if !is_done {
                slots.insert(slot, (alloc, self.end_of(self.unreplayed_ending(alloc))));
            }
        }
        // A new version runs again whatever has failed and is still wanted.
        let newest = run.allocs.last()?.version;
        slots.retain(|_, (alloc, _)| alloc.version == newest);
        let ends: Vec<_> = slots.into_values().map(|(alloc, end)| Some((alloc, end?))).collect::<Option<_>>()?;
        let (alloc, end) = ends.into_iter().max_by_key(|(_, end)| end.rank())?;
        Some(RemovedRun {
            parent_id: run.parent_id.clone(),
            ended: run.allocs.iter().map(|alloc| self.alloc(&alloc.id).changed.index).max()?,
            lasted: end.at.elapsed(self.alloc(&alloc.id).placed),
            node: alloc.node.clone(),
            run: ChildRun { child, launch: run.launch, group: alloc.group.clone(), end },
        })
    }

    pub(super) fn unreplayed_ending<'a>(&self, alloc: &'a RunAlloc) -> AllocEnding<'a> {
        let tracked = self.alloc(&alloc.id);
        AllocEnding {
            id: &alloc.id,
            node: &alloc.node,
            status: tracked.client_status(),
            has_timed_out: self.unreplayed.runs.timed_out.contains(&alloc.id),
            was_told_to_stop: tracked.stopped.is_some(),
            preemption: self.unreplayed.runs.preemptors.get(&alloc.id).cloned().map(KillReason::Preemption),
            last_change: tracked.changed,
        }
    }

    /// Returns the runs of parents whose ends the state does not show, in launch order. The record must have the
    /// nodes of the state, and must still have the allocations that the state lacks.
    pub(in crate::cluster::health) fn take_removed_runs(&mut self, state: &State) -> Vec<RemovedRun> {
        let mut removed = take(&mut self.unreplayed.runs.removed);
        // Garbage collection removes the allocations of a run before its job.
        for (key, run) in take(&mut self.unreplayed.runs.placed) {
            let is_emptied =
                || state.job(&key).is_some_and(|job| !is_live(job)) && state.allocs_of(&key).next().is_none();
            if !run.parent_id.is_empty()
                && is_emptied()
                && let Some(judged) = self.judge_run(key, &run)
            {
                removed.push(judged);
            }
        }
        // The names of the nodes were unknown until the snapshot was read.
        for RemovedRun { run, node, .. } in &mut removed {
            if let RunOutcome::Killed(KillReason::Drain(name) | KillReason::LostNode(name)) = &mut run.end.outcome {
                *name = self.node_name(node);
            }
        }
        removed.sort_unstable_by_key(|removed| removed.run.launch);
        removed
    }
}
