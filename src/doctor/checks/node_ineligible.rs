//! A node is up, but the scheduler may not use it.

use super::*;
use crate::doctor::tracker::nodes::NodeTurnKind::{DrainChanged, DrainFinished, MadeIneligible};

pub struct NodeIneligible;

impl Check for NodeIneligible {
    fn name(&self) -> &'static str {
        "node_ineligible"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a node that is up but ineligible, also because the leader rejected its plans",
            severity: ManualSeverity::Warning,
        }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("are ineligible", "were ineligible"))
    }

    fn node<'e>(&self, node: CheckedNode<'e>) -> Option<Symptom<'e>> {
        if node.row.eligibility != "ineligible" || node.row.drain.is_some() || node.is_down() {
            return None;
        }
        symptom(move || {
            let turn = node.tracked.last(&[MadeIneligible, DrainFinished, DrainChanged]);
            let since = turn.map_or_else(|| node.cluster.onset(node.row.indexes.modify, 0), |turn| turn.at);
            let since =
                if since.time.is_none() && since.index == node.cluster.now.index { node.cluster.now } else { since };
            let after = if turn.is_some_and(|turn| turn.kind != MadeIneligible) { " after its drain" } else { "" };
            Diagnosis::warning(since, move |t| {
                format!("{} ineligible{after}, and {} no new allocations", t.is(), t.pick("gets", "got"))
            })
            .because(move || causes::nodes::ineligibility(node))
            .next_nomad("node eligibility -enable", "", &short(&node.row.id))
        })
    }
}
