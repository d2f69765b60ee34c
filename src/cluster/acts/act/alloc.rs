//! The actions of acts on an allocation and its tasks. Ledgers store these types, so their names must stay.

use serde::{Deserialize, Serialize};

use super::{RunEnding, StatusRollback, StopCause};
use crate::cluster::acts::issue::{FailedTask, TaskEventFacts, TaskIssue};
use crate::cluster::acts::tasks::RestartReason;
use crate::fsm::id::{Id, Word};

/// A client's decision to start a task again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskRestart {
    pub task: String,
    /// `None` if the event with the reason has dropped out of the client's list.
    pub reason: Option<RestartReason>,
    /// The failure that caused the restart, if the task crashed or failed a health check.
    #[serde(rename = "trouble", default, skip_serializing_if = "Option::is_none")]
    pub issue: Option<TaskIssue>,
    /// If a template caused the restart, this is a recent write of a variable that the template reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<VariableWrite>,
}

/// A request that wrote or deleted a Nomad variable.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct VariableWrite {
    pub path: String,
    /// The name of the sender, if the entry has one.
    pub by: Option<String>,
    pub index: u64,
    pub is_deletion: bool,
}

/// A client's message about a task. The message is `None` if the job is unknown, because its secrets cannot be hidden
/// then.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskMessage {
    pub task: String,
    pub message: Option<String>,
}

/// A client's report that a task failed, or that it waits for a template.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReportedIssue {
    pub task: String,
    pub what: TaskIssue,
    /// The failure repeats an earlier one, and the client has no restart left for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_last_repeat: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AllocAction {
    Placed {
        name: String,
        node: String,
        trigger: Option<Word>,
        replaces: Id,
    },
    /// Somebody asked to stop the allocation.
    Stopped,
    /// Somebody forced a reschedule of the allocation.
    Rescheduled,
    /// Somebody asked to restart the allocation.
    Restarted,
    /// The servers told the client to stop the allocation.
    ToldToStop {
        reason: String,
    },
    Replaced {
        by: Id,
    },
    /// The client status changed to `status`.
    Status {
        status: Word,
        failure: Option<FailedTask>,
    },
    /// The allocation has this status, and its earlier status is unknown.
    Reported {
        status: Word,
        failure: Option<FailedTask>,
    },
    Health {
        is_healthy: bool,
    },
    #[serde(rename = "task_trouble")]
    TaskIssue(ReportedIssue),
    /// The allocation exceeded `max_run_duration`.
    TimedOut,
    /// An allocation of a batch job without a parent ended. `nanos` is how long it ran.
    Ended {
        ending: RunEnding,
        nanos: Option<i64>,
        cause: Option<StopCause>,
    },
    TaskRestart(TaskRestart),
    /// The client began to stop a task that had not ended.
    TaskKill(TaskMessage),
    /// The client's reason for calling the allocation unhealthy.
    Unhealthy(TaskMessage),
    TaskEvent {
        task: String,
        event: TaskEventFacts,
    },
    /// Garbage collection removed the allocation.
    Collected,
    /// The purge of its job removed the allocation.
    Purged,
    Restored(StatusRollback),
}
