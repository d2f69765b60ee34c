//! Finds the node whose drain or ineligibility has left a job without room, and the facts that decide whether to
//! advise making it eligible again.

use super::AdviceInputs;
use super::symptoms::JobSymptoms;
use crate::cluster::acts::{message, short};
use crate::cluster::health::nodes::NodeTransitionKind::{DrainFinished, DrainStarted, MadeIneligible};
use crate::cluster::health::thresholds::ROLLOUT_PAUSE;
use crate::cluster::model::statuses::{HasStatus, NodeStatus};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject, KnownAct};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::nodes::ineligibility;
use crate::doctor::cluster::view::CheckedNode;
use crate::entry::wire::{Pairs, WireText};
use crate::fsm::id::Id;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct IneligibleNode {
    pub short_id: String,
    pub name: String,
    /// True if a drain made the node ineligible, and false if somebody only marked it so.
    pub was_drained: bool,
    pub drain_message: Option<String>,
    /// The node has room for everything that the job lacks.
    pub has_room: bool,
    /// The node is part of a wave of maintenance: other nodes are being taken out of service in the same way, or were
    /// a short time ago.
    pub is_in_wave: bool,
}

impl IneligibleNode {
    /// Returns the node only if it is up and its drain is over, because Nomad cannot use it before.
    pub fn of<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'_>, inputs: &mut AdviceInputs) -> Option<Self> {
        if !symptoms.has(CheckId::Unplaceable) {
            return None;
        }
        let id = symptoms.causes().find_map(withdrawn_node)?;
        inputs.reads_nodes = true;
        let node = job.cluster.node(&id)?;
        if node.row.status() != NodeStatus::Ready || node.row.drain.is_some() {
            return None;
        }
        let act = ineligibility(node)?;
        let was_drained = matches!(act.what.change, ActChange::DrainStarted { .. });
        let drain_message = if was_drained { drain_message(node) } else { None };
        Some(IneligibleNode {
            short_id: short(&id),
            name: node.tracked.name.clone(),
            was_drained,
            has_room: has_room(job, node),
            is_in_wave: is_in_wave(node, &act),
            drain_message,
        })
    }
}

/// Returns the node that somebody took out of service. If the leader did that, the node itself is faulty.
fn withdrawn_node(cause: &ProblemCause) -> Option<Id> {
    match cause.act.as_deref()? {
        CauseAct {
            object: ChangedObject::Node { id, .. },
            change: ActChange::DrainStarted { .. } | ActChange::MadeIneligible { were_plans_rejected: false },
        } => Some(Id::new(id)),
        _ => None,
    }
}

fn drain_message(node: CheckedNode<'_>) -> Option<String> {
    let value = node.cluster.stored.value(node.row.last_drain.as_ref()?.meta);
    let meta: Pairs<WireText<'_>, WireText<'_>> = value.read();
    let (_, text) = meta.0.iter().find(|(key, _)| key == "message")?;
    message(text)
}

/// Returns true if the node can hold every allocation that the job lacks, beside those that the job already has there.
fn has_room<'e>(job: &'e CheckedJob<'e>, node: CheckedNode<'_>) -> bool {
    let needs = job.needs();
    job.unplaced_group().is_some()
        && job.groups_below_count().all(|group| {
            let Some(needs) = needs.group(&group.name) else { return false };
            let on_node = job.rows().filter(|alloc| alloc.node_id == node.row.id && alloc.task_group == group.name);
            let live_on_node = on_node.filter(|alloc| !alloc.is_terminal()).count() as i64;
            let missing = group.count - job.counts(&group.name).placed();
            needs.has_known_constraints(node.tracked)
                && job.with_next_alloc(job.row.origin, &group.name, |next| next.room_on(node)).unwrap_or(0)
                    >= missing.saturating_add(live_on_node)
        })
}

/// Returns true if the maintenance that `act` belongs to is still under way. Another node is part of it if it shares
/// the pool or the operation of `act`, or if the same token drained it with the same message.
fn is_in_wave(node: CheckedNode<'_>, act: &KnownAct) -> bool {
    let cluster = node.cluster;
    let mut last_steps = Vec::new();
    if let Some(operation) = &act.operation {
        last_steps.push(operation.last);
    }
    for other in cluster.known_nodes().filter(|other| *other.id != node.row.id) {
        let Some(transition) = other.tracked.last(&[DrainStarted, DrainFinished, MadeIneligible]) else { continue };
        // A wave of drains returns its nodes one by one, but a node that was only ineligible for a time is no sign of
        // one.
        let is_undone = transition.kind == MadeIneligible && other.takes_work();
        let is_related = other.tracked.pool == node.tracked.pool
            || cluster.node(other.id).is_some_and(|other| was_drained_alike(node, other));
        if is_undone || !is_related {
            continue;
        }
        if cluster.state.node(other.id).is_some_and(|row| row.drain.is_some()) {
            return true;
        }
        last_steps.push(transition.at);
    }
    last_steps.into_iter().any(|step| step.time.is_some() && !cluster.has_passed(ROLLOUT_PAUSE, step))
}

fn was_drained_alike(a: CheckedNode<'_>, b: CheckedNode<'_>) -> bool {
    let (Some(first), Some(second)) = (&a.row.last_drain, &b.row.last_drain) else { return false };
    first.accessor_id == second.accessor_id && drain_message(a).is_some_and(|message| Some(message) == drain_message(b))
}
