//! What changed for a task between its last good run and its trouble: its job, its node, or a variable or a service
//! that it reads.
//!
//! Each of these is asked on its own. An act that the error names is the cause. Otherwise the act that is closest to the
//! task leads, and a second suspect keeps an update from counting as proven.

use std::sync::Arc;

use super::cause::{ActChange, CauseLink, ChangedObject, ProblemCause};
use super::hosts::{self, HostSuspicion};
use super::versions::VersionHistory;
use super::{nodes, services, updates, variables};
use crate::acts::node_changes::NodeChange;
use crate::acts::tasks::TaskFailure;
use crate::acts::templates::variables_read;
use crate::acts::trouble::Trouble;
use crate::doctor::cluster::errors::ExternalError;
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::track_record::last_good_run;
use crate::health::Mark;
use crate::health::needs::property_name;
use crate::health::runs::{FailedRuns, FailedTaskFacts};
use crate::health::stored::named;
use crate::health::tasks::{TaskRun, TrackedTask};
use crate::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, SURVIVAL_WITHOUT_SERVICE, UNRELATED_FAILURES};
use crate::rows::Row;

/// The trouble of one task, as far as it decides which acts bear on it.
pub struct TaskSymptom<'s> {
    pub task: &'s str,
    pub since: Mark,
    pub kind: TroubleKind,
    /// The client's error. It can quote secrets, so it is only searched.
    pub message: Option<&'s str>,
    /// False for a single crash, which any version can have.
    pub is_repeatable: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TroubleKind {
    /// The task could not be started, or its start takes too long.
    Start,
    /// A template waits for a value.
    Template,
    Crash,
    OutOfMemory,
    /// The client stopped the task, mostly because a health check failed.
    Killed,
    /// The task runs, but its allocation does not become healthy.
    Unhealthy,
}

impl<'e> TaskSymptom<'e> {
    fn of_failure(FailingTask { task, run, .. }: FailingTask<'e>) -> Self {
        let (kind, message) = match &run.failure {
            TaskFailure::Start { message, .. } => (TroubleKind::Start, Some(message.unredacted())),
            TaskFailure::Killed(message) => (TroubleKind::Killed, Some(message.unredacted())),
            TaskFailure::Exit { .. } => (TroubleKind::Crash, None),
            TaskFailure::OutOfMemory => (TroubleKind::OutOfMemory, None),
        };
        let is_repeatable = run.count > 1 || kind == TroubleKind::Start;
        TaskSymptom { task: &task.name, since: run.first, kind, message, is_repeatable }
    }

    fn is_external(&self) -> bool {
        self.message.and_then(ExternalError::of).is_some()
    }
}

pub fn of_failure<'e>(job: &CheckedJob<'e>, failing: FailingTask<'e>) -> Option<ProblemCause> {
    let failing = first_like(job, failing);
    let FailingTask { alloc, task, run } = failing;
    let (cluster, symptom) = (job.cluster, TaskSymptom::of_failure(failing));
    let node = cluster.node(&alloc.row.node_id);
    // A client can report that a driver is broken after the first failure that it caused.
    let driver = node.and_then(|node| nodes::driver_failure(node, &job.broken_driver(node, failing)?));
    let driver = driver.filter(|cause| cause.at().elapsed(run.first) < Some(REPORT_DELAY));
    let denial = || variables::denial(cluster, &job.row.key, symptom.message?, run.first);
    if let Some(cause) = driver.or_else(denial) {
        return Some(cause);
    }
    let update = updates::of_task(job, alloc, &symptom);
    if symptom.is_external()
        || update.cause.as_ref().is_some_and(|cause| cause.links.contains(&CauseLink::NamedInError))
    {
        return update.cause;
    }
    let good = last_good_run(job, task);
    let is_suspect = |change: Mark| {
        run.first.is_after(change)
            && match good {
                Some(TaskRun { started, lasted: Some(_), .. }) => change.is_after(started),
                Some(good) => change.is_after(good.started) && run.first.is_within(RECENT_CHANGE, change),
                None => update.untried_since.is_some_and(|version| change.index > version),
            }
    };
    let (spec, group) = (job.spec_of(alloc).unwrap_or_default(), &alloc.row.task_group);
    let property = node.and_then(|node| {
        let task = named(named(&spec, "TaskGroups", group), "Tasks", &task.name);
        let is_read = |change: &NodeChange| matches!(change, NodeChange::Value { field, .. } if mentions(task, &property_name(field)));
        nodes::last_change(node, is_read).filter(|cause| is_suspect(cause.at())).map(ProblemCause::suspected)
    });
    let services = services::services_read(&spec, group, &task.name);
    let variable = variable_write(job, failing, &spec, is_suspect);
    let reloaded = run.reloaded.filter(|_| variable.is_none());
    let service = services::outage(job, &services, run.first, reloaded, |down| could_miss(good, down, run.first));
    // Either of the two can have made the template restart the task.
    let variable = variable.map(|write| if service.is_some() { write.suspected() } else { write });
    let dependency = [variable, service, property].into_iter().flatten().max_by_key(|cause| (cause.basis, cause.index));
    let signal = run.signalled.map(|at| {
        let change = ActChange::Signalled { task: task.name.to_string() };
        cluster.event(at, ChangedObject::Job(job.row.key.clone()), change).suspected()
    });
    weigh(job, alloc, &symptom, dependency.or(signal), update.cause)
}

/// Chooses among a change of something that the task depends on, an update of its job, and its node.
fn weigh<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
    dependency: Option<ProblemCause>,
    update: Option<ProblemCause>,
) -> Option<ProblemCause> {
    let host = hosts::of_task(job, alloc, symptom);
    let Some(update) = update else { return dependency.or(host.map(|host| host.cause)) };
    let doubted =
        |other: ProblemCause| ProblemCause { alternative: Some(Arc::new(other)), ..update.clone().suspected() };
    let has_worked = update.links.iter().any(|link| matches!(link, CauseLink::FailedSoonAfter { .. }));
    Some(match (dependency, host) {
        (Some(dependency), _) if dependency.is_proven() || has_worked || dependency.index > update.index => dependency,
        (Some(dependency), _) if dependency.through.is_some() => dependency.suspected(),
        (Some(dependency), _) => doubted(dependency),
        (None, Some(HostSuspicion { cause, outweighs_update: true })) => cause,
        (None, Some(host)) => doubted(host.cause),
        (None, None) if hosts::has_troubled_neighbour(job, alloc, symptom) => update.suspected(),
        (None, None) => update,
    })
}

/// An update is innocent if the job failed in the same way before it. This returns the failure in the oldest version
/// from which the task has not recovered.
fn first_like<'e>(job: &CheckedJob<'e>, failing: FailingTask<'e>) -> FailingTask<'e> {
    let (name, allocs) = (&*failing.task.name, job.all_allocs(&failing.alloc.row.task_group));
    let is_unrecovered = |other: &FailingTask<'e>| {
        let mut later = allocs.iter().filter(|alloc| alloc.row.indexes.create > other.run.first.index);
        let is_recent = failing.run.first.is_within(UNRELATED_FAILURES, other.run.latest);
        other.task.has_trouble(job.cluster.now)
            && (is_recent || job.is_left_failed(other.alloc))
            && !later.any(|alloc| alloc.has_run_well(job, name, failing.run.first))
    };
    let older =
        allocs.iter().filter(|alloc| alloc.version() < failing.alloc.version()).flat_map(|alloc| alloc.failures());
    let alike = older.filter(|other| {
        *other.task.name == *name && other.task.has_failed_here && other.run.failure.is_like(&failing.run.failure)
    });
    alike.filter(is_unrecovered).min_by_key(|other| (other.alloc.version(), other.run.first.index)).unwrap_or(failing)
}

/// The last suspect write of a variable that the task reads. It is proven if it is the only one, and made a template
/// restart the task, which then failed.
fn variable_write(
    job: &CheckedJob<'_>,
    FailingTask { alloc, task, run }: FailingTask<'_>,
    spec: &Row,
    is_suspect: impl Fn(Mark) -> bool,
) -> Option<ProblemCause> {
    // What a variable holds cannot keep a driver from starting a task.
    if matches!(&run.failure, TaskFailure::Start { step, .. } if step == "driver failure") {
        return None;
    }
    let read = variables_read(&job.row.key, spec, &alloc.row.task_group, &task.name);
    let mut writes = variables::writes(job.cluster, &read, is_suspect);
    let mut last = writes.pop()?;
    last.alternative = writes.iter().rfind(|other| other.accessor != last.accessor).cloned().map(Arc::new);
    let has_restarted = run.reloaded.is_some_and(|at| at.is_after(last.at()) && at.is_within(REPORT_DELAY, last.at()));
    Some(match has_restarted {
        true => last.proven_if(writes.is_empty()).linked(CauseLink::TemplateRestart),
        false => last,
    })
}

/// Whether the task has not shown that it works while a service is down.
fn could_miss(good: Option<TaskRun>, down: Mark, trouble: Mark) -> bool {
    match good {
        Some(TaskRun { started, lasted: Some(lasted), .. }) => down
            .elapsed(started)
            .is_some_and(|before| !before.is_negative() && lasted - before < SURVIVAL_WITHOUT_SERVICE),
        Some(good) => down.is_after(good.started) && trouble.elapsed(down) < Some(RECENT_CHANGE),
        None => true,
    }
}

/// Whether a task interpolates a property of its node, such as `meta.zone`.
fn mentions(value: &Row, property: &str) -> bool {
    match value {
        Row::Text(text) => text.split(property).skip(1).any(|rest| rest.starts_with(['}', '"', '`'])),
        Row::List(items) => items.iter().any(|item| mentions(item, property)),
        Row::Object(fields) => {
            fields.iter().any(|(key, field)| key != "Constraints" && key != "Affinities" && mentions(field, property))
        }
        Row::Null | Row::Bool(_) | Row::Number(_) => false,
    }
}

/// Why the newest runs of a periodic or parameterized job have failed.
pub fn of_runs(job: &CheckedJob<'_>, runs: &FailedRuns, failure: Option<&FailedTaskFacts>) -> Option<ProblemCause> {
    let (key, group) = (&job.row.key, &*runs.last.group);
    let (task, trouble) = (failure.map_or("", |failure| &failure.task), failure.map(|failure| &failure.trouble));
    let kind = match trouble {
        Some(Trouble::NotStarted { .. }) => TroubleKind::Start,
        Some(Trouble::OutOfMemory) => TroubleKind::OutOfMemory,
        _ => TroubleKind::Crash,
    };
    let message = trouble.and_then(Trouble::message);
    let symptom = TaskSymptom { task, since: runs.since, kind, message, is_repeatable: runs.count > 1 };
    let update = updates::of_run(job.cluster, key, group, &symptom, runs.first_launch);
    if symptom.is_external() || update.cause.as_ref().is_some_and(ProblemCause::is_proven) {
        return update.cause;
    }
    let last_success = Some(job.tracked.runs().last_success).filter(|index| index.0 > 0);
    let after = update.untried_since.or(last_success)?;
    let read = variables_read(key, &job.spec(), group, task);
    variables::writes(job.cluster, &read, |write| write.index > after && runs.since.is_after(write))
        .pop()
        .or(update.cause)
}

/// Why a template of the task lacks a value.
pub fn of_template<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, task: &TrackedTask) -> Option<ProblemCause> {
    let wait = task.waiting.as_deref()?;
    let (message, since) = (wait.message.unredacted(), wait.since);
    let symptom = TaskSymptom {
        task: &task.name,
        since,
        kind: TroubleKind::Template,
        message: Some(message),
        is_repeatable: true,
    };
    variables::denial(job.cluster, &job.row.key, message, since)
        .or_else(|| updates::of_task(job, alloc, &symptom).cause)
}

/// Why an allocation does not start, or does not become healthy, although none of its tasks fails.
pub fn of_delay<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, since: Mark) -> Option<ProblemCause> {
    let (spec, tasks) = (job.spec_of(alloc)?, &alloc.tracked.tasks);
    let previous = job.cluster.state.alloc(&alloc.row.previous).filter(|previous| !previous.is_client_terminal());
    if let Some(previous) = previous.filter(|_| !alloc.tracked.has_run) {
        // The update stopped an allocation that does not end. Why it does not end is not in the log.
        let is_update = previous.job.as_ref().is_some_and(|old| old.version < alloc.version());
        let history = VersionHistory::of(job.cluster, &job.row.key);
        return history.current_at(alloc.row.indexes.create)?.suspect().filter(|_| is_update);
    }
    let read =
        Vec::from_iter(tasks.iter().flat_map(|task| services::services_read(&spec, &alloc.row.task_group, &task.name)));
    let good = tasks.iter().filter_map(|task| task.good).max_by_key(|good| good.started.index);
    let service = services::outage(job, &read, since, None, |down| could_miss(good, down, since));
    let pending = tasks.iter().find(|task| task.pending.is_some());
    // A task can wait for a prestart task, so whatever decides what tasks do bears on a slow start.
    let kind = if pending.is_some() { TroubleKind::Crash } else { TroubleKind::Unhealthy };
    let Some(task) = pending.or(tasks.first()) else { return service };
    let is_repeatable = alloc.row.health.is_some_and(|health| health.healthy == Some(false));
    let symptom = TaskSymptom { task: &task.name, since, kind, message: None, is_repeatable };
    let update = updates::of_task(job, alloc, &symptom);
    weigh(job, alloc, &symptom, service, update.cause.filter(|_| update.untried_since.is_some()))
}
