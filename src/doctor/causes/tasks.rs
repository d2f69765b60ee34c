//! What changed for a task between its last good run and its trouble: its job, its node, or a variable or a service
//! that it reads.

use super::versions::{self, Aspect, EXECUTION};
use super::{ActWords, nodes, services};
use crate::acts::job_name;
use crate::acts::node_changes::NodeChange;
use crate::acts::templates::{variable_key, variables_read};
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::doctor::failures::FailingTask;
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, ProblemCause};
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};
use crate::health::acts::{ActTarget, RecentAct};
use crate::health::needs::property_name;
use crate::health::stored::named;
use crate::health::tasks::{TaskRun, TrackedTask};
use crate::health::thresholds::{RECENT_CHANGE, REPORT_DELAY, STEADY_RUN, SURVIVAL_WITHOUT_SERVICE};
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// How a client begins to name a variable: `nomad.var.block(path@namespace.region)`.
pub const VARIABLE: &str = "nomad.var.block(";

pub fn template_variable(key: &RowKey) -> String {
    format!("the template's variable {}", key.id)
}

pub fn of_failure<'e>(job: &CheckedJob<'e>, failing: FailingTask<'e>) -> Option<ProblemCause> {
    let FailingTask { alloc, task, run } = failing;
    let version = untried_version(job, alloc, task, run.first);
    let good = last_good_run(job, task);
    let is_suspect = |write: Mark| match (good, &version) {
        (_, Some(version)) => write.index > version.index,
        (Some(TaskRun { started, lasted: Some(_), .. }), _) => write.is_after(started),
        (Some(good), _) => write.is_after(good.started) && run.first.is_within(RECENT_CHANGE, write),
        (None, None) => false,
    };
    let is_cause = |at: Mark| run.first.is_after(at) && is_suspect(at);
    let (spec, group) = (job.spec_of(alloc).unwrap_or_default(), &alloc.row.task_group);
    let node = job.cluster.node(&alloc.row.node_id);
    // A client can report that a driver is broken after the first failure that it caused.
    let driver = || {
        nodes::driver_failure(node?, &job.broken_driver(node?, failing)?)
            .filter(|cause| cause.at().elapsed(run.first) < Some(REPORT_DELAY))
    };
    let property = || {
        let task = named(named(&spec, "TaskGroups", group), "Tasks", &task.name);
        let is_read = |change: &NodeChange| matches!(change, NodeChange::Value { field, .. } if mentions(task, &property_name(field)));
        nodes::last_change(node?, is_read).filter(|cause| is_cause(cause.at()))
    };
    let variable = last_write(job.cluster, variables_read(&job.row.key, &spec, group, &task.name), is_cause);
    let service = services::outage(job, &services::services_read(&spec, group, &task.name), run.first, |down| {
        could_miss(good, down, run.first)
    });
    let signal = || {
        Some(ProblemCause::event(
            run.signalled?,
            format!("task {} of {} was sent a signal", task.name, job_name(&job.row.key)),
        ))
    };
    let dependency = [variable, service, property()].into_iter().flatten().max_by_key(|cause| cause.index);
    driver().or(dependency).or_else(signal).or(version)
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

/// Why a template of the task lacks a value.
pub fn of_template<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, task: &TrackedTask) -> Option<ProblemCause> {
    let wait = task.waiting.as_deref()?;
    let deletion = |variable: &str| {
        let key = variable_key(variable.split(')').next()?, &job.row.key);
        let words = ActWords { verb: "deleted", object: &template_variable(&key), rest: "" };
        job.cluster.deletion(&ActTarget::Variable(key), words).filter(|cause| cause.index < wait.since.index)
    };
    let deleted = wait.message.unredacted().split(VARIABLE).skip(1).find_map(deletion);
    deleted.or_else(|| untried_version(job, alloc, task, wait.since))
}

/// Why an allocation does not start, or does not become healthy, although none of its tasks fails.
pub fn of_delay<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, since: Mark) -> Option<ProblemCause> {
    let (spec, tasks) = (job.spec_of(alloc)?, &alloc.tracked.tasks);
    let read =
        Vec::from_iter(tasks.iter().flat_map(|task| services::services_read(&spec, &alloc.row.task_group, &task.name)));
    let good = tasks.iter().filter_map(|task| task.good).max_by_key(|good| good.started.index);
    services::outage(job, &read, since, |down| could_miss(good, down, since))
        .or_else(|| untried_version(job, alloc, tasks.iter().find(|task| task.pending.is_some())?, since))
        .or_else(|| {
            // The update that replaces an allocation which does not end.
            let previous =
                job.cluster.state.alloc(&alloc.row.previous).filter(|previous| !previous.is_client_terminal())?;
            let is_update =
                previous.job.as_ref().is_some_and(|old| old.version < alloc.version()) && !alloc.tracked.has_run;
            versions::current_at(job.cluster, &job.row.key, alloc.row.indexes.create).filter(|_| is_update)
        })
}

/// A service that ran for long before its first failure had worked. A batch task shows that only by finishing.
fn last_good_run(job: &CheckedJob<'_>, task: &TrackedTask) -> Option<TaskRun> {
    let run = task.run.as_ref().filter(|_| job.row.kind == "service" || job.row.kind == "system");
    run.and_then(|run| run.first_attempt.filter(|first| first.lasted > Some(run.steady_after()))).or(task.good)
}

/// The version that last changed what the task runs, if the task has never worked since.
pub fn untried_version<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    task: &TrackedTask,
    trouble: Mark,
) -> Option<ProblemCause> {
    let group = &alloc.row.task_group;
    if let Some(parent) = job.row.parent() {
        return untried_parent(job.cluster, &parent, group, &EXECUTION, job.row.indexes.create);
    }
    let placed = alloc.row.indexes.create.min(trouble.index);
    let version = versions::last_change(job.cluster, &job.row.key, group, &EXECUTION, placed)?;
    let was_never_healthy = !version.was_stable && !alloc.row.deployment_id.is_empty();
    let has_worked = |other: CheckedAlloc<'e>| {
        other.tracked.tasks.iter().filter(|other| other.name == task.name).any(|task| {
            let good = last_good_run(job, task).filter(|good| good.lasted.is_some() || !was_never_healthy);
            let running = task.running_since.filter(|_| task.run.is_none() && other.version() >= version.number);
            good.is_some_and(|good| good.placed > version.at.index)
                || running.is_some_and(|since| trouble.elapsed(since) > Some(STEADY_RUN))
        })
    };
    // Garbage collection can have removed the allocations in which it worked. A snapshot can be much later than the
    // trouble; then a successful deployment or a missing predecessor hints at such allocations.
    let is_recent = |at: Mark| at.is_within(RECENT_CHANGE, version.at);
    let previous = &alloc.row.previous;
    let may_have_worked = version.was_stable || (!previous.is_empty() && job.cluster.state.alloc(previous).is_none());
    let is_all_known = was_never_healthy || (is_recent(trouble) && (is_recent(job.cluster.now) || !may_have_worked));
    let is_untried = !version.at.is_after(trouble)
        && alloc.version() >= version.number
        && is_all_known
        && !job.all_allocs(group).into_iter().any(has_worked);
    is_untried.then_some(version.cause)
}

/// The version of a periodic or parameterized job from which a child was launched, if no run of it has succeeded.
pub fn untried_parent(
    cluster: &ClusterView<'_>,
    parent: &JobKey,
    group: &str,
    aspect: &Aspect,
    launch: Index,
) -> Option<ProblemCause> {
    let version = versions::last_change(cluster, parent, group, aspect, launch)?;
    let children = || cluster.state.children(parent);
    let launched = cluster.state.summary(parent).and_then(|summary| summary.children).map(|counts| counts.as_array());
    let is_all_known = version.at.index > cluster.health.replayed_from.index
        || children().any(|child| child.indexes.create < version.at.index && child.status == "dead")
        || launched.is_some_and(|counts| counts.into_iter().fold(0, i64::saturating_add) == children().count() as i64);
    (is_all_known && cluster.health.job(parent).runs().last_success < version.at.index).then_some(version.cause)
}

/// The last suspect write or deletion of any of these variables.
pub fn last_write(
    cluster: &ClusterView<'_>,
    variables: Vec<RowKey>,
    is_suspect: impl Fn(Mark) -> bool,
) -> Option<ProblemCause> {
    let of_variable = |key: RowKey| {
        let object = &template_variable(&key);
        let row = cluster.state.row(TableName::Variables, &key);
        let stored = row.map(|row| {
            let time = cluster.stored.value(row.origin).read::<VariableDetails<'_>>().modify_time;
            RecentAct::anonymous(Mark::at(row.indexes.modify, time))
        });
        let took_effect =
            |act: &&RecentAct| act.is_certain || row.is_some_and(|row| row.indexes.modify == act.at.index);
        let acts = stored.iter().chain(cluster.health.acts.on(&ActTarget::Variable(key)));
        let act = acts.filter(took_effect).filter(|act| is_suspect(act.at)).max_by_key(|act| act.at.index)?;
        let verb = match act.is_deletion {
            true => "deleted",
            false if row.is_some_and(|row| row.indexes.create == act.at.index) => "created",
            false => "changed",
        };
        Some(cluster.act(act.at, act.by.as_ref(), ActWords { verb, object, rest: "" }))
    };
    variables.into_iter().filter_map(of_variable).max_by_key(|cause| cause.index)
}
