//! Finds the acts by which a node takes no work, or no longer fits a job.
//!
//! A node *takes work* if it is ready and eligible. Wherever a function takes the entry `by`, it ignores the acts after
//! that entry.

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::job::CheckedJob;
use super::view::{CheckedNode, ClusterView};
use crate::cluster::acts::node_changes::{DriverState, NodeChange, NodeValue};
use crate::cluster::acts::senders::Sender;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActReason, ActTarget, RecentAct};
use crate::cluster::health::nodes::NodeTransitionKind::{
    DrainChanged, DrainStarted, MadeEligible, MadeIneligible, Returned,
};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::placement::{NodeNeed, property_name};
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;
use crate::types::Index;

/// A node that the cluster has, or had a short time ago.
#[derive(Clone, Copy)]
pub struct KnownNode<'e> {
    pub cluster: &'e ClusterView<'e>,
    pub id: &'e Id,
    pub tracked: &'e TrackedNode,
}

impl<'e> From<CheckedNode<'e>> for KnownNode<'e> {
    fn from(CheckedNode { cluster, row, tracked }: CheckedNode<'e>) -> Self {
        KnownNode { cluster, id: &row.id, tracked }
    }
}

impl<'e> ClusterView<'e> {
    /// Returns the nodes of the cluster, and those that were removed a short time ago.
    pub fn known_nodes(&'e self) -> impl Iterator<Item = KnownNode<'e>> {
        self.state.depend_on(TableName::Nodes);
        let removed = self.health.removed_nodes.iter().map(|(id, node)| (id, &node.tracked));
        self.health.nodes.iter().chain(removed).map(|(id, tracked)| KnownNode { cluster: self, id, tracked })
    }

    pub fn known_node(&'e self, id: &'e Id) -> Option<KnownNode<'e>> {
        if self.state.node(id).is_some()
            && let Some(tracked) = self.health.nodes.get(id)
        {
            return Some(KnownNode { cluster: self, id, tracked });
        }
        Some(KnownNode { cluster: self, id, tracked: &self.health.removed_nodes.get(id)?.tracked })
    }
}

impl<'e> KnownNode<'e> {
    pub fn object(self) -> ChangedObject {
        ChangedObject::Node { id: self.id.to_string(), name: self.tracked.name.clone() }
    }

    pub fn takes_work(self) -> bool {
        self.tracked.takes_work && self.cluster.state.node(self.id).is_some()
    }

    /// Returns the request that changed the node at this moment, if the log has it.
    fn act_at(self, at: Mark) -> Option<&'e RecentAct> {
        self.cluster.health.acts.at(&ActTarget::Node(self.id.clone()), at.index)
    }
}

/// Returns the node's last missed heartbeat. If the node has come back since, or has missed none, it returns the entry
/// that marked the node as down.
pub fn silence<'e>(node: impl Into<KnownNode<'e>>, by: Index) -> Option<KnownAct> {
    let node = node.into();
    let missed = node.tracked.silences().filter(|at| at.index <= by).last();
    let is_back = |at: Mark| {
        node.tracked.last(&[Returned]).is_some_and(|transition| (at.index..=by).contains(&transition.at.index))
    };
    let acts = node.cluster.health.acts.on(&ActTarget::NodeLoss(node.id.clone()));
    match acts.iter().rfind(|act| act.at.index <= by) {
        Some(down) if missed.is_none_or(|missed| missed.index < down.at.index && is_back(missed)) => {
            Some(node.cluster.event(down.at, node.object(), ActChange::MarkedDown))
        }
        _ => Some(missed_heartbeat(node, missed?)),
    }
}

pub fn missed_heartbeat(node: KnownNode<'_>, at: Mark) -> KnownAct {
    node.cluster.event(at, node.object(), ActChange::MissedHeartbeat { restore: restore_before_silence(node, at) })
}

/// Returns the index of the restore that brought the node back, if it did not reconnect between then and `missed`. Such
/// a node may never have sent a heartbeat to this cluster.
fn restore_before_silence(node: KnownNode<'_>, missed: Mark) -> Option<Index> {
    let tracker = node.cluster.tracker;
    if !tracker.restored_nodes.contains(node.id) {
        return None;
    }
    let restored = tracker.restored?.index;
    let mut returns = node.tracked.turns.iter().filter(|transition| transition.kind == Returned);
    let has_returned = returns.any(|transition| (restored..missed.index).contains(&transition.at.index));
    (restored < missed.index && !has_returned).then_some(restored)
}

/// Returns the missed heartbeat or the purge of the node with which an allocation was lost.
pub fn loss<'e>(cluster: &'e ClusterView<'e>, alloc: &Alloc, by: Index) -> Option<KnownAct> {
    match cluster.node(&alloc.node_id) {
        Some(node) => silence(node, by).filter(|act| act.index > alloc.indexes.create),
        None => purge(cluster, &alloc.node_id, cluster.host_of(alloc)).filter(|act| act.index <= by),
    }
}

/// Returns the purge of a node, if that is the last act on it.
pub fn purge(cluster: &ClusterView<'_>, id: &Id, name: String) -> Option<KnownAct> {
    // A purged node can join again under its ID, so only the last purge counts.
    let purge = cluster.health.acts.on(&ActTarget::Node(id.clone())).last().filter(|act| act.is_deletion)?;
    Some(cluster.act(purge.at, purge.by.as_ref(), ChangedObject::Node { id: id.to_string(), name }, ActChange::Deleted))
}

/// Returns the start of the node's last drain.
pub fn drain<'e>(node: impl Into<KnownNode<'e>>) -> Option<KnownAct> {
    let node = node.into();
    let at = node.tracked.last(&[DrainStarted])?.at;
    let sender_in_row = sender_of_last_drain(node);
    let act = node.act_at(at);
    let by = act.and_then(|act| act.by.clone()).or(sender_in_row);
    let message = match act.and_then(|act| act.reason.as_ref()) {
        Some(ActReason::Message(message)) => Some(message.clone()),
        _ => None,
    };
    Some(node.cluster.act(at, by.as_ref(), node.object(), ActChange::DrainStarted { message }))
}

/// Returns who started the node's last drain, according to its row. The row has only the token that changed the drain
/// last, so it does not show that once the drain has been changed.
fn sender_of_last_drain(node: KnownNode<'_>) -> Option<Sender> {
    let drain = node.cluster.state.node(node.id)?.last_drain.as_ref()?;
    if node.tracked.last(&[DrainStarted, DrainChanged])?.kind != DrainStarted {
        return None;
    }
    let accessor = drain.accessor_id.strip_prefix("token:").unwrap_or(&drain.accessor_id);
    // Without ACLs, the field has a placeholder.
    matches!(Id::new(accessor), Id::Uuid(_)).then(|| node.cluster.senders.of_accessor(accessor))
}

/// Returns the act that made the node ineligible, which can be the start of a drain.
pub fn ineligibility<'e>(node: impl Into<KnownNode<'e>>) -> Option<KnownAct> {
    let node = node.into();
    if !node.tracked.is_ineligible {
        return None;
    }
    let transition = node.tracked.last(&[DrainStarted, MadeIneligible, MadeEligible])?;
    let act = node.act_at(transition.at);
    // The event that a plan adds to a node has no time, so the plan's entry gives it.
    let at = match act {
        Some(act) if transition.at.time.is_none() => act.at,
        _ => transition.at,
    };
    let were_plans_rejected = act.is_some_and(|act| matches!(act.reason, Some(ActReason::PlansRejected)));
    let by = act.and_then(|act| act.by.as_ref());
    let change = ActChange::MadeIneligible { were_plans_rejected };
    match transition.kind {
        DrainStarted => drain(node),
        MadeIneligible => Some(node.cluster.act(at, by, node.object(), change)),
        _ => None,
    }
}

/// Returns the earliest of the acts by which the node takes no work now.
pub fn absence(node: KnownNode<'_>) -> Option<KnownAct> {
    let silence = if node.tracked.is_down { silence(node, node.cluster.now.index) } else { None };
    let is_gone = node.cluster.state.node(node.id).is_none();
    let purge = if is_gone { purge(node.cluster, node.id, node.tracked.name.clone()) } else { None };
    [silence, ineligibility(node), purge].into_iter().flatten().min_by_key(|act| act.index)
}

/// Returns the last registration of the node that has a change which `bears` accepts.
pub fn last_change<'e>(node: impl Into<KnownNode<'e>>, bears: impl Fn(&NodeChange) -> bool) -> Option<KnownAct> {
    let node = node.into();
    let acts = node.cluster.health.acts.on(&ActTarget::NodeSetup(node.id.clone()));
    let act = acts.iter().rfind(|act| act.node_changes().iter().any(&bears))?;
    Some(
        node.cluster
            .event(act.at, node.object(), ActChange::Reregistered { changes: act.node_changes().to_vec() })
            .leading_with(bears),
    )
}

/// Returns the last registration in which the node reported that this driver is not healthy.
pub fn driver_failure(node: CheckedNode<'_>, driver: &str) -> Option<KnownAct> {
    last_change(
        node,
        |change| matches!(change, NodeChange::Driver { name, state } if name == driver && *state != DriverState::Healthy),
    )
}

/// Returns the first of the changes by which a node that fitted a group of the job no longer does. It returns `None` if
/// the node fits, or if no change explains one of its unmet needs, because it may then never have fitted.
pub fn unfitness<'e>(node: impl Into<KnownNode<'e>>, job: &CheckedJob<'_>, needs: &GroupNeeds) -> Option<KnownAct> {
    let node = node.into();
    let acts = needs.objections(node.tracked).map(|objection| change_behind(objection, node, job, needs));
    acts.collect::<Option<Vec<_>>>()?.into_iter().min_by_key(|act| act.index)
}

/// Returns the change by which the node no longer meets the need `objection`. If the old value is hidden, only an
/// allocation that the node had before the change shows that it fitted.
pub fn change_behind(
    objection: NodeNeed<'_>,
    node: KnownNode<'_>,
    job: &CheckedJob<'_>,
    needs: &GroupNeeds,
) -> Option<KnownAct> {
    if let Some(act) = last_change(node, |change| needs.is_due_to(objection, change, node.tracked)) {
        return Some(act);
    }
    let NodeNeed::Constraint(constraint) = objection else { return None };
    let act = last_change(node, |change| match change {
        NodeChange::Value { field, from: NodeValue::Hidden, .. } => constraint.reads(&property_name(field)),
        _ => false,
    })?;
    let mut earlier = job.rows().filter(|alloc| alloc.node_id == *node.id && alloc.indexes.create < act.index);
    let had_fitted = earlier.any(|alloc| {
        let needs_then = job.cluster.stored.needs(alloc.job.as_ref().map(|version| version.origin));
        needs_then.group(&alloc.task_group).is_some_and(|group| group.has_constraint(&constraint.to_string()))
    });
    had_fitted.then_some(act)
}

/// Returns the missed heartbeat or the purge of a node that is down or gone.
pub fn death<'e>(cluster: &'e ClusterView<'e>, node: &Id) -> Option<KnownAct> {
    match cluster.node(node) {
        Some(node) if node.is_down() => silence(node, cluster.now.index),
        Some(_) => None,
        None => purge(cluster, node, cluster.former_name(node)),
    }
}
