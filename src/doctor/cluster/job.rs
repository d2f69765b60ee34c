//! One job as the checks see it: its row in the state, together with what the record of health knows of its past.
//!
//! An allocation *works* if it runs and nothing shows that it fails to do its job. A job is *short* while fewer work
//! than it wants. A *slot* is one place that the job wants filled: an allocation's name, such as `web.app[2]`, or a
//! node for a system job. A *run* is a child of a periodic or parameterized job.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;

use serde::{Deserialize, Serialize};

use super::failures::FailingTask;
use super::view::ClusterView;
use crate::cluster::acts::job_secrets::JobSecrets;
use crate::cluster::acts::tasks::{ClientMessage, TaskWait};
use crate::cluster::coverage::topics;
use crate::cluster::health::Mark;
use crate::cluster::health::allocs::TrackedAlloc;
use crate::cluster::health::counts::{AllocPhase, PhaseCounts, Slot};
use crate::cluster::health::jobs::TrackedJob;
use crate::cluster::health::live_checks::AllocChecks;
use crate::cluster::health::recount::belongs_to;
use crate::cluster::health::restores::RevivedRun;
use crate::cluster::health::timeline::{GroupAllocs, Recovery, ServiceState};
use crate::cluster::health::traces::JobTraces;
use crate::cluster::model::JobModel;
use crate::cluster::model::needs::JobNeeds;
use crate::cluster::model::replacements::is_withdrawn;
use crate::cluster::model::settings::JobSetting::Canary;
use crate::cluster::model::statuses::{
    ClientStatus, DeploymentStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus, JobType,
};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, TaskGroup};
use crate::fsm::table::{RowKey, TableName};

use crate::cluster::words::Tense;
use crate::rows::Row;
use crate::types::Index;

pub(crate) struct CheckedJob<'e> {
    pub cluster: &'e ClusterView<'e>,
    pub row: &'e Job,
    /// What the record of health has on the job.
    pub tracked: &'e TrackedJob,
    /// An earlier check has said why the job lacks allocations.
    pub is_explained: Cell<bool>,
    pub open: OpenProblems,
    // These three cache the results of `unsettled`, `failing_tasks` and `spec`.
    pub(crate) unsettled: OnceCell<Vec<CheckedAlloc<'e>>>,
    pub(crate) failing: OnceCell<Vec<FailingTask<'e>>>,
    pub(crate) spec: OnceCell<Option<Rc<Row>>>,
}

/// An allocation's row in the state, together with what the record of health has on it.
#[derive(Clone, Copy)]
pub(crate) struct CheckedAlloc<'e> {
    pub row: &'e Alloc,
    pub tracked: &'e TrackedAlloc,
}

impl CheckedAlloc<'_> {
    pub fn version(&self) -> u64 {
        self.row.job.as_ref().map_or(0, |job| job.version)
    }

    pub fn is_canary(&self) -> bool {
        self.row.health.is_some_and(|health| health.canary)
    }

    /// Returns `None` until the client has judged the allocation for a deployment.
    pub fn is_healthy(&self) -> Option<bool> {
        self.row.health?.healthy
    }

    /// Returns true if one of its tasks has exited with 0 by design since a moment, and not for the first time.
    pub fn has_exited_as_usual(&self, since: Mark) -> bool {
        self.tracked.tasks.iter().any(|task| {
            task.run.is_none()
                && task.clean_exits.as_ref().is_some_and(|exits| exits.count > 1 && exits.last.index >= since.index)
        })
    }

    /// Returns true if the allocation has yet to start, and none of its tasks waits for a template.
    pub fn is_starting(&self) -> bool {
        self.tracked.phase.is_some_and(AllocPhase::is_starting)
            && self.tracked.tasks.iter().all(|task| task.waiting.is_none())
    }

    /// Returns true if the allocation waits for the next run of a task that exits with 0 by design.
    pub fn is_between_runs(&self) -> bool {
        let mut tasks = self.tracked.tasks.iter();
        !self.row.is_terminal()
            && tasks.any(|task| {
                task.run.is_none() && matches!(task.pending, Some(TaskWait::Restart { is_routine: true, .. }))
            })
    }
}

fn oldest_first(mut allocs: Vec<CheckedAlloc<'_>>) -> Vec<CheckedAlloc<'_>> {
    allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.tracked.name, &alloc.row.id));
    allocs
}

impl<'e> CheckedJob<'e> {
    pub fn new(cluster: &'e ClusterView<'e>, row: &'e Job) -> Self {
        CheckedJob {
            cluster,
            row,
            tracked: cluster.health.job(&row.key),
            unsettled: OnceCell::new(),
            is_explained: Cell::new(false),
            open: OpenProblems::default(),
            failing: OnceCell::new(),
            spec: OnceCell::new(),
        }
    }

    /// Returns the allocations that may not work, and those that ended badly and have no replacement that runs. The
    /// oldest is first.
    pub fn unsettled(&self) -> &[CheckedAlloc<'e>] {
        self.unsettled.get_or_init(|| oldest_first(self.allocs_in(&self.tracked.allocs.unsettled).collect()))
    }

    /// Returns the unsettled allocations that have had a failure or are disconnected, oldest first. They are few even
    /// while thousands start.
    pub fn with_issues(&self) -> Vec<CheckedAlloc<'e>> {
        oldest_first(self.allocs_in(&self.tracked.allocs.with_issues).collect())
    }

    /// Looks up allocations that the record of health lists.
    pub fn allocs_in(&self, ids: impl IntoIterator<Item = &'e Id>) -> impl Iterator<Item = CheckedAlloc<'e>> {
        let ClusterView { state, health, .. } = self.cluster;
        ids.into_iter()
            .filter_map(|id| Some(CheckedAlloc { row: state.untraced().alloc(id)?, tracked: health.alloc(id) }))
    }

    /// Returns the rows of the job's allocations in no order, without those of a purged job of the same name.
    pub fn rows(&self) -> impl Iterator<Item = &'e Alloc> + use<'e> {
        let job = self.row;
        self.cluster.state.allocs_of(&job.key).map(|alloc| &**alloc).filter(move |alloc| belongs_to(alloc, job))
    }

    /// Returns all allocations of the job, in no order.
    pub fn allocs(&self) -> impl Iterator<Item = CheckedAlloc<'e>> + use<'e> {
        let health = self.cluster.health;
        self.rows().map(|row| CheckedAlloc { row, tracked: health.alloc(&row.id) })
    }

    /// Returns all allocations of a group, the oldest first. This takes time in a large job, so it is meant for the
    /// search for a cause.
    pub fn all_allocs(&self, group: &str) -> Vec<CheckedAlloc<'e>> {
        oldest_first(self.allocs().filter(|alloc| *alloc.row.task_group == *group).collect())
    }

    /// Returns the job's earlier end, if a restore has undone it and Nomad is not running the job again.
    pub fn only_revived(&self) -> Option<RevivedRun> {
        let run = self.cluster.health.revived(self.row)?;
        let is_unchanged =
            self.allocs().all(|alloc| alloc.tracked.changed.index.max(alloc.row.indexes.create) <= run.restore.index);
        (is_unchanged && self.unfinished_evals().next().is_none()).then_some(run)
    }

    /// Returns what the rows that garbage collection has left prove about the job's past.
    pub fn traces(&self) -> JobTraces<'e> {
        self.cluster.health.traces(self.row, self.cluster.state.untraced())
    }

    pub fn is_child(&self) -> bool {
        !self.row.parent_id.is_empty()
    }

    pub fn is_service(&self) -> bool {
        self.row.job_type() == JobType::Service && !self.row.is_parent()
    }

    /// Returns true for a system or sysbatch job.
    pub fn is_on_every_node(&self) -> bool {
        self.row.job_type().is_on_every_node()
    }

    /// Returns true if a running cluster has given the allocations of a system or sysbatch job, but not the nodes.
    pub fn lacks_only_nodes(&self) -> bool {
        topics::lacks_only_nodes(self.row, self.cluster.state.untraced().coverage())
    }

    /// Returns the whole specification of the job, or `None` if it cannot be read.
    pub fn spec(&self) -> Option<&Row> {
        self.spec.get_or_init(|| self.cluster.stored.job(self.row.origin)).as_deref()
    }

    pub fn model(&self) -> Option<JobModel<'_>> {
        self.spec().map(JobModel::of)
    }

    /// Returns the specification of the job in the version that the allocation runs.
    pub fn spec_of(&self, alloc: CheckedAlloc<'_>) -> Option<Rc<Row>> {
        self.cluster.stored.job(alloc.row.job.as_ref()?.origin)
    }

    pub fn secrets_of(&self, alloc: CheckedAlloc<'_>) -> Option<JobSecrets> {
        self.cluster.stored.secrets(alloc.row.job.as_ref()?.origin)
    }

    /// Returns a message about the allocation without secrets, or `None` if its job cannot be read.
    pub fn quote(&self, alloc: CheckedAlloc<'_>, message: &ClientMessage) -> Option<String> {
        Some(message.without_secrets(&self.secrets_of(alloc)?))
    }

    /// Returns what the job's groups need of a node.
    pub fn needs(&self) -> Rc<JobNeeds> {
        self.tracked.needs.clone().unwrap_or_else(|| self.cluster.stored.needs(self.row.origin))
    }

    pub fn group(&self, name: &str) -> Option<&'e TaskGroup> {
        self.row.groups.iter().find(|group| *group.name == *name)
    }

    pub fn counts(&self, group: &str) -> PhaseCounts {
        self.tracked.allocs.group(group).map(|group| group.count).unwrap_or_default()
    }

    /// Returns the sum of the counts of a service's groups.
    pub fn wanted(&self) -> i64 {
        self.row.groups.iter().map(|group| group.count).fold(0, i64::saturating_add)
    }

    /// Returns since when fewer allocations have worked than the job wants.
    pub fn short_since(&self) -> Option<Mark> {
        self.tracked.allocs.short_since()
    }

    /// Returns true if a service or a system job has everything that it wants working steadily.
    pub fn is_whole(&self) -> bool {
        if let Some(outage) = self.tracked.timeline.outage() {
            let Some(Recovery { at, probation }) = outage.recovery else { return false };
            if !probation.is_zero() && !self.cluster.has_passed(probation, at) {
                return false;
            }
        }
        self.failing_tasks().is_empty()
    }

    /// Returns true if the leader launches this job on a schedule. A job that is also parameterized is launched only in
    /// its dispatched children.
    pub fn is_scheduled(&self) -> bool {
        self.row.periodic == Some(true) && !self.row.stop && self.row.parameterized_block == self.row.dispatched
    }

    /// Returns what the client said when it began to stop the allocation, without secrets.
    pub fn kill_message(&self, alloc: CheckedAlloc<'_>) -> Option<String> {
        let message = self.quote(alloc, alloc.tracked.kill_message()?)?;
        (!message.is_empty()).then_some(message)
    }

    /// Returns true if the job lacks an allocation that it asks for, or if one has failed and has no replacement.
    pub fn is_short(&self) -> bool {
        self.short_since().is_some() || self.has_failed_alloc()
    }

    /// Returns true if an allocation has failed and has no replacement.
    pub fn has_failed_alloc(&self) -> bool {
        self.allocs_in(&self.tracked.allocs.with_issues).any(|alloc| self.is_left_failed(alloc))
    }

    /// Returns the name of a group that has fewer allocations than it should, whether or not those have started.
    pub fn unplaced_group(&self) -> Option<&'e str> {
        let allocs = &self.tracked.allocs;
        let mut groups = allocs.groups.iter().zip(self.row.groups.iter());
        let (group, _) = groups.find(|(group, spec)| {
            let wanted = if self.is_service() { spec.count } else { 1 };
            let has_none_on = |node| allocs.slot_on(group, node).is_none_or(|slot| slot.count.placed() == 0);
            (group.short_since.is_some() && group.count.placed() < wanted) || group.lacking.keys().any(has_none_on)
        })?;
        Some(&group.name)
    }

    /// Returns the groups that have fewer allocations than their count, whether or not those have started.
    pub fn groups_below_count(&self) -> impl Iterator<Item = &'e TaskGroup> + use<'_, 'e> {
        self.row.groups.iter().filter(|group| self.counts(&group.name).placed() < group.count)
    }

    /// Returns true if an allocation of this group that finds no node is a canary: the group has all that it asks for,
    /// and its update begins with canaries that have not been promoted.
    pub fn lacks_canary(&self, group: &str) -> bool {
        let Some(spec) = self.group(group) else { return false };
        if !self.is_service() {
            return false;
        }
        let mut outdated = self.tracked.allocs.outdated.iter().filter_map(|id| self.cluster.state.untraced().alloc(id));
        let is_promoted = |deployment: &Deployment| {
            let mut groups = deployment.groups.iter();
            groups.any(|(name, state)| *name == spec.name && (state.promoted || state.desired_canaries == 0))
        };
        self.counts(group).placed() >= spec.count
            && outdated.any(|alloc| alloc.task_group == spec.name)
            && self
                .cluster
                .stored
                .settings(self.row.origin, &spec.name)
                .is_some_and(|settings| settings.number(Canary) > 0)
            && !self.current_deployment().is_some_and(is_promoted)
    }

    /// Returns how many allocations of a service's group Nomad calls running, and how many the job wants.
    pub fn running_copies(&self, group: &str) -> Option<RunningCopies> {
        if !self.is_service() || self.row.stop {
            return None;
        }
        let wanted = self.group(group)?.count;
        let running =
            self.rows().filter(|alloc| *alloc.task_group == *group && alloc.client_status() == ClientStatus::Running);
        Some(RunningCopies { running: running.count() as i64, wanted })
    }

    /// Returns true if a group is down. The allocations that only run between two failures do not count as working.
    pub fn is_down(&self) -> bool {
        let unsteady = self.unsteady();
        self.tracked.timeline.groups().iter().any(|group| {
            let unsteady_in_group = unsteady.iter().filter(|alloc| alloc.row.task_group == group.name).count() as i64;
            GroupAllocs { working: (group.working - unsteady_in_group).max(0), ..group.clone() }.state()
                == ServiceState::Down
        })
    }

    /// Returns the allocations that run, but that had not passed their health checks by the deadline.
    pub fn unhealthy(&self) -> impl Iterator<Item = CheckedAlloc<'e>> + use<'_, 'e> {
        self.unsettled().iter().copied().filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Unhealthy))
    }

    /// Returns the allocations that run, and that fail a health check now.
    pub fn failing_checks(&self) -> impl Iterator<Item = CheckedAlloc<'e>> + use<'_, 'e> {
        self.unsettled().iter().copied().filter(|alloc| alloc.tracked.phase == Some(AllocPhase::Failing))
    }

    /// Returns `None` unless a running cluster was asked for the checks of the allocation.
    pub fn check_results(&self, alloc: CheckedAlloc<'e>) -> Option<&'e AllocChecks> {
        self.cluster.health.live_checks.as_deref()?.of(&alloc.row.id)
    }

    /// Returns true if fewer allocations are known to work in this one's group than the job wants.
    pub fn is_group_short(&self, alloc: CheckedAlloc<'e>) -> bool {
        let mut groups = self.tracked.timeline.groups().iter();
        groups.any(|group| group.name == alloc.row.task_group && group.capacity().is_short())
    }

    pub fn slot(&self, alloc: CheckedAlloc<'e>) -> Option<&'e Slot> {
        self.tracked.allocs.slot(alloc.row, alloc.tracked)
    }

    /// Returns true if Nomad has linked the allocation to a replacement, or has placed a newer one in its slot.
    pub fn is_replaced(&self, alloc: CheckedAlloc<'e>) -> bool {
        self.cluster.has_replacement(alloc.row)
            || self.slot(alloc).is_some_and(|slot| slot.placed > alloc.row.indexes.create)
    }

    /// Returns true if one of these allocations has no replacement, and the scheduler is not about to look for one.
    pub fn lacks_replacements(&self, allocs: &[CheckedAlloc<'e>]) -> bool {
        let is_scheduling = self.cluster.tracker.scheduler.paused.is_none()
            && self.pending_evals().any(|eval| self.cluster.delay_of(eval).is_none());
        !is_scheduling && allocs.iter().any(|alloc| !self.is_replaced(*alloc))
    }

    /// Returns true if the job still wants an allocation in this one's slot, and no replacement has begun to run.
    pub fn is_missed(&self, alloc: CheckedAlloc<'e>) -> bool {
        let Some(group) = self.group(&alloc.row.task_group) else { return false };
        // A job on every node has one allocation for each node, whatever its count.
        let count = group.count.max(self.is_on_every_node().into());
        let is_beyond_count = alloc.tracked.number().is_some_and(|number| number >= count);
        // Nomad withdraws a replacement if the original, whose client was disconnected, returns.
        if self.row.stop || is_beyond_count || is_withdrawn(alloc.row) {
            return false;
        }
        let is_replacement_gone = self.cluster.has_replacement(alloc.row)
            && self.cluster.state.alloc(&alloc.row.next).is_none_or(|next| is_withdrawn(next));
        if is_replacement_gone || self.slot(alloc).is_some_and(|slot| slot.started > alloc.row.indexes.create) {
            return false;
        }
        if !self.is_on_every_node() {
            return self.counts(&group.name).running < group.count || alloc.is_canary();
        }
        // If the node is unknown, only the scheduler's wish to keep the allocation shows that it is still wanted there.
        if self.lacks_only_nodes() && !self.cluster.health.nodes.contains_key(&alloc.row.node_id) {
            return !alloc.row.is_server_terminal();
        }
        self.cluster.node(&alloc.row.node_id).is_some_and(|node| node.takes_work())
    }

    /// Returns the allocations that have yet to start, although none of their tasks has failed or waits for a template.
    pub fn starting(&self) -> impl Iterator<Item = CheckedAlloc<'e>> + use<'_, 'e> {
        let failing: foldhash::HashSet<_> = self.failing_tasks().iter().map(|failing| &failing.alloc.row.id).collect();
        self.unsettled().iter().copied().filter(move |alloc| alloc.is_starting() && !failing.contains(&alloc.row.id))
    }

    /// Returns the job's evaluations that are pending or blocked.
    pub fn unfinished_evals(&self) -> impl Iterator<Item = &'e Eval> + use<'e> {
        self.cluster.state.unfinished_evals(&self.row.key).map(|eval| &**eval)
    }

    pub fn pending_evals(&self) -> impl Iterator<Item = &'e Eval> + use<'e> {
        self.unfinished_evals().filter(|eval| eval.status() == EvalStatus::Pending)
    }

    /// Returns the job's deployments, the oldest first, without those of a purged job of the same name. A stopped job
    /// has none.
    pub fn deployments(&self) -> Vec<&'e Deployment> {
        let mut deployments: Vec<_> = self.cluster.state.deployments_of(&self.row.key).map(|row| &**row).collect();
        deployments.retain(|deployment| !self.row.stop && deployment.indexes.create >= self.row.indexes.create);
        deployments.sort_by_key(|deployment| deployment.indexes.create);
        deployments
    }

    /// Returns the last deployment of the job's current version.
    pub fn current_deployment(&self) -> Option<&'e Deployment> {
        self.deployments().pop().filter(|last| last.job_version == self.row.version)
    }

    /// Returns true if the deployment of the job's current version has failed.
    pub fn has_failed_deployment(&self) -> bool {
        self.current_deployment().is_some_and(|last| last.status() == DeploymentStatus::Failed)
    }

    /// Returns the entry at which the job's last failed deployment failed.
    pub fn deployment_failure(&self) -> Option<Index> {
        let failed =
            self.deployments().into_iter().rfind(|deployment| deployment.status() == DeploymentStatus::Failed)?;
        Some(self.cluster.status_change(failed).at.index)
    }

    /// Returns true if a deployment failed during an outage that is not over. The failure and its rollback are then
    /// stages of that outage's problem, unless they already are a problem of their own.
    pub fn has_failed_deployment_in_outage(&self) -> bool {
        let Some(failure) = self.deployment_failure() else { return false };
        let Some(outage) = self.tracked.timeline.outage() else { return false };
        let is_unsteady = |Recovery { at, probation }| !self.cluster.has_passed(probation, at);
        !self.open.has_deployment_problem
            && (outage.since.index <= failure || outage.since.or_earlier)
            && outage.recovery.is_none_or(is_unsteady)
    }

    pub fn active_deployment(&self) -> Option<&'e Deployment> {
        self.deployments().pop().filter(|deployment| deployment.is_active())
    }
}

/// How many allocations of a group run, and how many the job wants. Ledgers store this type.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunningCopies {
    pub running: i64,
    pub wanted: i64,
}

impl RunningCopies {
    /// Returns a clause such as `3 copies run, 1 more than the job wants`.
    pub fn words(self, tense: Tense) -> String {
        let RunningCopies { running, wanted } = self;
        let copies = match running {
            1 => format!("1 copy {}", tense.pick("runs", "ran")),
            _ => format!("{running} copies {}", tense.pick("run", "ran")),
        };
        let wants = tense.pick("wants", "wanted");
        match running.saturating_sub(wanted) {
            0 => format!("{copies}, as many as the job {wants}"),
            more @ 1.. => format!("{copies}, {more} more than the job {wants}"),
            fewer => format!("{copies}, {} fewer than the job {wants}", fewer.unsigned_abs()),
        }
    }
}

/// What the checks need to know of a job's open problems.
#[derive(Clone, Copy, Default)]
pub(crate) struct OpenProblems {
    /// An outage is open, and is known to be more than an interruption.
    pub has_outage: bool,
    /// The runs of this parent have an open problem, because they fail.
    pub has_failing_runs: bool,
    /// A failed deployment is still a problem, although garbage collection has removed it.
    pub is_deployment_held: bool,
    /// The checks are asked about an outage or a periodic run that the current entry has ended.
    pub is_looking_back: bool,
    /// The outage's problem says why the job is short, although garbage collection has removed the symptom.
    pub is_explained: bool,
    /// The start of the open problem of a stalled deployment.
    pub stalled_since: Option<Mark>,
    /// A failed deployment or a rollback is a problem of its own.
    pub has_deployment_problem: bool,
    /// A symptom that may explain a shortfall is a problem of its own, because the job lacked nothing when it appeared.
    pub has_earlier_symptom: bool,
    /// The start of the rollback that is a stage of the job's current or last outage.
    pub rollback_in_outage: Option<Index>,
}

/// Returns the keys of the CSI volumes that a group asks for.
pub fn csi_volumes(job: &CheckedJob<'_>, group: &str) -> Vec<RowKey> {
    let needs = job.needs();
    let Some(needs) = needs.group(group).filter(|needs| !needs.csi_volumes.is_empty()) else { return Vec::new() };
    let keys = job.cluster.state.keys_in_namespace_of(TableName::CsiVolumes, &job.row.key).into_iter();
    keys.filter(|key| needs.csi_volumes.iter().any(|need| need.is_met_by(&key.id))).cloned().collect()
}
