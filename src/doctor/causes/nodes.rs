//! Why a node takes no work, or no longer fits a job.

use super::ActWords;
use crate::acts::node_changes::{DriverState, NodeChange};
use crate::acts::senders::Sender;
use crate::doctor::view::{CheckedNode, ClusterView};
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::row::Alloc;
use crate::health::acts::{ActReason, ActTarget, RecentAct};
use crate::health::needs::GroupNeeds;
use crate::health::nodes::NodeTurnKind::{DrainChanged, DrainStarted, MadeEligible, MadeIneligible, Returned};
use crate::types::Index;
use crate::words::{first_few, node_changes};

/// The last missed heartbeat up to an entry, or else the entry that marked the node as down.
pub fn silence(node: CheckedNode<'_>, by: Index) -> Option<ProblemCause> {
    let name = &node.tracked.name;
    let missed = node.tracked.silences().filter(|at| at.index <= by).last();
    let is_back =
        |at: Mark| node.tracked.last(&[Returned]).is_some_and(|turn| (at.index..=by).contains(&turn.at.index));
    let acts = node.cluster.health.acts.on(&ActTarget::NodeLoss(node.row.id.clone()));
    match (missed, acts.iter().rfind(|act| act.at.index <= by)) {
        (missed, Some(down)) if missed.is_none_or(|missed| missed.index < down.at.index && is_back(missed)) => {
            Some(ProblemCause::event(down.at, format!("node {name} was marked as down")))
        }
        (missed, _) => {
            let text = match restore_before_silence(node, missed?) {
                Some(index) => {
                    format!(
                        "node {name}, which the snapshot restore at index {index} brought back, missed its heartbeat"
                    )
                }
                None => format!("node {name} stopped sending heartbeats"),
            };
            Some(ProblemCause::event(missed?, text))
        }
    }
}

/// The index of the restore that brought the node back, if the node did not reconnect between then and `missed`. Such a
/// node may never have sent a heartbeat to this cluster.
fn restore_before_silence(node: CheckedNode<'_>, missed: Mark) -> Option<Index> {
    let tracker = node.cluster.tracker;
    let restored = tracker.restored.filter(|_| tracker.restored_nodes.contains(&node.row.id))?.index;
    let mut returns = node.tracked.turns.iter().filter(|turn| turn.kind == Returned);
    let has_returned = returns.any(|turn| (restored..missed.index).contains(&turn.at.index));
    (restored < missed.index && !has_returned).then_some(restored)
}

/// What became of the node of an allocation that was lost by that entry.
pub fn loss<'e>(cluster: &'e ClusterView<'e>, alloc: &Alloc, by: Index) -> Option<ProblemCause> {
    match cluster.node(&alloc.node_id) {
        Some(node) => silence(node, by).filter(|cause| cause.index > alloc.indexes.create),
        None => {
            let words = ActWords { verb: "purged", object: &format!("node {}", cluster.host_of(alloc)), rest: "" };
            cluster.deletion(&ActTarget::Node(alloc.node_id.clone()), words).filter(|cause| cause.index <= by)
        }
    }
}

fn act_at<'e>(node: CheckedNode<'e>, at: Mark) -> Option<&'e RecentAct> {
    node.cluster.health.acts.at(&ActTarget::Node(node.row.id.clone()), at.index)
}

fn sender(node: CheckedNode<'_>, at: Mark) -> Option<Sender> {
    act_at(node, at)?.by.clone()
}

/// The reason that an entry gives, to follow the act.
fn reason(node: CheckedNode<'_>, at: Mark) -> String {
    match act_at(node, at).and_then(|act| act.reason.as_ref()) {
        Some(ActReason::Message(message)) => format!(" with the message \"{message}\""),
        Some(ActReason::PlansRejected) => ", because the leader rejected too many plans for it".to_owned(),
        _ => String::new(),
    }
}

/// The start of the node's last drain.
pub fn drain(node: CheckedNode<'_>) -> Option<ProblemCause> {
    let at = node.tracked.last(&[DrainStarted])?.at;
    // The node remembers who changed the drain last.
    let is_unchanged = node.tracked.last(&[DrainStarted, DrainChanged])?.kind == DrainStarted;
    let stored = node.row.last_drain.as_ref().filter(|_| is_unchanged).map(|drain| &*drain.accessor_id);
    let accessor = stored.map(|by| by.strip_prefix("token:").unwrap_or(by)).filter(|by| is_uuid(by));
    let by = sender(node, at).or_else(|| Some(node.cluster.senders.of_accessor(accessor?)));
    let object = &format!("a drain of node {}", node.tracked.name);
    Some(node.cluster.act(at, by.as_ref(), ActWords { verb: "started", object, rest: &reason(node, at) }))
}

/// Without ACLs, the field has a placeholder.
fn is_uuid(text: &str) -> bool {
    text.len() == 36 && text.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// What made the node ineligible, which a drain does too.
pub fn ineligibility(node: CheckedNode<'_>) -> Option<ProblemCause> {
    let turn = node.tracked.last(&[DrainStarted, MadeIneligible, MadeEligible])?;
    let rest = &format!(" as ineligible{}", reason(node, turn.at));
    let words = ActWords { verb: "marked", object: &format!("node {}", node.tracked.name), rest };
    // The event that a plan adds to a node has no time.
    let at = act_at(node, turn.at).filter(|_| turn.at.time.is_none()).map_or(turn.at, |act| act.at);
    match turn.kind {
        _ if node.row.eligibility != "ineligible" => None,
        DrainStarted => drain(node),
        MadeIneligible => Some(node.cluster.act(at, sender(node, at).as_ref(), words)),
        _ => None,
    }
}

/// The first reason for which the node takes no work now.
pub fn absence(node: CheckedNode<'_>) -> Option<ProblemCause> {
    let silence = silence(node, node.cluster.now.index).filter(|_| node.is_down());
    silence.into_iter().chain(ineligibility(node)).min_by_key(|cause| cause.index)
}

/// The last registration of the node with such a change.
pub fn last_change(node: CheckedNode<'_>, bears: impl Fn(&NodeChange) -> bool) -> Option<ProblemCause> {
    let acts = node.cluster.health.acts.on(&ActTarget::NodeSetup(node.row.id.clone()));
    let act = acts.iter().rfind(|act| act.node_changes().iter().any(&bears))?;
    let changes = first_few(&node_changes(act.node_changes()));
    Some(ProblemCause::event(act.at, format!("node {} changed: {changes}", node.tracked.name)))
}

pub fn driver_failure(node: CheckedNode<'_>, driver: &str) -> Option<ProblemCause> {
    last_change(
        node,
        |change| matches!(change, NodeChange::Driver { name, state } if name == driver && *state != DriverState::Healthy),
    )
}

/// The first of the changes by which a node that fitted a group no longer does.
pub fn unfitness(node: CheckedNode<'_>, needs: &GroupNeeds) -> Option<ProblemCause> {
    let causes = needs
        .objections(node.tracked)
        .map(|objection| last_change(node, |change| needs.is_due_to(objection, change, node.tracked)));
    causes.collect::<Option<Vec<_>>>()?.into_iter().min_by_key(|cause| cause.index)
}
