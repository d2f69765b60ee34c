//! Dates what a snapshot shows. A snapshot can show that a job has less working than it wants, but not since when.
//!
//! Counting the snapshot gives every such difference the snapshot's own moment. This module moves that moment back: the
//! difference began no later than the last change that can have caused it. The entries before the snapshot, and the
//! events of the job's tasks, can show that it began still earlier.

use std::sync::Arc;

use foldhash::HashMap;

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

fn rows_of<'s>(job: &'s Job, state: &'s State) -> impl Iterator<Item = &'s Alloc> {
    state.allocs_of(&job.key).map(|row| &**row).filter(|row| belongs_to(row, job))
}

/// Returns the moment until which an allocation may have worked, or `None` if it works or nothing shows that moment.
fn end_of_work(row: &Alloc, allocs: &HashMap<Id, TrackedAlloc>, now: Mark) -> Option<Mark> {
    let alloc = allocs.get(&row.id)?;
    if row.is_terminal() {
        return Some(alloc.stopped.unwrap_or(alloc.changed));
    }
    match alloc.phase? {
        AllocPhase::Unknown => Some(alloc.changed),
        AllocPhase::Unhealthy => alloc.running_since(),
        AllocPhase::Failing | AllocPhase::Doubtful => Some(alloc.failing_checks_since(now)),
        phase if phase.is_starting() => Some(alloc.idle_since()),
        _ => None,
    }
}

/// Moves a `mark` that has the snapshot's moment back to the last of the `changes`, or to the job's submission if that
/// is later. The result is an upper bound.
fn move_back(mark: &mut Mark, changes: impl IntoIterator<Item = Mark>, submitted: Mark, now: Mark) {
    if *mark == now {
        let latest = changes.into_iter().max_by_key(|change| change.time_order());
        let last_change = latest.into_iter().chain([submitted]).max_by_key(|change| change.time);
        *mark = last_change.filter(|last| last.time.is_some()).unwrap_or(now).as_upper_bound();
    }
}

impl HealthRecord {
    /// Returns when the job got its current version.
    fn submission(&self, job: &Job, state: &State, stored: &StoredValues<'_>) -> Mark {
        let index = job.job_modify_index;
        if let Some(act) = self.acts.at(&ActTarget::Job(job.key.clone()), index) {
            return act.at;
        }
        let needs = self.job(&job.key).needs.clone().unwrap_or_else(|| stored.needs(job.origin));
        // A revert keeps the old version's time, but brings an evaluation.
        let eval = state.evals_of(&job.key).find(|eval| eval.indexes.create == index);
        let evaluated = eval.map(|eval| stored.value(eval.origin).read::<EvalDetails<'_>>().create_time);
        Mark::at(index, evaluated.unwrap_or(0).max(job.submit_time.unwrap_or(needs.submit_time)))
    }

    /// Returns the earliest moment since which an allocation that the job needs has not worked steadily.
    fn first_loss(&self, job: &Job, state: &State) -> Option<Mark> {
        let allocs = &self.job(&job.key).allocs;
        let losses = rows_of(job, state).filter_map(|row| {
            let tracked = self.alloc(&row.id);
            let group = allocs.group(&row.task_group)?;
            let count = job.groups.iter().find(|spec| spec.name == row.task_group)?.count;
            let slot = allocs.slot(row, tracked)?;
            let is_newest = slot.placed == row.indexes.create && allocs.unsettled.contains(&row.id);
            // What was stopped before the current version says nothing, because the job may not have wanted it then.
            let is_unreplaced = slot.started == row.indexes.create
                && tracked.stopped.is_some_and(|at| at.index > job.job_modify_index)
                && row.job.as_ref().is_some_and(|alloc_job| alloc_job.version == job.version);
            let is_needed = group.lacking.contains_key(&row.node_id)
                || (group.short_since.is_some() && tracked.number().is_some_and(|number| number < count));
            if !is_needed {
                return None;
            }
            let since = tracked.down_since(self.now)?;
            if is_newest {
                return Some(since);
            }
            // A stop does not show that the allocation had worked until then.
            is_unreplaced.then(|| since.as_upper_bound())
        });
        losses.min_by_key(|loss| (loss.time.is_none(), loss.time_order()))
    }

    /// Dates the differences that the counts of a job show. The job must just have been counted from a snapshot.
    pub(super) fn backdate(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let submitted = self.submission(job, state, stored);
        let first_loss = self.first_loss(job, state);
        self.backdate_interruptions(job, state);
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        tracked.submitted = submitted;
        self.backdate_counts(job, submitted, state);
        self.backdate_group_outages(job, submitted, state);
        self.backdate_job_outage(job, first_loss, state);
    }

    /// An allocation that is starting although a task has been restarted was interrupted by its last change.
    fn backdate_interruptions(&mut self, job: &Job, state: &State) {
        for row in rows_of(job, state) {
            let Some(tracked) = self.allocs.get_mut(&row.id) else { continue };
            let has_restarted = tracked.tasks.iter().any(|task| task.restarts > 0);
            if has_restarted && tracked.phase.is_some_and(AllocPhase::is_starting) {
                tracked.interrupted.get_or_insert(Mark::at(row.indexes.modify, row.modify_time).as_upper_bound());
            }
        }
    }

    /// Dates since when each group has been short or down, each allocation misplaced, and the job whole.
    fn backdate_counts(&mut self, job: &Job, submitted: Mark, state: &State) {
        let now = self.now;
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        let last_setup = |node: &Id| self.acts.on(&ActTarget::NodeSetup(node.clone())).last().map(|act| act.at);
        let JobAllocs { groups, misplaced, whole_since, .. } = &mut tracked.allocs;
        for group in groups {
            let rows = || rows_of(job, state).filter(|row| row.task_group == group.name);
            let down_since = group.downtime.as_mut().map(|downtime| &mut downtime.from);
            for mark in group.short_since.iter_mut().chain(down_since) {
                move_back(mark, rows().filter_map(|row| end_of_work(row, &self.allocs, now)), submitted, now);
            }
            let mut losses_by_node: HashMap<&Id, Vec<Mark>> = HashMap::default();
            for row in rows().filter(|row| group.lacking.contains_key(&row.node_id)) {
                if let Some(loss) = end_of_work(row, &self.allocs, now) {
                    losses_by_node.entry(&row.node_id).or_default().push(loss);
                }
            }
            for (node, mark) in &mut group.lacking {
                let losses = losses_by_node.remove(node).unwrap_or_default();
                let arrival = self.nodes.get(node).and_then(TrackedNode::last_arrival).map_or(now, |turn| turn.at);
                move_back(mark, losses.into_iter().chain(last_setup(node)).chain([arrival]), submitted, now);
            }
        }
        for (alloc, mark) in misplaced {
            let node = state.alloc(alloc).and_then(|alloc| state.node(&alloc.node_id));
            // Without its registration, nothing shows when the node changed.
            let node_changed = node.and_then(|node| last_setup(&node.id)).unwrap_or(now);
            move_back(mark, [node_changed], submitted, now);
        }
        if let Some(mark) = whole_since {
            let live = rows_of(job, state).filter(|row| !row.is_terminal()).filter_map(|row| self.allocs.get(&row.id));
            let starts = live.flat_map(|alloc| &alloc.tasks).filter_map(|task| task.running_since);
            move_back(mark, starts, submitted, now);
        }
    }

    /// Gives an outage to each group that no entry has shown working, if the snapshot shows that it had worked.
    fn backdate_group_outages(&mut self, job: &Job, submitted: Mark, state: &State) {
        let now = self.now;
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        // A group that found no node only some time after the job's submission had been placed before.
        let refusal = tracked.unplaced.as_ref().map(|unplaced| unplaced.since);
        let late_refusal = refusal.filter(|at| at.elapsed(submitted).is_some_and(|later| later > TIME_TO_PLACE));
        let start_of_outage = |group: &GroupTally| {
            let mut rows = rows_of(job, state).filter(|row| row.task_group == group.name).peekable();
            // Garbage collection removes the evaluation of a submission together with its allocations.
            if rows.peek().is_none() && state.evals_of(&job.key).all(|eval| eval.indexes.create != submitted.index) {
                return late_refusal;
            }
            // What ended before the current version says nothing, because the job may have been stopped in between.
            let has_lost_alloc = rows.any(|row| {
                self.allocs.get(&row.id).is_some_and(|alloc| has_worked(row, alloc, now))
                    && end_of_work(row, &self.allocs, now).is_some_and(|at| at.index > submitted.index)
            });
            if has_lost_alloc { group.downtime.map(|downtime| downtime.from) } else { None }
        };
        for group in &tracked.allocs.groups {
            if tracked.timeline.has_never_seen_working(&group.name)
                && let Some(since) = start_of_outage(group)
            {
                tracked.timeline.backdate_group(&group.name, since, now);
            }
        }
    }

    /// Dates the job's outage, if the snapshot is the first evidence of it.
    fn backdate_job_outage(&mut self, job: &Job, first_loss: Option<Mark>, state: &State) {
        let now = self.now;
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return };
        if tracked.timeline.outage().is_none_or(|outage| outage.since != now) {
            return;
        }
        let is_unanswered = |eval: &Arc<Eval>| eval.indexes.create == job.job_modify_index && !eval.is_terminal();
        // Without the allocations that were lost, only the snapshot itself shows that the job is short.
        let is_start_shown = tracked.allocs.has_every_slot(job) || state.evals_of(&job.key).any(is_unanswered);
        let short_since = match tracked.allocs.short_since() {
            Some(since) if is_start_shown => since,
            _ => now.as_upper_bound(),
        };
        let has_nothing_working = tracked.timeline.capacity().is_some_and(|capacity| capacity.working == 0);
        let downtimes = tracked.allocs.groups.iter().filter_map(|group| Some(group.downtime?.from));
        let counts_since = match downtimes.max_by_key(|from| from.time) {
            Some(last_went_down) if has_nothing_working && is_start_shown => last_went_down,
            _ => now,
        };
        let since = first_loss.map_or(short_since, |loss| loss.earliest(short_since));
        tracked.timeline.backdate_outage(since, counts_since, now);
    }
}
