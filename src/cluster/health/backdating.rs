//! Dates what a snapshot shows. A snapshot has a difference between what a job wants and what works, but not its start.
//!
//! The difference began no later than the last change that bears on it. The entries before the snapshot, and the events
//! of its tasks, can show that it began earlier.

use std::sync::Arc;

use super::acts::ActTarget;
use super::allocs::TrackedAlloc;
use super::counts::{AllocPhase, GroupTally, JobAllocs};
use super::nodes::TrackedNode;
use super::recount::belongs_to;
use super::stored::StoredValues;
use super::thresholds::TIME_TO_PLACE;
use super::{HealthRecord, Mark};
use crate::entry::body::details::EvalDetails;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Eval, Job};
use crate::fsm::state::State;

/// A prestart task that runs does not show that its allocation has worked.
fn has_worked(row: &Alloc, alloc: &TrackedAlloc, now: Mark) -> bool {
    alloc.may_have_worked(row, now)
        && (alloc.interrupted.is_some() || !alloc.phase.is_some_and(AllocPhase::is_starting))
}

impl HealthRecord {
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

    /// The earliest moment since which an allocation that the job needs has not worked steadily.
    fn first_loss(&self, job: &Job, state: &State) -> Option<Mark> {
        let allocs = &self.job(&job.key).allocs;
        let rows = state.allocs_of(&job.key).filter(|row| belongs_to(row, job));
        let losses = rows.filter_map(|row| {
            let tracked = self.alloc(&row.id);
            let group = allocs.group(&row.task_group)?;
            let count = job.groups.iter().find(|spec| spec.name == row.task_group)?.count;
            let slot = allocs.slot(row, tracked)?;
            let is_newest = slot.placed == row.indexes.create && allocs.unsettled.contains(&row.id);
            // What was stopped before the current version says nothing, because the job may not have wanted it then.
            let is_unreplaced = slot.started == row.indexes.create
                && tracked.stopped.is_some_and(|at| at.index > job.job_modify_index)
                && row.job.as_ref().is_some_and(|own| own.version == job.version);
            let is_needed = group.lacking.contains_key(&row.node_id)
                || (group.short_since.is_some() && tracked.number().is_some_and(|number| number < count));
            if !is_needed {
                return None;
            }
            let since = tracked.down_since(self.now)?;
            // A stop does not show that the allocation had worked until then.
            if is_newest { Some(since) } else { is_unreplaced.then(|| since.at_the_latest()) }
        });
        losses.min_by_key(|loss| (loss.time.is_none(), loss.time, loss.index))
    }

    pub(super) fn backdate(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let now = self.now;
        let submitted = self.submission(job, state, stored);
        let first_loss = self.first_loss(job, state);
        let own = || state.allocs_of(&job.key).filter(|alloc| belongs_to(alloc, job));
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
        // Without the allocations that were lost, only the snapshot itself shows that the job is short.
        let is_start_hidden = !tracked.allocs.has_every_slot(job) && !state.evals_of(&job.key).any(is_unanswered);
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
            Some(alloc) if alloc.phase == Some(AllocPhase::Unhealthy) => alloc.running_since(),
            Some(alloc) if matches!(alloc.phase, Some(AllocPhase::Failing | AllocPhase::Doubtful)) => {
                Some(alloc.failing_checks_since(now))
            }
            Some(alloc) if alloc.phase.is_some_and(AllocPhase::is_starting) => Some(alloc.idle_since()),
            _ => None,
        };
        let arrival = |node: &Id| {
            let setup = self.acts.on(&ActTarget::NodeSetup(node.clone())).last().map(|act| act.at);
            let arrival = self.nodes.get(node).and_then(TrackedNode::last_arrival).map(|turn| turn.at);
            setup.into_iter().chain([arrival.unwrap_or(now)])
        };
        let JobAllocs { groups, misplaced, whole_since, .. } = &mut tracked.allocs;
        for group in groups.iter_mut() {
            let allocs = || own().filter(|alloc| alloc.task_group == group.name);
            let downtime = group.downtime.as_mut().map(|downtime| &mut downtime.from);
            for mark in group.short_since.iter_mut().chain(downtime) {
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
        for (alloc, mark) in misplaced {
            let node = state.alloc(alloc).and_then(|alloc| state.node(&alloc.node_id));
            let setup = node.and_then(|node| self.acts.on(&ActTarget::NodeSetup(node.id.clone())).last());
            // Without its registration, nothing shows when the node changed.
            bound(mark, &mut setup.map(|act| act.at).or(Some(now)).into_iter());
        }
        if let Some(mark) = whole_since {
            let live = own().filter(|row| !row.is_terminal()).filter_map(|row| self.allocs.get(&row.id));
            bound(mark, &mut live.flat_map(|alloc| &alloc.tasks).filter_map(|task| task.running_since));
        }
        // A group that found no node only some time after the job's submission had been placed before.
        let refusal = tracked.unplaced.as_ref().map(|unplaced| unplaced.since);
        let late_refusal = refusal.filter(|at| at.elapsed(submitted).is_some_and(|later| later > TIME_TO_PLACE));
        let lost_by = |group: &GroupTally| {
            let mut rows = own().filter(|row| row.task_group == group.name).peekable();
            // Garbage collection removes the evaluation of a submission together with its allocations.
            if rows.peek().is_none() && state.evals_of(&job.key).all(|eval| eval.indexes.create != submitted.index) {
                return late_refusal;
            }
            // What ended before the current version says nothing, because the job may have been stopped in between.
            let has_lost_one = rows.any(|row| {
                self.allocs.get(&row.id).is_some_and(|alloc| has_worked(row, alloc, now))
                    && loss(row).is_some_and(|at| at.index > submitted.index)
            });
            has_lost_one.then_some(group.downtime?.from)
        };
        for group in &tracked.allocs.groups {
            if tracked.timeline.has_never_seen_working(&group.name)
                && let Some(since) = lost_by(group)
            {
                tracked.timeline.backdate_group(&group.name, since, now);
            }
        }
        let short_since = tracked.allocs.short_since().filter(|_| !is_start_hidden).unwrap_or(now.at_the_latest());
        if tracked.timeline.outage().is_some_and(|outage| outage.since == now) {
            let downtimes = tracked.allocs.groups.iter().filter_map(|group| Some(group.downtime?.from));
            let is_idle = tracked.timeline.capacity().is_some_and(|capacity| capacity.working == 0) && !is_start_hidden;
            let counts_since = downtimes.max_by_key(|from| from.time).filter(|_| is_idle).unwrap_or(now);
            let since = first_loss.map_or(short_since, |loss| loss.earliest(short_since));
            tracked.timeline.backdate_outage(since, counts_since, now);
        }
    }
}
