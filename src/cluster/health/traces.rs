//! Decides what the remaining rows of a job prove about its past.
//!
//! Garbage collection removes ended allocations and deployments, so the rows that are left are not all that there were.
//! Other traces remain: the totals in the job's summary, the version and the reschedule tracker of each allocation, the
//! mark of a stable version, and the nodes that should have an allocation. [`JobTraces`] reads these traces,
//! adds what the record has seen itself, and gives each group one [`GroupPast`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::recount::{belongs_to, is_finished_run};
use super::runs::{AllocEnding, RunEnd, RunOutcome};
use super::stored::StoredValues;
use super::{HealthRecord, Mark};
use crate::cluster::coverage::topics::{can_judge_health, lacks_only_nodes};
use crate::cluster::model::replacements::{has_replacement, is_withdrawn};
use crate::cluster::model::statuses::{ClientStatus, DeploymentStatus, HasAllocStatus, HasJobType, HasStatus, JobType};
use crate::entry::body::details::RescheduleEvent;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, TaskGroup};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// What the traces prove about a group in the job's current version.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum GroupPast {
    /// Nothing that was collected changes what the remaining rows show.
    #[default]
    Shown,
    /// A collected allocation did not succeed, and nothing has taken its place.
    Failed(Box<RunEnd>),
    /// A collected allocation has failed, but it may have had an older version, or a replacement.
    Ambiguous,
    /// The deployment has failed and is gone, unless the scheduler has yet to begin it.
    FailedDeployment,
    /// All live allocations have an older version.
    NotDeployed,
}

/// The allocations of a sysbatch job's group that the record has seen before their collection.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct CollectedAllocs {
    /// How many of these allocations were failed or lost.
    failures: i64,
    /// The last of these allocations on each node.
    nodes: BTreeMap<Id, CollectedAlloc>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct CollectedAlloc {
    pub version: u64,
    pub placed: Index,
    pub end: RunEnd,
}

/// The failure of a batch job without a parent, whose allocation was collected before a snapshot.
pub(crate) struct CollectedRun {
    pub end: RunEnd,
    /// The collection of the job itself, if that is gone too.
    pub job_collected: Option<Mark>,
}

/// The replacement of a failed allocation, from a reschedule tracker. The times are in unix nanoseconds.
#[cfg_attr(not(feature = "live"), allow(dead_code))]
pub struct Reschedule {
    pub previous: Id,
    pub failed: i64,
    pub replaced: i64,
}

impl Reschedule {
    pub(super) fn of(event: &RescheduleEvent<'_>) -> Self {
        let failed = event.time.saturating_sub(event.delay);
        Reschedule { previous: Id::new(&event.previous), failed, replaced: event.time }
    }
}

/// Counts allocations by the status with which they ended.
#[derive(Clone, Copy, Default, PartialEq)]
struct EndCounts {
    complete: i64,
    failed: i64,
    lost: i64,
}

/// The slots of a group without an allocation that shows how they fared. A slot is an allocation's name, or a node for
/// a system or a sysbatch job.
#[derive(Clone, Copy)]
struct VacantSlots {
    all: i64,
    /// This leaves out the nodes that have joined since the job's submission, which may never have had an allocation.
    since_submission: i64,
}

impl VacantSlots {
    fn exactly(count: i64) -> Self {
        VacantSlots { all: count, since_submission: count }
    }
}

/// An allocation as a state has it, or as a running cluster lists it.
pub(crate) trait PlacedAlloc {
    fn create_index(&self) -> Index;
    fn id_text(&self) -> String;
}

impl PlacedAlloc for Arc<Alloc> {
    fn create_index(&self) -> Index {
        self.indexes.create
    }

    fn id_text(&self) -> String {
        self.id.to_string()
    }
}

/// Returns the newest of a job's allocations, whose placement metrics have the latest count of the job's nodes. The
/// reader of a running cluster fetches the whole row of only this one, so both must choose alike, also among equals.
pub(crate) fn alloc_with_node_count<'a, A: PlacedAlloc>(allocs: impl Iterator<Item = &'a A>) -> Option<&'a A> {
    allocs.max_by_key(|alloc| (alloc.create_index(), alloc.id_text()))
}

#[derive(Clone, Copy)]
pub(crate) struct JobTraces<'a> {
    health: &'a HealthRecord,
    job: &'a Job,
    state: &'a State,
}

impl HealthRecord {
    pub(crate) fn traces<'a>(&'a self, job: &'a Job, state: &'a State) -> JobTraces<'a> {
        JobTraces { health: self, job, state }
    }

    /// Keeps what shows the nodes that should have an allocation of a job. A node without one may have lost it to
    /// garbage collection.
    pub(super) fn note_expected_nodes(&mut self, job: &Job, state: &State, stored: &StoredValues<'_>) {
        if !job.job_type().is_on_every_node() || !job.parent_id.is_empty() || job.is_parent() {
            return;
        }
        if job.job_type() == JobType::Sysbatch {
            self.job_mut(&job.key).sysbatch_needs = Some(stored.needs(job.origin));
        }
        // Version 0 needs no count of nodes, because no failure can belong to an older version.
        if lacks_only_nodes(job, state.coverage()) && job.version > 0 {
            let newest = alloc_with_node_count(state.allocs_of(&job.key));
            self.job_mut(&job.key).available_nodes = newest.and_then(|row| stored.available_nodes(row.origin));
        }
    }

    /// Takes the row of an allocation that the current entry has deleted.
    pub(super) fn note_collected_row(&mut self, row: &Alloc, state: &State) {
        let Some(job) = state.job(&row.job_key) else { return };
        if job.job_type() != JobType::Sysbatch || !belongs_to(row, job) || is_withdrawn(row) {
            return;
        }
        if let Some(end) = self.end_of(AllocEnding::of_row(row, state)) {
            let alloc = CollectedAlloc { version: version_of(row), placed: row.indexes.create, end };
            self.note_collected(job, &row.task_group, &row.node_id, alloc);
        }
    }

    /// Adds the failures that only the traces in a snapshot show to those that the entries before it have shown.
    pub(super) fn collected_runs(
        &self,
        mut runs: BTreeMap<JobKey, CollectedRun>,
        state: &State,
    ) -> BTreeMap<JobKey, CollectedRun> {
        for job in state.jobs().filter(|job| job.parent_id.is_empty() && self.tracks_job(&job.key)) {
            if self.job(&job.key).allocs.with_issues.is_empty()
                && let Some(end) = self.traces(job, state).failure()
                && matches!(end.outcome, RunOutcome::Failed(_))
            {
                runs.entry(job.key.clone()).or_insert(CollectedRun { end, job_collected: None });
            }
        }
        runs
    }

    /// Remembers a collected allocation. Only a sysbatch job loses single allocations that decide its outcome, so this
    /// ignores other jobs.
    pub(super) fn note_collected(&mut self, job: &Job, group: &str, node: &Id, alloc: CollectedAlloc) {
        if job.job_type() != JobType::Sysbatch || is_finished_run(job) {
            return;
        }
        let status = self.alloc(&alloc.end.alloc).client_status();
        let remembered = self.job_mut(&job.key).collected.entry(group.to_owned()).or_default();
        remembered.failures += i64::from(matches!(status, ClientStatus::Failed | ClientStatus::Lost));
        if remembered.nodes.get(node).is_none_or(|last| last.placed < alloc.placed) {
            remembered.nodes.insert(node.clone(), alloc);
        }
    }
}

fn version_of(alloc: &Alloc) -> u64 {
    alloc.job.as_ref().map_or(0, |job| job.version)
}

impl<'a> JobTraces<'a> {
    /// Returns the groups that are meant to have allocations.
    pub fn groups(self) -> impl Iterator<Item = &'a TaskGroup> {
        let is_active = !self.job.stop && !self.job.is_parent();
        self.job.groups.iter().filter(move |group| is_active && group.count > 0)
    }

    pub fn past_of(self, group: &TaskGroup) -> GroupPast {
        let coverage = self.state.coverage();
        if !can_judge_health(self.job, coverage) && !lacks_only_nodes(self.job, coverage) {
            return GroupPast::Shown;
        }
        let is_service = self.job.job_type() == JobType::Service;
        let needs = self.health.job(&self.job.key).needs.as_ref().and_then(|needs| needs.group(&group.name));
        if is_service && needs.is_some_and(|needs| needs.has_deployments) && self.lacks_successful_deployment() {
            return GroupPast::FailedDeployment;
        }
        // The allocation of a system job also keeps its version if its node is ineligible.
        let may_have_failed = is_service || self.totals(&group.name).failed > 0;
        if self.job.job_type().is_long_running() && may_have_failed && self.runs_only_older_versions(group) {
            return GroupPast::NotDeployed;
        }
        if is_service {
            // A service that has not replaced a failed allocation is short of it, which its rows show.
            return GroupPast::Shown;
        }
        match self.remembered_failure(group) {
            Some(end) => GroupPast::Failed(Box::new(end.clone())),
            None => self.past_from_totals(group),
        }
    }

    /// Returns the end of a collected allocation that did not succeed, if nothing has taken its place.
    pub fn failure(self) -> Option<RunEnd> {
        if !self.job.job_type().is_batch() {
            return None;
        }
        match self.worst_batch_past() {
            GroupPast::Failed(end) => Some(*end),
            _ => None,
        }
    }

    /// Returns the deciding failure among the groups of a batch job. Without one, the result is `Ambiguous` if that is
    /// the past of any group, and otherwise `Shown`.
    pub(super) fn worst_batch_past(self) -> GroupPast {
        let mut worst = GroupPast::Shown;
        for group in self.groups() {
            let past = self.past_of(group);
            let is_worse = match (&past, &worst) {
                (GroupPast::Failed(end), GroupPast::Failed(worst_end)) => end.rank() >= worst_end.rank(),
                (GroupPast::Failed(_), _) | (GroupPast::Ambiguous, GroupPast::Shown) => true,
                _ => false,
            };
            if is_worse {
                worst = past;
            }
        }
        worst
    }

    pub fn has_group(self, past: &GroupPast) -> bool {
        self.groups().any(|group| self.past_of(group) == *past)
    }

    /// Returns whether the job has ever had an allocation, or `None` if only its missing summary could show that.
    pub fn has_had_allocs(self) -> Option<bool> {
        if self.rows().next().is_some() {
            return Some(true);
        }
        let summary = self.state.summary(&self.job.key)?;
        Some(summary.groups.iter().any(|(name, _)| self.totals(name) != EndCounts::default()))
    }

    /// Returns true if the current version has no deployment, and has had none that succeeded. Nomad would otherwise
    /// call the version stable.
    pub fn lacks_successful_deployment(self) -> bool {
        !self.job.stable && self.deployments().next().is_none()
    }

    /// Returns true if this reschedule has replaced an allocation that is gone.
    pub fn is_collected(self, reschedule: &Reschedule) -> bool {
        self.state.alloc(&reschedule.previous).is_none()
    }

    fn rows(self) -> impl Iterator<Item = &'a Alloc> {
        self.state.allocs_of(&self.job.key).map(|row| &**row).filter(move |row| belongs_to(row, self.job))
    }

    fn rows_of(self, group: &str) -> impl Iterator<Item = &'a Alloc> {
        self.rows().filter(move |row| *row.task_group == *group)
    }

    fn is_current(self, row: &Alloc) -> bool {
        version_of(row) >= self.job.version
    }

    /// Returns the deployments of the current version.
    fn deployments(self) -> impl Iterator<Item = &'a Deployment> {
        let all = self.state.deployments_of(&self.job.key).map(|row| &**row);
        all.filter(move |row| row.job_version == self.job.version && row.indexes.create >= self.job.indexes.create)
    }

    /// Returns the evaluation that came with the current version.
    pub fn first_eval(self) -> Option<&'a Eval> {
        let submitted = self.job.job_modify_index;
        let mut evals = self.state.evals_of(&self.job.key).map(|eval| &**eval);
        evals.find(|eval| (submitted..=submitted.next()).contains(&eval.indexes.create))
    }

    fn runs_only_older_versions(self, group: &TaskGroup) -> bool {
        let mut live = self.rows_of(&group.name).filter(|row| !row.is_terminal()).peekable();
        live.peek().is_some() && live.all(|row| !self.is_current(row))
    }

    fn remembered(self, group: &TaskGroup) -> Option<&'a CollectedAllocs> {
        self.health.job(&self.job.key).collected.get(&*group.name)
    }

    fn remembered_failure(self, group: &TaskGroup) -> Option<&'a RunEnd> {
        let is_left_failed = |(node, alloc): &(&Id, &CollectedAlloc)| {
            alloc.end.outcome != RunOutcome::Succeeded
                && alloc.version == self.job.version
                && !self.rows_of(&group.name).any(|row| row.node_id == **node && row.indexes.create > alloc.placed)
        };
        let ends = self.remembered(group)?.nodes.iter().filter(is_left_failed).map(|(_, alloc)| &alloc.end);
        ends.max_by_key(|end| end.rank())
    }

    /// Returns the totals in the job's summary, which cover all versions since the job was registered.
    fn totals(self, group: &str) -> EndCounts {
        let Some(totals) = self.state.summary(&self.job.key).and_then(|summary| summary.group(group)) else {
            return EndCounts::default();
        };
        EndCounts { complete: totals.complete, failed: totals.failed, lost: totals.lost }
    }

    /// Returns the totals without these allocations.
    fn totals_without(self, group: &str, rows: impl Iterator<Item = &'a Alloc>) -> EndCounts {
        let mut counts = self.totals(group);
        for row in rows {
            let count = match row.client_status() {
                ClientStatus::Complete => &mut counts.complete,
                ClientStatus::Failed => &mut counts.failed,
                ClientStatus::Lost => &mut counts.lost,
                _ => continue,
            };
            *count = count.saturating_sub(1).max(0);
        }
        counts
    }

    /// Lost allocations count as failures only for batch and sysbatch jobs, whose work they leave undone.
    fn failures(self, counts: EndCounts) -> i64 {
        counts.failed.saturating_add(if self.job.job_type().is_batch() { counts.lost } else { 0 })
    }

    /// Judges a group by the failures in the job's summary that neither a remaining nor a remembered allocation
    /// explains.
    fn past_from_totals(self, group: &TaskGroup) -> GroupPast {
        if self.failures(self.totals(&group.name)) <= 0 {
            return GroupPast::Shown;
        }
        let collected = self.totals_without(&group.name, self.rows_of(&group.name));
        if self.failures(collected) <= self.remembered(group).map_or(0, |remembered| remembered.failures) {
            return GroupPast::Shown;
        }
        let vacant = self.vacant_slots(group);
        let surely_vacant = vacant.map_or(0, |vacant| vacant.since_submission);
        if self.job.job_type().is_batch() && self.job.version == 0 {
            // With only one version, every total belongs to it. A failure is certain if too few of the collected
            // allocations were complete to have filled the vacant slots, or if none was and nothing was tried again.
            let needed_successes = surely_vacant.max(self.has_tried_only_once().into());
            if collected.complete < needed_successes {
                let at = self.health.now.as_upper_bound();
                return GroupPast::Failed(Box::new(RunEnd::new(RunOutcome::Failed(None), at, Id::default())));
            }
            if self.job.job_type() == JobType::Batch {
                return GroupPast::Shown;
            }
        }
        let lacks_run = self.job.job_type() == JobType::Sysbatch && surely_vacant > 0;
        if vacant.is_some_and(|vacant| vacant.all == 0)
            || self.are_totals_older()
            || (self.has_had_no_collection() && !lacks_run)
        {
            return GroupPast::Shown;
        }
        GroupPast::Ambiguous
    }

    /// Returns `None` if the nodes that should have an allocation are unknown.
    fn vacant_slots(self, group: &TaskGroup) -> Option<VacantSlots> {
        if !self.job.job_type().is_on_every_node() {
            let is_last = |row: &&Alloc| !is_withdrawn(row) && !has_replacement(row, |id| self.state.alloc(id));
            let filled = self.rows_of(&group.name).filter(is_last).count() as i64;
            return Some(VacantSlots::exactly(group.count.saturating_sub(filled).max(0)));
        }
        let rows = self.rows_of(&group.name).filter(|row| self.is_current(row) || !row.is_terminal());
        let mut taken: BTreeSet<&Id> = rows.map(|row| &row.node_id).collect();
        let collected = self.remembered(group).into_iter().flat_map(|remembered| &remembered.nodes);
        taken.extend(collected.filter(|(_, alloc)| alloc.version == self.job.version).map(|(node, _)| node));
        if let Some(mut nodes) = self.fitting_nodes(group) {
            nodes.retain(|node| !taken.contains(node));
            let has_joined_later =
                |id: &Id| self.state.node(id).is_some_and(|node| node.indexes.create > self.job.job_modify_index);
            let since_submission = nodes.iter().filter(|node| !has_joined_later(node)).count() as i64;
            return Some(VacantSlots { all: nodes.len() as i64, since_submission });
        }
        if self.health.job(&self.job.key).available_nodes.is_some_and(|available| taken.len() as i64 >= available) {
            return Some(VacantSlots::exactly(0));
        }
        // A successful deployment of a system job has a healthy allocation on each node that fits.
        let deployment = self.deployments().find(|row| row.status() == DeploymentStatus::Successful)?;
        let (_, counts) = deployment.groups.iter().find(|(name, _)| *name == group.name)?;
        Some(VacantSlots::exactly(counts.healthy.saturating_sub(taken.len() as i64).max(0)))
    }

    /// Returns the nodes that should have an allocation of the group, if those are known.
    fn fitting_nodes(self, group: &TaskGroup) -> Option<Vec<&'a Id>> {
        if lacks_only_nodes(self.job, self.state.coverage()) {
            return None;
        }
        let tracked = self.health.job(&self.job.key);
        if self.job.job_type() == JobType::System {
            return Some(tracked.allocs.group(&group.name)?.nodes.iter().collect());
        }
        let needs = tracked.sysbatch_needs.as_ref()?.group(&group.name)?;
        let mut fitting = Vec::new();
        for (id, node) in &self.health.nodes {
            if !node.takes_work || needs.objections(node).next().is_some() {
                continue;
            }
            if !needs.distinct.is_empty() || !needs.is_decidable(node) {
                return None;
            }
            fitting.push(id);
        }
        Some(fitting)
    }

    /// Returns true if no remaining allocation of a sysbatch job can be a second attempt. Only a later evaluation
    /// places one.
    fn has_tried_only_once(self) -> bool {
        let first = self.first_eval();
        self.job.job_type() == JobType::Sysbatch
            && self.rows().all(|row| first.is_some_and(|eval| eval.id == row.eval_id))
    }

    /// Returns true if no allocation has changed its status since the job was last submitted.
    fn are_totals_older(self) -> bool {
        let mut submitted = self.job.job_modify_index;
        // Submitting a batch job again without a change does not repeat what has failed.
        if !self.job.job_type().is_batch() {
            let submissions = self.state.evals_of(&self.job.key).filter(|eval| eval.triggered_by == "job-register");
            submitted = submissions.map(|eval| eval.indexes.create).fold(submitted, Index::max);
        }
        self.state.summary(&self.job.key).is_some_and(|summary| summary.indexes.modify <= submitted)
    }

    /// Returns true if nothing has been collected since the current version began. A collection would also have removed
    /// the ended allocations of older versions.
    fn has_had_no_collection(self) -> bool {
        self.first_eval().is_some() && self.rows().any(|row| row.is_client_terminal() && !self.is_current(row))
    }
}

/// Only the gate needs these methods. It compares the traces of several moments, and accepts a success that no row
/// shows.
#[cfg(feature = "live")]
impl JobTraces<'_> {
    /// Counts the group's failures that no remaining allocation of the current version accounts for.
    pub fn earlier_failures(self, group: &TaskGroup) -> i64 {
        let current = self.rows_of(&group.name).filter(|row| self.is_current(row));
        self.failures(self.totals_without(&group.name, current))
    }

    /// Returns whether an ended batch job has succeeded as far as its completed allocations show, or `None` if they
    /// may belong to an older version or may have been stopped. The past of a group can still contradict a success.
    pub fn has_completed(self) -> Option<bool> {
        if self.rows().next().is_some() {
            let end = self.health.end_of_rows(self.job, self.state);
            return Some(end.is_some_and(|end| end.outcome == RunOutcome::Succeeded));
        }
        // An evaluation that has outlasted all allocations has placed none.
        if self.first_eval().is_some() || self.groups().all(|group| self.totals(&group.name).complete <= 0) {
            return Some(false);
        }
        // Nomad replaces a stopped allocation of a batch job, but counts that of a sysbatch job as complete.
        (self.job.version == 0 && self.job.job_type() == JobType::Batch).then_some(true)
    }
}
