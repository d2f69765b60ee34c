//! The capacity that a group has lost with nodes.

use std::collections::BTreeMap;

use super::{CapacityChange, CapacitySearch, ShortageEvidence, sum};
use crate::doctor::causes::cause::{ActChange, CauseIdentity, CauseLink, ProblemCause};
use crate::doctor::causes::nodes::{self, KnownNode};
use crate::health::Mark;
use crate::health::nodes::NodeTurnKind;
use crate::health::thresholds::JOINT_LOSS;

/// Nodes that left for one reason. The cause is that of the first.
struct LostNodes {
    cause: ProblemCause,
    count: usize,
    amount: i64,
    has_displaced: bool,
}

fn is_node_failure(cause: &ProblemCause) -> bool {
    let change = cause.act.as_ref().map(|act| &act.change);
    matches!(change, Some(ActChange::MissedHeartbeat { .. } | ActChange::MarkedDown))
}

/// Joins the nodes of one operation, and those that failed together.
fn by_reason(mut nodes: Vec<LostNodes>) -> impl Iterator<Item = LostNodes> {
    nodes.sort_by_key(|node| node.cause.index);
    let mut joined = BTreeMap::<CauseIdentity, LostNodes>::new();
    let mut last_failure: Option<(Mark, CauseIdentity)> = None;
    for node in nodes {
        let mut identity = node.cause.identity();
        if is_node_failure(&node.cause) {
            let joint = last_failure.filter(|(at, _)| node.cause.at().is_within(JOINT_LOSS, *at));
            identity = joint.map_or(identity, |(_, first)| first);
            last_failure = Some((node.cause.at(), identity.clone()));
        }
        match joined.get_mut(&identity) {
            Some(earlier) => {
                earlier.count += node.count;
                earlier.amount = earlier.amount.saturating_add(node.amount);
                earlier.has_displaced |= node.has_displaced;
            }
            None => _ = joined.insert(identity, node),
        }
    }
    joined.into_values()
}

impl CapacitySearch<'_, '_> {
    /// The nodes that have left, less those that have joined since the job was registered.
    pub(super) fn losses(&self) -> Vec<CapacityChange> {
        let lost = self.nodes.iter().filter(|node| !self.is_usable(**node)).filter_map(|node| self.loss_of(*node));
        let mut changes = Vec::from_iter(by_reason(lost.collect()).map(|nodes| self.change_by(nodes)));
        let is_new = |node: &&KnownNode<'_>| {
            let joined = node.tracked.last(&[NodeTurnKind::Joined]);
            joined.is_some_and(|turn| turn.at.index > self.job.row.indexes.create && self.is_recent(turn.at))
        };
        let mut gained = sum(self.nodes.iter().filter(is_new).map(|node| self.capacity_of(*node)));
        changes.sort_by_key(|change| (change.evidence, change.amount));
        for change in &mut changes {
            let replaced = gained.min(change.amount);
            change.amount -= replaced;
            gained -= replaced;
        }
        changes.retain(|change| change.amount > 0);
        changes
    }

    fn loss_of(&self, node: KnownNode<'_>) -> Option<LostNodes> {
        let cause = if node.takes_work() { nodes::unfitness(node, self.needs) } else { nodes::absence(node) }?;
        // An allocation that preempted one of the group's can itself have come from this node.
        let has_displaced = self.displaced.iter().any(|alloc| {
            let previous =
                self.job.cluster.state.alloc(&alloc.row.previous).filter(|_| alloc.row.job_key != self.job.row.key);
            alloc.row.node_id == *node.id || previous.is_some_and(|previous| previous.node_id == *node.id)
        });
        let is_relevant = self.is_recent(cause.at()) || (has_displaced && cause.index <= self.since.index);
        // A node that reports no capacity still counts.
        is_relevant.then(|| LostNodes { cause, count: 1, amount: self.capacity_of(node).max(1), has_displaced })
    }

    fn change_by(&self, LostNodes { mut cause, count, amount, has_displaced }: LostNodes) -> CapacityChange {
        if count > 1 && is_node_failure(&cause) {
            cause = cause.linked(CauseLink::NodesLostTogether { others: count - 1 });
        }
        CapacityChange {
            cause: Some(cause.linked(CauseLink::CapacityLost { resource: self.resource })),
            amount,
            evidence: if has_displaced { ShortageEvidence::Displacement } else { ShortageEvidence::Earlier },
        }
    }
}
