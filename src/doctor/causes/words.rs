//! Words a cause as a clause: its act, and then the links from the act to the symptom.

use super::candidate::Candidate;
use super::cause::{CauseLink, ProblemCause};
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::node_changes::{NodeChange, NodeSignificance};
use crate::cluster::acts::{job_name, short};
use crate::cluster::health::acts::Intervention;
use crate::cluster::words::{
    counted, first_few, first_job_changes, first_of, job_changes, node_changes, time_bound, time_span, times,
};
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject};
use crate::fsm::id::Id;

/// A cause names this many changes, and counts the rest.
const NAMED_CHANGES: usize = 3;

/// Lists the changes of a node. The first bears on the symptom, so it is named even if it would otherwise be noise.
fn changes_of_node(changes: &[NodeChange]) -> String {
    let others = changes.iter().skip(1).filter(|change| change.significance() != NodeSignificance::Noise);
    let named: Vec<_> = changes.first().into_iter().chain(others).cloned().collect();
    first_of(&node_changes(&named), NAMED_CHANGES)
}

impl ChangedObject {
    fn words(&self) -> String {
        match self {
            ChangedObject::Job(key) => job_name(key),
            ChangedObject::Deployment { id } => format!("deployment {}", short(&Id::new(id))),
            ChangedObject::Node { name, .. } => format!("node {name}"),
            ChangedObject::Variable(key) => format!("the template's variable {}", key.id),
            ChangedObject::Policy { name } => format!("the ACL policy {name}"),
            ChangedObject::Volume { name, is_csi: true, .. } => format!("the volume {name}"),
            ChangedObject::Volume { name, .. } => format!("the host volume {name}"),
            ChangedObject::RootKey { id } => format!("the root key {}", short(&Id::new(id))),
            ChangedObject::SchedulerConfig => "the scheduler configuration".to_owned(),
            ChangedObject::Cluster => "a backup".to_owned(),
        }
    }
}

impl CauseAct {
    /// Returns a clause such as `ci updated prod/web to version 3`, or without a sender, `prod/web was updated to
    /// version 3`.
    pub fn words(&self, sender: Option<&str>) -> String {
        let object = self.object.words();
        // `done_to` words a request in the active or the passive voice, and `done` does so for the act's own object.
        let done_to = |verb: &str, object: &str, rest: &str| match sender {
            Some(sender) => format!("{sender} {verb} {object}{rest}"),
            None => format!("{object} was {verb}{rest}"),
        };
        let done = |verb: &str, rest: &str| done_to(verb, &object, rest);
        let listed = |changes| match first_job_changes(changes, NAMED_CHANGES) {
            changes if changes.is_empty() => String::new(),
            changes => format!(": {}", changes.join(", ")),
        };
        match (&self.change, &self.object) {
            (ActChange::Created, ChangedObject::Job(_)) => done("registered", ""),
            (ActChange::Created, ChangedObject::Node { .. }) => format!("{object} joined"),
            (ActChange::Created, _) => done("created", ""),
            (ActChange::Changed, _) => done("changed", ""),
            (ActChange::Deleted, ChangedObject::Job(_) | ChangedObject::Node { .. }) => done("purged", ""),
            (ActChange::Deleted, ChangedObject::RootKey { .. }) => done("removed", ""),
            (ActChange::Deleted, _) => done("deleted", ""),
            (ActChange::Updated { version, changes }, _) => {
                done("updated", &format!(" to version {version}{}", listed(changes)))
            }
            (ActChange::Reverted { to, changes }, _) => {
                done("reverted", &format!(" to version {to}{}", listed(changes)))
            }
            (ActChange::Scaled { changes }, _) => done("scaled", &listed(changes)),
            (ActChange::Stopped, _) => done("stopped", ""),
            (ActChange::AllocStopped { alloc }, _) => done_to(
                "stopped",
                &format!("allocation {alloc} of {object}"),
                if sender.is_some() { "" } else { " on request" },
            ),
            (ActChange::Failed, _) => format!("{object} failed"),
            (ActChange::Signalled { task }, _) => format!("task {task} of {object} was sent a signal"),
            (ActChange::Reloaded { task }, _) => format!("a template changed and restarted task {task} of {object}"),
            (ActChange::Dispatched, _) => done_to("dispatched", &format!("a run of {object}"), ""),
            (ActChange::Placed, _) => format!("the scheduler placed {object}"),
            (ActChange::RunsPlaced { count }, _) => {
                format!("the scheduler placed {} of {object}", counted(count, "run"))
            }
            (ActChange::RunsOverdue { count, first, usual_nanos }, _) => format!(
                "{} of {object} ({}{first}) went on for far longer than the usual {}",
                counted(count, "run"),
                if *count > 1 { "the first is " } else { "" },
                time_span(*usual_nanos)
            ),
            (ActChange::Paused, _) => done("paused", ""),
            (ActChange::MarkedFailed, _) => done("marked", " as failed"),
            (ActChange::MissedHeartbeat { restore: None }, _) => format!("{object} stopped sending heartbeats"),
            (ActChange::MissedHeartbeat { restore: Some(index) }, _) => {
                format!("{object}, which the snapshot restore at index {index} brought back, missed its heartbeat")
            }
            (ActChange::MarkedDown, _) => format!("{object} was marked as down"),
            (ActChange::DrainStarted { message }, _) => {
                let message = message.as_ref().map(|message| format!(" with the message \"{message}\""));
                done_to("started", &format!("a drain of {object}"), &message.unwrap_or_default())
            }
            (ActChange::MadeIneligible { were_plans_rejected: false }, _) => done("marked", " as ineligible"),
            (ActChange::MadeIneligible { .. }, _) => {
                done("marked", " as ineligible, because the leader rejected too many plans for it")
            }
            (ActChange::Reregistered { changes }, _) => {
                format!("{object} changed: {}", changes_of_node(changes))
            }
            (ActChange::Joined { versions, instead_of }, _) if !instead_of.is_empty() => {
                format!("{object} joined with {} instead of {}", first_few(versions), first_few(instead_of))
            }
            (ActChange::Joined { versions, .. }, _) => format!("{object} joined with {}", first_few(versions)),
            (ActChange::SwitchedOn { setting, is_exact: true }, _) => {
                done_to("turned on", setting, &format!(" in {object}"))
            }
            (ActChange::SwitchedOn { setting, .. }, _) => done("saved", &format!(" with {setting} on")),
            (ActChange::Restored, _) => done("restored", ""),
            (ActChange::HeldByEvaluation(hold), _) => {
                let wait = match hold.until {
                    Some(until) => format!("until {}", times::in_utc(until)),
                    None => "while it is blocked".to_owned(),
                };
                format!("Nomad made {}, which keeps the ended run {object} pending {wait}", hold.name())
            }
            (ActChange::Started, _) => done("started", " again"),
            (ActChange::Intervened { how }, _) => match how {
                Intervention::Restart => done_to("requested", &format!("a restart of {object}"), ""),
                Intervention::Replacement => done_to("requested", &format!("a new allocation of {object}"), ""),
                Intervention::Evaluation => done_to("requested", &format!("an evaluation of {object}"), ""),
                Intervention::Resubmission => done("submitted", " again"),
                Intervention::Promotion => done_to("promoted", &format!("the deployment of {object}"), ""),
                Intervention::Resumption => done_to("resumed", &format!("the deployment of {object}"), ""),
            },
            (ActChange::Deregistered { service }, _) => {
                done_to("deleted", &format!("a registration of the service {service} of {object}"), "")
            }
            (ActChange::Returned, _) => format!("{object} came back"),
            (ActChange::MadeEligible, _) => done("marked", " as eligible"),
            (ActChange::DrainEnded, _) => done_to("disabled", &format!("the drain of {object}"), ""),
        }
    }
}

impl ProblemCause {
    /// Returns true if the text of the cause has every one of these changes.
    pub(crate) fn lists(&self, changes: &[JobChange]) -> bool {
        let listed = first_job_changes(self.job_changes(), NAMED_CHANGES);
        job_changes(changes).iter().all(|change| listed.contains(change))
    }
}

impl CauseLink {
    /// Returns the words that follow the act, with their separator. A link that only says why the act is blamed has
    /// none.
    pub fn words(&self) -> String {
        match self {
            CauseLink::NamedInError
            | CauseLink::OldVersionWorks
            | CauseLink::TemplateRestart
            | CauseLink::NewOnNode => String::new(),
            CauseLink::FailedSoonAfter { nanos, is_bound: true } => {
                format!("; that version failed within {}", time_bound(*nanos))
            }
            CauseLink::FailedSoonAfter { nanos, .. } => {
                format!("; that version worked at first, and failed after {}", time_span(*nanos))
            }
            CauseLink::UnseenWrites { variable } => {
                format!("; the variable {variable} was written after the failure, and may also have changed before it")
            }
            CauseLink::NoticedLate => " (Nomad notices that only after a delay)".to_owned(),
            CauseLink::WorkloadPolicy { job } => format!(", which was bound to {job}"),
            CauseLink::ServiceDown { service, reader, provider } => {
                let provider = provider.as_ref().map(|job| format!(" of {job}")).unwrap_or_default();
                format!(", so the service {service}{provider}, which {reader} reads, was down")
            }
            CauseLink::ProviderUpdated { service, reader } => {
                format!("; {reader} reads that job's service {service}, and has failed")
            }
            CauseLink::PluginDown { plugin, user } => {
                format!(", so the CSI plugin {plugin}, which {user} needs, was down")
            }
            CauseLink::LastFittingNode { of } => format!(" (the last of the {of} nodes that fitted)"),
            CauseLink::VolumesOnNode { volumes } => {
                let noun = if volumes.len() == 1 { "volume" } else { "volumes" };
                format!(", and that node has the host {noun} {}", first_few(volumes))
            }
            CauseLink::NodesLostTogether { others } => format!(", together with {}", counted(others, "other node")),
            CauseLink::CapacityLost { resource } => format!(", which took away {} that the job needs", resource.noun()),
            CauseLink::CapacityUsed { resource } => format!(", which took up {} that the job needs", resource.noun()),
            CauseLink::PortHeld { port, node } => format!(", and its allocation took port {port} on node {node}"),
            CauseLink::Preemption { by } => format!(", so {by} preempted other allocations"),
        }
    }
}

impl Candidate {
    /// Returns the act, or the whole operation if that had the effect, and the steps to the symptom.
    pub fn words(&self) -> String {
        let act = match &self.act.operation {
            Some(operation) if self.links.iter().any(CauseLink::is_from_operation) => operation.words(),
            _ => self.act.what.words(self.act.label.as_deref().or(self.act.by.as_deref())),
        };
        act + &self.links.iter().map(CauseLink::words).collect::<String>()
    }
}

impl CauseAct {
    /// Returns a noun for an act that made a job start again. It leaves out the sender, who is not to blame.
    pub fn noun(&self) -> String {
        let noun = match self.change {
            ActChange::Updated { .. } => "a deploy",
            ActChange::Reverted { .. } => "a revert",
            ActChange::Scaled { .. } => "a scaling",
            ActChange::DrainStarted { .. } => "a drain",
            ActChange::MissedHeartbeat { .. } | ActChange::MarkedDown | ActChange::Deleted => "the loss",
            _ => "a change",
        };
        format!("{noun} of {}", self.object.words())
    }
}
