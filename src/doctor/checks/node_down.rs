//! A node sends no heartbeats.

use super::*;
use crate::doctor::tracker::nodes::NodeTurnKind::{DrainFinished, MadeEligible};

pub const NAME: &str = "node_down";

pub struct NodeDown;

impl Check for NodeDown {
    fn name(&self) -> &'static str {
        NAME
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a node that is down or disconnected, unless it was drained first",
            severity: ManualSeverity::WarningIf("a newer node has its name"),
        }
    }

    fn rank(&self) -> CheckRank {
        CheckRank::SideEffect
    }

    fn of_several(&self, _: Tense) -> Option<&'static str> {
        Some("went down")
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn node<'e>(&self, node: CheckedNode<'e>) -> Option<Symptom<'e>> {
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
            let is_successor = |other: CheckedNode<'_>| {
                other.tracked.name == node.tracked.name
                    && !other.is_down()
                    && other.row.indexes.create > node.row.indexes.create
            };
            let is_replaced = node.cluster.nodes().any(is_successor);
            let successor = move |t: Tense| {
                if is_replaced { format!(", and a newer node {} its name", t.has()) } else { String::new() }
            };
            Diagnosis::error(since, move |t| format!("{} {}{}", t.is(), node.row.status, successor(t)))
                .warning_if(is_replaced)
                .because(|| cause)
        })
    }
}
