//! Two clients register with one node ID, as after a machine was cloned with its data directory.

use super::*;
use crate::cluster::acts::node_changes::{NodeChange, NodeField, NodeValue};
use crate::cluster::health::acts::{ActTarget, RecentAct};
use crate::cluster::health::series::EventSeries;

/// A client that is renamed, and then gets its old name again, makes two changes.
const FEWEST_CHANGES: usize = 3;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeIdShared {
    /// The names, host names or addresses between which the node changes.
    identities: NameList,
    /// How often the node has changed between them.
    changes: usize,
}

impl Check for NodeIdShared {
    const INFO: CheckInfo = CheckInfo { is_listed_by_id: true, ..CheckInfo::new("node_id_shared") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::AfterTimeout,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        let acts = node.cluster.health.acts.on(&ActTarget::NodeSetup(node.row.id.clone()));
        if acts.len() < FEWEST_CHANGES {
            return None;
        }
        let attribute = |name: &str| NodeField::Attribute(name.to_owned());
        let fields = [NodeField::Name, attribute("unique.hostname"), attribute("unique.network.ip-address")];
        fields.iter().find_map(|field| {
            let changes: Vec<_> = acts.iter().filter_map(|act| Some((act.at, new_value(act, field)?))).collect();
            let series = EventSeries::last_of(changes.iter().map(|(at, _)| *at), IDENTITY_CHANGES)?;
            let identities =
                NameList::of(changes.iter().rev().take(series.count).map(|(_, value)| (*value).to_owned()));
            // With fewer identities than changes, the node has returned to an earlier identity.
            let is_back_and_forth = series.count >= FEWEST_CHANGES && identities.len() < series.count;
            if !is_back_and_forth || node.cluster.has_passed(series.calm(), series.last) {
                return None;
            }
            found(move || {
                Diagnosis::new(series.first, NodeIdShared { identities, changes: series.count })
                    .effect(SymptomEffect::Stuck)
                    .magnitude(series.count)
            })
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} the ID of several clients", tense.is())
    }

    fn reason(&self, _: Wording) -> Option<String> {
        Some(format!("its identity ({}) changed at least {} times", self.identities, self.changes))
    }
}

/// Returns the value that a registration gave to this field of the node, if it changed the field.
fn new_value<'a>(act: &'a RecentAct, field: &NodeField) -> Option<&'a str> {
    act.node_changes().iter().find_map(|change| match change {
        NodeChange::Value { field: changed, to: NodeValue::Text(value), .. } if changed == field => Some(&**value),
        _ => None,
    })
}
