//! What changed for a task between its last good run and its trouble: its job, or a variable that it reads.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::ActWords;
use super::versions::{self, Aspect, EXECUTION};
use crate::doctor::job_view::{AllocView, FailingTask, JobView};
use crate::doctor::problem::MINUTE;
use crate::doctor::stored::named;
use crate::doctor::tracker::acts::{ActTarget, RecentAct};
use crate::doctor::tracker::allocs::{STEADY, TaskRun, TrackedTask};
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, ProblemCause};
use crate::entry::body::details::VariableDetails;
use crate::fsm::table::{RowKey, TableName};
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// Within this time, garbage collection and the clients' short lists of events hide little.
pub const RECENT: i64 = 30 * MINUTE;

pub fn template_variable(key: &RowKey) -> String {
    format!("the template's variable {}", key.id)
}

pub fn of_failure<'e>(job: &JobView<'e>, failing: FailingTask<'e>) -> Option<ProblemCause> {
    let FailingTask { alloc, task, run } = failing;
    let version = untried_version(job, alloc, task, run.first);
    let good = last_good_run(job, task);
    let is_suspect = |write: Mark| match (good, &version) {
        (_, Some(version)) => write.index > version.index,
        (Some(TaskRun { started, lasted: Some(_), .. }), _) => write.is_after(started),
        (Some(good), _) => write.is_after(good.started) && run.first.since(write).is_some_and(|time| time < RECENT),
        (None, None) => false,
    };
    let spec = job.spec_of(alloc).unwrap_or_default();
    let read = variables_read(&job.row.key, &spec, &alloc.row.task_group, &task.name);
    last_write(job.cluster, read, |write| run.first.is_after(write) && is_suspect(write)).or(version)
}

/// A service that ran for long before its first failure had worked. A batch task shows that only by finishing.
fn last_good_run(job: &JobView<'_>, task: &TrackedTask) -> Option<TaskRun> {
    let run = task.run.as_ref().filter(|_| job.row.kind == "service" || job.row.kind == "system");
    run.and_then(|run| run.first_attempt.filter(|first| first.lasted > Some(run.steady_after()))).or(task.good)
}

/// The version that last changed what the task runs, if the task has never worked since.
pub fn untried_version<'e>(
    job: &JobView<'e>,
    alloc: AllocView<'e>,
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
    let has_worked = |other: AllocView<'e>| {
        other.tracked.tasks.iter().filter(|other| other.name == task.name).any(|task| {
            let good = last_good_run(job, task).filter(|good| good.lasted.is_some() || !was_never_healthy);
            let running = task.running_since.filter(|_| task.run.is_none() && other.version() >= version.number);
            good.is_some_and(|good| good.placed > version.at.index)
                || running.is_some_and(|since| trouble.since(since) > Some(STEADY))
        })
    };
    // Garbage collection can have removed the allocations in which it worked.
    let is_all_known = was_never_healthy || trouble.since(version.at).is_some_and(|time| time < RECENT);
    let is_untried = alloc.version() >= version.number && is_all_known && !job.allocs_of(group).any(has_worked);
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
    let is_all_known = version.at.index > cluster.tracker.replayed_from
        || children().any(|child| child.indexes.create < version.at.index && child.status == "dead")
        || launched.is_some_and(|counts| counts.into_iter().fold(0, i64::saturating_add) == children().count() as i64);
    (is_all_known && cluster.tracker.job(parent).last_success < version.at.index).then_some(version.cause)
}

/// The variables that a task's templates name outright.
pub fn variables_read(job: &JobKey, spec: &Row, group: &str, task: &str) -> Vec<RowKey> {
    static CALL: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"nomadVar(?:Exists)?\s+["`]([^"`]+)["`]"#).ok());
    let templates = named(named(spec, "TaskGroups", group), "Tasks", task).list("Templates");
    let calls = CALL.iter().flat_map(|call| templates.iter().flat_map(|t| call.captures_iter(t.text("EmbeddedTmpl"))));
    calls.filter_map(|call| Some(variable_key(call.get(1)?.as_str(), job))).collect()
}

/// Reads `path`, `path@namespace` or `path@namespace.region`.
pub fn variable_key(text: &str, job: &JobKey) -> RowKey {
    match text.split_once('@') {
        Some((path, place)) => RowKey::new(place.split('.').next().unwrap_or(place), path),
        None => RowKey::new(job.namespace.clone(), text),
    }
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
            RecentAct {
                at: Mark::at(row.indexes.modify, time),
                by: None,
                is_deletion: false,
                is_certain: true,
                reason: None,
            }
        });
        let took_effect =
            |act: &&RecentAct| act.is_certain || row.is_some_and(|row| row.indexes.modify == act.at.index);
        let acts = stored.iter().chain(cluster.tracker.acts.on(&ActTarget::Variable(key)));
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
