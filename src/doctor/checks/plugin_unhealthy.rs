//! An instance of a CSI plugin is unhealthy, or its volumes have no healthy instance.

use super::*;
use crate::acts::job_name;
use crate::fsm::table::TableName;

/// An instance is unhealthy while it starts.
const GRACE: i64 = MINUTE;

pub struct PluginUnhealthy;

impl Check for PluginUnhealthy {
    fn name(&self) -> &'static str {
        "plugin_unhealthy"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a CSI plugin that has been unhealthy for a minute",
            severity: ManualSeverity::WarningIf("it has healthy instances left, or no volumes"),
        }
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn row<'e>(&self, key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let (plugin, since) = (row.plugin()?, *cluster.tracker.storage.unhealthy_plugins.get(key)?);
        let infos = plugin.controllers.infos.iter().chain(&plugin.nodes.infos);
        let unhealthy = Vec::from_iter(infos.filter(|(_, info)| !info.healthy).map(|(node, _)| node));
        let volumes = || {
            cluster
                .state
                .rows(TableName::CsiVolumes)
                .filter_map(|(_, row)| row.volume())
                .filter(|volume| volume.plugin_id == plugin.id)
        };
        if !cluster.has_lasted(GRACE, since) || (unhealthy.is_empty() && volumes().next().is_none()) {
            return None;
        }
        symptom(move || {
            let lacks_controller = plugin.controller_required && plugin.controllers.healthy == 0;
            let lacking =
                if lacks_controller { Some("controller") } else { (plugin.nodes.healthy == 0).then_some("node") };
            let (nodes, count) = (listed(unhealthy.iter().map(|node| cluster.former_name(node))), volumes().count());
            let text = move |t: Tense| match lacking {
                Some(part) => format!("{} no healthy {part} for {}", t.has(), counted(count, "volume")),
                None => format!("{} unhealthy on {nodes}", t.is()),
            };
            let jobs = [&plugin.controllers, &plugin.nodes].into_iter().flat_map(|half| half.infos.values());
            let job = jobs
                .filter(|info| !info.healthy)
                .find_map(|info| cluster.state.alloc(&info.alloc_id))
                .map(|alloc| job_name(&alloc.job_key));
            let mut diagnosis = Diagnosis::error(since, text)
                .warning_if(lacking.is_none() || count == 0)
                .needing(ProblemObject::Job, job);
            diagnosis.evidence.nodes.extend(unhealthy.iter().map(ToString::to_string));
            diagnosis.next_nomad("plugin status -verbose", "", &plugin.id)
        })
    }
}
