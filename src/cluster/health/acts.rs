//! The last few acts on each job, node, variable, key, volume and setting.

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Mark;
use crate::cluster::acts::node_changes::NodeChange;
use crate::cluster::acts::object::{ClusterObject, ObjectKind};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{
    Act, Action, AllocAction, DeploymentAction, Effect, JobAction, JobEdit, NodeAction, ObjectAction,
};
use crate::cluster::model::statuses::{DeploymentStatus, NodeStatus};
use crate::fsm::id::Id;
use crate::fsm::table::RowKey;
use crate::types::{Index, JobKey};

/// As many as a node has events, and more than a job has versions.
const PER_TARGET: usize = 10;
/// Beyond this many targets, the half that was left alone longest is forgotten.
const TARGETS: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ActTarget {
    Job(JobKey),
    Deployment(Id),
    Node(Id),
    /// What a node says of itself when it registers.
    NodeSetup(Id),
    /// The entries that marked a node as down.
    NodeLoss(Id),
    Variable(RowKey),
    RootKey(String),
    Volume(RowKey),
    /// A host or CSI volume, by the name that jobs ask for.
    NamedVolume(RowKey),
    /// The requests that make Nomad go on with a job, or try it again, without changing it.
    Interventions(JobKey),
    Policy(String),
    SchedulerConfig,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecentAct {
    pub at: Mark,
    pub by: Option<Sender>,
    pub is_deletion: bool,
    /// False for a check-and-set without a state to check it against.
    pub is_certain: bool,
    pub reason: Option<ActReason>,
}

/// What the entry says beside the act.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ActReason {
    Message(String),
    PlansRejected,
    NodeChanged(Vec<NodeChange>),
    /// With the name of the node.
    NodePurged(String),
    RevertedTo(u64),
    JobStopped,
    Created,
    Intervention(Intervention),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Intervention {
    Restart,
    Replacement,
    Evaluation,
    Resubmission,
    Promotion,
    Resumption,
}

impl Intervention {
    fn of(action: &Action) -> Option<(&JobKey, Self)> {
        let (job, how) = match action {
            Action::Job(job, JobAction::Evaluated) => (&job.key, Self::Evaluation),
            Action::Job(job, JobAction::Resubmitted) => (&job.key, Self::Resubmission),
            Action::Alloc(part, AllocAction::Restarted) => (part.job.as_ref()?, Self::Restart),
            Action::Alloc(part, AllocAction::Stopped | AllocAction::Rescheduled) => {
                (part.job.as_ref()?, Self::Replacement)
            }
            Action::Deployment(part, DeploymentAction::Promoted) => (part.job.as_ref()?, Self::Promotion),
            Action::Deployment(part, DeploymentAction::Resumed) => (part.job.as_ref()?, Self::Resumption),
            _ => return None,
        };
        Some((job, how))
    }
}

impl RecentAct {
    /// One that only its effect shows.
    pub fn anonymous(at: Mark) -> Self {
        RecentAct { at, by: None, is_deletion: false, is_certain: true, reason: None }
    }

    pub fn node_name(&self) -> Option<&str> {
        if let Some(ActReason::NodePurged(name)) = &self.reason { Some(name) } else { None }
    }

    pub fn node_changes(&self) -> &[NodeChange] {
        if let Some(ActReason::NodeChanged(changes)) = &self.reason { changes } else { &[] }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub struct RecentActs(#[serde(with = "crate::cluster::acts::pairs")] HashMap<ActTarget, Vec<RecentAct>>);

impl RecentActs {
    /// Oldest first.
    pub fn on(&self, target: &ActTarget) -> &[RecentAct] {
        self.0.get(target).map(Vec::as_slice).unwrap_or_default()
    }

    /// The jobs that have acts, whether they still exist or not.
    pub fn jobs(&self) -> impl Iterator<Item = &JobKey> {
        self.0.keys().filter_map(|target| if let ActTarget::Job(key) = target { Some(key) } else { None })
    }

    pub fn at(&self, target: &ActTarget, index: Index) -> Option<&RecentAct> {
        self.on(target).iter().find(|act| act.at.index == index)
    }

    /// The act that deleted something that no longer exists: the first deletion after the last write.
    pub fn deletion(&self, target: &ActTarget) -> Option<&RecentAct> {
        let deletions = self.on(target).rsplit(|act| !act.is_deletion).next()?;
        deletions.first().filter(|act| act.is_certain || deletions.len() == 1)
    }

    /// Keeps an act of the entry `at`, if it can cause or end a problem. Returns what the act changed.
    pub fn note(&mut self, act: Act, at: Mark) -> Option<ActTarget> {
        let by = Some(act.sender).filter(Sender::is_user);
        let is_certain = act.effect != Effect::Unknown;
        let mut recent = RecentAct { by, is_certain, ..RecentAct::anonymous(at) };
        if let Some((job, how)) = Intervention::of(&act.action) {
            let reason = Some(ActReason::Intervention(how));
            self.add(ActTarget::Interventions(job.clone()), RecentAct { reason, ..recent.clone() });
        }
        match &act.action {
            Action::Node(_, NodeAction::DrainStarted { message }) => {
                recent.reason = message.clone().map(ActReason::Message);
            }
            Action::Job(_, JobAction::Changed(JobEdit::Reverted { to }, _)) => {
                recent.reason = Some(ActReason::RevertedTo(*to));
            }
            Action::Job(_, JobAction::Stopped | JobAction::Changed(JobEdit::Stopped, _)) => {
                recent.reason = Some(ActReason::JobStopped);
            }
            Action::Node(_, NodeAction::PlansRejected) => recent.reason = Some(ActReason::PlansRejected),
            Action::Node(_, NodeAction::Rejoined { changes, .. }) => {
                recent.reason = Some(ActReason::NodeChanged(changes.clone()));
            }
            Action::Node(node, NodeAction::Purged) => recent.reason = Some(ActReason::NodePurged(node.name.clone())),
            Action::Object(object, action) => {
                recent.reason = (*action == ObjectAction::Created).then_some(ActReason::Created);
                if let Some(target) = named_target(object, action) {
                    self.add(target, RecentAct { is_deletion: *action == ObjectAction::Deleted, ..recent.clone() });
                }
            }
            _ => {}
        }
        let (target, is_deletion) = change(act.action)?;
        self.add(target.clone(), RecentAct { is_deletion, ..recent });
        Some(target)
    }

    fn add(&mut self, target: ActTarget, act: RecentAct) {
        let acts = self.0.entry(target).or_default();
        if acts.len() == PER_TARGET {
            acts.remove(0);
        }
        acts.reserve_exact(1);
        acts.push(act);
        if self.0.len() > TARGETS {
            let last = |acts: &Vec<RecentAct>| acts.last().map(|act| act.at.index);
            let mut indexes: Vec<_> = self.0.values().map(last).collect();
            let median = *indexes.select_nth_unstable(TARGETS / 2).1;
            self.0.retain(|_, acts| last(acts) >= median);
        }
    }
}

/// Returns the volume, the policy or the setting that an action changes, under the name by which a cause knows it.
fn named_target(object: &ClusterObject, action: &ObjectAction) -> Option<ActTarget> {
    let volume = |name: &str| ActTarget::NamedVolume(RowKey::new(object.key.namespace.clone(), name));
    match (object.kind, action) {
        (ObjectKind::HostVolume, ObjectAction::Created | ObjectAction::Deleted) => Some(volume(&object.name)),
        (ObjectKind::CsiVolume, ObjectAction::Created | ObjectAction::Deleted) => Some(volume(&object.key.id)),
        (ObjectKind::Policy, _) => Some(ActTarget::Policy(object.key.id.to_string())),
        (ObjectKind::SchedulerConfig, _) => Some(ActTarget::SchedulerConfig),
        _ => None,
    }
}

/// What an action changes, and whether it deletes that.
fn change(action: Action) -> Option<(ActTarget, bool)> {
    use {DeploymentAction as D, JobAction as J, NodeAction as N, ObjectAction as O};
    Some(match action {
        Action::Job(
            job,
            J::Registered(_) | J::RegisteredOrUpdated(_) | J::Changed(..) | J::ScaledTo(_) | J::Stopped,
        ) => (ActTarget::Job(job.key), false),
        Action::Job(job, J::Purged) => (ActTarget::Job(job.key), true),
        Action::Deployment(part, D::Paused | D::Resumed | D::MarkedFailed) => (ActTarget::Deployment(part.id), false),
        Action::Deployment(part, D::Ended { status, .. })
            if DeploymentStatus::named(status.as_str()) == DeploymentStatus::Failed =>
        {
            (ActTarget::Deployment(part.id), false)
        }
        Action::Node(node, N::DrainStarted { .. } | N::DrainDisabled { .. } | N::Eligibility(_) | N::PlansRejected) => {
            (ActTarget::Node(node.id), false)
        }
        Action::Node(node, N::Rejoined { changes, .. }) if !changes.is_empty() => {
            (ActTarget::NodeSetup(node.id), false)
        }
        Action::Node(node, N::Status(status)) if NodeStatus::named(status.as_str()) == NodeStatus::Down => {
            (ActTarget::NodeLoss(node.id), false)
        }
        Action::Node(node, N::Purged) => (ActTarget::Node(node.id), true),
        Action::Object(object, action) => match (object.kind, action) {
            (ObjectKind::Variable, O::Created | O::Changed(_) | O::Written) => (ActTarget::Variable(object.key), false),
            (ObjectKind::Variable, O::Deleted) => (ActTarget::Variable(object.key), true),
            (ObjectKind::RootKey, O::KeyRemoved { .. }) => (ActTarget::RootKey(object.key.id.to_string()), true),
            (ObjectKind::HostVolume, O::Deleted) => (ActTarget::Volume(object.key), true),
            _ => return None,
        },
        _ => return None,
    })
}
