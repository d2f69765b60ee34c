//! Finds the capacity that an unplaced group has lost because nodes left, or came back with less of the resource.

use std::collections::BTreeMap;

use super::{CapacityChange, CapacitySearch, ShortageEvidence, sum};
use crate::cluster::acts::node_changes::NodeChange;
use crate::cluster::health::Mark;
use crate::cluster::health::nodes::NodeTransitionKind;
use crate::cluster::health::thresholds::JOINT_LOSS;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, CauseIdentity, KnownAct};
use crate::doctor::cluster::nodes::{self, KnownNode};
use crate::types::Index;

/// Nodes that left for one reason. The act is that of the first.
struct LostNodes {
    act: KnownAct,
    count: usize,
    /// How much of the resource the nodes took with them.
    amount: i64,
    evidence: ShortageEvidence,
}

/// Returns true if the node left or changed by itself, so that no sender can join the act with others.
fn is_node_failure(act: &KnownAct) -> bool {
    act.operation.is_none()
        && matches!(
            act.what.change,
            ActChange::MissedHeartbeat { .. } | ActChange::MarkedDown | ActChange::Reregistered { .. }
        )
}

/// Joins the nodes of one operation, and those that failed together.
fn by_reason(mut nodes: Vec<LostNodes>) -> impl Iterator<Item = LostNodes> {
    nodes.sort_by_key(|node| node.act.index);
    let mut joined = BTreeMap::<CauseIdentity, LostNodes>::new();
    let mut last_failure: Option<(Mark, CauseIdentity)> = None;
    for node in nodes {
        let mut identity = node.act.identity();
        if is_node_failure(&node.act) {
            if let Some((at, joint_identity)) = last_failure
                && node.act.at().is_within(JOINT_LOSS, at)
            {
                identity = joint_identity;
            }
            last_failure = Some((node.act.at(), identity.clone()));
        }
        match joined.get_mut(&identity) {
            Some(earlier) => {
                earlier.count += node.count;
                earlier.amount = earlier.amount.saturating_add(node.amount);
                earlier.evidence = earlier.evidence.max(node.evidence);
            }
            None => _ = joined.insert(identity, node),
        }
    }
    joined.into_values()
}

impl CapacitySearch<'_, '_> {
    /// Returns a change for each reason for which capacity has gone. The nodes that have joined since make up for the
    /// losses, beginning with the one that has the weakest tie to the shortage.
    pub(super) fn losses(&self) -> Vec<CapacityChange> {
        let lost = self
            .nodes
            .iter()
            .filter_map(|node| if self.is_usable(*node) { self.shrinkage_of(*node) } else { self.loss_of(*node) });
        let mut changes: Vec<_> = by_reason(lost.collect()).map(|nodes| self.change_by(nodes)).collect();
        let mut gained = sum(self.nodes.iter().filter(|node| self.is_new(**node)).map(|node| self.capacity_of(*node)));
        changes.sort_by_key(|change| (change.evidence, change.amount));
        for change in &mut changes {
            let replaced = gained.min(change.amount);
            change.amount -= replaced;
            gained -= replaced;
        }
        changes.retain(|change| change.amount > 0);
        changes
    }

    /// Returns true if the node has joined recently, and after the job was registered.
    pub(super) fn is_new(&self, node: KnownNode<'_>) -> bool {
        let joined = node.tracked.last(&[NodeTransitionKind::Joined]);
        joined.is_some_and(|transition| {
            transition.at.index > self.job.row.indexes.create && self.is_recent(transition.at)
        })
    }

    /// Returns the act by which a node stopped taking work or no longer fits the group, if that bears on the shortage.
    fn loss_of(&self, node: KnownNode<'_>) -> Option<LostNodes> {
        let act = if node.takes_work() { nodes::unfitness(node, self.job, self.needs)? } else { nodes::absence(node)? };
        // An allocation that preempted one of the group's can itself have come from this node.
        let has_displaced = self.displaced.iter().any(|alloc| {
            let previous = self.job.cluster.state.alloc(&alloc.row.previous);
            let is_preemptor = alloc.row.job_key != self.job.row.key;
            alloc.row.node_id == *node.id
                || (is_preemptor && previous.is_some_and(|previous| previous.node_id == *node.id))
        });
        let is_relevant = self.is_recent(act.at()) || (has_displaced && act.index <= self.since.index);
        let evidence = if has_displaced { ShortageEvidence::Displacement } else { ShortageEvidence::Earlier };
        // A node that reports no capacity still counts.
        is_relevant.then(|| LostNodes { act, count: 1, amount: self.capacity_of(node).max(1), evidence })
    }

    /// Returns the registration by which the node came back with less of the resource.
    /// Its allocations run on, so the shortage can show much later.
    fn shrinkage_of(&self, node: KnownNode<'_>) -> Option<LostNodes> {
        let lost = |change: &NodeChange| match *change {
            NodeChange::Capacity { resource, from, to, .. } if resource == self.resource => {
                Some(from.saturating_sub(to))
            }
            _ => None,
        };
        let act =
            nodes::last_change(node, |change| lost(change).is_some()).filter(|act| act.index <= self.since.index)?;
        let ActChange::Reregistered { changes } = &act.what.change else { return None };
        let amount = changes.iter().find_map(lost).filter(|amount| *amount > 0)?;
        let held = self.job.cluster.node(node.id)?.settled_usage().held(self.resource);
        let would_fit = self.capacity_of(node).saturating_add(amount).saturating_sub(held) >= self.asked;
        let is_relevant = self.is_recent(act.at()) || self.fitted_until(act.index);
        let evidence = if would_fit { ShortageEvidence::Substantial } else { ShortageEvidence::Earlier };
        is_relevant.then_some(LostNodes { act, count: 1, amount, evidence })
    }

    /// Returns true if the group was last placed before this entry, and has not asked for more since.
    fn fitted_until(&self, entry: Index) -> bool {
        (Index(1)..entry).contains(&self.job.tracked.allocs.last_placed)
            && self.growth_of_group(|version| self.added_demand(version, &self.needs.name) > 0).is_none()
    }

    /// Returns what the node offered before it came back smaller.
    pub(super) fn former_capacity_of(&self, node: KnownNode<'_>) -> i64 {
        self.capacity_of(node).saturating_add(self.shrinkage_of(node).map_or(0, |lost| lost.amount))
    }

    fn change_by(&self, LostNodes { act, count, amount, evidence }: LostNodes) -> CapacityChange {
        let mut candidate = Candidate::new(act, CauseEvidence::ReducedRoom);
        if count > 1 && is_node_failure(&candidate.act) {
            candidate = candidate.linked(CauseLink::NodesLostTogether { others: count - 1 });
        }
        CapacityChange {
            candidate: Some(candidate.linked(CauseLink::CapacityLost { resource: self.resource })),
            amount,
            evidence,
        }
    }
}
