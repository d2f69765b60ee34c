//! Renders an [`Act`] as an [`Event`], which has a kind and a sentence.
//!
//! There is one function for each kind of action. Most return only the predicate of the sentence, and the caller puts
//! the subject before it. The sentence of an act on a job leaves out the job, which has a field of its own.

use super::restores::{rollback, rollbacks, status_rollback};
use super::storage::{claim, plugin_health};
use super::summaries::summary;
use super::tasks::{failed_task, task_event, task_issue, task_kill, task_restart, unhealthy};
use super::times::TimeStyle;
use super::{Event, colon, first_few, job_changes, kind, node_changes, object_change, time_span};
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::node_changes::significant;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::storage::ClaimState;
use crate::cluster::acts::{
    Act, ActValidity, Action, AllocAction, Changes, ClusterAction, DeploymentAction, Effect, EvalAction, Grants,
    GroupCount, JobAction, JobEdit, JobPart, JobTarget, NoPlacementReason, NodeAction, NodeLoss, NodeTarget,
    ObjectAction, PartRemoval, RefusedRequest, RunEnding, ScalingReport, SchedulerAnswer, SchedulerRequest, Stamp,
    StopCause, Target, VersionSource, parent_by_name, short,
};
use crate::fsm::id::Id;

impl From<&Act> for Event {
    fn from(act: &Act) -> Self {
        let mut event = match &act.action {
            Action::Cluster(action) => cluster(action, act.at),
            Action::Job(target, action) => job_with_child(target, action),
            Action::Alloc(part, action) => alloc(action).with_subject(&format!("allocation {}", short(&part.id))),
            Action::Eval(part, action) => eval(action).with_subject(&format!("evaluation {}", short(&part.id))),
            Action::Deployment(part, action) => deployment(&short(&part.id), action),
            Action::Node(target, action) => node(action).with_subject(&format!("node {}", target.name)),
            Action::Object(target, action) => object(action).with_subject(&target.title()),
            Action::Refused(request) => refused(request),
            Action::Summary(_, facts) => summary(facts),
            Action::Released(event) => Event { kind: event.kind.clone().into(), ..line("", &event.text) },
        };
        match act.effect {
            Effect::Applied => {}
            Effect::Nothing => event.text += ", which changed nothing",
            Effect::Unknown => event.text += " (requested; the outcome is unknown)",
            Effect::WithoutLog => event.kind = kind::OLDER.into(),
            Effect::BeforeLog | Effect::InGap => {
                event.kind = kind::OLDER.into();
                if matches!(act.action, Action::Job(..) | Action::Object(..)) {
                    event.text +=
                        if act.effect == Effect::InGap { ", in a gap of the log" } else { ", before the log begins" };
                }
            }
        }
        event.text += match act.validity {
            ActValidity::Current => "",
            ActValidity::Unproven => " (unproven: the cluster may not have committed it)",
            ActValidity::Undone => " (undone by the restore)",
            ActValidity::Replaced => " (undone: the cluster has another entry at this index now)",
        };
        let Stamp { index, term, time } = act.at;
        let Target { namespace, job, object, .. } = act.target();
        let by = act.sender.to_string();
        let accessor = act.sender.accessor().to_owned();
        Event { index, term, time, by, accessor, namespace, job, object, scope: act.scope(), ..event }
    }
}

/// Returns an event that has only its kind and its text.
pub(super) fn line(kind: &'static str, text: impl Into<String>) -> Event {
    Event { kind: kind.into(), text: text.into(), ..Event::default() }
}

impl Event {
    fn with_subject(self, subject: &str) -> Self {
        Event { text: format!("{subject} {}", self.text), ..self }
    }

    /// Appends the name of the job if it is a child, because the event of a child belongs to its parent. For a launch
    /// of a periodic job that was itself dispatched, the name includes that of the dispatched job.
    fn with_child(self, JobTarget { key, parent }: &JobTarget) -> Self {
        let Some(parent) = parent else { return self };
        let parent = &parent_by_name(parent).unwrap_or_else(|| parent.clone());
        let child = key.id.strip_prefix(&*parent.id).and_then(|id| id.strip_prefix('/')).unwrap_or(&key.id);
        Event { text: format!("{} {child}", self.text), ..self }
    }
}

impl ClusterObject {
    /// Returns the object's kind and name, as in `ACL policy web`.
    pub(super) fn title(&self) -> String {
        match self.kind {
            _ if self.name.is_empty() => self.kind.noun().to_owned(),
            ObjectKind::RootKey => format!("{} {}", self.kind.noun(), short(&self.name)),
            kind => format!("{} {}", kind.noun(), self.name),
        }
    }
}

fn cluster(action: &ClusterAction, at: Stamp) -> Event {
    match action {
        ClusterAction::Elected => line("elected", format!("new leader elected, term {}", at.term)),
        ClusterAction::Servers(servers) => line("servers", format!("the servers are {}", servers.join(", "))),
        ClusterAction::ServersChanged { added, removed, promoted, demoted, moved } => {
            let mut changes = Vec::new();
            let lists =
                [(removed, "removed"), (added, "added"), (promoted, "became a voter"), (demoted, "lost its vote")];
            for (servers, what) in lists {
                changes.extend(servers.iter().map(|server| format!("server {server} {what}")));
            }
            changes.extend(moved.iter().map(|server| format!("server {} moved to {}", server.from, server.to)));
            line("servers", if changes.is_empty() { "a server changed".to_owned() } else { changes.join(", ") })
        }
        ClusterAction::Recovered(servers) => line(
            "servers",
            format!("the log starts over, as after a peers.json recovery; the servers are {}", servers.join(", ")),
        ),
        ClusterAction::Restored { backup, undone } => {
            let backup = backup.map(|index| format!(", with the state of entry {index}")).unwrap_or_default();
            line(kind::RESTORED, format!("snapshot restored{backup}{}", rollbacks(undone)))
        }
        ClusterAction::RestoreUnexplained => {
            line(kind::GAP, "the evidence does not show everything that a snapshot restore changed here")
        }
        ClusterAction::Missing { first, spans_election } => {
            let last = at.index;
            let entries =
                if *first == last { format!("entry {first} is") } else { format!("entries {first} to {last} are") };
            let doubt =
                if *spans_election { "; the last entries before the gap may not have been committed" } else { "" };
            line(kind::GAP, format!("{entries} not in this log{doubt}"))
        }
        ClusterAction::Reconciled => line("reconciled", "job summaries reconciled"),
        ClusterAction::EvalsDeleted => line("deleted", "evaluations deleted"),
    }
}

/// Returns the event of an action on a job. If the job is a child, the text names it.
fn job_with_child(target: &JobTarget, action: &JobAction) -> Event {
    let about_run = || job(action).with_subject(&line("run", "run").with_child(target).text);
    let launched = |how: &str| line("launched", how).with_subject(&job(action).with_child(target).text);
    match action {
        JobAction::RunEnded { .. } => about_run(),
        JobAction::Changed(..) | JobAction::Revived | JobAction::Registered(_) | JobAction::RegisteredOrUpdated(_)
            if target.parent.is_some() =>
        {
            about_run()
        }
        JobAction::LaunchForced => launched("by force"),
        JobAction::LaunchedLate { seconds } => {
            let delay = time_span(seconds.saturating_mul(1_000_000_000));
            launched(&format!("late, {delay} after it was last due"))
        }
        JobAction::LaunchedAgain => launched("to repeat a launch that a snapshot restore had undone"),
        _ => job(action).with_child(target),
    }
}

fn job(action: &JobAction) -> Event {
    let counts = |groups: &[GroupCount]| {
        groups.iter().map(|group| format!("{} ×{}", group.name, group.count)).collect::<Vec<_>>().join(", ")
    };
    match action {
        JobAction::Registered(groups) => line("registered", format!("registered: {}", counts(groups))),
        JobAction::RegisteredOrUpdated(groups) => {
            line("registered", format!("registered or updated{}", colon(Some(&counts(groups)))))
        }
        JobAction::Changed(edit, changes) => with_changes(job_edit(*edit), changes),
        JobAction::ScaledTo(groups) => line("scaled", format!("scaled: {}", counts(groups))),
        JobAction::ScalingEvent(event) => scaling_event(event),
        JobAction::Resubmitted => line("submitted", "submitted again without a change"),
        JobAction::Evaluated => line("evaluated", "evaluation requested"),
        JobAction::Launched | JobAction::LaunchForced | JobAction::LaunchedLate { .. } | JobAction::LaunchedAgain => {
            line("launched", "launched")
        }
        JobAction::Dispatched => line("dispatched", "dispatched"),
        JobAction::RunEnded { ending, nanos, cause } => run(ending, *nanos, cause.as_ref()),
        JobAction::Stopped => line("stopped", "stopped"),
        JobAction::Purged => line(kind::PURGED, "purged"),
        JobAction::Collected => line(kind::COLLECTED, "removed by garbage collection"),
        JobAction::Stability { version, is_stable } => {
            line("stability", format!("version {version} marked as {}stable", if *is_stable { "" } else { "not " }))
        }
        JobAction::Tagged { version: None, name } => line("tagged", format!("latest version tagged {name}")),
        JobAction::Tagged { version: Some(version), name } => {
            line("tagged", format!("version {version} tagged {name}"))
        }
        JobAction::Untagged(name) => line("tagged", format!("tag {name} removed")),
        JobAction::Revived => {
            line(kind::RESTORED, "had ended, and was brought back as unfinished by a snapshot restore")
        }
        JobAction::Restored { how, version } => {
            rollback(*how, &version.map(|version| format!(": version {version}")).unwrap_or_default())
        }
        JobAction::Version { number, made_by, changes, tag } => {
            let verb = match made_by {
                VersionSource::Submission => "submitted",
                VersionSource::Stop => "stopped the job",
                VersionSource::Unknown => "created",
            };
            let changes = changes.as_ref().filter(|changes| !changes.is_empty());
            let changes = changes.map(|changes| format!(" ({})", job_changes(changes).join(", "))).unwrap_or_default();
            let tag = tag.as_ref().map(|tag| format!(" (tag {tag})")).unwrap_or_default();
            line(kind::OLDER, format!("version {number}{tag} {verb}{changes}"))
        }
        JobAction::LostAllocs { node, how, allocs, is_absent } => lost_allocs(node.as_ref(), *how, allocs, *is_absent),
        JobAction::BackOnNode { node, alloc } => {
            line("back_on_node", format!("placed on node {} again, as allocation {}", node.name, short(alloc)))
        }
    }
}

fn alloc_list(allocs: &[Id]) -> String {
    let ids = first_few(&allocs.iter().map(short).collect::<Vec<_>>());
    format!("allocation{} {ids}", if allocs.len() == 1 { "" } else { "s" })
}

fn lost_allocs(node: Option<&NodeTarget>, how: NodeLoss, allocs: &[Id], is_absent: bool) -> Event {
    let allocs = alloc_list(allocs);
    let node = node.map_or("a node".to_owned(), |node| format!("node {}", node.name));
    let text = match how {
        NodeLoss::Drained if is_absent => format!("is now absent from {node}: its drain stopped {allocs}"),
        NodeLoss::Down if is_absent => format!("is now absent from {node}, which was lost with {allocs}"),
        NodeLoss::Drained => format!("lost {allocs} to the drain of {node}"),
        NodeLoss::Down => format!("lost {allocs} with {node}"),
        NodeLoss::Disconnected => format!("lost contact with {allocs}: {node} is disconnected"),
    };
    line("allocs_lost", text)
}

fn scaling_event(ScalingReport { group, count, message, is_error }: &ScalingReport) -> Event {
    let message = colon(message.as_deref());
    match count {
        _ if *is_error => line("scaling_error", format!("scaling error for {group}{message}")),
        Some(count) => line("scaling_event", format!("scaling event for {group} ×{count}{message}")),
        None => line("scaling_event", format!("scaling event for {group}{message}")),
    }
}

fn run(ending: &RunEnding, nanos: Option<i64>, cause: Option<&StopCause>) -> Event {
    let after = nanos.map(|nanos| format!(" after {}", time_span(nanos))).unwrap_or_default();
    let despite = if cause == Some(&StopCause::LostNode) { ", although its node had been lost" } else { "" };
    match ending {
        RunEnding::Succeeded => line("run_succeeded", format!("succeeded{after}, exit code 0{despite}")),
        RunEnding::Completed => line("run_completed", format!("completed{after}{despite}")),
        RunEnding::Failed(reason) => {
            line("run_failed", format!("failed{after}{}", colon(reason.as_ref().map(task_issue).as_deref())))
        }
        RunEnding::TimedOut => line("run_stopped", format!("timed out{after}: it exceeded max_run_duration")),
        RunEnding::Stopped => {
            line("run_stopped", format!("was killed{after}{}", cause.map(stop_cause).unwrap_or_default()))
        }
        RunEnding::Lost => line("run_lost", "was lost with its node"),
    }
}

/// Returns the phrase that follows "was killed".
fn stop_cause(cause: &StopCause) -> String {
    match cause {
        StopCause::Drain(node) => format!(" by the drain of node {}", node.name),
        StopCause::Request => " by a request to stop the allocation".to_owned(),
        StopCause::Migration => " by a drain or a request to stop the allocation".to_owned(),
        StopCause::JobStop => " by the stop of its job".to_owned(),
        StopCause::JobChange => " by a stop or another change of its job".to_owned(),
        StopCause::Preemption(by) => format!(" by preemption, to make room for allocation {}", short(by)),
        StopCause::LostNode => " because its node had been lost".to_owned(),
    }
}

fn job_edit(edit: JobEdit) -> Event {
    match edit {
        JobEdit::Updated => line("updated", "updated"),
        JobEdit::Scaled => line("scaled", "scaled"),
        JobEdit::Stopped => line("stopped", "stopped"),
        JobEdit::Started => line("started", "started again"),
        JobEdit::Reverted { to } => line("reverted", format!("reverted to version {to}")),
        JobEdit::RevertedByScaling { to } => {
            line("reverted", format!("put back to version {to} by a scaling with an old copy (nomad#27832)"))
        }
    }
}

fn with_changes(mut event: Event, changes: &Changes<JobChange>) -> Event {
    match changes {
        Some(changes) if changes.is_empty() => event.text += ", without a change",
        Some(changes) => event.text += &format!(": {}", job_changes(changes).join(", ")),
        None => {}
    }
    event
}

fn alloc(action: &AllocAction) -> Event {
    match action {
        AllocAction::Placed { name, node, trigger, replaces } => {
            let name = if name.is_empty() { String::new() } else { format!(" as {name}") };
            let trigger = trigger.as_ref().map(|word| format!(" because of {}", trigger_words(word.as_str())));
            let replaces = if replaces.is_empty() { String::new() } else { format!(", replaces {}", short(replaces)) };
            line("placed", format!("placed on {node}{name}{}{replaces}", trigger.unwrap_or_default()))
        }
        AllocAction::Stopped => line("alloc_stopped", "was asked to stop"),
        AllocAction::Rescheduled => line("rescheduled", "was marked for a forced reschedule"),
        AllocAction::Restarted => line("alloc_restarted", "was asked to restart"),
        AllocAction::ToldToStop { reason } => line("stop", format!("told to stop{}", colon(Some(reason)))),
        AllocAction::Replaced { by } => line("replaced", format!("replaced by {}", short(by))),
        AllocAction::Status { status, failure } => {
            line("status", format!("{}{}", status.as_str(), colon(failure.as_ref().map(failed_task).as_deref())))
        }
        AllocAction::Reported { status, failure } => line(
            "status",
            format!("reported as {}{}", status.as_str(), colon(failure.as_ref().map(failed_task).as_deref())),
        ),
        AllocAction::Health { is_healthy } => line("health", if *is_healthy { "healthy" } else { "unhealthy" }),
        AllocAction::TaskIssue(issue) => line("task", task_issue(issue)),
        AllocAction::TimedOut => line("timed_out", "timed out: it exceeded max_run_duration"),
        AllocAction::Ended { ending, nanos, cause } => run(ending, *nanos, cause.as_ref()),
        AllocAction::TaskRestart(restart) => line("task_restart", task_restart(restart)),
        AllocAction::TaskKill(kill) => line("task_kill", task_kill(kill)),
        AllocAction::Unhealthy(report) => line("task_unhealthy", unhealthy(report)),
        AllocAction::TaskEvent { task, event } => line("task", format!("task {task}: {}", task_event(event))),
        AllocAction::Collected => removal(PartRemoval::Collected),
        AllocAction::Purged => removal(PartRemoval::Purged),
        AllocAction::Restored(change) => status_rollback(change),
    }
}

fn eval(EvalAction { trigger, status, unplaced, error, restored, answer, waits_until, removed }: &EvalAction) -> Event {
    if let Some(how) = removed {
        return removal(*how);
    }
    if let Some(answer) = answer {
        return line("request_answered", scheduler_answer(answer));
    }
    if let Some(change) = restored {
        return status_rollback(change);
    }
    let made = trigger.as_ref().map(|trigger| match trigger.as_str() {
        "" => "made: ".to_owned(),
        trigger => format!("made because of {}: ", trigger_words(trigger)),
    });
    let mut text = made.unwrap_or_default() + status.as_str() + &colon(error.as_deref());
    if let Some(time) = waits_until {
        text += &format!(", and waits until {}", TimeStyle::Full.of(*time));
    }
    for group in unplaced {
        let reasons = group.obstacles.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        text += &format!("; {} not placed: {reasons}", group.name);
    }
    line("evaluation", text)
}

fn removal(how: PartRemoval) -> Event {
    match how {
        PartRemoval::Collected => line(kind::COLLECTED, "removed by garbage collection"),
        PartRemoval::Purged => line(kind::DELETED, "deleted by the purge of its job"),
        PartRemoval::Deleted => line(kind::DELETED, "deleted"),
    }
}

fn scheduler_answer(SchedulerAnswer { request, placed, stopped, reason }: &SchedulerAnswer) -> String {
    let stopped = if stopped.is_empty() { String::new() } else { format!("stopped {} and ", alloc_list(stopped)) };
    let placed = if placed.is_empty() { "nothing".to_owned() } else { alloc_list(placed) };
    let request = match request {
        SchedulerRequest::SameJob => "the same job was submitted",
        SchedulerRequest::Evaluation => "the request to evaluate the job",
        SchedulerRequest::Reschedule => "the request to reschedule",
        SchedulerRequest::AllocStop => "the request to stop an allocation",
    };
    let reason = reason.map(|reason| match reason {
        NoPlacementReason::JobStopped => "the job is stopped".to_owned(),
        NoPlacementReason::DeploymentFailed => {
            "Nomad does not replace the allocations of a failed deployment".to_owned()
        }
        NoPlacementReason::HasRun { version } => format!("version {version} has already run"),
        NoPlacementReason::StillRuns { version } => format!("version {version} is still running"),
    });
    format!("{stopped}placed {placed} after {request}{}", colon(reason.as_deref()))
}

/// Returns the phrase for the trigger of an evaluation.
fn trigger_words(trigger: &str) -> &str {
    match trigger {
        "job-register" => "a request to schedule the job",
        "job-deregister" => "the stop of the job",
        "job-scaling" => "scaling",
        "periodic-job" => "a launch",
        "node-update" => "a change of a node",
        "node-drain" => "a drain",
        "alloc-stop" => "a request to stop an allocation",
        "alloc-failure" => "a failed allocation",
        "deployment-watcher" => "a deployment",
        "queued-allocs" => "allocations that wait for room",
        other => other,
    }
}

fn deployment(id: &str, action: &DeploymentAction) -> Event {
    let about_deployment = |kind, what: &str| line(kind, format!("deployment {id} {what}"));
    match action {
        DeploymentAction::Started { version } => {
            about_deployment("deployment", &format!("started for version {version}"))
        }
        DeploymentAction::Ended { status, description } => {
            let prefixes = ["Failed due to ", "Cancelled due to ", "Cancelled because "];
            let reason = prefixes.iter().find_map(|prefix| description.strip_prefix(prefix));
            about_deployment("deployment", &format!("{}{}", status.as_str(), colon(reason)))
        }
        DeploymentAction::Restored(change) => status_rollback(change).with_subject(&format!("deployment {id}")),
        DeploymentAction::Removed(how) => removal(*how).with_subject(&format!("deployment {id}")),
        DeploymentAction::Paused => about_deployment("deployment", "paused"),
        DeploymentAction::Resumed => about_deployment("deployment", "resumed"),
        DeploymentAction::MarkedFailed => about_deployment("deployment", "marked as failed"),
        DeploymentAction::Promoted => about_deployment("promoted", "promoted"),
        DeploymentAction::AutoPromoted => about_deployment("promoted", "promoted automatically"),
        DeploymentAction::Health { healthy, unhealthy } => line(
            "health",
            format!("{healthy} allocations of deployment {id} marked as healthy, {unhealthy} as unhealthy"),
        ),
        DeploymentAction::Reverted { to } => {
            line("reverted", format!("reverted to version {to} by the failed deployment {id}"))
        }
    }
}

fn node(action: &NodeAction) -> Event {
    match action {
        NodeAction::Joined => line("node", "joined"),
        NodeAction::Rejoined { changes, is_back } => {
            let ready = if *is_back { " and is ready" } else { "" };
            line(
                "node",
                format!("registered again{ready}{}", colon(Some(&first_few(&node_changes(&significant(changes)))))),
            )
        }
        NodeAction::RejoinedUncompared => line("node", "registered again; the log does not show what changed"),
        NodeAction::Registered => line("node", "registered"),
        NodeAction::Status(status) => line("node", status.as_str()),
        NodeAction::MissedHeartbeat => line("node", "missed its heartbeat"),
        NodeAction::Back => line("node", "ready again"),
        NodeAction::DrainStarted { message } => line("drained", format!("began draining{}", colon(message.as_deref()))),
        NodeAction::DrainDisabled { is_eligible, message } => {
            let what = if *is_eligible { "made eligible again" } else { "no longer draining" };
            line("drained", format!("{what}{}", colon(message.as_deref())))
        }
        NodeAction::DrainFinished => line("drained", "finished draining"),
        NodeAction::Eligibility(eligibility) => line("eligibility", format!("made {}", eligibility.as_str())),
        NodeAction::PlansRejected => line("eligibility", "made ineligible: too many plans for it were rejected"),
        NodeAction::Restored(change) => status_rollback(change),
        NodeAction::Purged => line(kind::PURGED, "purged"),
        NodeAction::Collected => line(kind::COLLECTED, "removed by garbage collection"),
    }
}

fn object(action: &ObjectAction) -> Event {
    let for_alloc =
        |kind, what: &str, alloc: &JobPart| line(kind, format!("{what} for allocation {}", short(&alloc.id)));
    match action {
        ObjectAction::Created => line("created", "created"),
        ObjectAction::CreatedWith(granted) => line("created", format!("created with {}", grants(granted))),
        ObjectAction::CreatedForNode(node) => line("created", format!("created for node {}", node.name)),
        ObjectAction::Changed(None) => line("changed", "changed"),
        ObjectAction::Changed(Some(changes)) if changes.is_empty() => line("changed", "written again without a change"),
        ObjectAction::Changed(Some(changes)) => {
            line("changed", format!("changed: {}", first_few(&changes.iter().map(object_change).collect::<Vec<_>>())))
        }
        ObjectAction::Written => line("written", "created or changed"),
        ObjectAction::Deleted => line("deleted", "deleted"),
        ObjectAction::DeletedWithNode => line("deleted", "deleted with its node"),
        ObjectAction::Expired => line("deleted", "deleted after it expired"),
        ObjectAction::Unchanged(reason) => {
            line("unchanged", format!("left unchanged by a request{}", colon(reason.as_deref())))
        }
        ObjectAction::Replicated(action) => {
            let event = object(action);
            Event { text: format!("{}, by replication", event.text), ..event }
        }
        ObjectAction::Locked { is_new: true } => line("created", "created and locked"),
        ObjectAction::Locked { is_new: false } => line("changed", "locked"),
        ObjectAction::Unlocked => line("changed", "unlocked"),
        ObjectAction::LoggedIn => line("login", "created by a login"),
        ObjectAction::Rotated { is_prepublished: true, .. } => line("rotated", "prepublished for a key rotation"),
        ObjectAction::Rotated { is_full: true, .. } => line("rotated", "activated by a full key rotation"),
        ObjectAction::Rotated { .. } => line("rotated", "activated by a key rotation"),
        ObjectAction::Superseded { by, state } => {
            line("changed", format!("changed to {} by the rotation to key {}", state.as_str(), short(by)))
        }
        ObjectAction::KeyRemoved { unreadable } if unreadable.is_empty() => line("deleted", "removed"),
        ObjectAction::KeyRemoved { unreadable } => {
            line("deleted", format!("removed; these variables can no longer be read: {}", first_few(unreadable)))
        }
        ObjectAction::Serving { alloc, address } => for_alloc("service", &format!("registered at {address}"), alloc),
        ObjectAction::NotServing { alloc } => for_alloc("service", "deregistered", alloc),
        ObjectAction::Claimed { alloc, is_release, node } => {
            let state = if *is_release { ClaimState::ReadyToFree } else { ClaimState::Taken };
            line("claim", claim(state, alloc, node.as_ref()))
        }
        ObjectAction::Releasing { alloc, node, state } => line("claim", claim(*state, alloc, node.as_ref())),
        ObjectAction::PluginReported { node, role, health } => line("health", plugin_health(node, *role, health)),
        ObjectAction::Restored(how) => rollback(*how, ""),
    }
}

fn grants(Grants { policies, roles }: &Grants) -> String {
    let mut lists = Vec::new();
    for (singular, plural, names) in [("policy", "policies", policies), ("role", "roles", roles)] {
        if !names.is_empty() {
            lists.push(format!("{} {}", if names.len() == 1 { singular } else { plural }, first_few(names)));
        }
    }
    lists.join(" and ")
}

fn refused(request: &RefusedRequest) -> Event {
    let mut event = line(kind::REFUSED, format!("request refused: {}", request.error));
    if request.is_stale_scaling {
        event.text += "; Nomad 2.0.0 and older put the old version of the job back instead (nomad#27832)";
    }
    event
}
