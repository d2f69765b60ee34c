//! What an allocation that has not started waits for, by the last events of its tasks.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::acts::short;
use crate::cluster::acts::tasks::TaskWait;
use crate::cluster::health::Mark;
use crate::cluster::model::LifecyclePhase;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::settings::{DecidingSetting, NomadReaction};
use crate::doctor::types::shared_error::SharedError;
use crate::doctor::types::wording::Wording;
use crate::types::Index;

/// Each `alloc` is a short ID, and each `task` is the name of a task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AllocWait {
    /// The client has not reported on the allocation.
    Unreported { alloc: String },
    /// The client has the allocation, but has not started its tasks.
    Unstarted { alloc: String },
    /// The allocation waits for the end of `alloc`, which it replaces on the same node.
    Predecessor {
        alloc: String,
        /// A task of the predecessor that still runs.
        task: Option<String>,
        /// What the client said when it began to stop the predecessor.
        message: Option<String>,
    },
    /// The task waits for a prestart task to finish.
    Prestart { task: String, prestart: String },
    /// The task waits for its restart, which is routine if it has exited with 0 by design.
    Restart { task: String, due: Option<Timestamp>, is_routine: bool },
    /// The client is at a step that takes time, such as the download of an image.
    Step { task: String, message: String },
}

impl AllocWait {
    pub fn of<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Self {
        let needs = job.needs();
        let tasks = &alloc.tracked.tasks;
        let lifecycle_phase = |task: &str| needs.group(&alloc.row.task_group)?.lifecycle_phase(task);
        let pending = || {
            tasks
                .iter()
                .filter(|task| task.pending.is_some() && lifecycle_phase(&task.name) != Some(LifecyclePhase::Poststop))
        };
        let prestart = tasks
            .iter()
            .find(|task| task.running_since.is_some() && lifecycle_phase(&task.name) == Some(LifecyclePhase::Prestart));
        for pending_task in pending() {
            let task = pending_task.name.to_string();
            match &pending_task.pending {
                // The task waits for the prestart task, whatever its last event was.
                _ if prestart.is_some() && lifecycle_phase(&pending_task.name) != Some(LifecyclePhase::Prestart) => {}
                Some(TaskWait::Restart { due, is_routine }) => {
                    let due = Mark::at(Index(0), *due);
                    let due = if job.is_given_up_by(due, alloc) { None } else { due.time };
                    return AllocWait::Restart { task, due, is_routine: *is_routine };
                }
                Some(TaskWait::Step(message)) => {
                    let message = job.quote(alloc, message);
                    if let Some(message) = message.filter(|message| !message.is_empty()) {
                        return AllocWait::Step { task, message };
                    }
                }
                Some(TaskWait::Turn) | None => {}
            }
        }
        if let Some(previous) = job.cluster.alloc(&alloc.row.previous)
            && !alloc.tracked.has_run
            && previous.row.is_server_terminal()
            && !previous.row.is_client_terminal()
            && previous.row.node_id == alloc.row.node_id
        {
            let running = previous.tracked.tasks.iter().find(|task| task.running_since.is_some());
            return AllocWait::Predecessor {
                alloc: short(&previous.row.id),
                task: running.map(|task| task.name.to_string()),
                message: job.kill_message(previous),
            };
        }
        let Some(task) = pending().next() else { return AllocWait::Unreported { alloc: short(&alloc.row.id) } };
        match prestart {
            Some(prestart) => AllocWait::Prestart { task: task.name.to_string(), prestart: prestart.name.to_string() },
            None => AllocWait::Unstarted { alloc: short(&alloc.row.id) },
        }
    }

    pub fn words(&self, wording: Wording) -> String {
        let tense = wording.tense;
        let has = tense.has();
        let waits = tense.pick("waits", "waited");
        match self {
            AllocWait::Unreported { alloc } => format!("its client {has} not reported on allocation {alloc}"),
            AllocWait::Unstarted { alloc } => {
                format!("its client {has} received allocation {alloc}, but not started its tasks")
            }
            AllocWait::Predecessor { alloc, task, message } => {
                let task = task
                    .as_ref()
                    .map(|task| format!(", whose task {task} still {}", tense.pick("runs", "ran")))
                    .unwrap_or_default();
                let message = message.as_ref().map(|message| format!(" (\"{message}\")")).unwrap_or_default();
                format!("it {waits} for the end of its previous allocation {alloc}{task}{message}")
            }
            AllocWait::Prestart { task, prestart } => {
                format!("task {task} {waits} for the prestart task {prestart} to finish")
            }
            AllocWait::Restart { task, due, is_routine } => {
                let exit = if *is_routine { "exited with 0, and " } else { "" };
                let time = due.map(|time| format!(" at {}", wording.time(time))).unwrap_or_default();
                format!("task {task} {exit}{waits} for its restart{time}")
            }
            AllocWait::Step { task, message } => {
                format!("the last event of task {task} {} \"{}\"", tense.is(), wording.message(message))
            }
        }
    }

    /// Returns the setting that explains why the allocation waits.
    pub fn setting<'e>(&self, job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<DecidingSetting> {
        match self {
            AllocWait::Predecessor { .. } => job.setting_for_slow_stop(job.cluster.alloc(&alloc.row.previous)?),
            AllocWait::Restart { is_routine: true, .. } => job.setting_of(alloc, NomadReaction::RestartsAfterExitZero),
            _ => None,
        }
    }

    /// Returns the wait as an error that can be compared with those of other jobs.
    pub fn error<'e>(&self, job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> SharedError {
        match self {
            AllocWait::Step { task, message } => {
                job.reported_error(&format!("their last task event is {message}"), alloc, task)
            }
            AllocWait::Unreported { .. } => SharedError::common("the client has not reported"),
            _ => SharedError::common("a task has not started"),
        }
    }
}
