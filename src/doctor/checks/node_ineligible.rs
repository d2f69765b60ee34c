//! A node is up, but the scheduler may not use it.

use super::*;
use crate::cluster::health::nodes::NodeTransitionKind::{DrainChanged, DrainFinished, MadeIneligible};
use crate::cluster::model::statuses::NodeEligibility;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeIneligible {
    /// True if a drain has left the node ineligible.
    was_drained: bool,
}

impl Check for NodeIneligible {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "are ineligible", past: "were ineligible" }),
        is_restated_by: |act| matches!(act, ActChange::MadeIneligible { were_plans_rejected: false }),
        family: CheckFamily::Maintenance,
        ..CheckInfo::new("node_ineligible")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        if NodeEligibility::of(node.row) != NodeEligibility::Ineligible || node.row.drain.is_some() || node.is_down() {
            return None;
        }
        found(move || {
            let change = node.tracked.last(&[MadeIneligible, DrainFinished, DrainChanged]);
            let since = change.map_or_else(|| node.cluster.onset(node.row.indexes.modify, 0), |change| change.at);
            // A change in the current entry has that entry's time.
            let since =
                if since.time.is_none() && since.index == node.cluster.now.index { node.cluster.now } else { since };
            Diagnosis::new(
                since,
                NodeIneligible { was_drained: change.is_some_and(|change| change.kind != MadeIneligible) },
            )
            .set_by(move || nodes::ineligibility(node))
        })
    }

    fn words(&self, tense: Tense) -> String {
        let after = if self.was_drained { " after its drain" } else { "" };
        format!("{} ineligible{after}, and {} no new allocations", tense.is(), tense.pick("gets", "got"))
    }
}
