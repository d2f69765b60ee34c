//! Reads the task events that clients report, and distinguishes failures from requested restarts and stops.
//!
//! [`TaskReader`] turns the events of one task into steps, such as a start or a failure. An exit alone does not show
//! whether the task failed, so the reader remembers whether the client had asked the task to end.

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

use super::job_secrets::JobSecrets;
use crate::cluster::model::statuses::{HasStatus, TaskStatus};
use crate::entry::body::task_events::{TaskEvent, TaskState};
use crate::types::text::cut;

/// The type of the event with which each restart of a running task begins.
pub(crate) const RESTART_SIGNAL: &str = "Restart Signaled";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TaskFailure {
    Exit {
        code: i64,
        signal: i64,
    },
    OutOfMemory,
    /// A health check or a hook made the client end the task.
    Killed(ClientMessage),
    /// The client started again, and the task was gone, as after a reboot.
    NotRestored,
    /// The task could not start. `step` is the type of the event, such as `driver failure`.
    Start {
        step: String,
        message: ClientMessage,
    },
}

impl TaskFailure {
    /// An exit with 0, which is a failure only for a task that should keep running.
    pub const CLEAN_EXIT: TaskFailure = TaskFailure::Exit { code: 0, signal: 0 };

    pub(crate) fn of_exit(event: &TaskEvent<'_>) -> Self {
        if event.details.oom_killed == "true" {
            TaskFailure::OutOfMemory
        } else {
            TaskFailure::Exit { code: event.exit_code, signal: event.signal }
        }
    }

    /// Returns true if a health check with `check_restart` stopped the task.
    pub fn is_by_check(&self) -> bool {
        matches!(self, TaskFailure::Killed(message) if message.unredacted().starts_with("healthcheck"))
    }

    pub fn is_at_start(&self) -> bool {
        matches!(self, TaskFailure::Start { .. })
    }

    /// Returns true if two failures are the same apart from their messages, which have IDs and times in them.
    pub fn is_like(&self, other: &TaskFailure) -> bool {
        match (self, other) {
            (TaskFailure::Start { step, .. }, TaskFailure::Start { step: other, .. }) => step == other,
            (TaskFailure::Killed(_), TaskFailure::Killed(_)) => true,
            _ => self == other,
        }
    }
}

/// The text of a task event, which can quote the secrets of its job.
#[derive(Clone, Eq, Deserialize)]
#[serde(from = "String")]
pub(crate) struct ClientMessage {
    text: String,
    /// The text without secrets, once a checkpoint has needed it.
    redacted: Option<Box<str>>,
}

impl PartialEq for ClientMessage {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

/// Only the text without secrets is ever serialized. It is empty if [`ClientMessage::redact`] has not made it.
impl Serialize for ClientMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.redacted.as_deref().unwrap_or_default())
    }
}

impl From<String> for ClientMessage {
    fn from(redacted: String) -> Self {
        ClientMessage { redacted: Some((*redacted).into()), text: redacted }
    }
}

impl fmt::Debug for ClientMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientMessage(..)")
    }
}

impl ClientMessage {
    pub(crate) fn of(event: &TaskEvent<'_>) -> Self {
        const RPC_PREFIX: &str = "rpc error: code = Unknown desc = ";
        ClientMessage { text: event.message.replace(RPC_PREFIX, ""), redacted: None }
    }

    /// Returns the message of an event that says why a task failed or waits, and `None` for any other event.
    pub(crate) fn of_issue(event: &TaskEvent<'_>) -> Option<Self> {
        match TaskReader::default().step(event)? {
            TaskStep::Failed(_) | TaskStep::Waiting(_) => Some(Self::of(event)),
            _ => None,
        }
    }

    /// Returns the text with its secrets. Use it for matching, and never for output.
    pub fn unredacted(&self) -> &str {
        &self.text
    }

    /// Keeps the text without secrets that `hide` returns, unless the message has one already.
    pub fn redact(&mut self, hide: impl FnOnce(&Self) -> Option<String>) {
        if self.redacted.is_none() {
            self.redacted = hide(self).map(Into::into);
        }
    }

    /// Returns the text as one line without secrets. A short file name of a task's program stays, since most driver
    /// errors are about it.
    pub fn without_secrets(&self, secrets: &JobSecrets) -> String {
        // The informative part of an error is its end, so only an error that is far longer than usual is cut.
        const MAX_CHARS: usize = 1000;
        let line = secrets.redactor().without_credentials(&self.text).split_whitespace().collect::<Vec<_>>().join(" ");
        cut(&line, MAX_CHARS).into_owned()
    }
}

/// What one or more events mean for a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TaskStep {
    /// Earlier events dropped out of the client's list before they were read.
    Missed,
    Started,
    /// The client stopped or restarted a task that had not failed.
    Interrupted(Interruption),
    /// The task exited with 0, and stays ended.
    Finished,
    Failed(TaskFailure),
    /// A template lacks a value.
    Waiting(ClientMessage),
    /// The templates are rendered, and the driver works on the task.
    Preparing,
    /// A user or a template had the client send the task a signal.
    Signalled,
    /// The client called the task's allocation unhealthy, with this reason.
    Unhealthy(ClientMessage),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Interruption {
    Restart(RestartReason),
    /// The client began to stop the task. Its message says how long it waits before it uses force.
    Kill(ClientMessage),
    /// The task ends because another task of its allocation has ended, or it had exited or been stopped already.
    Cleanup,
}

/// Why a client restarted a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RestartReason {
    /// Somebody asked for the restart.
    Request,
    /// The task failed, and its restart policy applied.
    Crash,
    /// A template with `change_mode = "restart"` was rendered again.
    Template,
    /// A health check with `check_restart` failed.
    Check,
    /// The task got a new Vault token or workload identity.
    Credential,
    /// The client gave a reason that raftscope does not know.
    Other,
}

impl RestartReason {
    /// Reads the reason of an event with the type [`RESTART_SIGNAL`].
    pub fn of_signal(event: &TaskEvent<'_>) -> Self {
        let reason = if event.reason().is_empty() { &*event.message } else { event.reason() };
        let prefixes = [
            ("User", RestartReason::Request),
            ("Template", RestartReason::Template),
            ("healthcheck", RestartReason::Check),
            ("Vault", RestartReason::Credential),
            ("Identity", RestartReason::Credential),
        ];
        let matching = prefixes.into_iter().find(|(prefix, _)| reason.starts_with(prefix));
        matching.map_or(RestartReason::Other, |(_, restart_reason)| restart_reason)
    }

    /// Returns the clause that follows "because".
    pub fn words(self) -> &'static str {
        match self {
            RestartReason::Request => "somebody asked for it",
            RestartReason::Crash => "the task failed",
            RestartReason::Template => "a template changed",
            RestartReason::Check => "a health check failed",
            RestartReason::Credential => "the task got a new token",
            RestartReason::Other => "its client asked for it",
        }
    }
}

/// What a pending task waits for, by its last event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TaskWait {
    /// The client has not begun with the task.
    Turn,
    Restart {
        /// The time of the restart, in Unix nanoseconds.
        due: i64,
        /// The task exited with 0, and the restart policy has attempts left.
        is_routine: bool,
    },
    /// The client is at the step that this message names, such as `Downloading image`.
    Step(ClientMessage),
}

impl TaskWait {
    /// Returns `None` unless the task is pending.
    pub fn of(task: &TaskState<'_>) -> Option<Self> {
        if task.status() != TaskStatus::Pending {
            return None;
        }
        // The client can report a passed deadline or a signal during a restart delay, which goes on all the same.
        let is_remark =
            |event: &&TaskEvent<'_>| matches!(&*event.kind, "Alloc Unhealthy" | "Signaling" | "Reconnected");
        let mut steps = task.events.iter().rev().filter(|event| !is_remark(event));
        let last_step = steps.next();
        let step_before = steps.next();
        let wait = match (last_step, step_before, task.events.last()) {
            (Some(last), Some(exit), _) if last.kind == "Restarting" => TaskWait::Restart {
                due: last.time.saturating_add(last.start_delay),
                is_routine: exit.kind == "Terminated"
                    && TaskFailure::of_exit(exit) == TaskFailure::CLEAN_EXIT
                    && !last.reason().starts_with("Exceeded"),
            },
            (.., Some(last)) if last.kind != "Received" => TaskWait::Step(ClientMessage::of(last)),
            _ => TaskWait::Turn,
        };
        Some(wait)
    }
}

/// A step of a task, with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TaskNews {
    /// The time by the client's clock, in Unix nanoseconds.
    pub time: i64,
    pub step: TaskStep,
    /// The client will not start the task again.
    pub is_final: bool,
}

/// Follows one task through the reports of its client, each of which repeats the last ten events.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct TaskReader {
    /// The time of the last event that was read.
    last_event: Option<i64>,
    /// Whether the client has asked the task to end since its last start. It is `None` until an event shows that.
    is_asked_to_end: Option<bool>,
    /// An exit that is a failure only if the client goes on to apply the restart policy.
    doubtful_exit: Option<TaskFailure>,
    /// This task or another one of its allocation has ended for good, so a kill that follows is routine. A client kills
    /// every task once more when it deletes the allocation, which it does at once if its disk is nearly full.
    is_cleaning_up: bool,
}

impl TaskReader {
    /// Returns the steps in this report that the earlier reports did not have.
    pub fn read(&mut self, task: &TaskState<'_>) -> Vec<TaskNews> {
        let mut news = Vec::new();
        let last_read = task.events.iter().rposition(|event| Some(event.time) == self.last_event);
        if last_read.is_none()
            && let Some(first) = task.events.first()
            && first.kind != "Received"
        {
            *self = TaskReader::default();
            news.push(TaskNews { time: first.time, step: TaskStep::Missed, is_final: false });
        }
        // A task that runs has started, even if later events have pushed the start out of the list.
        let is_start_lost =
            task.status() == TaskStatus::Running && task.events.iter().all(|event| event.kind != "Started");
        if last_read.is_none()
            && is_start_lost
            && let Some(first) = task.events.first()
        {
            self.is_asked_to_end = Some(false);
            news.push(TaskNews { time: first.time, step: TaskStep::Started, is_final: false });
        }
        let first_unread = last_read.map_or(0, |position| position + 1);
        for event in task.events.iter().skip(first_unread) {
            let is_final = event.kind == "Not Restarting";
            if let Some(step) = self.step(event) {
                news.push(TaskNews { time: event.time, step, is_final });
            }
            self.last_event = Some(event.time);
        }
        if task.status() == TaskStatus::Dead {
            let exit = self.doubtful_exit.take();
            if exit == Some(TaskFailure::CLEAN_EXIT) {
                self.is_cleaning_up = true;
                if let Some(time) = self.last_event {
                    news.push(TaskNews { time, step: TaskStep::Finished, is_final: true });
                }
            }
        }
        news
    }

    /// Reads the next event, and returns its step if it has one.
    fn step(&mut self, event: &TaskEvent<'_>) -> Option<TaskStep> {
        let message = || ClientMessage::of(event);
        let cannot_start = |step| Some(TaskStep::Failed(TaskFailure::Start { step, message: message() }));
        self.is_cleaning_up |= event.fails_task || event.kind == "Not Restarting";
        match &*event.kind {
            "Started" => {
                self.is_asked_to_end = Some(false);
                self.doubtful_exit = None;
                self.is_cleaning_up = false;
                Some(TaskStep::Started)
            }
            "Restart Signaled" | "Killing" | "Leader Task Dead" | "Sibling Task Failed" | "Main Tasks Dead" => {
                let was_asked = self.is_asked_to_end.replace(true);
                let is_routine = self.is_cleaning_up || self.doubtful_exit.is_some();
                self.is_cleaning_up |= event.kind != RESTART_SIGNAL;
                if (event.fails_task && event.kind == "Killing") || event.reason().starts_with("healthcheck") {
                    // No event has shown that the task ever started.
                    if was_asked.is_none() && event.fails_task {
                        return cannot_start("setup failure".to_owned());
                    }
                    return Some(TaskStep::Failed(TaskFailure::Killed(message())));
                }
                Some(TaskStep::Interrupted(match &*event.kind {
                    RESTART_SIGNAL => Interruption::Restart(RestartReason::of_signal(event)),
                    "Killing" if !is_routine => Interruption::Kill(message()),
                    _ => Interruption::Cleanup,
                }))
            }
            "Terminated" if self.is_asked_to_end != Some(true) => {
                let exit = TaskFailure::of_exit(event);
                // The exit is a certain failure only if the task was seen to start, and was not asked to end.
                if self.is_asked_to_end.is_some() && exit != TaskFailure::CLEAN_EXIT {
                    return Some(TaskStep::Failed(exit));
                }
                self.doubtful_exit = Some(exit);
                None
            }
            "Restarting" | "Not Restarting" => {
                let exit = self.doubtful_exit.take()?;
                // The restart policy gives a reason, and a requested restart does not.
                if event.reason().is_empty() { None } else { Some(TaskStep::Failed(exit)) }
            }
            "Driver Failure"
            | "Setup Failure"
            | "Failed Validation"
            | "Failed Artifact Download"
            | "Task hook failed" => cannot_start(event.kind.to_lowercase()),
            "Failed Restoring Task" => Some(TaskStep::Failed(TaskFailure::NotRestored)),
            "Template" if event.message.starts_with("Missing") => Some(TaskStep::Waiting(message())),
            "Driver" => Some(TaskStep::Preparing),
            "Signaling" => Some(TaskStep::Signalled),
            "Alloc Unhealthy" => Some(TaskStep::Unhealthy(message())),
            _ => None,
        }
    }
}

/// What a task event means for a restart in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestartEvent {
    UserSignal,
    /// A template, a check or Vault asked for the restart.
    OtherSignal,
    Terminated,
    /// The task will be started again.
    Restarting,
    Started,
    /// The client took the allocation. This is always the first event.
    Received,
    Other,
}

impl RestartEvent {
    pub fn of(event: &TaskEvent<'_>) -> Self {
        match &*event.kind {
            RESTART_SIGNAL if event.reason().starts_with("User requested") => RestartEvent::UserSignal,
            RESTART_SIGNAL => RestartEvent::OtherSignal,
            "Terminated" => RestartEvent::Terminated,
            "Restarting" => RestartEvent::Restarting,
            "Started" => RestartEvent::Started,
            "Received" => RestartEvent::Received,
            _ => RestartEvent::Other,
        }
    }

    pub fn is_signal(self) -> bool {
        matches!(self, RestartEvent::UserSignal | RestartEvent::OtherSignal)
    }

    /// Returns false if an entry has no restart. This is much cheaper than decoding its events.
    pub fn may_be_in(data: &[u8]) -> bool {
        [RESTART_SIGNAL, "Restarting"].iter().any(|kind| memchr::memmem::find(data, kind.as_bytes()).is_some())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster::acts::issue::TaskIssue;
    use crate::rows::Row;

    /// Each event is `Type`, `Type:exit code` or `Type:restart reason`.
    fn task_with(events: &[&'static str]) -> TaskState<'static> {
        let events = events.iter().zip(1..).map(|(event, time)| {
            let (kind, detail) = event.split_once(':').unwrap_or((event, ""));
            let exit_code = detail.parse().unwrap_or(0);
            TaskEvent { kind: kind.into(), time, exit_code, restart_reason: detail.into(), ..TaskEvent::default() }
        });
        TaskState { events: events.collect(), ..Default::default() }
    }

    fn kills(news: &[TaskNews]) -> usize {
        news.iter().filter(|news| matches!(news.step, TaskStep::Interrupted(Interruption::Kill(_)))).count()
    }

    fn failures(events: &[&'static str]) -> Vec<String> {
        let task = task_with(events);
        let mut reader = TaskReader::default();
        let news = reader.read(&task);
        assert_eq!(reader.read(&task), []);
        let words = |news: TaskNews| match news.step {
            TaskStep::Failed(failure) => Some(TaskIssue::of_failure(&failure, || None).words()),
            _ => None,
        };
        news.into_iter().filter_map(words).collect()
    }

    #[test]
    fn a_requested_exit_is_not_a_failure() {
        assert!(failures(&["Started", "Restart Signaled", "Terminated:130", "Restarting", "Started"]).is_empty());
        assert!(failures(&["Terminated:130", "Restarting", "Started", "Killing", "Terminated:137"]).is_empty());
        assert_eq!(failures(&["Started", "Terminated:130"]), ["ended with exit code 130"]);
        assert_eq!(failures(&["Terminated:3", "Restarting:Restart within policy"]), ["ended with exit code 3"]);
    }

    #[test]
    fn a_service_that_exits_with_0_fails() {
        assert!(failures(&["Started", "Terminated:0"]).is_empty());
        let restarted = ["Started", "Terminated:0", "Restarting:Restart within policy"];
        assert_eq!(failures(&restarted), ["ended with exit code 0"]);
    }

    #[test]
    fn a_restart_by_a_health_check_is_one_failure() {
        let events = ["Started", "Restart Signaled:healthcheck", "Terminated:130", "Restarting:Restart within policy"];
        assert_eq!(failures(&events), ["was stopped by its client"]);
    }

    #[test]
    fn killing_a_task_that_has_ended_is_not_a_stop() {
        let kills_in = |events| kills(&TaskReader::default().read(&task_with(events)));
        assert_eq!(kills_in(&["Started", "Killing", "Terminated:130", "Killed", "Killing"]), 1);
        assert_eq!(kills_in(&["Started", "Terminated:1", "Not Restarting:Policy allows no restarts", "Killing"]), 0);
        assert_eq!(kills_in(&["Started", "Terminated:0", "Killing"]), 0);
        assert_eq!(kills_in(&["Started", "Terminated:1", "Restarting:Restart within policy", "Killing"]), 1);
        assert_eq!(kills_in(&["Started", "Restart Signaled", "Killing"]), 1);
        assert_eq!(kills_in(&["Started", "Killing", "Terminated:130", "Killed", "Started", "Killing"]), 2);
        let mut never_started = task_with(&["Received", "Setup Failure", "Killing"]);
        never_started.events[1].fails_task = true;
        assert_eq!(kills(&TaskReader::default().read(&never_started)), 0);
    }

    #[test]
    fn a_kill_in_a_later_report_does_not_stop_a_finished_task() {
        let mut reader = TaskReader::default();
        let dead = |events| TaskState { state: "dead".into(), ..task_with(events) };
        let news = reader.read(&dead(&["Received", "Started", "Terminated:0"]));
        assert_eq!(news.last().map(|news| &news.step), Some(&TaskStep::Finished));
        assert_eq!(kills(&reader.read(&dead(&["Received", "Started", "Terminated:0", "Killing"]))), 0);
    }

    #[test]
    fn a_message_loses_the_secrets_of_its_job() {
        let task = json!({
            "Config": {"command": "/opt/app/serve", "args": ["hunter2hunter2"]},
            "Templates": [{"EmbeddedTmpl": "A=1\nopen sesame\n"}],
        });
        let job = Row::from(json!({"TaskGroups": [{"Tasks": [task]}]}));
        let message = ClientMessage {
            text: "/opt/app/serve hunter2hunter2:\n'open sesame' https://me:pw@host/a".into(),
            redacted: None,
        };
        let hidden = "[Config#1]/serve [args#2]: '[EmbeddedTmpl#3]' https://[Credential#4]@host/a";
        assert_eq!(message.without_secrets(&JobSecrets::of(&job)), hidden);
    }

    #[test]
    fn a_password_is_hidden_without_the_rest_of_its_secret() {
        let task = json!({
            "Env": {"DATABASE": "postgres://shop:opensesame@db.internal/shop"},
            "Templates": [{"EmbeddedTmpl": "API_PASSWORD=correcthorse\n"}],
        });
        let mut redactor = JobSecrets::of(&Row::from(json!({"TaskGroups": [{"Tasks": [task]}]}))).redactor();
        let shown = redactor.without_credentials("db.internal rejects opensesame and correcthorse");
        assert_eq!(shown, "db.internal rejects [Credential#1] and [Credential#2]");
    }
}
