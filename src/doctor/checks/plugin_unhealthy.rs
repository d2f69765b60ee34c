//! An instance of a CSI plugin is unhealthy, or its volumes have no healthy instance.

use super::*;
use crate::acts::job_name;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PluginUnhealthy {
    NoController { volumes: usize },
    NoNode { volumes: usize },
    OnNodes(NameList),
}

impl Check for PluginUnhealthy {
    const INFO: CheckInfo = CheckInfo {
        blocks_others: true,
        ..CheckInfo::new("plugin_unhealthy", "a CSI plugin that has been unhealthy for a minute")
    };

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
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
        if !cluster.has_lasted(PLUGIN_START, since) || (unhealthy.is_empty() && volumes().next().is_none()) {
            return None;
        }
        found(move || {
            let volumes = volumes().count();
            let symptom = if plugin.controller_required && plugin.controllers.healthy == 0 {
                PluginUnhealthy::NoController { volumes }
            } else if plugin.nodes.healthy == 0 {
                PluginUnhealthy::NoNode { volumes }
            } else {
                PluginUnhealthy::OnNodes(NameList::of(unhealthy.iter().map(|node| cluster.former_name(node))))
            };
            let blocks_volumes = volumes > 0 && !matches!(symptom, PluginUnhealthy::OnNodes(_));
            let jobs = [&plugin.controllers, &plugin.nodes].into_iter().flat_map(|half| half.infos.values());
            let job = jobs
                .filter(|info| !info.healthy)
                .find_map(|info| cluster.state.alloc(&info.alloc_id))
                .map(|alloc| job_name(&alloc.job_key));
            let mut diagnosis = Diagnosis::new(since, symptom)
                .effect_if(blocks_volumes, SymptomEffect::Stuck)
                .needing(ProblemObject::Job, job);
            diagnosis.evidence.nodes.extend(unhealthy.iter().map(ToString::to_string));
            diagnosis.next_nomad("plugin status -verbose", "", &plugin.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        match self {
            PluginUnhealthy::NoController { volumes } => {
                format!("{} no healthy controller for {}", tense.has(), counted(volumes, "volume"))
            }
            PluginUnhealthy::NoNode { volumes } => {
                format!("{} no healthy node for {}", tense.has(), counted(volumes, "volume"))
            }
            PluginUnhealthy::OnNodes(nodes) => format!("{} unhealthy on {nodes}", tense.is()),
        }
    }
}
