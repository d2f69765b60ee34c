//! Keeps the last few acts on each job, node, variable, key, volume and setting, as possible causes of a problem.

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

/// Each target keeps this many acts. Nomad keeps as many events of a node, and fewer versions of a job.
const ACTS_PER_TARGET: usize = 10;
/// Beyond this many targets, the half with the oldest last acts is forgotten.
const MAX_TARGETS: usize = 50_000;

/// The object that an act has changed, or one aspect of that object.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ActTarget {
    Job(JobKey),
    Deployment(Id),
    Node(Id),
    /// The properties that a node reports when it registers.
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

/// The details of an act that its entry gives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ActReason {
    Message(String),
    PlansRejected,
    NodeChanged(Vec<NodeChange>),
    /// The value is the name of the node.
    NodePurged(String),
    RevertedTo(u64),
    JobStopped,
    Created,
    Intervention(Intervention),
}

/// A request that makes Nomad go on with a job, or try it again, without changing the job.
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
        let (job, intervention) = match action {
            Action::Job(job, JobAction::Evaluated) => (&job.key, Self::Evaluation),
            Action::Job(job, JobAction::Resubmitted) => (&job.key, Self::Resubmission),
            Action::Alloc(alloc, AllocAction::Restarted) => (alloc.job.as_ref()?, Self::Restart),
            Action::Alloc(alloc, AllocAction::Stopped | AllocAction::Rescheduled) => {
                (alloc.job.as_ref()?, Self::Replacement)
            }
            Action::Deployment(deployment, DeploymentAction::Promoted) => (deployment.job.as_ref()?, Self::Promotion),
            Action::Deployment(deployment, DeploymentAction::Resumed) => (deployment.job.as_ref()?, Self::Resumption),
            _ => return None,
        };
        Some((job, intervention))
    }
}

impl RecentAct {
    /// Returns an act without a sender or a reason, for a change that only its effect shows.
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
    /// Returns the acts on a target, the oldest first.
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
        let first = deletions.first()?;
        // If an uncertain deletion was followed by another, either of them can have taken effect.
        (first.is_certain || deletions.len() == 1).then_some(first)
    }

    /// Keeps an act of the entry `at`, if it can cause or end a problem. Returns what the act changed.
    pub fn note(&mut self, act: Act, at: Mark) -> Option<ActTarget> {
        let by = act.sender.is_user().then_some(act.sender);
        let is_certain = act.effect != Effect::Unknown;
        let mut recent = RecentAct { by, is_certain, ..RecentAct::anonymous(at) };
        if let Some((job, intervention)) = Intervention::of(&act.action) {
            let reason = Some(ActReason::Intervention(intervention));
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
        let TargetChange { target, is_deletion } = TargetChange::of(act.action)?;
        self.add(target.clone(), RecentAct { is_deletion, ..recent });
        Some(target)
    }

    fn add(&mut self, target: ActTarget, act: RecentAct) {
        let acts = self.0.entry(target).or_default();
        if acts.len() == ACTS_PER_TARGET {
            acts.remove(0);
        }
        acts.reserve_exact(1);
        acts.push(act);
        if self.0.len() > MAX_TARGETS {
            self.forget_older_half();
        }
    }

    fn forget_older_half(&mut self) {
        // Every target has at least one act, so none of these indexes is `None`.
        let last_index = |acts: &Vec<RecentAct>| acts.last().map(|act| act.at.index);
        let mut indexes: Vec<_> = self.0.values().map(last_index).collect();
        let (_, &mut median, _) = indexes.select_nth_unstable(MAX_TARGETS / 2);
        self.0.retain(|_, acts| last_index(acts) >= median);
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

struct TargetChange {
    target: ActTarget,
    is_deletion: bool,
}

impl TargetChange {
    /// Returns `None` for an action that can neither cause nor end a problem.
    fn of(action: Action) -> Option<Self> {
        use {DeploymentAction as D, JobAction as J, NodeAction as N, ObjectAction as O};
        let changed = |target| Some(TargetChange { target, is_deletion: false });
        let deleted = |target| Some(TargetChange { target, is_deletion: true });
        match action {
            Action::Job(
                job,
                J::Registered(_) | J::RegisteredOrUpdated(_) | J::Changed(..) | J::ScaledTo(_) | J::Stopped,
            ) => changed(ActTarget::Job(job.key)),
            Action::Job(job, J::Purged) => deleted(ActTarget::Job(job.key)),
            Action::Deployment(deployment, D::Paused | D::Resumed | D::MarkedFailed) => {
                changed(ActTarget::Deployment(deployment.id))
            }
            Action::Deployment(deployment, D::Ended { status, .. })
                if DeploymentStatus::named(status.as_str()) == DeploymentStatus::Failed =>
            {
                changed(ActTarget::Deployment(deployment.id))
            }
            Action::Node(
                node,
                N::DrainStarted { .. } | N::DrainDisabled { .. } | N::Eligibility(_) | N::PlansRejected,
            ) => changed(ActTarget::Node(node.id)),
            Action::Node(node, N::Rejoined { changes, .. }) if !changes.is_empty() => {
                changed(ActTarget::NodeSetup(node.id))
            }
            Action::Node(node, N::Status(status)) if NodeStatus::named(status.as_str()) == NodeStatus::Down => {
                changed(ActTarget::NodeLoss(node.id))
            }
            Action::Node(node, N::Purged) => deleted(ActTarget::Node(node.id)),
            Action::Object(object, action) => match (object.kind, action) {
                (ObjectKind::Variable, O::Created | O::Changed(_) | O::Written) => {
                    changed(ActTarget::Variable(object.key))
                }
                (ObjectKind::Variable, O::Deleted) => deleted(ActTarget::Variable(object.key)),
                (ObjectKind::RootKey, O::KeyRemoved { .. }) => deleted(ActTarget::RootKey(object.key.id.to_string())),
                (ObjectKind::HostVolume, O::Deleted) => deleted(ActTarget::Volume(object.key)),
                _ => None,
            },
            _ => None,
        }
    }
}
