//! A dynamic host volume is on a node that is down or gone.

use super::*;
use crate::cluster::model::statuses::{HasStatus, NodeStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VolumeUnreachable {
    /// The name of the node.
    node: String,
    /// True if the node was purged or collected.
    is_gone: bool,
}

impl Check for VolumeUnreachable {
    const INFO: CheckInfo = CheckInfo { has_answer_in_reason: true, ..CheckInfo::new("volume_unreachable") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn row<'e>(_: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let volume = row.host_volume()?;
        let node = cluster.node(&volume.node_id);
        if node.is_some_and(|node| node.row.status() != NodeStatus::Down) {
            return None;
        }
        found(move || {
            let act = nodes::death(cluster, &volume.node_id);
            let name = cluster.former_name(&volume.node_id);
            let needed = node.map(|_| name.clone());
            let symptom = VolumeUnreachable { node: name, is_gone: node.is_none() };
            let mut diagnosis = Diagnosis::new(act.as_ref().map_or(cluster.by_now(), |act| act.at()), symptom);
            diagnosis.finding.evidence.nodes.push(volume.node_id.to_string());
            diagnosis.needing(ProblemObject::Node, needed).set_by(|| act)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{0} on node {1}, which {0} {2}", tense.is(), self.node, if self.is_gone { "gone" } else { "down" })
    }
}
