//! The last few acts on each job, node, variable, key and volume.

use foldhash::HashMap;

use crate::acts::object::ObjectKind;
use crate::acts::senders::Sender;
use crate::acts::{Act, Action, DeploymentAction, Effect, JobAction, NodeAction, ObjectAction};
use crate::doctor::Mark;
use crate::fsm::id::Id;
use crate::fsm::table::RowKey;
use crate::types::{Index, JobKey};

/// As many as a node has events, and more than a job has versions.
const PER_TARGET: usize = 10;
/// Beyond this many targets, the half that was left alone longest is forgotten.
const TARGETS: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ActTarget {
    Job(JobKey),
    Deployment(Id),
    Node(Id),
    Variable(RowKey),
    RootKey(String),
    Volume(RowKey),
}

#[derive(Clone, Debug)]
pub struct RecentAct {
    pub at: Mark,
    pub by: Option<Sender>,
    pub is_deletion: bool,
    /// False for a check-and-set without a state to check it against.
    pub is_certain: bool,
    pub reason: Option<ActReason>,
}

/// Why it was done, by the entry itself.
#[derive(Clone, Debug)]
pub enum ActReason {
    Message(String),
    PlansRejected,
}

#[derive(Default)]
pub struct RecentActs(HashMap<ActTarget, Vec<RecentAct>>);

impl RecentActs {
    /// Oldest first.
    pub fn on(&self, target: &ActTarget) -> &[RecentAct] {
        self.0.get(target).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn at(&self, target: &ActTarget, index: Index) -> Option<&RecentAct> {
        self.on(target).iter().find(|act| act.at.index == index)
    }

    /// The act that deleted something that no longer exists: the first deletion after the last write.
    pub fn deletion(&self, target: &ActTarget) -> Option<&RecentAct> {
        let deletions = self.on(target).rsplit(|act| !act.is_deletion).next()?;
        deletions.first().filter(|act| act.is_certain || deletions.len() == 1)
    }

    /// Keeps an act of the entry `at`, if it can cause a problem.
    pub(super) fn note(&mut self, act: Act, at: Mark) {
        if act.effect == Effect::Nothing || act.at.index != at.index {
            return;
        }
        let reason = match &act.action {
            Action::Node(_, NodeAction::DrainStarted { message }) => message.clone().map(ActReason::Message),
            Action::Node(_, NodeAction::PlansRejected) => Some(ActReason::PlansRejected),
            _ => None,
        };
        let Some((target, is_deletion)) = change(act.action) else { return };
        let by = Some(act.sender).filter(Sender::is_user);
        self.add(target, RecentAct { at, by, is_deletion, is_certain: act.effect != Effect::Unknown, reason });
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
        Action::Deployment(part, D::Ended { status, .. }) if status == "failed" => {
            (ActTarget::Deployment(part.id), false)
        }
        Action::Node(node, N::DrainStarted { .. } | N::DrainDisabled { .. } | N::Eligibility(_) | N::PlansRejected) => {
            (ActTarget::Node(node.id), false)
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
