//! Keeps the counts of each job up to date as its allocations, its version and its nodes change.
//!
//! An allocation is *settled* if it works without an issue, or has ended and needs no replacement any more.

mod system_nodes;

use std::collections::BTreeSet;
use std::rc::Rc;

use super::allocs::TrackedAlloc;
use super::counts::{AllocPhase, AllocStart, JobAllocs};
use super::hindsight::AllocUpdate;
use super::live_checks::CheckHealth;
use super::losses::{Loss, Recurrence};
use super::rollouts::Rollout;
use super::stored::StoredValues;
use super::timeline::AllocAvailability;
use super::{HealthRecord, Mark};
use crate::cluster::coverage::topics::lacks_only_nodes;
use crate::cluster::model::LifecyclePhase;
use crate::cluster::model::needs::JobNeeds;
use crate::cluster::model::replacements::kept_original;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus, JobType};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::types::JobKey;

/// Returns true for a dead child. Those are most of a large state, and only those that found no node are examined.
pub fn is_finished_run(job: &Job) -> bool {
    job.status() == JobStatus::Dead && !job.parent_id.is_empty()
}

/// Returns false for an allocation of an earlier, purged job of the same name, unless it has lived on or the scheduler
/// has taken it over.
pub fn belongs_to(alloc: &Alloc, job: &Job) -> bool {
    let has_lived_on = !alloc.is_client_terminal() || alloc.indexes.modify >= job.indexes.create;
    alloc.indexes.create.max(alloc.alloc_modify_index) >= job.indexes.create
        || (has_lived_on && !alloc.is_server_terminal())
}

fn phase(row: &Alloc, tracked: &TrackedAlloc, needs: impl FnOnce() -> Rc<JobNeeds>) -> AllocPhase {
    let phase_of_row = AllocPhase::of_row(row);
    if phase_of_row != AllocPhase::Working {
        phase_of_row
    } else if waits_for_essential_task(row, tracked, needs) {
        AllocPhase::Waiting
    } else if tracked.check_health == CheckHealth::Failing {
        AllocPhase::Failing
    } else if tracked.failed_checks.is_some() {
        AllocPhase::Unhealthy
    } else if tracked.check_health == CheckHealth::Doubtful {
        AllocPhase::Doubtful
    } else {
        AllocPhase::Working
    }
}

/// Reading the job's `needs` can be expensive, so they are read only if a task is pending.
fn waits_for_essential_task(row: &Alloc, tracked: &TrackedAlloc, needs: impl FnOnce() -> Rc<JobNeeds>) -> bool {
    let mut pending =
        tracked.tasks.iter().filter(|task| task.pending.is_some() || task.is_stopped_by_check()).peekable();
    if pending.peek().is_none() {
        return false;
    }
    let needs = needs();
    let Some(group) = needs.group(&row.task_group) else { return false };
    pending.any(|task| group.lifecycle_phase(&task.name).is_some_and(LifecyclePhase::is_essential))
}

/// Notes that an allocation has stopped working. Only the first loss of an entry counts.
fn note_loss(allocs: &mut JobAllocs, row: &Alloc, tracked: &TrackedAlloc, job: &Job, now: Mark) {
    if allocs.loss.is_some() {
        return;
    }
    allocs.loss = Some(Loss::of(row, tracked));
    if allocs.whole_since.is_some()
        && job.job_type() == JobType::Service
        && let Some(recurrence) = Recurrence::with(allocs.recurrence.as_deref(), row, tracked, job, now)
    {
        allocs.recurrence = Some(Box::new(recurrence));
    }
}

fn set_member(set: &mut BTreeSet<Id>, id: &Id, is_member: bool) {
    if is_member {
        set.insert(id.clone());
    } else {
        set.remove(id);
    }
}

/// Notes how an update corrects the past of an allocation, and what a later report can still correct.
fn update_doubt(allocs: &mut JobAllocs, update: &AllocUpdate<'_>) {
    let earlier = allocs.doubts.remove(&update.row.id);
    if !allocs.is_required(update.row) {
        return;
    }
    let correction = update.correction_of(earlier);
    if let Some(doubt) = update.doubt(earlier, correction.is_some()) {
        allocs.doubts.insert(update.row.id.clone(), doubt);
    }
    if let Some(correction) = correction {
        allocs.corrections.push(correction);
    }
}

impl HealthRecord {
    /// Counts all allocations of a job that is new, has a new version, or runs again.
    pub(super) fn recount(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        let needs = (job.job_type().is_long_running() && !job.is_parent()).then(|| stored.needs(job.origin));
        self.declare_offers(job, needs.as_deref(), stored);
        self.note_expected_nodes(job, state, stored);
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
            let before = self.allocs.get_mut(&alloc.id).and_then(|alloc| alloc.phase.take());
            self.count(alloc, before, state, stored);
        }
        if job.job_type() == JobType::System && !job.stop {
            self.system_jobs.insert(job.key.clone());
            self.recount_all_nodes(job);
            if lacks_only_nodes(job, state.coverage()) {
                for alloc in state.allocs_of(&job.key) {
                    self.count_unknown_node(job, alloc);
                }
            }
        } else if self.system_jobs.remove(&job.key) {
            for group in &mut self.job_mut(&job.key).allocs.groups {
                group.nodes = Default::default();
                group.lacking.clear();
            }
        }
    }

    /// Tells the graph which services and plugins the job provides. Only a service or a system job has `needs`.
    /// Building the job's row is expensive, so that happens only if the job offers something.
    fn declare_offers(&mut self, job: &Job, needs: Option<&JobNeeds>, stored: &StoredValues<'_>) {
        let has_plugin = job.groups.iter().any(|group| !group.csi_tasks.is_empty());
        match needs.map(JobNeeds::groups) {
            Some(None) => self.graph.declare_unknown(&job.key),
            Some(Some(groups)) if has_plugin || groups.iter().any(|group| !group.services.is_empty()) => {
                self.graph.declare(&job.key, &stored.offers(job.origin), self.now);
            }
            _ => self.graph.declare(&job.key, &[], self.now),
        }
    }

    /// Counts an allocation again. `row` is the allocation after the entry, or before it if the entry deleted it.
    pub(super) fn alloc_changed(&mut self, row: &Alloc, state: &State, stored: &StoredValues<'_>) {
        self.count(row, self.alloc(&row.id).phase, state, stored);
        if let Some(job) = state.job(&row.job_key).filter(|job| self.system_jobs.contains(&job.key)) {
            self.recount_node(job, &row.node_id);
        }
    }

    /// Counts an allocation in its present phase. `before` is the phase that it had before the entry, which the job's
    /// counts no longer include if they have just been reset.
    fn count(&mut self, row: &Alloc, before: Option<AllocPhase>, state: &State, stored: &StoredValues<'_>) {
        let now = self.now;
        let exists = state.alloc(&row.id).is_some();
        let Some(job) = state.job(&row.job_key).filter(|job| belongs_to(row, job)) else { return };
        let Some(tracked_job) = self.jobs.get_mut(&row.job_key) else { return };
        let tracked = self.allocs.entry(row.id.clone()).or_default();
        let needs = || tracked_job.needs.clone().unwrap_or_else(|| stored.needs(job.origin));
        let new = exists.then(|| phase(row, tracked, needs));
        let counted = std::mem::replace(&mut tracked.phase, new);
        match new {
            Some(AllocPhase::Working) if new != before => {
                tracked.interrupted = None;
                tracked.began_working = now.index;
            }
            _ if new != before && matches!(before, Some(AllocPhase::Working | AllocPhase::Unhealthy)) => {
                tracked.note_interruption(row, now);
                note_loss(&mut tracked_job.allocs, row, tracked, job, now);
            }
            _ => {}
        }
        if let Some(needs) = &tracked_job.needs {
            let was = before.map_or(AllocAvailability::NotWorking, AllocPhase::availability);
            let has_checks = needs.group(&row.task_group).is_some_and(|group| group.checks.exist());
            update_doubt(&mut tracked_job.allocs, &AllocUpdate { row, tracked, was, has_checks, now });
        }
        if new != before
            && exists
            && tracked_job.needs.is_some()
            && !row.preempted_by.is_empty()
            && let Some(winner) = state.alloc(&row.preempted_by)
            && !tracked_job.allocs.preemptors.contains(&winner.job_key)
        {
            tracked_job.allocs.preemptors.push(winner.job_key.clone());
        }
        tracked_job.allocs.count(row, tracked, counted, new);
        if let Some(original) = kept_original(row, |id| state.alloc(id)) {
            tracked_job.allocs.return_slot(row, tracked, original);
        }
        if row.client_status().is_out_of_contact() {
            self.hurt_jobs.entry(row.node_id.clone()).or_default().insert(row.job_key.clone());
        }
        if tracked_job.allocs.is_settled(row, tracked, now) {
            tracked_job.allocs.unsettled.remove(&row.id);
        }
        if new.is_some_and(AllocPhase::is_running)
            && row.job.as_ref().is_some_and(|alloc_job| alloc_job.version < job.version)
        {
            tracked_job.allocs.outdated.insert(row.id.clone());
        } else {
            tracked_job.allocs.outdated.remove(&row.id);
        }
        self.update_indexes(row, job, state);
        self.update_misplaced(row, job, exists);
    }

    /// Updates the indexes by which the status of a job is found without reading all of its allocations.
    fn update_indexes(&mut self, row: &Alloc, job: &Job, state: &State) {
        let Some(tracked_job) = self.jobs.get_mut(&job.key) else { return };
        let Some(tracked) = self.allocs.get(&row.id) else { return };
        let indexes = &mut tracked_job.allocs;
        let has_issue = matches!(row.client_status(), ClientStatus::Failed | ClientStatus::Disconnected)
            || tracked.tasks.iter().any(|task| task.run.is_some());
        set_member(&mut indexes.with_issues, &row.id, has_issue && indexes.unsettled.contains(&row.id));
        let start_of = |id: &Id| {
            let is_running = state.alloc(id)?.client_status() == ClientStatus::Running;
            is_running.then_some(self.allocs.get(id)?.changed.index)
        };
        let start = start_of(&row.id);
        if tracked_job.needs.is_some() {
            let is_current = row.job.as_ref().map_or(0, |alloc_job| alloc_job.version) == job.version;
            let has_health_report = row.health.is_some_and(|health| health.healthy.is_some());
            set_member(
                &mut indexes.without_health_report,
                &row.id,
                start.is_some() && is_current && !has_health_report,
            );
            return;
        }
        if let Some(entry) = start {
            indexes.starts.insert(AllocStart { entry, alloc: row.id.clone() });
        }
        while indexes.starts.first().is_some_and(|first| start_of(&first.alloc) != Some(first.entry)) {
            indexes.starts.pop_first();
        }
    }

    /// Notes whether the job excludes the allocation's node. Returns true if it does, or did until now.
    fn update_misplaced(&mut self, row: &Alloc, job: &Job, exists: bool) -> bool {
        let Some(tracked) = self.jobs.get_mut(&job.key) else { return false };
        let is_live = exists && !job.stop && !row.is_terminal();
        if is_live
            && let Some(needs) = tracked.needs.as_ref().and_then(|needs| needs.group(&row.task_group))
            && let Some(node) = self.nodes.get(&row.node_id)
            && needs.exclusion(node).is_some()
        {
            tracked.allocs.misplaced.entry(row.id.clone()).or_insert(self.now);
            return true;
        }
        tracked.allocs.misplaced.remove(&row.id).is_some()
    }

    /// Finds the jobs that should now run on a changed node, and those that no longer should.
    pub(super) fn node_changed(&mut self, node: &Id, state: &State) {
        for job in self.system_jobs.iter().filter_map(|key| state.job(key)).collect::<Vec<_>>() {
            // A job that belongs on no node has a problem, which depends on the nodes that it does not fit too.
            if self.recount_node(job, node)
                || self.job(&job.key).allocs.groups.iter().all(|group| group.nodes.is_empty())
            {
                self.changes.jobs.push(job.key.clone());
            }
        }
        for alloc in self.allocs_on(node).filter_map(|id| state.alloc(id)).collect::<Vec<_>>() {
            if let Some(job) = state.job(&alloc.job_key)
                && belongs_to(alloc, job)
                && self.update_misplaced(alloc, job, true)
            {
                self.changes.jobs.push(alloc.job_key.clone());
            }
        }
    }

    /// Removes from a job's unsettled allocations those that have recovered or were replaced since they last changed.
    pub fn settle(&mut self, key: &JobKey, state: &State) {
        let Some(job) = self.jobs.get_mut(key).filter(|job| !job.allocs.unsettled.is_empty()) else { return };
        let mut unsettled = std::mem::take(&mut job.allocs.unsettled);
        unsettled.retain(|id| {
            let (Some(row), Some(tracked)) = (state.alloc(id), self.allocs.get(id)) else { return false };
            !job.allocs.is_settled(row, tracked, self.now)
        });
        // A pass over a set takes time in proportion to its capacity.
        unsettled.shrink_to(4 * unsettled.len());
        job.allocs.with_issues.retain(|id| unsettled.contains(id));
        job.allocs.unsettled = unsettled;
    }
}
