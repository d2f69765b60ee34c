//! A dynamic host volume is on a node that is down or gone.

use super::*;

pub struct VolumeUnreachable;

impl Check for VolumeUnreachable {
    fn name(&self) -> &'static str {
        "volume_unreachable"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "a dynamic host volume on a node that is down or gone", severity: ManualSeverity::Warning }
    }

    fn row<'e>(&self, _: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let volume = row.host_volume()?;
        let node = cluster.node(&volume.node_id);
        if node.is_some_and(|node| node.row.status != "down") {
            return None;
        }
        symptom(move || {
            let cause = causes::storage::of_node(cluster, &volume.node_id);
            let (name, fate) = (cluster.former_name(&volume.node_id), if node.is_some() { "down" } else { "gone" });
            let needed = node.map(|_| name.clone());
            let text = move |t: Tense| format!("{0} on node {name}, which {0} {fate}", t.is());
            let mut diagnosis = Diagnosis::warning(cause.as_ref().map_or(cluster.by_now(), |cause| cause.at()), text);
            diagnosis.evidence.nodes.push(volume.node_id.to_string());
            diagnosis.needing(ProblemObject::Node, needed).because(|| cause)
        })
    }
}
