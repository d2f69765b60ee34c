//! Keeps the counts of each job up to date as its allocations, its version and its nodes change.

mod coverage;

use std::rc::Rc;
use std::sync::Arc;

use super::Tracker;
use super::acts::ActTarget;
use super::allocs::TrackedAlloc;
use super::counts::{AllocPhase, JobAllocs};
use super::nodes::TrackedNode;
use super::rollouts::Rollout;
use crate::doctor::Mark;
use crate::doctor::needs::{JobNeeds, TaskStage};
use crate::doctor::stored::StoredValues;
use crate::doctor::targets::CheckTarget;
use crate::entry::body::details::EvalDetails;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Eval, Job};
use crate::fsm::state::State;
use crate::types::JobKey;

/// Finished runs are most of a large state, and no check looks into them.
pub(super) fn is_finished_run(job: &Job) -> bool {
    job.status == "dead" && !job.parent_id.is_empty()
}

fn is_long_running(job: &Job) -> bool {
    (job.kind == "service" || job.kind == "system") && !job.is_parent()
}

fn phase(row: &Alloc, tracked: &TrackedAlloc, needs: impl FnOnce() -> Rc<JobNeeds>) -> AllocPhase {
    let mut pending = tracked.tasks.iter().filter(|task| task.pending.is_some()).peekable();
    match row.client_status.as_str() {
        _ if row.is_terminal() => AllocPhase::Ended,
        "pending" => AllocPhase::Pending,
        "running" if pending.peek().is_none() => AllocPhase::Working,
        "running" => {
            let needs = needs();
            let stage = |task: &str| needs.group(&row.task_group)?.stage(task);
            let is_waiting = pending.any(|task| stage(&task.name).is_some_and(|stage| stage != TaskStage::Poststop));
            if is_waiting { AllocPhase::Waiting } else { AllocPhase::Working }
        }
        _ => AllocPhase::Unknown,
    }
}

impl Tracker {
    /// Counts all allocations of a job that is new, has a new version, or runs again.
    pub(super) fn recount(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let needs = is_long_running(job).then(|| stored.needs(job.origin));
        self.declare_services(&job.key, needs.as_deref());
        let tracked = self.job_mut(&job.key);
        tracked.needs = needs;
        if job.stop {
            tracked.rollout = Rollout::default();
        }
        tracked.allocs.reset(job);
        tracked.allocs.misplaced.retain(|id, _| state.alloc(id).is_some());
        let mut allocs: Vec<_> = state.allocs_of(&job.key).collect();
        allocs.sort_by_key(|alloc| (alloc.indexes.create, &alloc.id));
        for alloc in allocs {
            let was_working =
                self.allocs.get_mut(&alloc.id).and_then(|alloc| alloc.phase.take()) == Some(AllocPhase::Working);
            self.count(alloc, was_working, state, stored);
        }
        if job.kind == "system" && !job.stop {
            self.system_jobs.insert(job.key.clone());
            self.cover_all(job);
        } else if self.system_jobs.remove(&job.key) {
            let groups = self.job_mut(&job.key).allocs.groups.iter_mut();
            groups.for_each(|group| (group.nodes, group.lacking) = Default::default());
        }
    }

    /// `row` is the allocation after the entry, or before it if the entry deleted it.
    pub(super) fn alloc_changed(&mut self, row: &Alloc, state: &State, stored: &StoredValues<'_>) {
        let was_working = self.alloc(&row.id).phase == Some(AllocPhase::Working);
        self.count(row, was_working, state, stored);
        if let Some(job) = state.job(&row.job_key).filter(|job| self.system_jobs.contains(&job.key)) {
            self.cover(job, &row.node_id);
        }
    }

    fn count(&mut self, row: &Alloc, was_working: bool, state: &State, stored: &StoredValues<'_>) {
        let (now, exists) = (self.now, state.alloc(&row.id).is_some());
        let job = state.job(&row.job_key).filter(|job| row.indexes.create >= job.indexes.create);
        let Some((job, of_job)) = job.zip(self.jobs.get_mut(&row.job_key)) else { return };
        let tracked = self.allocs.entry(row.id.clone()).or_default();
        let needs = || of_job.needs.clone().unwrap_or_else(|| stored.needs(job.origin));
        let new = exists.then(|| phase(row, tracked, needs));
        let old = std::mem::replace(&mut tracked.phase, new);
        match new {
            Some(AllocPhase::Working) => tracked.interrupted = None,
            _ if was_working => tracked.interrupted = Some(now),
            _ => {}
        }
        of_job.allocs.count(row, tracked, old, new);
        if of_job.allocs.is_settled(row, tracked, now) {
            of_job.allocs.unsettled.remove(&row.id);
        }
        if new.is_some_and(AllocPhase::is_running) && row.job.as_ref().is_some_and(|own| own.version < job.version) {
            of_job.allocs.outdated.insert(row.id.clone());
        } else {
            of_job.allocs.outdated.remove(&row.id);
        }
        self.check_place(row, job, exists);
    }

    /// Notes whether the job excludes the allocation's node. Returns whether that has changed.
    fn check_place(&mut self, row: &Alloc, job: &Job, exists: bool) -> bool {
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return false };
        let is_live = exists && !job.stop && !row.is_terminal();
        let needs = tracked.needs.as_ref().and_then(|needs| needs.group(&row.task_group)).filter(|_| is_live);
        if needs.zip(self.nodes.get(&row.node_id)).is_some_and(|(needs, node)| needs.exclusion(node).is_some()) {
            tracked.allocs.misplaced.entry(row.id.clone()).or_insert(self.now);
            return true;
        }
        tracked.allocs.misplaced.remove(&row.id).is_some()
    }

    /// Finds the jobs that now should run on the node, or should not.
    pub(super) fn node_changed(&mut self, node: &Id, state: &State) {
        for job in Vec::from_iter(self.system_jobs.iter().filter_map(|key| state.job(key))) {
            if self.cover(job, node) {
                self.touched.push(CheckTarget::Job(job.key.clone()));
            }
        }
        for alloc in Vec::from_iter(self.allocs_on(node).filter_map(|id| state.alloc(id))) {
            let job = state.job(&alloc.job_key).filter(|job| alloc.indexes.create >= job.indexes.create);
            if job.is_some_and(|job| self.check_place(alloc, job, true)) {
                self.touched.push(CheckTarget::Job(alloc.job_key.clone()));
            }
        }
    }

    /// Drops the allocations that have recovered or were replaced since they last changed.
    pub fn settle(&mut self, key: &JobKey, state: &State) {
        let Some(job) = self.jobs.get_mut(key).filter(|job| !job.allocs.unsettled.is_empty()) else { return };
        let mut unsettled = std::mem::take(&mut job.allocs.unsettled);
        unsettled.retain(|id| {
            state
                .alloc(id)
                .zip(self.allocs.get(id))
                .is_some_and(|(row, tracked)| !job.allocs.is_settled(row, tracked, self.now))
        });
        // Each pass over the set takes as long as the set ever was.
        unsettled.shrink_to(4 * unsettled.len());
        job.allocs.unsettled = unsettled;
    }

    /// When the job got its current version.
    fn submission(&self, job: &Job, state: &State, stored: &StoredValues<'_>) -> Mark {
        let index = job.job_modify_index;
        if let Some(act) = self.acts.at(&ActTarget::Job(job.key.clone()), index) {
            return act.at;
        }
        let needs = self.job(&job.key).needs.clone().unwrap_or_else(|| stored.needs(job.origin));
        // A revert keeps the old version's time, but brings an evaluation.
        let eval = state.evals_of(&job.key).find(|eval| eval.indexes.create == index);
        let asked = eval.map(|eval| stored.value(eval.origin).read::<EvalDetails<'_>>().create_time);
        Mark::at(index, asked.unwrap_or(0).max(job.submit_time.unwrap_or(needs.submit_time)))
    }

    /// A snapshot shows a difference, but not when it began. It began no later than the last change that bears on it.
    pub(super) fn backdate(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let (now, submitted) = (self.now, self.submission(job, state, stored));
        let own = || state.allocs_of(&job.key).filter(|alloc| alloc.indexes.create >= job.indexes.create);
        for row in own() {
            let Some(tracked) = self.allocs.get_mut(&row.id) else { continue };
            let has_worked = tracked.tasks.iter().any(|task| task.restarts > 0);
            if has_worked && tracked.phase.is_some_and(AllocPhase::is_starting) {
                tracked.interrupted.get_or_insert(Mark::at(row.indexes.modify, row.modify_time).at_the_latest());
            }
        }
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        tracked.submitted = submitted;
        let is_unanswered = |eval: &Arc<Eval>| eval.indexes.create == job.job_modify_index && !eval.is_terminal();
        if !tracked.allocs.has_every_slot(job) && !state.evals_of(&job.key).any(is_unanswered) {
            tracked.allocs.short_by.get_or_insert(now.at_the_latest());
        }
        let bound = |mark: &mut Mark, changes: &mut dyn Iterator<Item = Mark>| {
            if *mark == now {
                let last =
                    changes.chain([submitted]).max_by_key(|change| change.time).filter(|last| last.time.is_some());
                *mark = last.unwrap_or(now).at_the_latest();
            }
        };
        // An allocation that ended or was interrupted may have worked until then.
        let loss = |row: &Alloc| match self.allocs.get(&row.id) {
            Some(alloc) if row.is_terminal() => Some(alloc.stopped.unwrap_or(alloc.changed)),
            Some(alloc) if alloc.phase == Some(AllocPhase::Unknown) => Some(alloc.changed),
            alloc => alloc?.interrupted,
        };
        let arrival = |node: &Id| {
            let setup = self.acts.on(&ActTarget::NodeSetup(node.clone())).last().map(|act| act.at);
            let arrival = self.nodes.get(node).and_then(TrackedNode::last_arrival).map(|turn| turn.at);
            setup.into_iter().chain([arrival.unwrap_or(now)])
        };
        let JobAllocs { groups, misplaced, complete, capacity, .. } = &mut tracked.allocs;
        for group in groups.iter_mut() {
            let allocs = || own().filter(|alloc| alloc.task_group == group.name);
            let outage = group.outage.as_mut().map(|outage| &mut outage.from);
            for mark in group.short_since.iter_mut().chain(outage) {
                bound(mark, &mut allocs().filter_map(|row| loss(row)));
            }
            let mut losses: foldhash::HashMap<&Id, Vec<Mark>> = Default::default();
            for row in allocs().filter(|row| group.lacking.contains_key(&row.node_id)) {
                losses.entry(&row.node_id).or_default().extend(loss(row));
            }
            for (node, mark) in &mut group.lacking {
                bound(mark, &mut losses.remove(node).into_iter().flatten().chain(arrival(node)));
            }
        }
        if let Some(current) = capacity.as_mut().filter(|current| current.capacity.working == 0 && current.since == now)
        {
            let outages = groups.iter().filter_map(|group| group.outage).map(|outage| outage.from);
            current.since = outages.max_by_key(|from| from.time).unwrap_or(now);
        }
        for (alloc, mark) in misplaced {
            let node = state.alloc(alloc).and_then(|alloc| state.node(&alloc.node_id));
            let setup = node.and_then(|node| self.acts.on(&ActTarget::NodeSetup(node.id.clone())).last());
            // Without its registration, nothing shows when the node changed.
            bound(mark, &mut setup.map(|act| act.at).or(Some(now)).into_iter());
        }
        if let Some(mark) = complete {
            let tasks = own()
                .filter(|row| !row.is_terminal())
                .filter_map(|row| self.allocs.get(&row.id))
                .flat_map(|alloc| &alloc.tasks);
            bound(mark, &mut tasks.filter_map(|task| task.running_since));
        }
    }
}
