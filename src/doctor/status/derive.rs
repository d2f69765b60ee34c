//! Derives the status of a job, a node or a volume from the record of health. A job is *idle* if it asks for no
//! allocations.

use jiff::Timestamp;

use super::{
    DisconnectedCopies, FailedChild, HealthStatus, HeldRun, Idle, IdleAct, IdleReason, LastRestart, NoLaunch,
    ParentStatus, VersionTrial, Working, WorkingChecks,
};
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::short;
use crate::cluster::health::acts::{ActReason, ActTarget, RecentAct};
use crate::cluster::health::live_checks::CheckHealth;
use crate::cluster::health::timeline::Capacity;
use crate::cluster::model::schedule::PeriodicModel;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasStatus, NodeStatus};
use crate::doctor::checks::deployment_reverted::{self, DeploymentReverted};
use crate::doctor::checks::launches_missed::due_launches;
use crate::doctor::checks::support::schedule::WrittenSchedule;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::tracker::storage::VolumeHolder;
use crate::doctor::cluster::versions::VersionHistory;
use crate::doctor::cluster::view::{ChangeSource, ClusterView};
use crate::doctor::settings::NomadReaction;
use crate::doctor::types::commands::NomadCommand;
use crate::doctor::types::name_list::NameList;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::table::TableName;
use crate::types::{Index, JobKey};

pub(crate) fn of_job(key: &JobKey, cluster: &ClusterView<'_>) -> HealthStatus {
    let Some(row) = cluster.state.job(key) else { return of_removed_job(key, cluster) };
    if row.stop || has_only_zeros(row) {
        return of_idle_job(row, cluster);
    }
    let tracked = cluster.health.job(key);
    if row.is_parent() {
        return of_parent(row, cluster);
    }
    match tracked.timeline.capacity() {
        Some(capacity) => of_long_running_job(row, capacity, cluster),
        None => of_batch_job(row, cluster),
    }
}

/// Returns true if every group has a count of 0.
pub(super) fn has_only_zeros(job: &Job) -> bool {
    job.groups.iter().all(|group| group.count == 0)
}

fn idle_act(act: &RecentAct, cluster: &ClusterView<'_>) -> IdleAct {
    IdleAct { at: act.at, by: act.by.as_ref().map(|sender| cluster.name_of(sender)) }
}

fn of_removed_job(key: &JobKey, cluster: &ClusterView<'_>) -> HealthStatus {
    let target = ActTarget::Job(key.clone());
    let last = cluster.health.acts.on(&target).last();
    match cluster.health.acts.deletion(&target) {
        _ if cluster.change_source == ChangeSource::Restore => HealthStatus::idle(IdleReason::Gone, None),
        Some(purge) => HealthStatus::idle(IdleReason::Purged, Some(idle_act(purge, cluster))),
        None if last.is_some_and(|act| matches!(act.reason, Some(ActReason::JobStopped))) => {
            HealthStatus::idle(IdleReason::Stopped, last.map(|act| idle_act(act, cluster)))
        }
        None if cluster.change_source == ChangeSource::Snapshot => HealthStatus::idle(IdleReason::Gone, None),
        None => HealthStatus::idle(IdleReason::Collected, Some(IdleAct { at: cluster.now, by: None })),
    }
}

/// Returns the status of a job that is stopped or has only counts of 0. Its act is the one that made the first of the
/// job's last versions that all run nothing for the same reason.
fn of_idle_job(row: &Job, cluster: &ClusterView<'_>) -> HealthStatus {
    let is_alike = |job: &Job| job.stop == row.stop && (row.stop || has_only_zeros(job));
    let history = cluster.state.as_far_as_known(|| VersionHistory::of(cluster, &row.key));
    let first = history.versions().rev().take_while(|version| is_alike(version.job())).last();
    // If Nomad no longer keeps the version before it, this version may not be the first.
    let first = first.filter(|first| first.number() == 0 || first.before().is_some());
    let reason = match first {
        _ if row.stop => IdleReason::Stopped,
        Some(first) if first.number() == 0 => IdleReason::RegisteredWithZero,
        Some(first) if first.before().is_some_and(|previous| !has_only_zeros(previous.job())) => {
            IdleReason::ScaledToZero
        }
        _ => IdleReason::HasZero,
    };
    let act = match first {
        Some(first) if reason != IdleReason::HasZero => {
            Some(IdleAct { at: first.at(), by: first.sender().map(|sender| cluster.name_of(&sender)) })
        }
        _ => None,
    };
    let stopping = cluster.health.stopping(&row.key).count();
    let runs = cluster.health.job(&row.key).runs();
    let live_children = runs.under_way() + runs.schedules.len();
    let hold = if row.stop { CheckedJob::new(cluster, row).status_hold() } else { None };
    HealthStatus::Idle(Box::new(Idle { reason, act, stopping, live_children, end: None, hold }))
}

fn of_parent(row: &Job, cluster: &ClusterView<'_>) -> HealthStatus {
    let tracked = cluster.health.job(&row.key);
    let replayed_from = cluster.health.replayed_from;
    let runs = tracked.runs();
    // A snapshot does not show the runs that were collected.
    let is_older = tracked.submitted.index <= replayed_from.index;
    let submitted = if is_older { replayed_from.as_upper_bound() } else { tracked.submitted };
    let failed =
        runs.last_failed.as_ref().map(|run| FailedChild { id: run.child.id.to_string(), end: run.end.clone() });
    let last_ended = runs.last_failed.iter().map(|run| run.launch).fold(runs.last_success, Index::max);
    let trial =
        if runs.last_launch > row.job_modify_index { VersionTrial::Launched } else { VersionTrial::NotLaunched };
    let job = CheckedJob::new(cluster, row);
    // A dispatch of a periodic job only makes a child that has the schedule.
    let children = runs.schedules.iter().filter_map(|key| Some(CheckedJob::new(cluster, cluster.state.job(key)?)));
    let due = |child: &CheckedJob<'_>| next_launch(child, child.model()?.periodic());
    let child = children.min_by_key(|child| due(child).unwrap_or(Timestamp::MAX));
    let scheduled = child.as_ref().unwrap_or(&job);
    let has_schedule = scheduled.row.periodic.is_some_and(|is_enabled| is_enabled || !row.parameterized_block);
    let periodic = if has_schedule { scheduled.model().map(|model| model.periodic()) } else { None };
    let no_launch = periodic.and_then(|periodic| reason_not_to_launch(scheduled, periodic));
    let next_launch = match (periodic, no_launch) {
        (Some(periodic), None) => next_launch(scheduled, periodic),
        _ => None,
    };
    HealthStatus::Parent(Box::new(ParentStatus {
        since: failed.as_ref().map_or(submitted, |failed| submitted.max_by_entry(failed.end.at)),
        live_runs: runs.under_way(),
        revived: cluster.health.revived_children(&row.key, cluster.state.untraced()),
        held: cluster.state.as_far_as_known(|| held_run(&row.key, cluster)),
        schedules: NameList::of(runs.schedules.iter().map(|child| child.id.to_string())),
        has_succeeded: cluster.health.has_successful_run(row),
        failed,
        late_by: runs.late_by,
        trial: (last_ended < row.job_modify_index).then_some(trial),
        last_success: if job.is_scheduled() || runs.under_way() == 0 { runs.succeeded_at } else { None },
        schedule: periodic.map(WrittenSchedule::of),
        next_launch,
        no_launch,
    }))
}

/// Returns a run that has ended, and that an unfinished evaluation keeps pending.
fn held_run(parent: &JobKey, cluster: &ClusterView<'_>) -> Option<HeldRun> {
    cluster.health.runs_that_may_be_held(parent).find_map(|key| {
        let hold = CheckedJob::new(cluster, cluster.state.job(key)?).status_hold()?;
        Some(HeldRun { id: key.id.to_string(), hold })
    })
}

fn reason_not_to_launch(job: &CheckedJob<'_>, periodic: PeriodicModel<'_>) -> Option<NoLaunch> {
    if job.row.periodic == Some(false) {
        return Some(NoLaunch::Disabled);
    }
    if !job.is_scheduled() {
        return Some(NoLaunch::NotDispatched);
    }
    let is_never_due = periodic.launches_after(job.cluster.now.time?).next().is_none() && periodic.is_readable();
    is_never_due.then_some(NoLaunch::NeverDue)
}

/// Returns the next launch that is due. If the evidence lacks the last launch, the schedule still shows the next one.
fn next_launch(job: &CheckedJob<'_>, periodic: PeriodicModel<'_>) -> Option<Timestamp> {
    match job.cluster.state.known(|| due_launches(job, periodic).next()) {
        Some(due) => due,
        None => periodic.launches_after(job.cluster.now.time?).next(),
    }
}

pub(in crate::doctor) fn next_in_schedule(key: &JobKey, cluster: &ClusterView<'_>) -> Option<Timestamp> {
    let job = CheckedJob::new(cluster, cluster.state.job(key)?);
    if !job.is_scheduled() {
        return None;
    }
    job.model()?.periodic().launches_after(cluster.now.time?).next()
}

fn of_long_running_job(row: &Job, capacity: Capacity, cluster: &ClusterView<'_>) -> HealthStatus {
    let tracked = cluster.health.job(&row.key);
    let working_count = tracked.timeline.working_count();
    let job = CheckedJob::new(cluster, row);
    let outage = tracked.timeline.outage();
    // A new version has no deployment until the scheduler has seen it.
    let is_unanswered = || job.pending_evals().any(|eval| eval.triggered_by == "job-register");
    let is_staggered = awaits_next_nodes(&job);
    if cluster.state.deployments_of(&row.key).any(|deployment| deployment.is_active())
        || is_unanswered()
        || is_staggered
    {
        let reaction = if is_staggered { NomadReaction::DelaysNextNodes } else { NomadReaction::WatchesNewAllocation };
        cluster.state.depend_on_job(TableName::Allocs, &row.key);
        let watched = job.allocs_in(&tracked.allocs.without_health_report).next();
        let setting = watched.and_then(|alloc| job.setting_of(alloc, reaction));
        return HealthStatus::Deploying {
            version: row.version,
            submitted: row.job_modify_index,
            working_count,
            setting,
        };
    }
    if let Some(outage) = outage
        && capacity.is_short()
    {
        let is_placed = job.unplaced_group().is_none();
        let has_no_issue = job.failing_tasks().is_empty() && (is_placed || job.pending_evals().next().is_some());
        if has_no_issue && is_placed && is_between_runs(&job) {
            return HealthStatus::BetweenRuns(working_count);
        }
        if has_no_issue && !outage.began_with_loss && !job.has_failed_alloc() {
            return HealthStatus::Starting(working_count);
        }
        return HealthStatus::Degraded { since: outage.since, working_count };
    }
    // An ineligible node does not count while a task of the system job restarts there.
    if capacity.wanted == 0 && tracked.allocs.groups.iter().all(|group| group.count.running == 0) {
        return HealthStatus::idle(IdleReason::WithoutNodes, None);
    }
    let recovery = outage.and_then(|outage| outage.recovery).filter(|recovery| recovery.probation.is_positive());
    let rollback = deployment_reverted::rolled_back(&job).map(|failed| DeploymentReverted::of(&job, failed));
    HealthStatus::Working(Box::new(Working {
        since: tracked.allocs.whole_since.unwrap_or(cluster.now.as_upper_bound()),
        steady: recovery.map(|recovery| recovery.at.after(recovery.probation.unsigned_abs())),
        working_count,
        is_resubmitted: rollback.is_some() && tracked.rollout.resubmitted > row.job_modify_index,
        rollback,
        restart: last_restart(&job),
        checks: working_checks(&job),
        disconnected: disconnected_copies(&job),
    }))
}

/// Returns true during a rolling update without a deployment. An evaluation waits for each of its steps, but other
/// evaluations can finish the update before that one is due.
fn awaits_next_nodes(job: &CheckedJob<'_>) -> bool {
    job.pending_evals().any(|eval| eval.triggered_by == "rolling-update")
        && job.allocs().any(|alloc| !alloc.row.is_terminal() && alloc.version() < job.row.version)
}

/// Returns true if the job has allocations that are starting, and all of them only wait for the next run of a task.
fn is_between_runs(job: &CheckedJob<'_>) -> bool {
    let mut starting = job.allocs_in(&job.tracked.allocs.unsettled).filter(CheckedAlloc::is_starting).peekable();
    starting.peek().is_some() && starting.all(|alloc| alloc.is_between_runs())
}

fn disconnected_copies<'e>(job: &CheckedJob<'e>) -> Option<DisconnectedCopies> {
    let is_copy = |alloc: &CheckedAlloc<'e>| {
        alloc.row.client_status() == ClientStatus::Disconnected && !alloc.row.is_terminal() && job.is_replaced(*alloc)
    };
    let copies: Vec<_> = job.with_issues().into_iter().filter(is_copy).collect();
    Some(DisconnectedCopies {
        setting: job.setting_of(*copies.first()?, NomadReaction::AwaitsClient),
        count: copies.len(),
        nodes: NameList::of(copies.iter().map(|alloc| job.cluster.host_of(alloc.row))),
    })
}

/// Sums up the results of the job's health checks, which only a running cluster has.
fn results_of_checks(job: &CheckedJob<'_>) -> WorkingChecks {
    let checked = job.allocs().filter(|alloc| job.check_results(*alloc).is_some());
    let healths: Vec<_> = checked.map(|alloc| alloc.tracked.check_health).collect();
    if healths.is_empty() {
        return WorkingChecks::None;
    }
    if healths.iter().all(|health| *health == CheckHealth::Passing) {
        let mut unsound = job.allocs().filter_map(|alloc| job.check_results(alloc)?.unsound().next());
        return if unsound.next().is_some() { WorkingChecks::PartlyPassing } else { WorkingChecks::Passing };
    }
    if healths.contains(&CheckHealth::Unseen) { WorkingChecks::Unread } else { WorkingChecks::Starting }
}

/// Returns the results of the job's health checks, or else where somebody can look them up.
fn working_checks(job: &CheckedJob<'_>) -> WorkingChecks {
    if job.cluster.health.live_checks.is_some() {
        return results_of_checks(job);
    }
    let needs = job.needs();
    let allocs = &job.tracked.allocs;
    if !needs.is_known() {
        return WorkingChecks::Unrecorded;
    }
    let wanted = job.tracked.timeline.groups().iter().filter(|group| group.running > 0 || job.is_on_every_node());
    let groups: Vec<_> = wanted.filter_map(|group| needs.group(&group.name)).collect();
    let in_consul = groups.iter().any(|group| group.checks.are_in_consul);
    let Some(group) = groups.iter().find(|group| group.checks.are_in_nomad) else {
        return if in_consul { WorkingChecks::InConsul } else { WorkingChecks::None };
    };
    // The first allocation of the group can be found without reading all of them.
    let first = allocs.last_named(&format!("{}.{}[0]", job.row.key.id, group.name));
    let is_example = |row: &&Alloc| {
        *row.task_group == *group.name && row.client_status() == ClientStatus::Running && !row.is_terminal()
    };
    let first = first.and_then(|id| job.cluster.state.alloc(id)).map(|row| &**row).filter(is_example);
    let example = first.or_else(|| job.rows().filter(is_example).min_by_key(|row| (row.indexes.create, &row.id)));
    let command =
        NomadCommand::new("alloc checks").in_region(&job.cluster.region()).in_namespace(&job.row.key.namespace);
    WorkingChecks::InNomad {
        command: command.with(example.map_or("ALLOC".to_owned(), |row| short(&row.id))),
        in_consul,
    }
}

fn last_restart(job: &CheckedJob<'_>) -> Option<LastRestart> {
    let alloc =
        job.cluster.alloc(job.tracked.allocs.last_restarted.as_ref()?).filter(|alloc| !alloc.row.is_terminal())?;
    let restarted = alloc.tracked.tasks.iter().filter_map(|task| Some((task, task.restart_history.as_ref()?)));
    let (task, history) = restarted.max_by_key(|(_, history)| history.started.time)?;
    let name = task.name.to_string();
    let restarts = task.restarts;
    Some(LastRestart { task: name, alloc: short(&alloc.row.id), restarts, trigger: history.last.clone() })
}

fn of_ended_job(job: &CheckedJob<'_>) -> HealthStatus {
    let CheckedJob { cluster, row, tracked, .. } = *job;
    let end = tracked.ended.clone().or_else(|| cluster.health.run_end(row, cluster.state.untraced()).map(Box::new));
    let Some(mut end) = end else {
        let is_unplaced = cluster.state.known(|| was_never_placed(job)) == Some(true);
        return if is_unplaced { HealthStatus::NeverPlaced } else { HealthStatus::Ended(None) };
    };
    // Somebody has submitted the unchanged job after its end, and Nomad has not run it again.
    if tracked.rollout.resubmitted > end.at.index.max(row.job_modify_index)
        && job.unfinished_evals().next().is_none()
        && tracked.allocs.last_placed < tracked.rollout.resubmitted
    {
        end.resubmitted = Some(tracked.rollout.resubmitted);
    }
    end.revived = cluster.health.revived(row).map(|run| run.restore);
    end.hold = job.status_hold().map(Box::new);
    HealthStatus::Ended(Some(end))
}

/// Returns true if the job has had no allocation. Garbage collection removes allocations together with their
/// evaluation, and the summary still counts them.
fn was_never_placed(job: &CheckedJob<'_>) -> bool {
    let state = &job.cluster.state;
    let created = job.row.indexes.create;
    job.rows().next().is_none()
        && job.traces().has_had_allocs() != Some(true)
        && state.evals_of(&job.row.key).any(|eval| (created..=created.next()).contains(&eval.indexes.create))
}

fn of_batch_job(row: &Job, cluster: &ClusterView<'_>) -> HealthStatus {
    let job = CheckedJob::new(cluster, row);
    if cluster.health.has_ended(row, cluster.state.untraced()) && cluster.health.stopping(&row.key).next().is_none() {
        return of_ended_job(&job);
    }
    cluster.state.depend_on_job(TableName::Allocs, &row.key);
    if let Some(run) = job.only_revived() {
        return HealthStatus::Revived(Box::new(run));
    }
    if let Some(failing) = job.failing_tasks().iter().find(|failing| failing.task.running_since.is_none()) {
        return HealthStatus::Degraded { since: failing.run.first, working_count: None };
    }
    if job.tracked.allocs.groups.iter().any(|group| group.count.running > 0) {
        let since = job.tracked.allocs.starts.first().map(|start| cluster.health.alloc(&start.alloc).changed);
        let revived = cluster.health.revived(row).map(|run| run.restore);
        return HealthStatus::Running { since: since.unwrap_or(cluster.now), revived };
    }
    let has_lost_one = job.rows().any(|alloc| {
        alloc.is_terminal() && (alloc.client_status() != ClientStatus::Complete || alloc.is_server_terminal())
    });
    if has_lost_one
        && let Some(since) = job.allocs().map(|alloc| alloc.tracked.changed).max_by_key(|at| at.entry_order())
    {
        return HealthStatus::Degraded { since, working_count: None };
    }
    HealthStatus::Starting(None)
}

pub(super) fn of_node(id: &Id, cluster: &ClusterView<'_>) -> HealthStatus {
    let Some(node) = cluster.node(id) else {
        let removal = cluster.health.acts.deletion(&ActTarget::Node(id.clone())).map(|act| idle_act(act, cluster));
        let act = match cluster.change_source {
            ChangeSource::Restore => None,
            ChangeSource::Snapshot => removal,
            _ => removal.or(Some(IdleAct { at: cluster.now, by: None })),
        };
        return HealthStatus::idle(IdleReason::Gone, act);
    };
    match node.row.status() {
        NodeStatus::Ready => {
            let arrival = node.tracked.ready_since();
            let base = cluster.health.replayed_from;
            let is_backdated = arrival.is_some_and(|at| !cluster.has_seen_all_since(at.index));
            HealthStatus::ReadyNode { since: arrival.unwrap_or(base.as_upper_bound()), is_backdated }
        }
        _ => HealthStatus::UnreadyNode { status: node.row.status.to_string(), is_retired: node.is_down() },
    }
}

/// Returns the allocations that use a volume, or `None` if the object is not a volume that exists.
pub(in crate::doctor) fn holders(volume: &ClusterObject, cluster: &ClusterView<'_>) -> Option<Vec<VolumeHolder>> {
    let row = cluster.state.row(volume.kind.table(), &volume.key)?;
    let mut holders = match volume.kind {
        ObjectKind::CsiVolume => {
            cluster.tracker.storage.claims(&volume.key).map(|(id, claim)| claim.holder(id, cluster)).collect::<Vec<_>>()
        }
        ObjectKind::HostVolume => {
            let host_volume = row.host_volume()?;
            cluster
                .allocs_on(&host_volume.node_id)
                .filter_map(|alloc| cluster.host_volume_holder(alloc.row, &host_volume.name))
                .collect()
        }
        _ => return None,
    };
    holders.sort();
    Some(holders)
}
