//! A node sends no heartbeats.

use super::*;
use crate::doctor::tracker::nodes::NodeTurnKind::{DrainFinished, MadeEligible};

pub struct NodeDown;

impl Check for NodeDown {
    fn name(&self) -> &'static str {
        "node_down"
    }

    fn node<'e>(&self, node: NodeView<'e>) -> Option<Symptom<'e>> {
        if !node.is_down() {
            return None;
        }
        let cause = causes::nodes::silence(node, node.cluster.now.index);
        let unknown = || node.cluster.onset(node.row.indexes.modify, node.row.status_updated_at.saturating_mul(SECOND));
        let since = cause.as_ref().map_or_else(unknown, |cause| cause.at());
        // To drain a node and then shut it down is how one retires it.
        let last = node.tracked.last(&[DrainFinished, MadeEligible]);
        if last.is_some_and(|turn| turn.kind == DrainFinished && turn.at.index < since.index)
            && node.row.eligibility == "ineligible"
        {
            return None;
        }
        symptom(move || {
            let is_successor = |other: NodeView<'_>| {
                other.tracked.name == node.tracked.name
                    && !other.is_down()
                    && other.row.indexes.create > node.row.indexes.create
            };
            let is_replaced = node.cluster.nodes().any(is_successor);
            let successor = if is_replaced { ", and a newer node has its name" } else { "" };
            Diagnosis::error(since, format!("is {}{successor}", node.row.status))
                .warning_if(is_replaced)
                .because(|| cause)
        })
    }
}
