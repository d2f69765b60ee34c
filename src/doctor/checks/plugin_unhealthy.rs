//! An instance of a CSI plugin is unhealthy, or its volumes have no healthy instance.

use super::*;
use crate::cluster::acts::{job_name, message};
use crate::cluster::model::dependencies::JobDependency;
use crate::doctor::cluster::storage::{missing_part, parts_of};
use crate::doctor::types::cause_query::CauseQuery;
use crate::entry::body::csi_details::InstanceReport;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PluginUnhealthy {
    #[serde(flatten)]
    failure: PluginFailure,
    /// The jobs that provide any part of the plugin.
    #[serde(default)]
    jobs: Vec<JobKey>,
    /// The names of the jobs that provide the unhealthy part.
    #[serde(default)]
    unhealthy_jobs: Option<NameList>,
    /// What a node says about an instance that is meant to run.
    #[serde(default)]
    report: Option<String>,
    /// True if the evidence may lack some of the plugin's volumes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_unseen_volumes: bool,
}

/// Which part of the plugin fails. `volumes` counts the volumes that need the plugin.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum PluginFailure {
    NoController {
        volumes: usize,
    },
    NoNode {
        volumes: usize,
    },
    /// The plugin has healthy instances, but not on the nodes with these names.
    OnNodes(NameList),
}

impl Check for PluginUnhealthy {
    const INFO: CheckInfo = CheckInfo { blocks_others: true, ..CheckInfo::new("plugin_unhealthy") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };
    const BEFORE_REASON: &'static str = "; ";

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let plugin = row.plugin()?;
        let since = *cluster.tracker.storage.unhealthy_plugins.get(key)?;
        let infos = plugin.controllers.infos.iter().chain(&plugin.nodes.infos);
        let unhealthy: Vec<_> = infos.filter(|(_, info)| !info.healthy).collect();
        let volumes = || {
            cluster
                .state
                .rows(TableName::CsiVolumes)
                .filter_map(|(_, row)| row.volume())
                .filter(|volume| volume.plugin_id == plugin.id)
        };
        if !cluster.has_lasted(PLUGIN_START, since) {
            return None;
        }
        // A plugin that only lacks instances does no harm unless a volume needs it.
        if unhealthy.is_empty() && cluster.state.as_far_as_known(|| volumes().next().is_none()) {
            cluster.state.depend_on(TableName::CsiVolumes);
            return None;
        }
        found(move || {
            let volumes = cluster.state.as_far_as_known(|| volumes().count());
            let has_unseen_volumes = !cluster.state.has_all(TableName::CsiVolumes);
            let failure = match missing_part(plugin) {
                Some(JobDependency::Controller(_)) => PluginFailure::NoController { volumes },
                Some(_) => PluginFailure::NoNode { volumes },
                None => {
                    PluginFailure::OnNodes(NameList::of(unhealthy.iter().map(|(node, _)| cluster.former_name(node))))
                }
            };
            let blocks_volumes = volumes > 0 && !matches!(failure, PluginFailure::OnNodes(_));
            let state = cluster.state.untraced();
            let allocs = unhealthy.iter().filter_map(|(_, info)| state.alloc(&info.alloc_id));
            let unhealthy_jobs = NameList::of(match missing_part(plugin) {
                Some(part) => cluster.jobs_providing(part).into_iter().map(job_name).collect::<Vec<_>>(),
                None => allocs.map(|alloc| job_name(&alloc.job_key)).collect::<Vec<_>>(),
            });
            let needed_job = unhealthy_jobs.shown().next().cloned();
            // The last report of an instance that was stopped only says that its probe was cancelled.
            let report = unhealthy
                .iter()
                .filter(|(_, info)| state.alloc(&info.alloc_id).is_none_or(|alloc| !alloc.is_server_terminal()))
                .find_map(|(_, info)| {
                    message(&cluster.stored.value(info.origin).read::<InstanceReport<'_>>().description)
                });
            let [controllers, nodes] = parts_of(&plugin.id).map(|part| cluster.jobs_providing(part));
            let jobs = controllers.union(&nodes).copied().cloned().collect();
            let unhealthy_jobs = (!unhealthy_jobs.is_empty()).then_some(unhealthy_jobs);
            let symptom = PluginUnhealthy { failure, jobs, unhealthy_jobs, report, has_unseen_volumes };
            let mut diagnosis = Diagnosis::new(since, symptom)
                .effect_if(blocks_volumes, SymptomEffect::Stuck)
                .needing(ProblemObject::Job, needed_job);
            diagnosis.cause_query = CauseQuery::Plugin(plugin);
            diagnosis.finding.evidence.nodes.extend(unhealthy.iter().map(|(node, _)| node.to_string()));
            diagnosis.next_nomad("plugin status -verbose", "", &plugin.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let in_words = |volumes: &usize| match (self.has_unseen_volumes, volumes) {
            (false, _) => counted(volumes, "volume"),
            (true, 0) => "an unknown number of volumes".to_owned(),
            (true, _) => format!("at least {}", counted(volumes, "volume")),
        };
        match &self.failure {
            PluginFailure::NoController { volumes } => {
                format!("{} no healthy controller for {}", tense.has(), in_words(volumes))
            }
            PluginFailure::NoNode { volumes } => {
                format!("{} no healthy node for {}", tense.has(), in_words(volumes))
            }
            PluginFailure::OnNodes(nodes) => format!("{} unhealthy on {nodes}", tense.is()),
        }
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let jobs = self.unhealthy_jobs.as_ref().map(|jobs| {
            let part = if let PluginFailure::NoController { .. } = self.failure { "its controller" } else { "it" };
            format!("{part} {} provided by {jobs}", wording.tense.is())
        });
        let reports = wording.tense.pick("reports", "reported");
        let report = self.report.as_ref().map(|text| format!("a node {reports}: {}", wording.message(text)));
        jobs.into_iter().chain(report).reduce(|jobs, report| format!("{jobs}; {report}"))
    }

    fn providing_jobs(&self, _: bool) -> &[JobKey] {
        &self.jobs
    }
}
