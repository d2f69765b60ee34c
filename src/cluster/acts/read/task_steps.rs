//! Reads the acts that say why a client restarts or kills a task, and why it calls an allocation unhealthy.
//!
//! Each report repeats the last ten events of a task. An event becomes an act in the first report that has it.

use std::collections::HashMap;

use super::ActReader;
use super::context::AllocContext;
use crate::cluster::acts::issue::{TaskIssue, quoted};
use crate::cluster::acts::job_secrets::JobSecrets;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::tasks::{
    Interruption, RESTART_SIGNAL, RestartReason, TaskFailure, TaskNews, TaskReader, TaskStep,
};
use crate::cluster::acts::{Act, AllocAction, Effect, ObjectAction, Scope, TaskMessage, TaskRestart, VariableWrite};
use crate::cluster::model::JobModel;
use crate::entry::body::task_events::{self, TaskState};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::types::JobKey;

/// The type of the event with which a client decides to start a task again.
const RESTARTING: &str = "Restarting";

/// The act of a restart names the write of a variable if the restart follows it within this many nanoseconds.
const RECENT_WRITE_NANOS: i128 = 5 * 60 * 1_000_000_000;

/// The last write of each variable, with its time in Unix nanoseconds.
#[derive(Default)]
pub(super) struct VariableWrites(HashMap<RowKey, (i128, VariableWrite)>);

impl VariableWrites {
    pub fn note(&mut self, object: &ClusterObject, action: &ObjectAction, act: &Act) {
        use ObjectAction::{Changed, Created, Deleted, Written};
        let is_write = object.kind == ObjectKind::Variable
            && act.effect == Effect::Applied
            && matches!(action, Created | Changed(_) | Written | Deleted);
        if is_write && let Some(at) = act.at.time {
            let write = VariableWrite {
                path: object.key.id.to_string(),
                by: act.sender.is_user().then(|| act.sender.to_string()),
                index: act.at.index.0,
                is_deletion: *action == Deleted,
            };
            self.0.insert(object.key.clone(), (at.time.as_nanosecond(), write));
        }
    }

    /// Forgets the variables that were deleted, once no restart can follow the deletion any more.
    pub fn forget_unused(&mut self, state: &State, now: Option<i128>) {
        let is_recent = |time: i128| now.is_none_or(|now| now - time <= RECENT_WRITE_NANOS);
        self.0.retain(|key, (time, _)| is_recent(*time) || state.row(TableName::Variables, key).is_some());
    }
}

/// One task in a report or a snapshot.
#[derive(Clone, Copy)]
pub(super) struct ReportedTask<'t> {
    pub name: &'t str,
    pub state: &'t TaskState<'t>,
    pub job: Option<&'t JobKey>,
    pub context: Option<&'t AllocContext>,
}

/// An act about a task, at the time of its event by the client's clock.
pub(super) struct TimedAction {
    pub time: i64,
    pub action: AllocAction,
}

/// Returns false if the events of a task can give no act, neither in this file nor as a failure or a wait.
pub(super) fn is_eventful(task: &TaskState<'_>, scope: Scope) -> bool {
    let gives_act = |news: &TaskNews| match news.step {
        TaskStep::Failed(_) | TaskStep::Waiting(_) | TaskStep::Unhealthy(_) => true,
        TaskStep::Interrupted(Interruption::Kill(_)) => scope == Scope::Object,
        _ => false,
    };
    task.events.iter().any(|event| event.kind == RESTARTING) || TaskReader::default().read(task).iter().any(gives_act)
}

/// Returns false if no task in an entry was told to restart. This is much cheaper than decoding the events.
pub(super) fn has_restart_signal(data: &[u8]) -> bool {
    memchr::memmem::find(data, RESTART_SIGNAL.as_bytes()).is_some()
}

/// Returns the times, by the client's clock, at which somebody asked to restart a task of the allocation at `offset`.
pub(super) fn requested_restarts(data: &[u8], offset: u64) -> Vec<i64> {
    let tasks = task_events::read(data, offset).unwrap_or_default().tasks.0;
    let news = tasks.iter().flat_map(|(_, task)| TaskReader::default().read(task));
    let request = TaskStep::Interrupted(Interruption::Restart(RestartReason::Request));
    news.filter(|news| news.step == request).map(|news| news.time).collect()
}

impl ActReader<'_> {
    /// Returns the restarts, kills and health reports among the events of a task. `is_new` chooses events by their
    /// time.
    pub(super) fn task_steps(&self, task: ReportedTask<'_>, is_new: impl Fn(i64) -> bool) -> Vec<TimedAction> {
        let news = TaskReader::default().read(task.state);
        let mut actions = Vec::new();
        for (position, event) in task.state.events.iter().enumerate() {
            if event.kind == RESTARTING && is_new(event.time) {
                let until_then: Vec<&TaskNews> = news.iter().filter(|news| news.time <= event.time).collect();
                // A restart signal comes two events before the restart. If those have dropped out of the list, an exit
                // may not be the real reason, so no reason is given.
                let restart = self.describe_restart(task, if position < 2 { &[] } else { &until_then });
                actions.push(TimedAction { time: event.time, action: AllocAction::TaskRestart(restart) });
            }
        }
        for news in news.iter().filter(|news| is_new(news.time)) {
            let task_message = |message| TaskMessage {
                task: task.name.to_owned(),
                message: quoted(message, self.secrets_of_task(task)),
            };
            let action = match &news.step {
                TaskStep::Unhealthy(message) => AllocAction::Unhealthy(task_message(message)),
                TaskStep::Interrupted(Interruption::Kill(message)) if self.scope == Scope::Object => {
                    AllocAction::TaskKill(task_message(message))
                }
                _ => continue,
            };
            actions.push(TimedAction { time: news.time, action });
        }
        actions
    }

    /// Describes a restart with its reason. `news` has the steps of the task up to that restart.
    fn describe_restart(&self, task: ReportedTask<'_>, news: &[&TaskNews]) -> TaskRestart {
        let mut restart = TaskRestart { task: task.name.to_owned(), reason: None, issue: None, after: None };
        let is_reason = |news: &&TaskNews| {
            matches!(news.step, TaskStep::Failed(_) | TaskStep::Interrupted(Interruption::Restart(_)))
        };
        let last = news.iter().rposition(|news| is_reason(news) || news.step == TaskStep::Started);
        let Some(last) = last else { return restart };
        let Some((before, [cause, ..])) = news.split_at_checked(last) else { return restart };
        match &cause.step {
            TaskStep::Failed(failure) => {
                // A kill that is followed by a restart comes from a health check. Other kills fail the task for good.
                let is_check = matches!(failure, TaskFailure::Killed(_));
                restart.reason = Some(if is_check { RestartReason::Check } else { RestartReason::Crash });
                restart.issue = Some(TaskIssue::of_failure(failure, || self.secrets_of_task(task)));
            }
            TaskStep::Interrupted(Interruption::Restart(reason)) => {
                restart.reason = Some(*reason);
                if *reason == RestartReason::Template {
                    // The task already had what was written before its previous restart or its first start.
                    let started = || before.iter().find(|news| news.step == TaskStep::Started);
                    let since = before.iter().rfind(|news| is_reason(news)).or_else(started);
                    restart.after = self.write_before(task, since.map(|news| news.time));
                }
            }
            _ => {}
        }
        restart
    }

    /// Returns the last write of a variable that can restart the task, if it is recent and not earlier than `since`.
    fn write_before(&self, task: ReportedTask<'_>, since: Option<i64>) -> Option<VariableWrite> {
        let earliest = (self.time?.time.as_nanosecond() - RECENT_WRITE_NANOS).max(since.unwrap_or(0).into());
        let spec = self.job_row(task.context?.job)?;
        let variables = JobModel::of(&spec).task(&task.context?.group, task.name)?.variables_that_restart(task.job?);
        let writes = variables.iter().filter_map(|key| self.variable_writes.0.get(key));
        let recent = writes.filter(|(time, _)| *time >= earliest).map(|(_, write)| write);
        recent.max_by_key(|write| write.index).cloned()
    }

    fn secrets_of_task(&self, task: ReportedTask<'_>) -> Option<JobSecrets> {
        self.secrets_of(task.context?.job)
    }
}
